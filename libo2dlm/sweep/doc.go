// SPDX-License-Identifier: Apache-2.0

// Package sweep removes from this node's dlmfs what processes that have ended have left there, and what would keep
// other nodes from a free lock. It is a part of o2cb_ctl, and not for other programs: its API may change in any release.
//
//   - A stale flag makes a free lock look held. See libo2dlm/internal/lockflag.
//   - An abandoned lease had an owner with the option PassOn, which was killed together with its agent.
//   - A lease that was refused to this node stays cached here if a backup reads its file.
//
// A sweep never opens the lock of a user. It opens a lease only as a candidate would.
package sweep
