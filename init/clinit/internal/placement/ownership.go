// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"fmt"
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
)

// This file follows which node owns each cluster group, that is, holds its lease. It keeps a group from running here
// without the lease, and it remembers where a group has come from.
//
// Two flags say that this node is the owner. Owned in the view means that this daemon holds the lease. Owned in the
// Record is saved, and so also covers a lease that the previous daemon has left on this node.

// observe compares the view of a group with that of the previous pass. It records the changes, and tells the engine
// about an owned group.
func (p *Placement) observe(name string) {
	g, view := p.groups[name], p.view.Groups[name]
	prev := g.previous
	g.previous = view

	justAcquired := view.Owned && !prev.Owned
	if justAcquired {
		g.Owned = true
		p.addEvent(g, "this node now owns the group")
		p.Log.Infof("group %s is this node's", name)
		// After the death of its last node, a service may need a long time to recover its data. Its checks must not
		// restart it meanwhile.
		if view.Abandoned && g.lastOwner != "" && g.lastOwner != p.Node {
			p.Engine.ExpectRecovery(name)
		}
		p.Changed()
	}
	if view.Owned {
		// Another node may start the group as soon as this one resigns. So the engine has to be strict, which means
		// that a failed stop does not count as a stop. If the lease is inherited from a daemon that has died on this
		// node, that daemon may have run the group without leaving a record.
		inherited := justAcquired && view.Inherited
		p.Engine.MakeStrict(name, inherited)
	}

	// The saved flag is cleared only when the lease is known to be gone. Otherwise a daemon that only stops the groups
	// of the previous one would not release their leases, and no other node could start them.
	holderKnown := !view.Busy && view.Known && !view.HolderUnknown
	leaseIsGone := !view.Owned && holderKnown && view.Holder != p.Node
	if g.Owned && leaseIsGone {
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

// Vacate reports whether this node owns no cluster group, so that the member may leave the lock domain. With lost, the
// heartbeat has stopped and other nodes have taken the groups over, so Vacate kills them here and returns true.
func (p *Placement) Vacate(lost bool) bool {
	for _, name := range p.names() {
		g := p.groups[name]
		if !g.Owned {
			continue
		}
		if !lost {
			// The previous daemon could not use the heartbeat, but has left this lease. Leaving the domain would release
			// it while the group may still run here.
			return false
		}
		// The group may already run on another node, so there is no time for an orderly stop.
		if p.engineGroup(name).Level != "" {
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
	return fmt.Errorf("the cluster has a group %s, and this node's table has a local group with the same name: write :::cluster:%s in %s, or give it another name",
		name, name, p.Table)
}

// haltClashes stops the local groups that are cluster groups in the table of another node. A local group needs no
// lease, so the same service would otherwise run on two nodes.
func (p *Placement) haltClashes() {
	for _, name := range p.view.Clashes {
		g := p.engineGroup(name)
		isLocal := p.groups[name] == nil
		if isLocal && g.Level != "" && !g.Ending {
			p.Log.Error(p.ClashError(name))
			p.Engine.Halt(name)
		}
	}
}

// failoverPolls is for how many polls a new owner waits to learn why the previous one has resigned.
const failoverPolls = 60

// trackFailover keeps the last owner of a group. If this node has acquired the group without a command, it also
// records why, for clstat.
func (p *Placement) trackFailover(name string) {
	g, view := p.groups[name], p.view.Groups[name]
	if !view.Owned {
		g.failover = member.Failover{}
		g.lastUnowned = p.passStart.now
		if view.Holder != "" {
			g.lastOwner = view.Holder
		}
		return
	}
	cameFromOtherNode := g.lastOwner != "" && g.lastOwner != p.Node
	if !cameFromOtherNode || g.failover.From != "" {
		return
	}

	why := ""
	if view.Abandoned {
		why = g.lastOwner + " has died, or has lost the cluster"
	} else if o := p.obstacleOn(g.lastOwner, name); o.Evicted {
		why = o.Found
	}
	if why != "" {
		g.failover = member.Failover{From: g.lastOwner, Why: why, Time: p.Now()}
		p.Changed()
	}
	// The report of the last owner can arrive after the lease. If it names no cause in time, a command has moved the group.
	if why != "" || p.Now().Sub(g.lastUnowned) > failoverPolls*p.PollInterval {
		g.lastOwner = p.Node
	}
}

// Home is the node that a group has left because of a drain, and to which undrain --back returns it. The group's next
// owner remembers it, because the drained node is about to reboot.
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
		// The group has just arrived from a drained node. A colocated group needs no home: it follows its primary.
		home = Home{Node: g.lastOwner}
	case !g.Owned:
		home = Home{}
	case !p.view.Synced:
		// It is not known yet which nodes are drained.
	case home.Node != "" && !slices.Contains(drained, home.Node):
		home.Undrained = true
	case home.Undrained:
		// The home is drained a second time. That drain has not moved the group, so its undrain must not move it back.
		home = Home{}
	}
	if home != g.Home {
		g.Home = home
		p.Changed()
	}
}
