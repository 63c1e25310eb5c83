// SPDX-License-Identifier: Apache-2.0

package stall

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
)

// This file decides whether the cluster stalls. Watch takes a sample every
// second. The rule derives causes from each sample, such as a silent disk or
// node. It remembers a cause for the time linger after it was last seen, and
// reports one of the remembered causes as the reason.
//
// The silence of a heartbeat is the time since its block last changed. The
// silence of a link, which is the network connection to another node, is the
// time since data last arrived on it.

const (
	tolerance = 1500 * time.Millisecond // for a heartbeat or a keepalive message that is late
	slowRead  = 3 * time.Second         // after which a disk counts as stalled
	linger    = 15 * time.Second        // for services to catch up after a stall

	// maxStep is the most silence that one reading can prove. After a longer gap this node or the disk was
	// stalled, and the other nodes may have had no chance to write.
	maxStep = 1500 * time.Millisecond
)

// sample is what this node sees at one time.
type sample struct {
	at         time.Time
	cluster    *cluster.Cluster      // nil: none is online
	links      map[int]time.Duration // the silence of each connected node; nil: unknown
	disks      []diskState
	recovering bool // a volume's recovery thread runs
}

// cause is one reason for a stall. Causes of a lower kind explain those of a higher kind.
type cause struct {
	kind kind
	name string // of the disk or the node
}

// kind says what has stopped answering: a disk, both the heartbeat and the link
// of a node, only its heartbeat, or only its link. The last kind is the replay
// of a dead node's journal.
type kind int

const (
	regionSilent kind = iota // a disk with this node's heartbeat
	diskSilent
	nodeSilent
	heartbeatSilent
	linkSilent
	recovery
)

func (c cause) String() string {
	switch c.kind {
	case regionSilent, diskSilent:
		return fmt.Sprintf("the shared disk %s does not answer", c.name)
	case nodeSilent:
		return fmt.Sprintf("node %s does not answer, and the cluster has not recovered it yet", c.name)
	case heartbeatSilent:
		return fmt.Sprintf("node %s has stopped writing to the shared disk, and the cluster has not recovered it yet",
			c.name)
	case linkSilent:
		return fmt.Sprintf("node %s does not answer on the network", c.name)
	}
	return "the cluster is recovering the journal of a failed node"
}

// episode is the time in which a cause was seen, with no gap longer than linger.
type episode struct{ first, last time.Time }

// writer is one node's heartbeat in one region, from its start to its stop.
type writer struct {
	generation uint64
	silence    time.Duration // since the block changed
	alive      bool          // there is evidence that the block is not left over from an earlier crash
	linked     bool          // the node was connected
	cut        time.Duration // since its connection was closed
}

// history is what the rule remembers of one disk.
type history struct {
	liveness.Region
	writers map[int]*writer
}

// rule turns samples into reasons. It touches neither the system nor the clock. The zero value is ready for use.
type rule struct {
	disks    map[disk]*history
	episodes map[cause]episode
}

// stalled reports whether the last sample had a cause, or one that lingers.
func (r *rule) stalled() bool { return len(r.episodes) > 0 }

// reason takes the next sample and returns why the cluster stalls, or "".
func (r *rule) reason(s sample) string {
	if s.cluster == nil || s.cluster.Local() == nil {
		*r = rule{}
		return ""
	}
	if r.episodes == nil {
		r.episodes = map[cause]episode{}
	}
	maps.DeleteFunc(r.episodes, func(_ cause, e episode) bool { return s.at.Sub(e.last) > linger })
	for _, c := range r.causes(s) {
		r.episodes[c] = episode{first: cmp.Or(r.episodes[c].first, s.at), last: s.at}
	}
	current := slices.DeleteFunc(slices.Collect(maps.Keys(r.episodes)), func(c cause) bool {
		// The kernel resets a node if only that node has lost the disk. If this one still runs, all nodes have lost it.
		return c.kind != regionSilent && s.at.Sub(r.episodes[c].first) > limit(s.cluster.Timing)
	})
	if len(current) == 0 {
		return ""
	}
	// Report the cause that was seen last. Among those, prefer the lowest kind,
	// which explains the others.
	return slices.MinFunc(current, func(a, b cause) int {
		return cmp.Or(r.episodes[b].last.Compare(r.episodes[a].last),
			cmp.Compare(a.kind, b.kind), cmp.Compare(a.name, b.name))
	}).String()
}

// limit is how long one cause counts. The slowest case that the kernel resolves is a split network: it takes the idle
// timeout, one dead time until the losing node resets itself, and another until that node is declared dead.
func limit(t cluster.Timing) time.Duration { return t.IdleTimeout + 3*t.DeadTime() + linger }

