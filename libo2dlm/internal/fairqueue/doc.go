// SPDX-License-Identifier: Apache-2.0

// Package fairqueue makes the nodes that wait for a lock take turns. It implements JoinOptions.Fair.
//
// A ticket is one request's place in the queue of a lock. A request that bypasses the queue asks for the
// lock without waiting for its turn. The mutex of [Queues] guards its set of threads. Everything else
// belongs to one ticket.
//
// # Why
//
// The kernel is fair to one waiting node only. With two or more, it has two faults:
//
//   - A node that is new to a lock waits for as long as the others keep asking, because
//     conversions are served first (dlm_shuffle_lists in fs/ocfs2/dlm/dlmthread.c).
//   - The lock's master loses its grant to the next waiter before its own process wakes
//     (user_dlm_cluster_lock in fs/ocfs2/dlmfs/userdlm.c).
//
// So the nodes wait in a queue in which each waits for a different lock, as in a CLH lock. Only the
// node at the front requests the real lock.
//
// # When
//
// Each helper lock that a node caches can stall the others if that node dies. So a node uses the queue
// only after it has seen two nodes wait at once: another node wanted the gate or the slot while this one
// held it. A request outside the queue waits at the gate. It cannot starve there, because each
// node that overtakes it sees it and then uses the queue, which sends one request at a time to the gate.
//
// # The helper locks
//
// The queue of a lock consists of helper locks in the same domain, all taken exclusively:
//
//	tail    one for the queue; its value block names the slot of the latest ticket
//	slot    two for each node, used alternately; a ticket holds one until it leaves the queue
//	guard   one for each node, opened only there; a byte lock on it allows one ticket at a time
//
// A request locks the guard. Under the tail it acquires its slot, reads the slot of its predecessor
// and writes its own. It then waits for the predecessor's slot, and releases that at once. It is now
// at the front, and leaves the queue when the real lock is granted.
//
// The ticket's thread holds guard and slot, and a second thread waits for the predecessor. That wait cannot be
// interrupted. But a cancelled or killed request still releases its slot and its claim, so it
// blocks neither the queue nor the programs of its node that bypass the queue.
//
// The queue only orders requests. The claim, the gate and the lock do all the excluding. So a request
// can always bypass the queue, and does so after any error.
//
// # Dead nodes
//
// The first request of a node for any name needs an answer from the other nodes of the domain. If one of
// them has died, the request waits uninterruptibly until that node is declared dead. So a ticket has a thread of its
// own, and its request bypasses the queue if it has no place after half a second. Only the wait for another
// ticket has no timeout. A nonblocking open of the predecessor's slot comes first. After it the kernel
// knows the slot's master, and the wait involves no other node.
//
// # Why no cycle of waits can form
//
// A request acquires claim, guard, tail, slot, gate and lock in this order. The holder of the tail waits only
// for its own slot. Another node holds that slot only for a moment, and waits for nothing meanwhile.
// A request that waits for the gate or the lock never waits for a helper lock, and neither does a holder.
//
// That leaves tickets that wait for slots. Number the tickets in the order in which they wrote the tail.
// Ticket n normally waits for ticket n-1. But if n is slow, the node of n-1 may have reused the slot,
// and n waits for a later ticket m. A cycle needs such a wait, and a way back from m to n. That way passes
// every ticket between them, because a wait goes back by one only. One of those tickets used the other slot of m's
// node, and the guard ensures that it left before m began. No wait leads back past a ticket that has left.
//
// The argument does not depend on why a ticket leaves, so it covers cancellation, SIGKILL and the death of a
// node. A value block that was lost or has a wrong checksum counts as an empty queue. New tickets then never wait
// for older ones, so the two queues drain side by side.
package fairqueue
