// SPDX-License-Identifier: Apache-2.0

// Package liveness tracks the heartbeat blocks of a region from one reading to the next. It is the one place that says
// when a node has written a heartbeat. Its users decide what a silence means.
//
// It touches neither disk nor clock. All times are from the reader's monotonic clock.
//
// A region is an area of a shared disk in which each node has one block. A node shows that it is alive by rewriting
// its block, and each such write is a heartbeat. A "reading" is one read of the whole area. The block's generation
// is a random number that the node draws when it starts to write heartbeats, and is 0 after they have ended. The
// dead time is how long a block may stay unchanged before its node counts as dead.
package liveness

import (
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// Interval is how often a node writes its block: O2HB_REGION_TIMEOUT_MS in fs/ocfs2/cluster/heartbeat.h.
const Interval = 2 * time.Second

// QuietTime is longer than a healthy node ever takes for its next heartbeat. A heartbeat begins one interval
// after the last one, and takes as long as the disk does.
const QuietTime = 2*Interval + time.Second

// Block is the state of one node's heartbeat block.
type Block struct {
	// Slot is the last valid content. Like the kernel, the tracker ignores a block with a wrong checksum. It also
	// ignores one that names another writer.
	volume.Slot
	Changed time.Time // the end of the first reading with this content
	Prior   time.Time // the start of the reading before that one; zero if there was none
	Alive   time.Time // the last heartbeat that was seen was written after this; it stays when the heartbeat ends
	Started time.Time // the end of the first reading with this generation
	// Seen is set if the content has changed during the watch. The first reading of a block proves
	// nothing, because the block can be years old.
	Seen bool
	// Damaged is when an invalid content was first read, unless a valid change came later. A node may be writing it.
	Damaged time.Time

	last volume.Slot // as read, valid or not
}

// Beating reports whether the node was seen to write the block, and the heartbeat has not ended.
func (b Block) Beating() bool { return b.Seen && b.Generation != 0 }

// Fenced reports whether another node has ended the heartbeat, by writing a note into the block.
func (b Block) Fenced() bool { return b.Fence != volume.Fence{} }

// Stopped reports whether the node has ended the heartbeat itself, as it does at an unmount.
func (b Block) Stopped() bool { return b.Valid && b.Generation == 0 && !b.Fenced() }

// Region tracks one heartbeat area. The zero value has seen nothing. It is not safe for concurrent use.
type Region struct {
	Blocks       map[int]Block // by the node's number, without the blocks that were never written
	Began, Ended time.Time     // the last reading; zero before the first

	own []time.Time // when the last heartbeats of this node were first read
}

// Observe records a successful reading, with the times of its start and end. me is the number of this node.
func (r *Region) Observe(me int, slots []volume.Slot, began, ended time.Time) {
	if r.Blocks == nil {
		r.Blocks = map[int]Block{}
	}
	prior := r.Began
	r.Began, r.Ended = began, ended
	for _, s := range slots {
		b, known := r.Blocks[s.Number]
		switch {
		case known && s == b.last:
			// The block has not changed since the last reading.
			continue
		case !s.Valid || s.Node != s.Number:
			// The content is damaged, or names the wrong writer. Keep the last valid content.
			b.Number, b.Damaged = s.Number, ended
			if !known {
				b.Changed = ended
			}
		case s != b.Slot:
			// The content is valid and new. It counts as Seen only if an earlier reading had this block too.
			if s.Generation != b.Generation {
				b.Started = ended
			}
			b = Block{Slot: s, Changed: ended, Prior: prior, Alive: b.Alive, Started: b.Started, Seen: known}
			if b.Beating() {
				// The previous reading did not show this heartbeat, so it was written after that reading began.
				b.Alive = prior
			}
			if s.Number == me && b.Beating() {
				// Remember enough of our own heartbeats to cover twice the dead time, with a margin. See BeatsSince.
				keep := 2*int(s.DeadTime/Interval) + 8
				r.own = append(r.own[max(len(r.own)-keep, 0):], ended)
			}
		}
		b.last = s
		r.Blocks[s.Number] = b
	}
}

// OwnBeat returns when a new heartbeat of this node was last read, or the zero time.
func (r *Region) OwnBeat() time.Time {
	if len(r.own) == 0 {
		return time.Time{}
	}
	return r.own[len(r.own)-1]
}

// BeatsSince returns how many heartbeats of this node were read after a time. The kernel measures another node's
// silence in the same way. Unlike a clock, this count does not grow while the disk stalls or this node is paused. It
// stops growing a little above twice the dead time.
func (r *Region) BeatsSince(t time.Time) int {
	if i := slices.IndexFunc(r.own, t.Before); i >= 0 {
		return len(r.own) - i
	}
	return 0
}

// WallTime returns the time of a heartbeat by the writer's wall clock. That clock can be wrong and can step, so no
// rule that protects data may depend on it. There are two exceptions, which compare two heartbeats of one node: usedLast
// in package overlap, and the checkpoints of package keys.
func WallTime(s volume.Slot) time.Time {
	const last = 1 << 37 // JSON cannot express a year after 9999
	return time.Unix(int64(min(s.Sequence, last)), 0)
}
