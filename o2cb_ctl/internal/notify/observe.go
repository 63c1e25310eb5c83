// SPDX-License-Identifier: Apache-2.0

package notify

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/verdict"
)

// withoutOwnFailure removes the problem that messages do not arrive. A message about it would be wrong on arrival.
func withoutOwnFailure(c verdict.Cluster) verdict.Cluster {
	c.Problems = slices.DeleteFunc(c.Problems, func(p verdict.Problem) bool { return p.Check == verdict.NotifyCheck })
	if c.Verdict = verdict.Healthy; len(c.Problems) > 0 {
		c.Verdict = c.Problems[0].Word()
	}
	return c
}

// observationOf reduces the verdict on an online cluster to what the decision needs.
func observationOf(c verdict.Cluster) observation {
	o := observation{condition: conditionOf(c), facts: map[string]fact{}, deadTime: time.Duration(c.Cluster.Timing.DeadTimeS) * time.Second}
	o.addNodes(c.Status)
	if c.Clinit == nil {
		return o
	}
	o.busy = o.busy || c.Clinit.Halting || c.Clinit.Stall != ""
	for _, g := range c.Clinit.Groups {
		state := g.Summary()
		o.busy = o.busy || state == "starting" || state == "stopping"
		if g.Cluster == nil {
			continue
		}
		f := fact{Value: g.Cluster.Node}
		if move := g.Cluster.Failover; move != nil && f.Value != "" {
			f = fact{fmt.Sprint(move.From, move.Time.Unix()), fmt.Sprintf("group %s has moved from %s to %s: %s", g.Name, move.From, f.Value, move.Why)}
		}
		o.facts["group "+g.Name] = f
	}
	return o
}

func conditionOf(c verdict.Cluster) condition {
	keys := map[bool][]string{}
	for _, p := range c.Problems {
		subjects, kind := []string{"check " + p.Check}, p.Fix // unlike the text, the fix does not change with time
		if p.Node != "" {
			subjects, kind = []string{"node " + p.Node}, ""
		} else if len(p.Groups) > 0 {
			subjects = p.Groups
		}
		own := p.Own && p.Check != "nodes" && p.Check != "cluster" // a change of the files usually concerns all nodes
		for _, subject := range subjects {
			keys[own] = append(keys[own], strings.TrimSpace(string(p.Word())+": "+subject+" "+kind))
		}
	}
	sorted := func(own bool) []string { return slices.Compact(slices.Sorted(slices.Values(keys[own]))) }
	return condition{c.Verdict, sorted(false), sorted(true)}
}

func (o *observation) addNodes(st libo2cb.Status) {
	own := localNode(st)
	if len(st.Cluster.Regions) == 0 || isFalse(own.Live) { // a node without a heartbeat sees no other
		o.busy = true
		return
	}
	o.busy = len(st.Fencing.Suspects) > 0
	for _, n := range st.Cluster.Nodes {
		heartbeat, overdue := fact{Value: "live"}, slices.Contains(st.Fencing.Overdue, n.Number)
		if overdue || isFalse(n.Live) {
			heartbeat = fact{"lost", "node " + n.Name + " has stopped writing heartbeats"}
		} else if n.Number < own.Number {
			o.rank++
		}
		o.busy = o.busy || !isFalse(n.Live) && (overdue || isFalse(n.Connected))
		o.facts["node "+n.Name], o.facts["node "+n.Name+" fenced"] = heartbeat, fact{Value: "no"}
	}
	for _, e := range st.Fencing.Fenced {
		o.facts["node "+e.Node+" fenced"] = fact{"yes", e.String()}
	}
}

func isFalse(b *bool) bool { return b != nil && !*b }

func localNode(st libo2cb.Status) libo2cb.NodeStatus {
	return st.Cluster.Nodes[slices.IndexFunc(st.Cluster.Nodes, func(n libo2cb.NodeStatus) bool { return n.Local })]
}