// causes returns the causes that a sample shows.
func (r *rule) causes(s sample) []cause {
	var found []cause
	// By node number: whether its heartbeat is late on any disk, and whether
	// its link is silent or closed.
	heartbeatLate, cut := map[int]bool{}, map[int]bool{}
	silentLink := func(node int) bool { return s.links[node] >= s.cluster.Timing.KeepaliveDelay+tolerance }
	for node := range s.links {
		cut[node] = silentLink(node)
	}
	// The kernel declares a node dead after dead_threshold readings without a change, and it reads every 2 s.
	dead := s.cluster.Timing.DeadTime() + 2*liveness.Interval
	// Rebuild the map, to forget the disks that are no longer in use.
	known := r.disks
	r.disks = map[disk]*history{}
	for _, d := range s.disks {
		h := cmp.Or(known[d.Disk], &history{writers: map[int]*writer{}})
		r.disks[d.Disk] = h
		h.update(d, s)
		// A disk that has never been read may only lack a device node or a permission.
		everRead := !h.Ended.IsZero()
		stalled := d.Pending >= slowRead || (d.Failed && everRead)
		for node, w := range h.writers {
			late := w.silence >= liveness.Interval+tolerance
			switch {
			case !w.alive: // the block may be left over from an earlier crash
			case node == s.cluster.Local().Number:
				// If this node's own heartbeat is late, its writes do not reach the
				// disk.
				stalled = stalled || late
			case w.silence < dead || silentLink(node): // the kernel closes the connection of a dead node
				// The kernel has not declared this node dead yet, so locks may
				// still wait for it.
				heartbeatLate[node] = heartbeatLate[node] || late
				disconnected := w.cut >= liveness.Interval+tolerance || (late && w.cut > 0)
				cut[node] = cut[node] || disconnected
			}
		}
		own := h.writers[s.cluster.Local().Number]
		hasLocalHeartbeat := own != nil && own.alive && s.cluster.Mode() != cluster.GlobalHeartbeat
		if stalled && hasLocalHeartbeat {
			found = append(found, cause{regionSilent, d.Disk.Device})
		} else if stalled {
			found = append(found, cause{diskSilent, d.Disk.Device})
		}
	}
	found = append(found, nodeCauses(s.cluster.Nodes, heartbeatLate, cut)...)
	if s.recovering {
		found = append(found, cause{kind: recovery})
	}
	return found
}

// nodeCauses returns a cause for each node whose heartbeat is late, whose link
// is cut, or both. The maps are indexed by node number.
func nodeCauses(nodes []cluster.Node, heartbeatLate, cut map[int]bool) (found []cause) {
	for _, n := range nodes {
		switch {
		case heartbeatLate[n.Number] && cut[n.Number]:
			found = append(found, cause{nodeSilent, n.Name})
		case heartbeatLate[n.Number]:
			found = append(found, cause{heartbeatSilent, n.Name})
		case cut[n.Number]:
			found = append(found, cause{linkSilent, n.Name})
		}
	}
	return found
}

// update takes a disk's heartbeat blocks, if the sample has a new reading of them.
func (h *history) update(d diskState, s sample) {
	if !d.Read {
		return
	}
	me := s.cluster.Local().Number
	first := h.Ended.IsZero()
	step := min(s.at.Sub(h.Ended), maxStep)
	h.Observe(me, d.Slots, s.at, s.at)
	for node, b := range h.Blocks {
		w := h.writers[node]
		_, connected := s.links[node]
		switch {
		case b.Generation == 0:
			// The heartbeat has ended, as after a clean stop or a fence.
			delete(h.writers, node)
			continue
		case w == nil || w.generation != b.Generation:
			// A new heartbeat. If it has appeared since an earlier reading, its
			// node is alive. In the first reading, the block may be left over
			// from an old crash. But a watch can also begin during a stall, so
			// the block counts if it is recent and its node is connected or is
			// this one.
			recent := s.at.Sub(liveness.WallTime(b.Slot)).Abs() < s.cluster.Timing.DeadTime()
			looksAlive := recent && (connected || node == me)
			w = &writer{generation: b.Generation, alive: !first || looksAlive}
			h.writers[node] = w
		case b.Changed.Equal(s.at):
			w.silence, w.alive = 0, true
		default:
			w.silence += step
		}
		if connected {
			w.linked, w.cut = true, 0
		} else if w.linked && s.links != nil {
			w.cut += step
		}
	}
}
