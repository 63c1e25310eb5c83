// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// This file measures for how long a node has written no heartbeat. expiry.go decides from that measurement when the
// node loses its key on a disk. A silence that is measured too short lets the kernel replay the journal of a node that
// can still write. One that is measured too long takes the key of a healthy node.
//
// The measurement counts this node's own heartbeats, and not seconds. So a disk that stalls for all nodes, or a pause of this
// node, fences no other node. The kernel's count is similar, but it also includes a round in which its read succeeds and its
// write fails (o2hb_do_disk_heartbeat in fs/ocfs2/cluster/heartbeat.c). This measurement falls behind by those rounds.

// minBeats is how many heartbeats this node must write until each working node has certainly written one. Two are not
// enough, because two heartbeats of this node can fall between two of another node.
const minBeats = 3

// bootTime is a lower limit for the time from a machine's death until its next boot registers a key.
const bootTime = 5 * time.Second

// silenceTracker follows the nodes that have keys on one disk. It is not safe for concurrent use.
type silenceTracker struct {
	*watch.Watcher
	disk    host.Disk
	volumes []string // all devices on the disk

	// slotMap has the nodes with a journal on a volume that is about to be mounted. The caller may set it.
	slotMap []int
	// expiredBlocks has the heartbeat blocks whose dead time was over before this watch began.
	expiredBlocks map[blockID]volume.Slot

	// The readings of the disk's keys. A key was registered between its two times.
	keys      []key             // the keys of the last reading
	readAt    time.Time         // the time of the last reading
	absentAt  map[key]time.Time // the reading before each key first appeared; zero for the keys of the first reading
	presentAt map[key]time.Time // the reading in which each key first appeared
	mayBeOld  map[key]bool      // the key has appeared when the disk replaced its whole list; its absentAt is zero

	// lastWrite has the last heartbeat that was seen in each block on the disk. The Watcher forgets it at a mount or
	// an unmount. Without this copy, a node could then lose its key before its dead time is over.
	lastWrite map[blockID]time.Time
	// wasConnected has the nodes that were never seen to write, but have had an o2net connection during the watch.
	wasConnected map[int]bool
	// othersWatchedSince is when the watch of the disk's other volumes began. It is zero while they are not watched.
	othersWatchedSince time.Time
}

// blockID identifies the heartbeat block of a node on a device.
type blockID struct {
	node   int
	device string
}

func newSilenceTracker(w *watch.Watcher, disk host.Disk) *silenceTracker {
	return &silenceTracker{
		Watcher:      w,
		disk:         disk,
		volumes:      disk.Contents(),
		absentAt:     map[key]time.Time{},
		presentAt:    map[key]time.Time{},
		mayBeOld:     map[key]bool{},
		lastWrite:    map[blockID]time.Time{},
		wasConnected: map[int]bool{},
	}
}

// silence is the measurement for one node on one disk.
type silence struct {
	// regions are the running regions in which the node's death would lead to a recovery on the disk.
	regions []*watch.Region
	// expiredRegions is the number of these regions in which its dead time was over before the watch began.
	expiredRegions int
	// generations identify its heartbeats that were seen to run, and now stand still.
	generations []uint64

	// missed counts this node's heartbeats since the other node was last seen to write, or since the watch began.
	missed int
	// missedHere is like missed, but ignores the node's writes to other disks.
	missedHere int

	seenWriting bool // it was seen to write a heartbeat that has not ended
	stalled     bool // one of its heartbeats stands still, and its kernel may not have reset it yet

	note fenceNote
}

// fenceNote describes the note that another node has written into a node's heartbeat block, after it has proved that this
// node was switched off or reset. The zero value means that no such note applies.
type fenceNote struct {
	seenAt time.Time
	// nextBoot is the earliest time at which the node can have registered its next key after a watchdog reset. Such a node
	// boots at once, and the note can arrive much later. It is zero for a node that was switched off, and so stays off.
	nextBoot time.Time
}

func (n fenceNote) exists() bool { return !n.seenAt.IsZero() }

// beatsSince counts this node's heartbeats since a time. It takes the region with the most. The kernel gives up the other
// node's heartbeat in that region first, so it cannot declare the node dead any earlier.
func (s silence) beatsSince(t time.Time) (most int) {
	for _, r := range s.regions {
		most = max(most, r.BeatsSince(t))
	}
	return most
}

// measure returns the silence of a node. recoverable is false if the node has left nothing that this node could recover on
// the disk. If the caller asks about one key, absentAt is a time at which the disk did not have that key. Otherwise it is zero.
func (t *silenceTracker) measure(v *watch.View, node int, absentAt time.Time) (s silence, recoverable bool) {
	var began time.Time // the earliest time since which one of the node's blocks is unchanged
	for id, r := range v.Running {
		since, counts := t.unchangedSince(v, id, node, absentAt)
		if !counts {
			continue
		}
		if len(s.regions) == 0 || since.Before(began) {
			began = since
		}
		s.regions = append(s.regions, r)

		b := r.Blocks[node]
		missed := r.BeatsSince(since)
		standsStill := b.Generation != 0 && (missed > 1 || !b.Seen)
		if standsStill {
			if t.expiredBlocks[blockID{node, id.Device}] == b.Slot {
				s.expiredRegions++
			} else if missed <= v.Threshold() {
				s.stalled = true
			}
		}
		// A node resets when it is told that one of these generations is fenced. A snapshot has a frozen copy of a healthy
		// heartbeat, with the same generation. So only a heartbeat that was seen to run may be listed.
		if b.Beating() && missed >= minBeats {
			s.generations = append(s.generations, b.Generation)
		}
	}

	here, anywhere := t.lastHeartbeats(v, node)
	s.seenWriting = !anywhere.IsZero()
	s.missed = s.beatsSince(watch.Latest(began, anywhere))
	s.missedHere = s.beatsSince(watch.Latest(began, here))
	s.note = noteAfter(v, node, anywhere)
	return s, node != v.Me && len(s.regions) > 0
}

