// SPDX-License-Identifier: Apache-2.0

package selfreset

import (
	"encoding/json"
	"maps"
	"os"

	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
)

// This file passes the findings of a deathWatch on to the next run of the service. Without that, a restart near the death
// of a node would lose the proof, and that node would keep its locks.

const historyFile = host.RunDir + "/deaths.json"

// finding is what the service knows about one heartbeat of another node.
type finding struct {
	Ran  bool `json:"ran,omitempty"`  // it was seen to run, so it is not the copy in a snapshot
	Dead bool `json:"dead,omitempty"` // the kernel has declared its node dead
	// DyingAt is the sequence number at which it stood still while its node was dying, or 0.
	DyingAt uint64 `json:"dying_at,omitempty"`
}

// history has the findings by their [heartbeatID].
type history struct {
	saved map[uint64]finding // the content of the file; nil until it has been restored
	ran   map[uint64]bool    // an earlier run has seen the heartbeat run
}

// heartbeatID identifies another node's heartbeat during one heartbeat of this node. So a finding ends when either
// heartbeat does, and never applies to a snapshot that this node uses later.
func heartbeatID(v *watch.View, region cluster.Region, generation uint64) uint64 {
	return v.Regions[region].Blocks[v.Me].Generation ^ generation
}

// restore takes over the findings of the last run, as soon as all regions have been read.
func (d *deathWatch) restore() {
	if d.history.saved != nil || d.Ask(func(v *watch.View) bool { return measureSilence(v, v.Me).unread }) {
		return
	}
	d.history = history{saved: map[uint64]finding{}, ran: map[uint64]bool{}}
	if text, err := os.ReadFile(d.Path(historyFile)); err == nil {
		_ = json.Unmarshal(text, &d.history.saved) // without the findings, a proof only takes longer
	}
	// Only the heartbeats with a finding are added. The node may have booted since, and a notice for a new one would reset it.
	now := d.Now()
	add := func(nodes map[int]silentNode, node int, region cluster.Region, generation uint64) {
		if _, found := nodes[node]; !found {
			nodes[node] = silentNode{at: now, generations: map[cluster.Region]uint64{}}
		}
		nodes[node].generations[region] = generation
	}
	d.Look(func(v *watch.View) {
		for region, r := range v.Running {
			for node, b := range r.Blocks {
				id := heartbeatID(v, region, b.Generation)
				found := d.history.saved[id]
				d.history.ran[id] = found.Ran
				switch {
				case found.Dead:
					add(d.dead, node, region, b.Generation)
				case found.DyingAt != 0 && found.DyingAt == b.Sequence:
					add(d.dying, node, region, b.Generation)
				}
			}
		}
	})
}

// save writes the findings if they have changed. That happens when a heartbeat starts, ends or dies.
func (d *deathWatch) save() {
	if d.history.saved == nil {
		return
	}
	findings := map[uint64]finding{}
	d.Look(func(v *watch.View) {
		for region, r := range v.Running {
			for node, b := range r.Blocks {
				if node == v.Me || b.Generation == 0 {
					continue
				}
				id := heartbeatID(v, region, b.Generation)
				found := finding{Ran: b.Seen || d.history.ran[id], Dead: d.dead[node].generations[region] == b.Generation}
				if d.dying[node].generations[region] == b.Generation {
					found.DyingAt = b.Sequence
				}
				findings[id] = found
			}
		}
	})
	if maps.Equal(findings, d.history.saved) {
		return
	}
	d.history.saved = findings
	text, _ := json.Marshal(findings) // it has only plain types
	_ = smallfile.Write(d.Path(historyFile), text, 0o600)
}

// allRan reports whether an earlier run of the service has seen each of some heartbeats run.
func (h history) allRan(v *watch.View, generations map[cluster.Region]uint64) bool {
	for region, generation := range generations {
		if !h.ran[heartbeatID(v, region, generation)] {
			return false
		}
	}
	return true
}
