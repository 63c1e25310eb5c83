// SPDX-License-Identifier: Apache-2.0

// Package overlaps starts commands that change the cluster at the same time on one node, and checks that the data stays safe.
//
// That node has two shared volumes and a private one. A second node has the shared ones mounted, holds a lock, and sometimes
// pauses for less than the dead time. A draw says which commands run, and when. These rules must hold in each draw:
//
//   - The mount.ocfs2 of ocfs2-tools starts no region, because it lacks our checks and waits.
//   - The lock has no second holder, unless the draw leaves the node with only its private volume.
//   - offline --force succeeds, unless the draw interrupts it, or starts the cluster or a mount after it.
//   - The second node is not declared dead, and its journal is not replayed.
//   - Each command ends, and no heartbeat stays without a reason. Afterwards online and a mount work.
//
// A failure prints its draw. To repeat it, or to play it with another build:
//
//	go -C tests test -v ./cluster/overlaps -run TestOneDraw -draw 'mounted:a | 0 force | 2.5 join' -program /path/to/o2cb_ctl
//
// TestRandom takes -seed and -draws.
package overlaps
