// SPDX-License-Identifier: Apache-2.0

package join

import (
	"slices"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// This file reads what a crash of this node has left on one volume, and compares two such readings. They show whether
// another node still counts this node's last boot as alive. A new heartbeat before its recovery would hide the crash from
// that node, and the old locks would stay held: see reboot.go.

// Traces is one reading of the heartbeats on a volume, and of who has mounted it.
type Traces struct {
	Volume *volume.Volume

	own     volume.Slot   // this node's heartbeat block
	peers   []volume.Slot // the heartbeats of other nodes that have not ended
	mounted []int         // the nodes in the slot map; it is read only after a crash
}

// ReadTraces reads a volume. It blocks while the disk does. After an error, the result has no heartbeats.
func ReadTraces(c *cluster.Cluster, v host.Volume) Traces {
	t := Traces{Volume: v.Superblock()}
	blocks, _ := v.Heartbeats(t.Volume.Area.Blocks)
	for _, b := range blocks {
		if b.Number == c.Local().Number {
			t.own = b
		} else if b.Valid && b.Generation != 0 {
			t.peers = append(t.peers, b)
		}
	}
	if t.Crashed() {
		t.mounted, _, _, _ = v.Slots(-1) // a device that has only a heartbeat has no slot map
	}
	return t
}

// Crashed reports whether this node's block has a heartbeat that neither a clean stop nor a fence has ended.
func (t Traces) Crashed() bool {
	if t.own.Cleared() {
		// A start of this boot has ended the old heartbeat. That start may have been killed before the end of its
		// wait, so the crash still counts.
		return true
	}
	return t.own.Valid && t.own.Generation != 0
}

// restarted reports whether another start has finished its own wait, and has written this node's block since the first reading.
func (t Traces) restarted(first Traces) bool {
	changed := t.own.Valid && t.own != first.own
	isFenced := t.own.Fence != volume.Fence{}
	return changed && !t.own.Cleared() && !isFenced
}

// blockOf returns this reading's block of a heartbeat, which is given by its block in another reading. A node that has
// booted in between has another heartbeat.
func (t Traces) blockOf(heartbeat volume.Slot) (block volume.Slot, found bool) {
	for _, b := range t.peers {
		if b.Number == heartbeat.Number && b.Generation == heartbeat.Generation {
			return b, true
		}
	}
	return volume.Slot{}, false
}

// continues reports whether a node has written to the same heartbeat since an earlier reading.
func (t Traces) continues(before Traces, node int) bool {
	for _, peer := range t.peers {
		if peer.Number != node {
			continue
		}
		if old, wasThere := before.blockOf(peer); wasThere && peer != old {
			return true
		}
	}
	return false
}

// unnoticed reports whether another node may still count the last boot as alive on the volume.
func (t Traces) unnoticed(first Traces, phase waitPhase) bool {
	if !t.Crashed() {
		return false
	}
	for _, peer := range t.peers {
		old, wasThere := first.blockOf(peer)
		if !wasThere {
			// The peer has started since, as after a power cut of all nodes. It never knew the last boot.
			continue
		}
		if phase.watched && peer == old {
			// The peer is dead too.
			continue
		}
		if !t.hasRecovered(peer.Number, first, phase) {
			return true
		}
	}
	return false
}

// hasRecovered reports whether a running node has declared this node's last boot dead.
func (t Traces) hasRecovered(node int, first Traces, phase waitPhase) bool {
	me := t.own.Number
	switch {
	case !slices.Contains(t.mounted, node):
		// A node without a mount leaves no sign of its recovery, so only the end of the dead time counts.
		return !phase.early
	case slices.Contains(t.mounted, me):
		// Its recovery would have taken this node out of the slot map.
		return false
	case slices.Contains(first.mounted, me):
		// It has done so since the first reading.
		return true
	}
	// This node was never seen in the slot map. It may have held locks without a mount.
	return !phase.early
}
