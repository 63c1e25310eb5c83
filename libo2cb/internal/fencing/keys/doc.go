// SPDX-License-Identifier: Apache-2.0

// Package keys is storage fencing: a node that has stopped writing heartbeats loses its right to write to a shared disk
// before another node replays its journal there. Without this, a paused machine could resume and overwrite the changes
// that the other nodes have made since.
//
// The package uses the persistent reservations of SCSI, NVMe and clnbd. Each node registers a key on each shared disk.
// A reserved disk refuses the writes of a machine without a key, and each machine with a key can remove another one's.
// Two rules say when a node does that:
//
//  1. A silent node loses its key on a disk before another node replays its journal there.
//  2. A node keeps its key while it writes a heartbeat anywhere on that disk, or in a region that this node runs.
//
// The [Service] applies the rules to the disks in use, [Access] to a volume whose heartbeat starts, and [AwaitFenced] to
// a volume that is about to be mounted.
//
// It is on by default, but then never locks out a node of the cluster. mode.go has the three values of the setting.
// A reservation lasts only while the disk is in use: see release.go.
//
// # Terms
//
//   - A disk is a whole disk. A device is a disk, a partition or a logical volume, and lies on one or more disks.
//   - A disk is protected if this cluster has reserved it.
//   - A node is fenced on a protected disk if another node has removed its key.
//   - A region is the heartbeat area of a volume, with one block for each node. With a local heartbeat, each mounted
//     volume has a running region. With a global heartbeat, a fixed set of regions serves all volumes.
//   - A node is silent if its block no longer changes, although it has not stopped its heartbeat.
//   - The dead time is the silence after which the kernel declares a node dead, and replays its journal.
//   - The slot map of a volume lists the nodes that have a journal there: those that have mounted it, and those that
//     have died and are not yet recovered.
//   - A fence note is what another node writes into a heartbeat block after it has proved that the block's node was
//     switched off or reset. The note ends the heartbeat.
//   - The record of a disk is a file that says which key this node has registered there since its boot.
//
// # Files
//
// silence.go measures how long a node has been silent, and expiry.go decides when its key has to go. decide.go chooses
// the next command for a disk, and guard.go sends it. Most other files are callers of these four.
package keys
