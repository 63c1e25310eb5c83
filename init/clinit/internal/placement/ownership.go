// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"fmt"
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
)

// observe compares the view of a group with the previous one. It records the changes, and tells the engine about an
// owned group.
func (p *Placement) observe(name string) {
	g, view := p.groups[name], p.view.Groups[name]
	prev := g.previous
	g.previous = view
	holderKnown := !view.Busy && view.Known && !view.HolderUnknown
	switch {
	case view.Owned:
		if !prev.Owned {
			g.Owned = true
			p.addEvent(g, "this node now owns the group")
			p.Log.Infof("group %s is this node's", name)
			if view.Abandoned && g.lastOwner != "" && g.lastOwner != p.Node {
				p.Engine.ExpectRecovery(name)
			}
			p.Changed()
		}
		p.Engine.MakeStrict(name, view.Inherited && !prev.Owned)
	case holderKnown && view.Holder != p.Node && g.Owned:
		g.Owned = false
		p.Changed()
	}
	if view.Known && prev.Desired.Level != view.Desired.Level {
		p.Log.Infof("group %s: the cluster wants level %s", name, view.Desired.Level)
	}
	if view.Known && prev.Desired.Frozen != view.Desired.Frozen {
		event := "the group was thawed"
		if view.Desired.Frozen {
			event = "the group was frozen"
		}
		p.addEvent(g, "%s", event)
	}
	if view.Holder != prev.Holder && view.Holder != "" && view.Holder != p.Node {
		p.addEvent(g, "node %s now owns the group", view.Holder)
	}
}

// Vacate reports whether this node owns no cluster group. With lost, the heartbeat has stopped and other nodes have
// taken the groups over, so Vacate kills them here and returns true.
func (p *Placement) Vacate(lost bool) bool {
	for _, name := range p.names() {
		g := p.groups[name]
		if !g.Owned {
			continue
		}
		if !lost {
			return false // the previous daemon could not use the heartbeat
		}
		if p.local(name).Level != "" {
			p.Log.Errorf("group %s: this node has dropped out of the cluster, so the group is killed on it", name)
			p.Engine.Abort(name)
		}
		g.Owned = false
		p.Changed()
	}
	return true
}

// ClashError returns the error for a local group that has the name of a cluster group.
func (p *Placement) ClashError(name string) error {
	return fmt.Errorf("the cluster has a group %s, and this node's table has a local group with the same name: write :::cluster:%s in %s, or give it another name", name, name, p.Table)
}

// haltClashes stops the local groups that have the name of a cluster group.
func (p *Placement) haltClashes() {
	for _, name := range p.view.Clashes {
		if g := p.local(name); p.groups[name] == nil && g.Level != "" && !g.Ending {
			p.Log.Error(p.ClashError(name))
			p.Engine.Halt(name)
		}
	}
}

// failoverPolls is for how many polls a new owner waits to learn why the previous one has resigned.
const failoverPolls = 60

// trackFailover records that this node has acquired a group without a command, and why.
func (p *Placement) trackFailover(name string) {
	g, view := p.groups[name], p.view.Groups[name]
	if !view.Owned {
		g.failover, g.lastUnowned = member.Failover{}, p.passStart.now
		if view.Holder != "" {
			g.lastOwner = view.Holder
		}
		return
	}
	if g.lastOwner == "" || g.lastOwner == p.Node || g.failover.From != "" {
		return
	}
	why := ""
	if o := p.obstacleOn(g.lastOwner, name); view.Abandoned {
		why = g.lastOwner + " has died, or has lost the cluster"
	} else if o.Evicted {
		why = o.What
	}
	if why != "" {
		g.failover = member.Failover{From: g.lastOwner, Why: why, Time: p.Now()}
		p.Changed()
	}
	if why != "" || p.Now().Sub(g.lastUnowned) > failoverPolls*p.PollInterval {
		g.lastOwner = p.Node
	}
}

// Home is the node that a group has left because of a drain. The group's next node remembers it, because the drained
// one is about to reboot.
type Home struct {
	Node      string
	Undrained bool `json:",omitempty"` // that drain is over, so the next one makes this record obsolete
}

// trackHome keeps the Home of a group while it stays on this node. It must run before observe, to see the group
// arrive.
func (p *Placement) trackHome(name string) {
	g, view := p.groups[name], p.view.Groups[name]
	home, drained := g.Home, p.view.OthersDrained
	handedOver := view.Owned && !g.Owned && !view.Abandoned
	switch {
	case handedOver && slices.Contains(drained, g.lastOwner) && p.root(name) == name:
		home = Home{Node: g.lastOwner}
	case !g.Owned:
		home = Home{}
	case !p.view.Synced:
	case home.Node != "" && !slices.Contains(drained, home.Node):
		home.Undrained = true
	case home.Undrained:
		home = Home{}
	}
	if home != g.Home {
		g.Home = home
		p.Changed()
	}
}
