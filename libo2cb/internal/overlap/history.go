// SPDX-License-Identifier: Apache-2.0

package overlap

import (
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
)

// minWrites is how many changes of a block prove that both kernels have seen each other, even if the
// heartbeat has just started. See O2HB_LIVE_THRESHOLD in fs/ocfs2/cluster/heartbeat.h.
const minWrites = 2

// state says what another node does in a region.
type state int

const (
	pending    state = iota // more readings are needed
	unreadable              // the disk has returned an error
	unused                  // the node has never written there
	live
	silent // its heartbeat has ended, or the node has crashed, or the block is a snapshot's copy
)

// history sums up the readings of a region since the last error.
type history struct {
	reading  // the latest
	readings int
	writes   [cluster.MaxNodes]int // by node
	failed   bool
}

// next returns the history after one more reading.
func (h history) next(r reading, err error) history {
	if err != nil {
		return history{failed: true}
	}
	for node, b := range r.blocks {
		was := h.blocks[node]
		if b.Generation != was.Generation {
			h.writes[node] = 0
		} else if b.Valid && was.Valid && b != was {
			h.writes[node]++
		}
	}
	h.reading, h.failed = r, false
	h.readings++
	return h
}

func (h history) state(node int) state {
	b, written := h.blocks[node]
	watched := time.Duration(h.readings) * pollInterval // a stall of the disk does not count
	switch {
	case h.failed:
		return unreadable
	case h.readings == 0, written && !b.Valid:
		return pending
	case !written:
		return unused
	case b.Generation == 0: // the kernel learns that only in its next round
		return silent
	case slices.Contains(h.liveNodes, node), h.writes[node] >= minWrites:
		return live
	case h.writes[node] == 0 && (len(h.liveNodes) > 0 || watched > liveness.QuietTime):
		return silent
	}
	return pending
}

// isGone reports whether a node is known to have left the region. A silent node may only be paused.
func (h history) isGone(node int) bool {
	declaredDead := len(h.liveNodes) > 0 || slices.Contains(h.expired, node)
	return h.state(node) == silent && (h.blocks[node].Generation == 0 || declaredDead)
}

// usedLast reports whether a node is silent in the stopping region, and has used this one at least as recently. Only the
// node's own clock can tell that, so it is never asked about a region in which the node is alive.
func (h history) usedLast(node int, stopping history) bool {
	here, there := h.blocks[node], stopping.blocks[node]
	if stopping.state(node) != silent || !here.Valid {
		return false
	}
	lead := liveness.WallTime(here).Sub(liveness.WallTime(there))
	crashed := here.Generation != 0 || here.Fence.Generation != 0
	switch {
	case !h.original: // the node may have written this block to another disk
		return !stopping.original && lead > 0
	case crashed: // its regions have not written at the same moment
		return lead > -liveness.QuietTime
	}
	return lead >= 0
}
