// SPDX-License-Identifier: Apache-2.0

package watch

import (
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// This file has what this node has seen of the others, and the questions that fencing asks about it. It touches neither
// disk, network nor clock.
//
// The answers decide whether a node is switched off or loses its keys. They must not make a running node look silent
// or fenced, neither after trouble on this node nor because of an old block.

const (
	// SlowReading is the longest normal time between two readings of a region, or two rounds of pings.
	SlowReading = time.Second
	// LateBeat is the longest normal time between two heartbeats of this node.
	LateBeat = 3 * time.Second
	// maxTroubleWait limits how long suspicions are suspended after this node has had trouble with a disk.
	maxTroubleWait = time.Minute
)

// These are numbers of missed heartbeats.
const (
	// overdueBeats is how many a node must miss before it counts as overdue.
	overdueBeats = 5
	// recoveryBeats is how many more than the threshold it must miss until the kernel has certainly given up its heartbeat.
	recoveryBeats = 2
)

// View is what this node has seen of the others. Its times are by this machine's monotonic clock.
type View struct {
	Cluster *cluster.Cluster
	Me      int // this node's number

	// Regions has the running regions of this node. It also has the other volumes that a caller of
	// [Watcher.Include] needs, and their keys have no Name.
	Regions map[cluster.Region]*Region

	// Dead has the nodes that this node's kernel has declared dead for their silence, until they are back. Package
	// selfreset finds them.
	Dead map[int]bool

	Answered map[int]time.Time // when each node last answered a ping
	// Pings were sent without a gap from FirstPing to LastPing.
	FirstPing, LastPing time.Time
	PingErr             error // the result of the last round of pings
}

// Region is the state of one heartbeat area.
type Region struct {
	liveness.Region

	// Recovered is when this node's last trouble with the disk ended.
	Recovered time.Time
	// NotBefore is the earliest time at which a silent node may be suspected. Other nodes can need longer to recover
	// from the same trouble. So NotBefore is as long after Recovered as the trouble has lasted, up to maxTroubleWait.
	NotBefore time.Time

	OwnGeneration uint64    // of the last heartbeat that this node was seen to write here; 0 before the first
	OwnArrived    time.Time // that heartbeat has reached the disk after this
	Gone          bool      // the kernel has removed the region
}

// Read records a successful reading, with the times of its start and end. me is the number of this node.
func (r *Region) Read(me int, blocks []volume.Slot, began, ended time.Time) {
	previousReading := r.Ended
	previousBeat := r.OwnBeat()
	r.Observe(me, blocks, began, ended)
	r.Gone = false

	// The first content of this node's block may be from an earlier boot. Only a block that has changed counts.
	if own := r.Blocks[me]; own.Beating() {
		r.OwnGeneration = own.Generation
		r.OwnArrived = own.Prior
	}

	// A gap between two readings, or between two of this node's heartbeats, means that the disk has stalled or
	// this node was paused. Without this record, the first node to recover could fence the others.
	var trouble time.Duration
	if gap := ended.Sub(previousReading); !previousReading.IsZero() && gap > SlowReading {
		trouble = gap
	}
	if gap := r.OwnBeat().Sub(previousBeat); !previousBeat.IsZero() && gap > LateBeat {
		trouble = max(trouble, gap-liveness.Interval)
	}
	if trouble > 0 {
		r.Recovered = ended
		r.NotBefore = Latest(r.NotBefore, ended.Add(min(trouble, maxTroubleWait)))
	}
}

// Running iterates over the regions in which this node writes heartbeats.
func (v *View) Running(yield func(cluster.Region, *Region) bool) {
	for id, r := range v.Regions {
		if id.Name == "" {
			// This volume is only read. It has no heartbeat of this node by which to measure a silence.
			continue
		}
		if !yield(id, r) {
			return
		}
	}
}

// Blocks returns a node's block in each running region that has one.
func (v *View) Blocks(node int) map[cluster.Region]liveness.Block {
	blocks := map[cluster.Region]liveness.Block{}
	for id, r := range v.Running {
		if b, found := r.Blocks[node]; found {
			blocks[id] = b
		}
	}
	return blocks
}

// LastBeat returns when a node was last seen to write to a running region, or the zero time. A heartbeat that has ended
// since does not count.
func (v *View) LastBeat(node int) time.Time {
	var last time.Time
	for _, r := range v.Running {
		if b := r.Blocks[node]; b.Beating() {
			// A damaged block counts as a write, because the node may just be writing it.
			last = Latest(last, b.Changed, b.Damaged)
		}
	}
	return last
}

// LastFence returns the block that records a node's latest fence. found is false if there is none, or if the node has
// written a heartbeat since.
func (v *View) LastFence(node int) (noted liveness.Block, found bool) {
	blocks := v.Blocks(node)
	for _, b := range blocks {
		if !b.Fenced() {
			continue
		}
		if !found || isNewer(b, noted, 0) {
			noted, found = b, true
		}
	}

	// The record of a fence stays in a region that the node has not used again. Without this check, the node would
	// still count as fenced after its next boot. The margin allows for a heartbeat that was in flight at the fence.
	for _, b := range blocks {
		if b.Valid && !b.Fenced() && isNewer(b, noted, 2*liveness.Interval) {
			return noted, false
		}
	}
	return noted, found
}

// isNewer reports whether block a was written more than margin after block b. Both belong to one node.
func isNewer(a, b liveness.Block, margin time.Duration) bool {
	switch {
	case a.Seen && b.Seen:
		// This node has seen both blocks change, so its own clock decides.
		return a.Changed.After(b.Changed.Add(margin))
	case a.Seen:
		// b was there before the first reading.
		return true
	case b.Seen:
		return false
	}
	// Both were there before the first reading. Only the writer's wall clock can order them.
	return liveness.WallTime(a.Slot).After(liveness.WallTime(b.Slot).Add(margin))
}

// Threshold is the number of heartbeats that a node has to miss before the kernel declares it dead.
func (v *View) Threshold() int { return v.Cluster.Timing.DeadThreshold }

// RecoveryHasBegun reports whether the kernel has certainly given up a heartbeat that was missed so many times. That begins
// the node's recovery, unless the node is alive in another region.
func (v *View) RecoveryHasBegun(missed int) bool { return missed > v.Threshold()+recoveryBeats }

// Overdue returns the nodes that have missed five heartbeats in a region, until the kernel's recovery is certain
// to have begun. Locks and volumes can block during that time.
func (v *View) Overdue() []int { return v.missing(overdueBeats) }

// missing returns the nodes that have missed at least some heartbeats in a region, and are not being recovered yet.
func (v *View) missing(beats int) []int {
	var nodes []int
	for _, r := range v.Running {
		for node, b := range r.Blocks {
			missed := r.BeatsSince(b.Changed)
			if b.Beating() && missed >= beats && !v.RecoveryHasBegun(missed) {
				nodes = append(nodes, node)
			}
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// Unrecovered returns the nodes whose death the kernel has missed, so that their old locks stay held.
//
// The kernel reports a death only when a node is dead in all regions at once. It misses one if the node boots and starts a
// heartbeat in one region before its old heartbeat has expired in another. See fault 17 in docs/kernel-faults.md.
func (v *View) Unrecovered() []int {
	var nodes []int
	for _, r := range v.Running {
		for node, old := range r.Blocks {
			abandoned := old.Beating() && v.RecoveryHasBegun(r.BeatsSince(old.Changed))
			if abandoned && v.returnedBeforeExpiry(node, old.Changed) {
				nodes = append(nodes, node)
			}
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// returnedBeforeExpiry reports whether a node has a live heartbeat that began within the dead time after its crash.
func (v *View) returnedBeforeExpiry(node int, crashed time.Time) bool {
	for _, r := range v.Running {
		b := r.Blocks[node]
		alive := b.Beating() && r.BeatsSince(b.Changed) < overdueBeats
		startedAfter := b.Started.Sub(crashed)
		isNewBoot := startedAfter > liveness.Interval
		beforeExpiry := startedAfter < v.Cluster.Timing.DeadTime()-liveness.Interval
		if alive && isNewBoot && beforeExpiry {
			return true
		}
	}
	return false
}

// Pinged records that a ping was sent to each other node.
func (v *View) Pinged(now time.Time) {
	if now.Sub(v.LastPing) > SlowReading {
		// This node has sent no pings for a while, as in a pause. That time must not count as unanswered.
		v.FirstPing = now
	}
	v.LastPing = now
}

// LinkIsActive reports whether an o2net connection that has been silent for some time still counts as receiving data.
// A running node sends keepalive messages on an idle connection.
func LinkIsActive(c *cluster.Cluster, silence time.Duration) bool {
	timerSlack := max(500*time.Millisecond, c.Timing.KeepaliveDelay/8)
	return silence < c.Timing.KeepaliveDelay+timerSlack
}

// Latest returns the latest of some times.
func Latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }
