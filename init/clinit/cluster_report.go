// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"cmp"
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
	"github.com/o2cb-go/o2cb/init/clinit/internal/engine"
	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
	"github.com/o2cb-go/o2cb/init/clinit/internal/placement"
)

// ClusterReport describes a cluster group as one node sees it.
type ClusterReport struct {
	Node    string  `json:"node"`    // the group's owner; empty if it has none
	There   string  `json:"there"`   // the level and state, if it runs on another node
	Wanted  string  `json:"wanted"`  // the level requested for the whole cluster
	Frozen  bool    `json:"frozen"`  // no node starts, stops or moves the group
	NotHere string  `json:"notHere"` // why this node must not run the group; empty if it may
	Story   []Event `json:"story"`   // the group's history, oldest first

	State string `json:"state,omitempty"` // this node's placement state for the group; see clinit.md
	Why   string `json:"why,omitempty"`   // the reason for State, if it needs one

	Standby []string `json:"standby,omitempty"` // the nodes that could take the group over
	Limited bool     `json:"limited,omitempty"` // only one node may run the group, so it needs no standby

	Obstacles []Obstacle `json:"obstacles,omitempty"` // why other nodes could not take it over
	Failover  *Failover  `json:"failover,omitempty"`  // set if its owner has got it without a command

	Problems []string `json:"problems,omitempty"` // what its owner on another node reports
	Down     bool     `json:"down,omitempty"`     // these keep it from working, or its owner tries it again after a failure
}

// Failover describes a move that no command has asked for.
type Failover = member.Failover

// Event is an entry in the history of a cluster group, as observed by this node.
type Event = placement.Event

// reportPlaced adds what is known of a group of the cluster.
func (d *daemon) reportPlaced(r *GroupReport, failed string) {
	g, is := d.placement.Group(r.Name)
	if !is {
		return
	}
	c := &ClusterReport{Node: g.Holder, There: g.There, Wanted: g.Wish.Level, Frozen: g.Wish.Frozen, Story: g.Story, State: string(g.State), Why: g.Why}
	r.Cluster, r.Node = c, c.Node
	c.Limited, c.Problems, c.Down = d.placement.Limited(r.Name), g.Troubles.Why, g.Troubles.Down
	if !g.Mine && (r.Trouble != g.Trouble || r.State != Configured) {
		c.Problems, c.Down = nil, false // this node has its own trouble with the group
	}
	c.Down = c.Down || g.Retried && r.Summary() != "running" // so that it is not down and degraded by turns
	ready, blocked := d.placement.Standby(r.Name)
	for _, b := range blocked {
		c.Obstacles = append(c.Obstacles, Obstacle{b.Node, b.What, b.Fix, b.Absent, b.Left})
	}
	if c.Standby = ready; g.Failover.From != "" {
		c.Failover = &g.Failover
	}
	if failed != "" {
		r.Waits = failed + ". When nothing of it is left here: clinit clear " + r.Name
	}
	if g.Mine {
		c.Node, r.Node, c.There = d.node, d.node, ""
		if g.Reason == decide.WorksNowhere || g.Reason == decide.LastNode && failed == "" ||
			g.State == decide.Migrating || g.Reason == decide.NotMigrated || g.Reason == decide.Unfollowed {
			r.Waits = c.Why
		}
		return
	}
	if g.State != decide.Elsewhere && g.State != decide.Asking && g.Reason != decide.OthersFirst {
		c.NotHere = c.Why
	}
	v := d.placement.View()
	switch {
	case d.halting:
	case v.Joined.IsZero():
		r.State, r.Waits = Waiting, notJoined
	case v.Halted:
	case !g.Known:
		r.Waits = "this node has not read the group's state in the cluster yet"
	case c.Node == "" && d.placement.InHandover(r.Name):
		r.Waits = "the guest has migrated, and its group follows"
	case c.Node == "" && g.Known && c.Wanted != "" && c.Wanted != group.StopLevel && r.State == Configured:
		r.State, r.Nowhere, r.Waits = Waiting, true, "no node runs it"
		if c.NotHere != "" {
			r.Waits += ", and not this one: " + c.NotHere
		}
	}
	if r.State == Configured {
		r.Wanted = r.Level // what is wanted is wanted elsewhere
	}
}

// notJoined is why the groups of the cluster wait on a node that is not in it.
const notJoined = "this node is not in the cluster: o2cb_ctl status"

// troubles returns the problems of the cluster's groups on this node, for the other nodes.
func (d *daemon) troubles(r Report) map[string]member.Trouble {
	if d.private() {
		r = r.withoutText()
	}
	all := make(map[string]member.Trouble)
	for _, g := range r.Groups {
		failing := slices.ContainsFunc(g.Lines, func(l LineReport) bool { return l.Failures > 0 })
		// The others know by themselves that it is on its way.
		if why := g.Why(); g.Cluster != nil && g.Node == d.node && len(why) > 0 && (g.State.Settled() || failing || g.Health() == Down) {
			all[g.Name] = member.Trouble{Says: g.Level + " " + string(g.State), Down: g.Health() == Down, Why: why}
		}
	}
	return all
}

// nodeReports returns what the other nodes say of themselves.
func (d *daemon) nodeReports(v member.View) []NodeReport {
	nodes := slices.Clone(v.Nodes)
	for i, n := range nodes {
		if b := v.Bulletins[n.Name]; b != nil && b.Volumes != nil && slices.Contains(v.Here, n.Name) {
			nodes[i].Differs = slices.Concat(n.Differs, d.placement.Differs(b))
			nodes[i].Volumes = []string{}
			for _, volume := range b.Volumes {
				nodes[i].Volumes = append(nodes[i].Volumes, volume.Path)
			}
		}
	}
	return nodes
}

// trouble says what is wrong with a group that its lines in the report do not show.
func (d *daemon) trouble(g engine.Group) string {
	seen, placed := d.placement.Group(g.Name)
	_, state := d.placement.Shown(g)
	stopped := slices.ContainsFunc(g.Runs, func(r engine.Run) bool { return r.Stopped != "" })
	switch {
	case g.Stray != "" && seen.Wish.Frozen:
		return g.Stray + " is on this node without it, and stays while the group is frozen: clinit thaw " + g.Name
	case g.Stray != "" && !seen.Known:
		return g.Stray + " is on this node without it, and stays until this node is in the cluster"
	case g.Stray != "":
		return g.Stray + " is on this node without it, and is being removed"
	case placed && !seen.Mine && seen.Holder != "" && (state == Stuck || state == Failed):
		return cmp.Or(seen.Trouble, "clstat says there why")
	case placed && !seen.Mine:
		return seen.Trouble
	case g.Missing != "" && !stopped && seen.Wish.Frozen:
		return g.Missing
	case g.Missing != "" && !stopped:
		return g.Missing + ": clinit restart " + g.Name + ". With a check, clinit would know whether it works"
	case placed && g.Level == group.StopLevel && g.State == Failed:
		return "something of it may still run. To run its stop lines again: clinit clear " + g.Name
	case d.placement.IsGuest(g.Name) && g.Level == group.StopLevel:
		return d.placement.Outcome(g).Trouble
	}
	return ""
}
