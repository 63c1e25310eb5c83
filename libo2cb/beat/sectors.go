// SPDX-License-Identifier: Apache-2.0

package beat

import (
	"io"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// sectorWatch finds the nodes that write heartbeats in blocks of another size. A block whose time stamp is not recent
// is from a dead node or from one with a wrong clock, and only a change tells which.
//
// It ignores errors, because [Blocks.Read] reports those of the disk.
type sectorWatch struct {
	pending  []candidate // the blocks with an old time stamp that are being watched
	deadline time.Time   // a block that is unchanged until then is from a dead node
}

// begin returns the nodes with a recent time stamp, and starts watching the others.
func (w *sectorWatch) begin(r io.ReaderAt, v *volume.Volume) (found []Intruder) {
	w.pending = nil
	// The first layout is this node's own.
	for _, area := range layouts(v)[1:] {
		slots, _ := volume.ReadSlots(r, area)
		for _, s := range slots {
			switch {
			case !s.Valid || s.Generation == 0:
				// The block has no running heartbeat.
			case time.Since(liveness.WallTime(s)).Abs() < s.DeadTime:
				found = append(found, Intruder{Number: s.Number, BlockBytes: area.BlockBytes})
			default:
				w.pending = append(w.pending, candidate{area: area, slot: s})
			}
		}
	}
	w.deadline = time.Now().Add(liveness.QuietTime)
	return found
}

// poll returns the watched nodes whose blocks have changed. It returns each node once.
func (w *sectorWatch) poll(r io.ReaderAt) []Intruder {
	expired := time.Now().After(w.deadline)
	found, _ := rewritten(r, w.pending)
	w.pending = slices.DeleteFunc(w.pending, func(c candidate) bool {
		return expired || slices.Contains(found, Intruder{Number: c.slot.Number, BlockBytes: c.area.BlockBytes})
	})
	return found
}

// undecided reports whether a later poll may still find a node.
func (w *sectorWatch) undecided() bool { return len(w.pending) > 0 }
