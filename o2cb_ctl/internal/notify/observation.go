// SPDX-License-Identifier: Apache-2.0

package notify

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/message/problemcode"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/verdict"
)

// This file reduces a verdict to an observation, which is all that the decision (decide.go) knows of the cluster.

// condition is a verdict without the details that differ between nodes or change with time.
type condition struct {
	Word        verdict.Word
	Shared, Own []string // sorted keys of the problems
}

// equal reports whether two conditions have the same problems. It does not compare Word.
func (c condition) equal(other condition) bool {
	return slices.Equal(c.Shared, other.Shared) && slices.Equal(c.Own, other.Own)
}

func (c condition) keys() []string { return slices.Concat(c.Shared, c.Own) }

// fact is the state of a node or a group. A change of Value becomes an event if Text is not empty.
type fact struct {
	Value string // empty if it is not known at the moment
	Text  string // what the message says about the change
	Cause string // the subject of the event that leads to this one, if any
}

// observation is the input of one decision.
type observation struct {
	condition
	facts    map[string]fact // by subject
	busy     bool            // more changes are about to follow
	stalled  bool            // busy, and locks may hang
	leaving  bool            // busy, because this node is leaving the cluster or is outside it
	running  []string        // the groups that work
	stopped  []string        // the groups that a command has stopped
	rank     int             // the number of live nodes with lower numbers
	deadTime time.Duration   // how long the kernel waits before it declares a silent node dead
}

// withoutOwnFailure removes the problem that messages do not arrive. A message about it would be wrong on arrival.
func withoutOwnFailure(c verdict.Cluster) verdict.Cluster {
	c.Problems = slices.DeleteFunc(c.Problems, func(p verdict.Problem) bool { return p.Check == verdict.NotifyCheck })
	c.Verdict = verdict.Healthy
	if len(c.Problems) > 0 {
		c.Verdict = c.Problems[0].Word()
	}
	return c
}

// observationOf reduces the verdict on an online cluster to what the decision needs.
func observationOf(c verdict.Cluster) observation {
	o := observation{
		condition: conditionOf(c),
		facts:     map[string]fact{},
		deadTime:  time.Duration(c.Cluster.Timing.DeadTimeS) * time.Second,
	}
	o.addNodes(c.Status)
	o.busy = o.leaving || o.stalled
	if c.Clinit == nil {
		return o
	}
	if members := c.Clinit.Cluster; members != nil {
		for _, node := range members.Drained {
			if lost := o.facts["node "+node]; lost.Text != "" {
				o.facts["node "+node] = fact{Value: lost.Value, Text: lost.Text + "; it is drained, so this may be planned"}
			}
		}
	}
	o.leaving = o.leaving || c.Clinit.Halting
	o.stalled = o.stalled || c.Clinit.Stall != ""
	o.busy = o.leaving || o.stalled
	for _, g := range c.Clinit.Groups {
		state := g.Summary()
		o.busy = o.busy || state == "starting" || state == "stopping"
		if state == "running" {
			o.running = append(o.running, g.Name)
		} else if state == "stopped" && len(g.Reasons()) == 0 {
			o.stopped = append(o.stopped, g.Name)
		}
		if g.Cluster == nil {
			continue
		}
		f := fact{Value: g.Cluster.Node}
		if move := g.Cluster.Failover; move != nil && f.Value != "" {
			f = fact{
				Value: fmt.Sprint(move.From, move.Time.Unix()),
				Text:  fmt.Sprintf("group %s has moved from %s to %s: %s", g.Name, move.From, f.Value, move.Why),
				Cause: "node " + move.From,
			}
		}
		o.facts["group "+g.Name] = f
	}
	return o
}

// conditionOf reduces a verdict to the keys of its problems. Equal shared keys are merged. Equal own keys are merged
// only for groups.
func conditionOf(c verdict.Cluster) condition {
	var shared, own []string
	for _, p := range c.Problems {
		isAboutFiles := p.Check == "nodes" || p.Check == "cluster" // a change of the files usually concerns all nodes
		switch {
		case isAboutFiles:
			p.Subject = "" // each node names the other one
			shared = append(shared, keysOf(p)...)
		case p.Own && len(p.Groups) > 0:
			own = append(own, slices.DeleteFunc(keysOf(p), func(key string) bool {
				return slices.Contains(own, key)
			})...)
		case p.Own: // a file can have two errors of one kind, and the second needs a message too
			own = append(own, keysOf(p)...)
		default:
			shared = append(shared, keysOf(p)...)
		}
	}
	slices.Sort(shared)
	slices.Sort(own)
	return condition{c.Verdict, slices.Compact(shared), own}
}

// keysOf returns the keys that identify a problem: one for each of its groups, or else a single one. The code of a
// problem changes several times while a node is lost or a group is down. Each of these is one incident, so its key
// leaves out the code.
func keysOf(p verdict.Problem) (keys []string) {
	word, kind := string(p.Word())+": ", p.Code+" "+p.Subject
	switch {
	case p.Node != "":
		return []string{word + "node " + p.Node}
	case len(p.Groups) == 0:
		return []string{word + p.Check + " " + kind}
	case p.Word() == verdict.Down:
		kind = ""
	case p.Code == problemcode.Unclassified:
		kind = p.Fix // unlike the text, it does not change with time
	}
	for _, name := range p.Groups {
		keys = append(keys, strings.TrimSpace(word+name+" "+kind))
	}
	return keys
}

// addNodes adds two facts for each node, its heartbeat and whether it is fenced. It also sets rank, stalled and
// leaving.
func (o *observation) addNodes(st libo2cb.Status) {
	own := localNode(st)
	if len(st.Cluster.Regions) == 0 || isFalse(own.Live) { // a node without a heartbeat sees no other
		o.leaving = true
		return
	}
	o.stalled = len(st.Fencing.Suspects) > 0
	for _, n := range st.Cluster.Nodes {
		heartbeat := fact{Value: "live"}
		overdue := slices.Contains(st.Fencing.Overdue, n.Number)
		if overdue || isFalse(n.Live) {
			heartbeat = fact{Value: "lost", Text: "node " + n.Name + " has stopped writing heartbeats"}
		} else if n.Number < own.Number {
			o.rank++
		}
		isFailing := !isFalse(n.Live) && (overdue || isFalse(n.Connected))
		o.stalled = o.stalled || isFailing
		o.facts["node "+n.Name], o.facts["node "+n.Name+" fenced"] = heartbeat, fact{Value: "no"}
	}
	for _, e := range st.Fencing.Fenced {
		o.facts["node "+e.Node+" fenced"] = fact{Value: "yes", Text: e.String()}
	}
}

// isFalse reports whether a value is known to be false. nil means unknown.
func isFalse(b *bool) bool { return b != nil && !*b }

// localNode returns this machine's node. The cluster must be online.
func localNode(st libo2cb.Status) libo2cb.NodeStatus {
	return st.Cluster.Nodes[slices.IndexFunc(st.Cluster.Nodes, func(n libo2cb.NodeStatus) bool { return n.Local })]
}
