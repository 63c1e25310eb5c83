// SPDX-License-Identifier: Apache-2.0

// Package peers finds the nodes of a running cluster whose configuration differs. It uses the lock
// manager (DLM) that the nodes share, and needs no network connection and no daemon.
//
// Every node joins the lock domain [DomainName] on dlmfs and keeps three locks in it. The value block
// of "node-N" is the [Record] of node N, and "fencing-N" holds its settings of fencing. Node N caches
// the lock "here-N" as long as it is in the domain. A non-blocking request detects that, and the record of a node that has left is ignored.
// All requests are exclusive, because nodes that mix shared and exclusive requests can deadlock in
// the kernel (seen on Linux 6.1).
//
// A request to the DLM can hang while a node is dead but not yet declared so, and a process with a
// hung thread cannot exit. A program therefore calls [Asker.Ask], which runs [Serve] in a child
// process and returns the answers that arrive within a time limit. While a hung child exists, no
// other is started.
//
// Do not use this package
//   - on a node whose heartbeat can end while it is in the domain: the other nodes then evict
//     it, and it can neither use nor leave the domain before its next reboot (see
//     docs/kernel-faults.md). Package libo2cb decides that;
//   - to learn which nodes are alive: a node that never published looks like a dead one;
//   - to compare configurations that do not run: the files are enough for that.
//
// It needs dlmfs over the o2cb stack and a value block of 64 bytes (Linux 2.6.30).
package peers
