// SPDX-License-Identifier: Apache-2.0

package beat

import (
	"context"
	"io"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// Intruder is a machine that writes heartbeats where it must not, in a region that this node is
// about to use. It writes to this node's own block, to the block of a node that is not in the
// cluster, or in blocks of another size, which overlap other nodes' blocks.
type Intruder struct {
	Number     int // the number of the block
	BlockBytes int // the block's size; the region's block size unless the size is the problem
}

// maxDeadTime limits the dead time that is read from a block, and so the wait for that block.
const maxDeadTime = 2 * time.Minute

// Watch holds the facts that are needed to recognize intruders.
type Watch struct {
	Own   int                   // this node's number; it does not write to that block yet
	Known func(number int) bool // reports whether the cluster has a node with that number
	// Booted is when this machine started. An older block with this node's number may have been
	// left by its own crash.
	Booted time.Time
	// Expired reports whether the block of another node is known not to have changed for its dead time. It may be nil.
	Expired func(volume.Slot) bool
	// Wrote reports whether this machine has written a block since it booted. Such a block is a copy in a snapshot of
	// another volume. Wrote may be nil.
	Wrote func(volume.Slot) bool
}

// candidate is a block that may belong to an intruder, because its writer has not stopped cleanly. Only a change of
// the block proves that.
type candidate struct {
	area cluster.Area
	slot volume.Slot
	wait time.Duration // how long the block must stay unchanged to count as abandoned
}

// Intruders reads the heartbeat area of v from r until it has found intruders or ruled them out. It
// returns the first ones that it sees.
//
// One read is enough if all unknown nodes stopped cleanly. A block that was left by a crash, such
// as this machine's before its last boot, takes two heartbeat intervals and a second. A block that
// seems to have been written recently takes until its node counts as dead, because a busy disk may
// delay a heartbeat that long.
//
// It returns an error from r, a [*volume.Error], or ctx.Err().
func Intruders(ctx context.Context, r io.ReaderAt, v *volume.Volume, w Watch) ([]Intruder, error) {
	candidates, err := w.candidates(r, v)
	if err != nil {
		return nil, err
	}
	// Another node's block that has already been watched for its dead time needs no second wait.
	candidates = slices.DeleteFunc(candidates, func(c candidate) bool {
		return c.slot.Number != w.Own && w.Expired != nil && w.Expired(c.slot)
	})
	begin := time.Now()
	for len(candidates) > 0 {
		if patience.Sleep(ctx, watchPause) != nil {
			return nil, ctx.Err()
		}
		// Take the time before the read, so that a slow read does not count as time without a change.
		elapsed := time.Since(begin)
		found, err := rewritten(r, candidates)
		if err != nil || len(found) > 0 {
			return found, err
		}
		candidates = slices.DeleteFunc(candidates, func(s candidate) bool { return elapsed >= s.wait })
	}
	return nil, nil
}

// candidates reads the area once, in each layout that it can have.
func (w Watch) candidates(r io.ReaderAt, v *volume.Volume) ([]candidate, error) {
	var all []candidate
	for _, area := range layouts(v) {
		slots, err := volume.ReadSlots(r, area)
		if err != nil {
			return nil, err
		}
		for _, s := range slots {
			if w.suspect(s, area, v) {
				all = append(all, candidate{area: area, slot: s, wait: w.waitTime(s, time.Now())})
			}
		}
	}
	return all, nil
}

// suspect reports whether a write to this block would come from an intruder.
func (w Watch) suspect(s volume.Slot, area cluster.Area, v *volume.Volume) bool {
	allowed := area == v.Area && s.Number != w.Own && w.Known(s.Number)
	return s.Valid && s.Generation != 0 && !allowed
}

// waitTime returns how long a block must stay unchanged to count as abandoned. The wall clock can only extend that time.
func (w Watch) waitTime(s volume.Slot, now time.Time) time.Duration {
	written := liveness.WallTime(s)
	dead := min(s.DeadTime, maxDeadTime)
	age := now.Sub(written)
	leftByOwnCrash := s.Number == w.Own && written.Before(w.Booted)
	copied := s.Number == w.Own && w.Wrote != nil && w.Wrote(s)
	// The block seems abandoned. It is still watched for longer than a healthy node takes between two heartbeats.
	if age > dead || leftByOwnCrash || copied {
		return liveness.QuietTime
	}
	// The block is recent. Wait for the rest of its dead time. A time stamp in the future counts as age 0.
	return max(liveness.QuietTime, dead-max(age, 0))
}

// layouts returns the heartbeat area of a volume for each sector size that a node may see.
// The layout on this node comes first.
func layouts(v *volume.Volume) []cluster.Area {
	all := []cluster.Area{v.Area}
	for _, size := range []int{512, 4096} {
		if size != v.Area.BlockBytes && size <= v.BlockSize {
			all = append(all, cluster.Area{
				BlockBytes: size,
				StartBlock: v.Area.StartBlock * uint64(v.Area.BlockBytes) / uint64(size),
				Blocks:     v.Area.Blocks,
			})
		}
	}
	return all
}

// rewritten reads the blocks of the candidates again, and returns those that have a new heartbeat.
func rewritten(r io.ReaderAt, candidates []candidate) ([]Intruder, error) {
	var found []Intruder
	now := map[cluster.Area][]volume.Slot{}
	for _, old := range candidates {
		slots, read := now[old.area]
		if !read {
			var err error
			if slots, err = volume.ReadSlots(r, old.area); err != nil {
				return nil, err
			}
			now[old.area] = slots
		}
		i := slices.IndexFunc(slots, func(s volume.Slot) bool { return s.Number == old.slot.Number })
		active := i >= 0 && slots[i].Valid && slots[i].Generation != 0
		if active && (slots[i].Sequence != old.slot.Sequence || slots[i].Generation != old.slot.Generation) {
			found = append(found, Intruder{Number: old.slot.Number, BlockBytes: old.area.BlockBytes})
		}
	}
	return found, nil
}

// Snapshot is the heartbeat area of a volume at one moment, in each layout that it can have.
type Snapshot struct {
	volume *volume.Volume
	slots  map[cluster.Area][]volume.Slot
}

// TakeSnapshot reads the heartbeat area of v from r. The error is a [*volume.Error].
func TakeSnapshot(r io.ReaderAt, v *volume.Volume) (*Snapshot, error) {
	s := &Snapshot{volume: v, slots: map[cluster.Area][]volume.Slot{}}
	for _, area := range layouts(v) {
		var err error
		if s.slots[area], err = volume.ReadSlots(r, area); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// Intruders reads the area again, and returns the intruders that have written to it since the
// snapshot. It does not wait.
func (s *Snapshot) Intruders(r io.ReaderAt, w Watch) ([]Intruder, error) {
	candidates, err := w.candidates(r, s.volume)
	var found []Intruder
	for _, c := range candidates {
		if !slices.Contains(s.slots[c.area], c.slot) {
			found = append(found, Intruder{Number: c.slot.Number, BlockBytes: c.area.BlockBytes})
		}
	}
	return found, err
}
