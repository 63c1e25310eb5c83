// SPDX-License-Identifier: Apache-2.0

// Package libo2dlm provides locks across all nodes, processes and goroutines of an O2CB cluster. They are
// the locks of the Linux kernel's distributed lock manager (DLM), which it uses through the file system
// dlmfs.
//
// Most programs need only some of these seven calls:
//
//   - [Join] opens a domain, the name space of an application's locks. Call it first.
//   - [Domain.Lock] waits for a lock, as its one writer or as one of many readers.
//   - [Domain.TryLock] takes a lock only if it is free.
//   - [Domain.Mutex] returns a readers-writer lock for frequent use.
//   - [Lease.Run] runs a function in one process at a time: a leader.
//   - [Domain.Once] lets one node run a job each time it is due.
//   - [Domain.Semaphore] admits at most n holders.
//
// The [guide] has complete programs, a test that needs no cluster, and the rules that keep locks safe.
// Limits and rare cases are in the [reference], docs/locks-reference.md.
//
// Locks work only on Linux. The package also compiles for macOS, where Join returns errors.ErrUnsupported,
// but not for Windows.
//
// # Guarantees
//
// A lock, also called a resource, has one Exclusive holder or any number of Shared holders. It never
// expires. It is called cached if a node or a process keeps it although no caller holds it.
//
// When a process dies, its locks are free at once, unless it was waiting for a reply from a dead node. The
// locks of a dead node pass on after 60 to 80 seconds by default, or sooner with a fence device.
//
// The calls of one process are served in order. Among three or more nodes, one can starve unless all
// programs set [JoinOptions].Fair.
//
// # Safe use
//
//   - Give all nodes a common volume in /etc/fstab. Nodes exclude each other only while they write
//     heartbeats to one. The reference lists the cases in which a lock can have two holders.
//   - Open a file on a volume only after you have the lock, or call its Stat method after each grant.
//     Otherwise an append overwrites what the previous holder has written.
//   - Exclude /dlm from backups and scans. Reading a file there requests its lock.
//   - Send a fencing [Token] with each request to a service outside the cluster.
//
// [guide]: https://github.com/o2cb-go/o2cb/blob/main/docs/locks.md
// [reference]: https://github.com/o2cb-go/o2cb/blob/main/docs/locks-reference.md
package libo2dlm
