// SPDX-License-Identifier: Apache-2.0

package libo2dlm

// The source code uses these terms:
//
//   - A resource is one named lock. A hold is one caller's possession of it.
//   - A try is a call that does not wait for a holder, such as TryLock. Its grace is the short time
//     for which it does wait, because the lock may be only cached.
//   - A lock is cached if a node or a process keeps it although no caller holds it.
//   - The master of a lock is the node that keeps the DLM's record of its holders and waiters.
//   - The dead time is how long a node may miss its heartbeats before the others declare it dead.
//   - A level is one of the two DLM modes that dlmfs offers: PR for Shared, and EX for Exclusive. The access
//     mode of open(2) selects it: see dlmfs_decode_open_flags in fs/ocfs2/dlmfs/dlmfs.c.
//   - A waiter is a call in this process's queue for a resource. A request asks the kernel for the
//     lock, on behalf of the first waiter. A grant is the result of a successful request.
//   - The flock is a flock(2) on the lock's file. It excludes the other processes of this node,
//     which the DLM treats as one holder.
//   - A claim is a byte-range lock in the claim file of a domain. It keeps two processes of one node
//     from asking the kernel for a lock at once. Marks do the same for processes that have different
//     claim files, as in containers. See package internal/claim.
//   - The gate is a second DLM lock. It keeps two nodes from requesting Exclusive at once. Without it, two
//     nodes that request different levels at the same moment can deadlock (measured on Linux 6.1). See [Gate].
//   - The flag is a third DLM lock. It shows other nodes that a lock is held and not only cached, so
//     that a call which may give up sends no request. See package internal/lockflag.
//   - A wait thread runs a request that may block. It has its own descriptor table, so a killed
//     process releases its other locks. See package internal/waitthread.
//   - A plain directory is a domain with JoinOptions.SingleNode. It has no DLM, no claims and no wait
//     threads, so the fields Claims and Threads of its lockdir.Dir are nil.
