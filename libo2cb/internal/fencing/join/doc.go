// SPDX-License-Identifier: Apache-2.0

// Package join keeps a node that starts a heartbeat from treating a live node as dead.
//
// The rule: before a start and again after it, each other node must have stopped cleanly, have shown that it is alive,
// or be known to be dead.
//
// The kernel does not ensure that. A new region counts a node as alive only after two changes of its block, and the start
// is complete after three rounds (o2hb_check_slot in fs/ocfs2/cluster/heartbeat.c). So the kernel overlooks a node that
// is silent for those few seconds. This node would then form its own lock domains, which never merge, and replay the
// journal of a node that still writes. A [PeerWatch] gives such a node the whole dead time.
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
//   - An intruder is another machine that writes heartbeats with this node's number, or for another cluster.
//   - A survivor is a node that has kept running while this one crashed and booted.
//
// "Flow: a mount" in docs/architecture.md lists all waits in their order.
package join
