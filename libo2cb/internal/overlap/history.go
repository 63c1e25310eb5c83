// SPDX-License-Identifier: Apache-2.0

// This file turns repeated readings of one heartbeat region into the state of each other node there. It protects against
// taking a node for live too early. This node could then stop its only other region, although the two kernels have not
// seen each other in this one.

package overlap

import (
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
)

// minWrites is how many changes of a block show that both kernels have seen each other, even if the heartbeat has just
// started. A kernel regards a node as alive in a region after it has read two changes of that node's block. See
// O2HB_LIVE_THRESHOLD in fs/ocfs2/cluster/heartbeat.h.
const minWrites = 2

// state says what another node does in a region.
//
// Each node begins as pending. The first reading makes it unused if it has no block, and silent if its heartbeat has
// ended. With debugfs, the same reading decides between live and silent for the other nodes. Without debugfs, a node
// becomes live after minWrites changes of its block, and silent after QuietTime without any. An error makes all nodes
// unreadable, and the next good reading counts as the first. No state is final.
type state int

const (
	pending    state = iota // more readings are needed
	unreadable              // the disk has returned an error
	unused                  // the node has never written to the region
	live                    // the node writes heartbeats to the region
	silent                  // its heartbeat has ended, or the node has crashed, or the block is a snapshot's copy
)

// history sums up the readings of a region since the last error.
type history struct {
	reading                        // the latest one
	readings int                   // how many there were
	writes   [cluster.MaxNodes]int // by node, how often its block has changed since its heartbeat started
	failed   bool                  // the latest attempt has failed; all other fields are then zero
}

// next returns the history after one more reading, or after the error of an attempt.
func (h history) next(r reading, err error) history {
	if err != nil {
		// Forget the earlier readings. They say nothing about what the nodes have done during the failure.
		return history{failed: true}
	}
	for node, block := range r.blocks {
		previous := h.blocks[node]
		if block.Generation != previous.Generation {
			// Each start of a heartbeat draws a new generation, and a stop sets it to 0. The writes of an
			// earlier heartbeat do not show that the kernels have seen the current one.
			h.writes[node] = 0
			continue
		}
		// The kernel counts a block with a wrong checksum as a missed heartbeat, so a change to or from one is no sign
		// of life.
		if block.Valid && previous.Valid && block != previous {
			h.writes[node]++
		}
	}
	h.reading = r
	h.failed = false
	h.readings++
	return h
}

// state returns what a node does in the region.
func (h history) state(node int) state {
	if h.failed {
		return unreadable
	}
	if h.readings == 0 {
		// Without this, a disk that hangs would look like one that no node uses, and its region could stop.
		return pending
	}
	block, written := h.blocks[node]
	if !written {
		return unused
	}
	if !block.Valid {
		// The checksum is wrong, so no field can be trusted. The node may be writing the block right now.
		return pending
	}
	if block.Generation == 0 {
		// The heartbeat has ended. The kernel's list of live nodes still has the node until the kernel reads the block,
		// up to two seconds later. Without this, a volume that the node has just unmounted would count as shared.
		return silent
	}
	if slices.Contains(h.liveNodes, node) || h.writes[node] >= minWrites {
		return live
	}
	if h.writes[node] > 0 {
		// The node writes, but its heartbeat may be too new for the kernels to have seen each other.
		return pending
	}

	// The block has not changed. The time is derived from the number of readings, so that a stall of the disk on this
	// node does not count as a silence of the other node.
	watched := time.Duration(h.readings) * pollInterval
	if h.hasLiveNodes() || watched > liveness.QuietTime {
		return silent
	}
	return pending
}

// isGone reports whether a node is known to have left the region. Silence alone does not show that, because the node may
// only be paused. It would then resume, and still rely on the region.
func (h history) isGone(node int) bool {
	if h.state(node) != silent {
		return false
	}
	heartbeatEnded := h.blocks[node].Generation == 0
	// A silent node is not in the kernel's list of live nodes. If that list is available, the kernel therefore regards
	// the node as dead in this region.
	deadForKernel := h.hasLiveNodes()
	silentForDeadTime := slices.Contains(h.expired, node)
	return heartbeatEnded || deadForKernel || silentForDeadTime
}
