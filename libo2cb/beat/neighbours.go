// SPDX-License-Identifier: Apache-2.0

package beat

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
)

// neighbour is what a monitor has seen of another node in a region.
type neighbour struct {
	liveness.Block
	silent bool // its silence has been logged
}

// change is what a reading shows of a neighbour.
type change string

// The values are in the field event of the log.
const (
	noChange change = ""
	silent   change = "node-silent" // it has stopped writing
	resumed  change = "node-resumed"
	left     change = "node-left"   // it has stopped cleanly
	fenced   change = "node-fenced" // another node has ended its heartbeat
	returned change = "node-reset"  // it writes again, and had not left before
)

// observe records the node's block from the reading at the given time, and returns what has changed.
// A node counts as silent if it has not written for silentAfter.
func (n *neighbour) observe(b liveness.Block, at time.Time, silentAfter time.Duration) change {
	before := *n
	n.Block, n.silent = b, n.silent && b.Slot == before.Slot
	overdue := b.Slot == before.Slot && b.Beating() && at.Sub(writtenAt(b)) >= silentAfter
	// The first match wins. The cases for a heartbeat that has ended come before those for one that runs.
	switch {
	case before.Generation == 0:
		// The node had no running heartbeat at the last reading, or this is the first reading.
	case b.Fenced():
		return fenced
	case b.Cleared():
		// The node has crashed, and its next boot has ended the old heartbeat.
		return returned
	case b.Stopped() && before.Beating():
		return left
	case b.Stopped():
		// The node has stopped, but this monitor never saw it write.
	case b.Generation != before.Generation && b.Prior.Sub(before.Changed) >= liveness.QuietTime:
		// A node can leave and rejoin between two readings. So a new generation means a reset only after a silence.
		return returned
	case before.silent && !n.silent:
		return resumed
	case overdue && !n.silent:
		n.silent = true
		return silent
	}
	return noChange
}

// reportNeighbours logs which nodes have stopped writing, have left, or were reset. Their blocks show it
// only until they mount again, and no other log records it.
func (m *Monitor) reportNeighbours(r cluster.Region, running *Running, silentAfter time.Duration) {
	w := m.regions[r.Name]
	if w.meter == nil {
		return
	}
	for _, node := range running.Nodes {
		n, b := w.neighbours[node], w.meter.region.Blocks[node]
		last := writtenAt(n.Block)
		if b.Fenced() { // the monitor may have started after the last heartbeat
			last = liveness.WallTime(b.Slot)
		}
		if what := n.observe(b, w.meter.region.Ended, silentAfter); what != noChange && node != running.Node {
			m.logNeighbour(what, cmp.Or(running.Names[node], fmt.Sprint(node)), r, last)
		}
		w.neighbours[node] = n
	}
}

// logNeighbour logs a change. last is the time of the node's last heartbeat before it.
func (m *Monitor) logNeighbour(what change, node string, r cluster.Region, last time.Time) {
	log := m.options.Log.WithFields(map[string]any{
		"event":  string(what),
		"node":   node,
		"region": r.Name,
		"device": r.Device,
	})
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

// Strangers describes the nodes that write heartbeats to a region but are not in its cluster, or
// returns "" if there are none. They are dangerous, because this node would replay their journals
// while they are alive.
//
// beating has the numbers of the writers. has reports whether the cluster has a node with a number.
func Strangers(clusterName string, beating []int, has func(number int) bool) string {
	unknown := slices.DeleteFunc(slices.Clone(beating), has)
	if len(unknown) == 0 {
		return ""
	}
	numbers := strings.ReplaceAll(strings.Trim(fmt.Sprint(unknown), "[]"), " ", ", ")
	return fmt.Sprintf("cluster %s has no node with the number %s, but such a node writes heartbeats to this disk: another cluster uses the volume, or this node's cluster.conf lacks nodes",
		clusterName, numbers)
}

// reportStrangers warns about unknown nodes that write heartbeats to a region, whenever that set changes.
func (m *Monitor) reportStrangers(r cluster.Region, running *Running) {
	w := m.regions[r.Name]
	if w.meter == nil || len(running.Nodes) == 0 {
		return
	}
	beating, _ := writersSince(&w.meter.region, w.meter.region.Ended.Add(-liveness.QuietTime))
	found := Strangers(running.Cluster, beating, func(number int) bool {
		return slices.Contains(running.Nodes, number)
	})
	if found != "" && found != w.strangers {
		m.options.Log.Warnf("Region %s on /dev/%s: %s", r.Name, r.Device, found)
	}
	w.strangers = found
}
