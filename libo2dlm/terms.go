// SPDX-License-Identifier: Apache-2.0

package libo2dlm

// The source code uses these terms, in addition to those of the package comment:
//
//   - A waiter is a call in this process's queue for a resource. A request asks the kernel for the
//     lock, on behalf of the first waiter. A grant is the result of a successful request.
//   - The flock is a flock(2) on the lock's file. It excludes the other processes of this node,
//     which the DLM treats as one holder.
//   - A claim is a byte-range lock in the claim file of a domain. It keeps two processes of one node
//     from asking the kernel for a lock at once. Marks do the same for processes that have different
//     claim files, as in containers. See package internal/claim.
//   - The gate is a second DLM lock. It keeps two nodes from requesting Exclusive at once. See [Gate].
//   - The flag is a third DLM lock. It shows other nodes that a lock is held and not only cached, so
//     that a call which may give up sends no request. See package internal/lockflag.
//   - A wait thread runs a request that may block. It has its own descriptor table, so a killed
//     process releases its other locks. See package internal/waitthread.
//   - A plain directory is a domain with JoinOptions.SingleNode. It has no DLM, no claims and no wait
//     threads, so the fields Claims and Threads of its lockdir.Dir are nil.
