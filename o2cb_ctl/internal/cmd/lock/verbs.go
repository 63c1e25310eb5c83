// SPDX-License-Identifier: Apache-2.0

// Package lock has the verbs about cluster-wide locks: lock runs a command under one, locks
// shows who has them, lock-bench measures them. The waiting is done by a process of its own,
// which hands the lock over.
package lock

import (
	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

// Verbs returns the verbs about cluster-wide locks.
func Verbs(env *front.Env) []*cobra.Command {
	return []*cobra.Command{newLock(env), newLocks(env), newLockBench(env)}
}
