// SPDX-License-Identifier: Apache-2.0

package beat

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/internal/logtext"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// neighbour is what a monitor has seen of another node in a region.
type neighbour struct {
	age
	beats  bool // it was seen to write
	still  bool // the last reading showed the same as the one before
	silent bool // the log says so
}

// change is what a reading shows of a neighbour.
type change string

// The values are in the field event of the log.
const (
	noChange change = ""
	silent   change = "node-silent" // it has stopped to write
	resumed  change = "node-resumed"
	left     change = "node-left"   // in order
	fenced   change = "node-fenced" // another node has ended its heartbeat
	returned change = "node-reset"  // it writes again, and had not left before
)

// see takes a block as it was read at a time. A node is silent after patience.
func (n *neighbour) see(s volume.Slot, at time.Time, patience time.Duration) change {
	before := *n
	first := n.last.IsZero()
	changed := s.Sequence != n.sequence || s.Generation != n.generation
	n.still = !first && !changed && (before.still || at.Sub(n.last) >= watchTime)
	n.note(s, at)
	switch {
	case first:
		return noChange
	case s.Generation == 0:
		n.beats, n.silent = false, false
		if before.generation != 0 && s.Fence != (volume.Fence{}) {
			return fenced
		}
		if before.generation != 0 && before.beats {
			return left
		}
	case changed:
		n.beats, n.silent = true, false
		switch {
		// Between two readings a node can leave and join again, but not a node that was still.
		case before.still && before.generation != 0 && before.generation != s.Generation:
			return returned
		case before.silent:
			return resumed
		}
	case n.beats && !n.silent && at.Sub(n.wrote) >= patience:
		n.silent = true
		return silent
	}
	return noChange
}

// reportNeighbours logs which nodes have stopped to write, have left, or were reset. Their blocks show it
// only until they mount again, and no other log has it.
func (m *Monitor) reportNeighbours(r cluster.Region, running *Running, patience time.Duration) {
	w := m.regions[r.Name]
	if w.meter == nil || w.meter.latest.At.Equal(w.seen) {
		return
	}
	w.seen = w.meter.latest.At
	for _, s := range w.meter.latest.Slots {
		if !s.Valid || s.Node != s.Number || s.Number == running.Node || !slices.Contains(running.Nodes, s.Number) {
			continue
		}
		n := w.neighbours[s.Number]
		if n == nil {
			n = &neighbour{}
			w.neighbours[s.Number] = n
		}
		last := n.wrote
		if s.Fence != (volume.Fence{}) { // the monitor may have started after the last heartbeat
			last = time.Unix(int64(min(s.Sequence, 1<<37)), 0)
		}
		if what := n.see(s, w.seen, patience); what != noChange {
			m.logNeighbour(what, cmp.Or(running.Names[s.Number], fmt.Sprint(s.Number)), r, last)
		}
	}
}

// logNeighbour writes one line. last is when the node was seen to write before.
func (m *Monitor) logNeighbour(what change, node string, r cluster.Region, last time.Time) {
	log := m.options.Log.WithFields(map[string]any{"event": string(what), "node": node, "region": r.Name, "device": r.Device})
	at := last.Local().Format(time.DateTime)
	switch what {
	case silent:
		log.Warn(logtext.NodeSilent.With(node, r.Device, at))
	case resumed:
		log.Info(logtext.NodeResumed.With(node, r.Device))
	case left:
		log.Info(logtext.NodeLeft.With(node, r.Device))
	case fenced:
		log.Warn(logtext.NodeFenced.With(node, r.Device, at))
	case returned:
		log.Warn(logtext.NodeReset.With(node, r.Device, at))
	}
}
