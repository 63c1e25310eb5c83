// SPDX-License-Identifier: Apache-2.0

package joinwait

// This file follows the heartbeat blocks of one disk, and says what a node does there.

import (
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
)

// sharedBeats is how many heartbeats two nodes write side by side until they certainly share the region. The kernels need
// fewer to see each other. They also last longer than overlap.MaxAge, within which the other node may still stop the region.
const sharedBeats = 4

// disk is what the readings of one device have shown. A failed reading changes nothing, so the other nodes then seem silent.
type disk struct {
	reading // the last good one; its volume is nil before that
	history liveness.Region
	pending chan result // receives the outcome of a reading that has not been collected; otherwise nil
	began   time.Time   // when that reading began
	ranAt   time.Time   // when this node's heartbeat was last known to run on the volume
}

// result is the outcome of one reading.
type result struct {
	reading
	err error
}

// observe adds the outcome of the pending reading. self is this node's number.
func (d *disk) observe(r result, self int) {
	d.pending = nil
	if r.err != nil {
		return
	}
	if d.volume != nil && d.volume.UUID != r.volume.UUID {
		d.history = liveness.Region{} // The path leads to another volume now, whose blocks would look like new heartbeats.
	}
	d.reading = r.reading
	d.history.Observe(self, r.blocks, d.began, time.Now())
}

// belongsTo reports whether the nodes of c can see each other on the volume.
func (d *disk) belongsTo(c *cluster.Cluster) bool {
	v := d.volume
	if v == nil || v.Stack != stack.Label || v.GlobalHeartbeat {
		return false
	}
	if v.ClusterName != "" {
		return v.ClusterName == c.Name
	}
	// A volume without a name fits any cluster. It belongs to another one if a machine writes to it with this node's
	// number. A single such heartbeat may be from a start that has only just begun here.
	return d.history.BeatsSince(d.ranAt) < 2 || c.Region(v.UUID) != nil
}

// hasHeartbeatOf reports whether a node's heartbeat on the volume has not ended.
func (d *disk) hasHeartbeatOf(node int) bool { return d.history.Blocks[node].Generation != 0 }

// wasUsedBy reports whether a node has ever written a heartbeat to the volume.
func (d *disk) wasUsedBy(node int) bool { return d.history.Blocks[node].Valid }

// isSharedWith reports whether this node and another one see each other in a region that runs here.
func (d *disk) isSharedWith(node int, connected bool) bool {
	if !d.hasHeartbeatOf(node) {
		return false
	}
	if connected && slices.Contains(d.mounted, node) {
		// An unmount leaves the slot map before it stops its heartbeat. So if two nodes each stop one of two
		// regions, at least one of them does not get here.
		return true
	}
	block := d.history.Blocks[node]
	wroteEnough := block.Changed.Sub(block.Started) >= (sharedBeats-1)*liveness.Interval
	return wroteEnough && time.Since(block.Changed) < liveness.QuietTime && d.history.BeatsSince(block.Started) >= sharedBeats
}

// activity says what another node does on a volume.
type activity int

const (
	absent  activity = iota // it has never used the volume, has stopped, or is dead; or the block is a copy
	unknown                 // more readings are needed
	active                  // it writes heartbeats, or may only be paused
)

// activityOf returns what a node does on the volume.
func (d *disk) activityOf(node int, deadTime time.Duration, m machine) activity {
	block := d.history.Blocks[node]
	silence := time.Since(block.Changed)
	switch {
	case block.Beating() && silence < deadTime:
		return active // A paused node keeps its locks for the dead time.
	case time.Since(block.Damaged) < liveness.QuietTime:
		return unknown // The node may be writing the block right now.
	case block.Generation == 0, silence >= deadTime, m.hasExpired(block.Slot):
		return absent
	case silence < liveness.QuietTime:
		return unknown
	case d.original && time.Since(liveness.WallTime(block.Slot)).Abs() < deadTime:
		// The node has fallen silent shortly before the check, and may resume. A wrong clock hides only such a pause.
		return active
	}
	return absent
}
