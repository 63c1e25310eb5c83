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
//
// # The waits of a start
//
// The remaining sections are for those who change this code, so they name internal packages and functions. Each
// wait prevents one failure. "Flow: a mount" in docs/architecture.md shows their order, and uses these numbers. The
// names in parentheses are the tests of a wait.
//
//  1. Keeper.lock keeps two processes from starting or stopping one region. It ends when the other process is done
//     (heartbeat.TestConcurrent).
//
//  2. beat.Intruders keeps two machines from using one node number, and two clusters from using one disk. It ends
//     when no suspect block has changed for 5 s. A recent block must stay unchanged for its dead time, up to 2 min.
//     A change fails the start (beat.TestIntruderIsAwaited).
//
//  3. Reboot.pending in package join waits after a crash of a node with several volumes. The survivors could
//     otherwise miss its death, and its old locks would stay held. The wait ends if this node was fenced, or has no
//     survivor. It also ends when this node's slots are freed, and each survivor has written three heartbeats on
//     each volume where this node has cleared its old heartbeat. A node without slots waits until the dead time and
//     6 s have passed since the boot. The limit is the dead time and 60 s after the boot
//     (join.TestRecoveryIsAwaited).
//
//  4. PeerWatch.await in package join keeps this node from replaying the journal of a paused node, and from forming
//     a lock domain without it. It ends when each other node has stopped cleanly, writes heartbeats, is connected,
//     or is dead. A node is dead if it has been silent for the dead time, is proven to be off, or has no key on a
//     reserved disk (join.TestWaitBeforeStart).
//
//  5. keys.Join waits after watchdog fencing, because a late write of the fence would end the new heartbeat. It
//     ends when no such write can be pending. The limit is the dead time and the watchdog's limit after the boot
//     (fence.TestWatchdogSlowNote).
//
//  6. startRegion waits for the kernel. It ignores signals, because an interruption would leave the region half
//     started. It ends when the region is steady, after 6 to 10 s (heartbeat.TestStartCancelledInKernel).
//
//  7. join.AwaitCalm precedes another attempt, so that nodes do not keep aborting each other's starts. It ends when
//     no node has joined or left for 8 s, or after 40 s (heartbeat.TestRetryWaitsUntilNodesStopJoining).
//
//  8. awaitArmed waits until the kernel's reset timer runs. A node that lost its disk before then would keep its
//     locks. The wait ends when this node's next heartbeat is on the disk, and fails after the dead time
//     (heartbeat.TestStartAwaitsResetTimer).
//
//  9. PeerWatch.AfterStart repeats wait 4 for a node that fell silent during the start. It ends when each other
//     node is connected, has written four heartbeats, has stopped, or is dead (join.TestWaitAfterStart).
//
//  10. join.BeforeMount and keys.AwaitFenced do the work of wait 4 if the heartbeat was already running. They end
//     when the condition of wait 9 holds, and no silent node has a key. They fail if a disk fails for 30 s
//     (fence.TestMountOnForeignHeartbeat, fence.TestConfirmAwaitsRevival).
//
//  11. PeerWatch.awaitWindow keeps nodes that boot a few seconds apart from aborting each other's starts. It makes
//     them start together, because nodes that join in one round of the kernel count as one change. It applies in a
//     cluster of more than five nodes, while more than three others are neither connected nor write to the volume.
//     It ends when another node writes its first heartbeat after 2 s in which none did, or when none has done so
//     for 8 s. It lasts 8 s at most, and uses no wall clock (join.TestWindow, fence.TestRackOf32).
//
// With a global heartbeat, "online" starts all regions without wait 3. The mount option trust-disks leaves the
// start to ocfs2-tools, and keeps only the registration of the key and wait 5.
//
// Three records shorten the waits. A lost record only costs time.
//
//   - watch.Tally records how long a block has been silent, and lasts for one boot. Waits 4, 9 and 10 continue that
//     count. During a long wait, a child process counts on the other volumes too.
//   - hbrecord.Ended records a block that has expired, and survives a reboot. Waits 4, 9 and 10 skip that node
//     unless it has a key. Wait 2 skips the block unless it has this node's number.
//   - hbrecord.Started records the heartbeats of this boot. Wait 2 takes only 5 s for their copy in a snapshot.
//
// # Why a start does not stamp its block
//
// A start could save the kernel a round, 2 s, by first writing a new time and a wrong checksum to this node's
// stopped block. It must not do that. A kill can leave such a block behind, and the block hides the clean stop from
// each kernel that has not read it yet. If this node then starts another volume, such a kernel reconnects only
// after the idle timeout. If that is longer than (threshold + 2) × 2 s, the healthy node can lose the quorum and
// reset.
//
// # Programs and commands during a start
//
// While a node's first heartbeat starts, programs wait in dlmfs.AwaitStarted before they join a lock domain
// (heartbeat.TestDomainsAwaitTheStart). They also wait if the older regions stop during a later start. Package
// joinwait keeps them waiting while a node that shares no heartbeat with this one uses another of this node's
// volumes, or could return there without seeing this node.
//
// A mount and a start hold the start lock of their region: see internal/mounts/startlock. "heartbeat stop" waits
// for that lock. "offline --force" cancels its holders, and refuses new ones. overlaps.TestFixed and
// overlaps.TestRandom run such commands at the same time.
//
// # The waits of a stop
//
// The last reference stops a region, unless a lock domain still needs it. A stop begins with wait 1. These follow
// in removal.run:
//
//   - overlap.Find waits if other regions run. It prevents the stop of the only region that another node shares,
//     and keeps two nodes from each stopping one of two. It ends when each other node is known to have another
//     region, or to have none. After 8 s, an undecided node counts as having none (overlap.TestTwoNodes).
//   - The rule overlap.LowerFirst applies only in a retry and in "heartbeat stop". The other node may still act on
//     a mount that has just ended here, so the stop waits until that node has written six more heartbeats
//     (overlap.TestBothNodesStop).
//   - decisionLock keeps two stops on this node from relying on each other's region. The wait ends when the other
//     stop has decided (heartbeat.TestStateDuringRemoval).
//   - exclude and vacate run if the region is needed. They keep a program from joining a domain during the stop,
//     and an idle domain from splitting. They end when this node has left the idle domains, and programs then wait
//     with their joins as during a start. A domain in use refuses the stop (heartbeat.TestStopLastRegionWithDomain,
//     heartbeat.TestJoinsWaitDuringRemoval).
//   - settleTime follows a refusal, so that a region does not stay while its replacement is starting. The wait ends
//     with that start, or after 15 s (heartbeat.TestAlternativeInTransition).
//
// Without debugfs, overlap.Find takes seconds. So a node that has no debugfs and is in no lock domain tries exclude
// and vacate first. It compares the disks only if a program has joined meanwhile, or if exclude takes more than 5 s
// (heartbeat.TestStopWithoutDomainReadsNoDisk).
//
// A refusal leaves the reference, and sets a flag on the region's semaphores. The process o2cb-kept then calls
// [Keeper.RetryStop], which drops only that reference. It is stricter than the stop after an unmount: HEARTBEAT in
// o2cb(7) has its rules (heartbeat.TestRetry).
package heartbeat
