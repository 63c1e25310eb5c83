// SPDX-License-Identifier: Apache-2.0

// Package join keeps a node that starts a heartbeat from treating a live node as dead.
//
// The rule: before a start and again after it, each other node must have stopped cleanly, have shown that it is alive,
// or be known to be dead.
//
// The kernel does not ensure that. A new region counts a node as alive only after two changes of its block (o2hb_check_slot in
// fs/ocfs2/cluster/heartbeat.c), and the start can be complete after three rounds without a new node. So the kernel overlooks
// a node that is silent for those few seconds. This node would then form its own lock domains, which never merge, and replay
// the journal of a node that still writes. A [PeerWatch] gives such a node the whole dead time.
//
// The package has two more waits. [Reboot] delays a start until the other nodes have noticed this node's crash. In a
// large cluster, a start also waits for a window, so that nodes do not abort each other's starts (crowd.go).
//
// The package uses these terms:
//
//   - A region is the heartbeat area of one volume. It is steady when the kernel has completed its start.
//   - A generation is a number that identifies one heartbeat, from its start to its end. It is 0 in the block
//     of a heartbeat that has ended.
//   - The dead time is how long a heartbeat must be silent until it has expired, and its node counts as dead.
//   - A key is a node's reservation key on a disk. A reserved disk refuses the writes of a node without one.
//   - A round is one pass of the kernel's heartbeat thread, which reads all blocks and writes its own every two seconds.
//   - A lock domain is a set of locks that its member nodes manage together. Each mounted volume has one.
//   - A survivor is a node that has kept running while this one crashed and booted.
//
// The comment of package heartbeat lists all waits. "Flow: a mount" in docs/architecture.md shows their order.
package join
