// SPDX-License-Identifier: Apache-2.0

// Package heartbeat starts and stops heartbeat regions, and counts the users of each.
//
// Its rule is that a heartbeat starts only if it endangers no other user of the disk, and stops only
// if no mount and no lock on this node depends on it. Other nodes regard a node without a heartbeat as
// dead. They then replay its journal and take over its locks.
//
// In local mode each volume has its own region, and Start and Stop count its users. In global
// mode the regions belong to the cluster and serve all volumes: StartAll and StopAll start and
// stop them together, and the count of each is one.
//
// # Terms
//
//   - A region is the area of a disk to which the nodes write their heartbeats, one block for each
//     node. Its name is the UUID of the volume.
//   - A reference stands for one user of a region on this node, such as a mount. References are only
//     counted. They do not record their owner.
//   - A region is steady when the kernel has watched it long enough to find the nodes that write to it.
//   - The generation is a random number in a node's block. Each start of a heartbeat chooses a new one,
//     and a clean stop sets it to 0.
//   - The dead time is how long a heartbeat may be silent before its node is regarded as dead. The
//     cluster's dead threshold determines it.
//   - An intruder is a machine that writes heartbeats to the disk with this node's number, with a
//     number that the cluster lacks, or with another sector size.
//   - A lock domain is a set of cluster locks. Each mounted volume has one, and programs join others
//     through the file system dlmfs. In local mode the kernel refuses to stop a region only for the
//     domain that has the region's name, which is that of its volume. This package protects the other
//     domains. In global mode the kernel protects all domains.
//
// # States of a region
//
//   - Absent: the kernel has no such region. A start leads to starting.
//   - Starting: a process holds the region's mutex, and there is no reference yet. Success leads to
//     running, and a failure back to absent.
//   - Half started: an interrupted start has left the region in the kernel without a device. The next
//     start or stop removes it if that is safe on this kernel. Otherwise only a reboot does.
//   - Running: the kernel writes heartbeats. The stop by its last user leads to stopping.
//   - Stopping: a process holds the mutex, and has dropped the last reference. That leads to absent,
//     or back to running if the kernel refuses.
//   - Kept: the region runs without a mount, because the stop after an unmount or a failed start was
//     refused. One leftover reference stays, until [Keeper.RetryStop] or another stop succeeds.
//
// # The count
//
// The count and the mutex are a System V semaphore set for each region, the same one that the C
// programs of ocfs2-tools use. So mount.ocfs2, an ocfs2_hb_ctl that the kernel runs at an unmount and
// this package can share a region, and the last user stops it.
//
// A semaphore set belongs to an IPC namespace: a container with its own namespace does not see
// the count of the host.
//
// This package differs from the C programs: a query never creates a semaphore set, a stop that the
// kernel refuses leaves the count unchanged, a set without a region is removed, and a wait for
// the set ends with its context.
//
// Do not use this package
//   - to find the disks of regions: use package volume;
//   - to mount a volume: mount.ocfs2 takes its own reference.
//
// The protocol is the same as in libo2cb of ocfs2-tools 1.8, file o2cb_abi.c.
package heartbeat
