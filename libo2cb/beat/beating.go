// SPDX-License-Identifier: Apache-2.0

package beat

import (
	"cmp"
	"context"
	"os/exec"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// watchPause is the time between two readings of blocks that are watched for a change.
const watchPause = liveness.Interval / 8

// Beating returns the numbers of the nodes whose heartbeat blocks in a region change, in ascending
// order. For child, see [StartBlockReader].
//
// It takes up to five seconds. It returns earlier once it has seen a heartbeat from every node that
// did not stop cleanly, so only a node that died and has not returned causes the full wait. If the
// disk does not respond, Beating waits until ctx ends, so ctx should have a deadline. It returns
// ctx.Err() or an error of [BlockReader.Read]. The child is told to exit in any case.
func Beating(ctx context.Context, child *exec.Cmd) ([]int, error) {
	seen, err := Look(ctx, child)
	if err != nil {
		return nil, err
	}
	return seen.Beating, nil
}

// Seen is the result of Look.
type Seen struct {
	Beating []int // the nodes whose blocks changed, in ascending order
	// Late lists nodes whose blocks did not change, but whose last heartbeat is more recent than
	// their dead time. On a busy disk a heartbeat can take that long. The age is based on each
	// node's own clock.
	Late []int
	// OtherSectors are the nodes with a recent heartbeat in blocks of another size.
	OtherSectors []Intruder
	At           time.Time // when the last read completed; zero if none did
}

// Look is like Beating, but also returns the nodes that may be alive. With an error it returns the readings so far.
func Look(ctx context.Context, child *exec.Cmd) (Seen, error) {
	reader, err := StartBlockReader(child)
	if err != nil {
		return Seen{}, err
	}
	defer reader.Close()
	return reader.Look(ctx)
}

// Look is like the function [Look], and leaves the reader open.
func (r *BlockReader) Look(ctx context.Context) (Seen, error) { return watchBlocks(ctx, r.Read) }

// Fresh reports whether a node seems to be alive: its last heartbeat, by its own clock, is more
// recent than its dead time.
func Fresh(s volume.Slot, now time.Time) bool {
	return s.Valid && s.Generation != 0 && now.Sub(liveness.WallTime(s)) < s.DeadTime
}

// watchBlocks reads until each running heartbeat has changed, at least twice and at most for liveness.QuietTime.
func watchBlocks(ctx context.Context, read func(context.Context) (Reading, error)) (Seen, error) {
	var region liveness.Region
	var seen Seen
	for first := (time.Time{}); ; {
		now, err := read(ctx)
		if err != nil {
			return seen, err
		}
		// -1 is the number of no node: this reader has no block of its own.
		region.Observe(-1, now.Slots, now.At, now.At)
		first = cmp.Or(first, now.At)
		nodes, all := writersSince(&region, first)
		seen = Seen{Beating: nodes, OtherSectors: append(seen.OtherSectors, now.OtherSectors...), At: now.At}
		for _, s := range now.Slots {
			if !slices.Contains(nodes, s.Number) && Fresh(s, now.At) {
				seen.Late = append(seen.Late, s.Number)
			}
		}
		// Stop early if no node is in doubt, and this is not the first reading.
		complete := all && !now.undecided && now.At.After(first)
		if complete || now.At.Sub(first) >= liveness.QuietTime {
			return seen, nil
		}
		if patience.Sleep(ctx, watchPause) != nil {
			return seen, ctx.Err()
		}
	}
}

// writersSince returns the nodes that were seen to write a heartbeat after a time, in ascending order. all reports
// whether every other heartbeat has ended.
func writersSince(r *liveness.Region, t time.Time) (nodes []int, all bool) {
	all = true
	for node, b := range r.Blocks {
		// Prior is zero until the block has changed between two readings.
		if b.Generation != 0 && !b.Prior.IsZero() && b.Changed.After(t) {
			nodes = append(nodes, node)
		} else if b.Generation != 0 {
			all = false
		}
	}
	slices.Sort(nodes)
	return nodes, all
}