// unchangedSince returns since when a node's block in a running region has not changed. counts is false if that block
// cannot lead to a recovery on this disk.
func (t *silenceTracker) unchangedSince(v *watch.View, id cluster.Region, node int, absentAt time.Time) (since time.Time, counts bool) {
	// A local region on another disk may be a snapshot, whose copy of the block never changes. If it counted, mounting
	// a snapshot would take the key of a healthy node.
	onThisDisk := slices.Contains(t.volumes, id.Device)
	if !onThisDisk && v.Cluster.Mode() != cluster.GlobalHeartbeat {
		return time.Time{}, false
	}

	b := v.Regions[id].Blocks[node]
	since = b.Changed
	neverWritten := since.IsZero()
	if neverWritten || b.Stopped() {
		// Without a heartbeat, only a slot leaves a journal to replay. A node that has unmounted keeps its key.
		if !slices.Contains(t.slotMap, node) {
			return time.Time{}, false
		}
		since = watch.Latest(since, t.othersWatchedSince)
	}

	// A node registers its key before it writes its first heartbeat. A block that stood still before the key appeared
	// is from an earlier boot. If it counted, the new boot would lose its key at once.
	fromEarlierBoot := absentAt.Sub(since) > minBeats*liveness.Interval
	return since, !fromEarlierBoot
}

// lastHeartbeats returns when a node was last seen to write to this disk, and when to this disk or any running region.
// Heartbeats that have ended do not count.
func (t *silenceTracker) lastHeartbeats(v *watch.View, node int) (here, anywhere time.Time) {
	for id, r := range v.Regions {
		b := r.Blocks[node]
		if b.Beating() && slices.Contains(t.volumes, id.Device) {
			t.lastWrite[blockID{node, id.Device}] = b.Changed
		}
		// The last write of a heartbeat that has ended is forgotten. Otherwise the unmount of one volume would delay the fence
		// for another one. A block that has not been read has the generation 0 too, so the block must also be valid.
		ended := b.Valid && b.Generation == 0
		if ended {
			delete(t.lastWrite, blockID{node, id.Device})
		}
	}
	for _, device := range t.volumes {
		here = watch.Latest(here, t.lastWrite[blockID{node, device}])
	}

	anywhere = here
	for _, r := range v.Running {
		if b := r.Blocks[node]; b.Beating() {
			anywhere = watch.Latest(anywhere, b.Changed)
		}
	}
	// A global heartbeat counts for every disk.
	if v.Cluster.Mode() == cluster.GlobalHeartbeat {
		here = anywhere
	}
	return here, anywhere
}

// noteAfter returns the fence note of a node that still applies after the node's last heartbeat.
func noteAfter(v *watch.View, node int, lastBeat time.Time) fenceNote {
	var switchedOff, reset fenceNote // the latest note of each kind
	for _, r := range v.Regions {
		b := r.Blocks[node]
		// A note from before the watch can be about any boot, so it says nothing about the current key.
		if !b.Fenced() || !b.Seen {
			continue
		}
		if b.Fence.Cause == volume.Watchdog {
			reset.seenAt = watch.Latest(reset.seenAt, b.Changed)
			reset.nextBoot = watch.Latest(reset.nextBoot, b.Alive.Add(bootTime))
		} else {
			switchedOff.seenAt = watch.Latest(switchedOff.seenAt, b.Changed)
		}
	}

	// A watchdog's note can arrive after the first heartbeat of the next boot. If it applied then, that healthy boot would
	// be told to reset.
	note := switchedOff
	if reset.seenAt.After(switchedOff.seenAt) && reset.nextBoot.After(lastBeat) {
		note = reset
	}
	// A heartbeat after the note shows that the node is back.
	if !note.seenAt.After(lastBeat) {
		return fenceNote{}
	}
	return note
}

// loadExpiredBlocks finds the blocks of some nodes whose dead time another process of this machine has already awaited.
func (t *silenceTracker) loadExpiredBlocks(nodes []int) {
	t.expiredBlocks = map[blockID]volume.Slot{}
	for _, node := range nodes {
		blocks := t.Ask(func(v *watch.View) map[cluster.Region]liveness.Block { return v.Blocks(node) })
		for id, b := range blocks {
			if watch.LoadTally(t.Machine, id.Name, b.Slot).Expired(t.Online()) {
				t.expiredBlocks[blockID{node, id.Device}] = b.Slot
			}
		}
	}
}
