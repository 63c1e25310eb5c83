// SPDX-License-Identifier: Apache-2.0

// Package libo2dlm provides locks across all nodes, processes and goroutines of an O2CB
// cluster. They are the locks of the Linux kernel's distributed lock manager (DLM), which
// it uses through the file system dlmfs. Locks work only on Linux. The package also compiles
// for macOS, where [Join] returns errors.ErrUnsupported, but not for Windows.
//
//	d, err := libo2dlm.Join(ctx, "myapp", nil) // as root, on a node that is online
//	if err != nil {
//		return err
//	}
//	defer d.Close()
//	h, err := d.Lock(ctx, "reindex", libo2dlm.Exclusive)
//	if err != nil {
//		return err // for example, ctx has ended
//	}
//	defer h.Release()
//	// this goroutine is the only holder in the cluster
//
// Choose the call by the task:
//
//   - one writer or many readers: [Domain.Lock]
//   - a lock that is taken very often: [Domain.Mutex]
//   - a lock only if it is free: [Domain.TryLock], [Domain.TryLockContext]
//   - at most n holders: [Domain.Semaphore]
//   - a leader: [Lease.Run], or [Lease.Campaign] if it starts other programs
//   - a job that runs once each time it is due: [Domain.Once]
//   - a small value that travels with a lock: [Hold.Value]
//   - tests without a cluster: [JoinOptions].SingleNode and package dlmtest
//   - a shell command under a lock: o2cb_ctl lock
//
// # Guarantees
//
// A lock has one Exclusive holder or any number of Shared holders. It never expires.
//
// A wait ends with its context, but a request in the kernel cannot be cancelled, and delays the process's exit.
// A call with a deadline avoids such a request while another node has held the lock Exclusive for a tenth of a second.
// It cannot while it waits for readers, also those of a [Mutex], or behind another node's waiter. See [Domain.Lock].
//
// The calls of one process are served in order. The processes of a node take turns, though
// one may be overtaken a few times. Two nodes take turns. Among three or more nodes there is
// no order, and a node can starve, unless all programs set [JoinOptions].Fair.
//
// When a process dies, its locks are free at once, unless it was waiting for a reply from a
// dead node. A node that loses the cluster resets itself. The locks of a dead node pass on when
// the others have declared it dead and recovered it. With the default timeouts that takes 60 to
// 80 seconds, unless a fence device switches the node off.
//
// # Files on a shared volume
//
// Open a file only after you have the lock, or call its Stat method after each grant. OCFS2 appends
// at the size that this node has last seen, so a write would otherwise overwrite what the previous
// holder has appended. That also applies to a leader: open its files in the function that
// [Lease.Run] calls. Hold the lock of a database from its open to its close.
//
// # What exclusion depends on
//
// Nodes exclude each other only while they write heartbeats to a common volume. They must do so
// before they join the domain. Two nodes can hold the same lock in cases such as these:
//
//   - They have no volume in common, and the other node's volume is absent or not in fstab here.
//     Otherwise Join waits for a common one: see WAITS BEFORE A JOIN in o2cb(7).
//   - The domain is split, because one node joined while the other was silent but not dead. Join
//     guards against that if it can read /run/o2cb and /sys/kernel/config. For the limits, see
//     WAITS BEFORE A MOUNT in o2cb(7).
//   - The disk of a lone node hangs for the dead time, and another node starts. The first one
//     keeps its locks until it is reset.
//   - A machine is paused for longer than the dead time, and then resumed. The program is
//     not told. The service o2cb-fence resets the node a moment later.
//   - A node has a local heartbeat and the C ocfs2_hb_ctl of ocfs2-tools, which stops the
//     heartbeat at the last unmount even if locks are held. Other nodes get them two seconds
//     later. Keep a heartbeat running there, or watch [Domain.Lost]. The ocfs2_hb_ctl of this
//     project keeps the heartbeat while a lock is held.
//
// A program that uses the C library is excluded only if it runs on another node.
//
// Exclude /dlm from backups and scans. Reading a file there requests its lock, which can block a
// lease or hang the lock.
//
// A request that a holder sent before it died can arrive after the next holder has started.
// No lock prevents that. A service outside the cluster must check a fencing [Token].
//
// The [guide] covers failures, sharing locks with C programs, and when not to use this package.
//
// # Terms
//
// The documentation uses these words:
//
//   - A resource is one named lock. A hold is one caller's possession of it.
//   - A try is a call that does not wait for a holder, such as TryLock. Its grace is the short time
//     for which it does wait, because the lock may be only cached.
//   - A lock is cached if a node or a process keeps it although no caller holds it.
//   - The master of a lock is the node that keeps the DLM's record of its holders and waiters.
//   - The dead time is how long a node may miss its heartbeats before the others declare it dead.
//
// [guide]: https://github.com/o2cb-go/o2cb/blob/main/docs/locks.md
package libo2dlm
