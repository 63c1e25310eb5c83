// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"maps"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/engine"
)

// A group and its follower, which needs it, can be on two nodes. Before the follower starts, and before the group
// stops, the node concerned publishes that, and then reads the status of the other group. So at least one of the two
// nodes sees what the other is about to do, however slow they are.

// applyOrder tells the engine, for each group, which dependency its start waits for and which follower its stop waits
// for.
func (p *Placement) applyOrder() {
	if !p.table.Ordered() {
		return
	}
	groups := make(map[string]engine.Group)
	p.waitsForOrder = false
	for _, g := range p.Engine.Groups() {
		groups[g.Name] = g
		p.waitsForOrder = p.waitsForOrder || g.Awaits != ""
	}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		o := group.Order{Follower: p.pendingFollower(name, groups), Runs: p.adopts(groups[name])}
		o.First, o.Gone = p.pendingDependency(name, groups)
		o.First = p.announceStart(groups[name], o.First)
		if p.frozen(name) {
			o.Gone = false // an administrator stops it
		}
		p.Engine.SetOrder(name, o)
	}
}

// clearOrder ends all waits if the table has no order. The previous table may have had one.
func (p *Placement) clearOrder() {
	if p.table.Ordered() {
		return
	}
	p.waitsForOrder = false
	for _, g := range p.Engine.Groups() {
		p.setAnnouncesStart(g.Name, false)
		p.Engine.SetOrder(g.Name, group.Order{})
	}
}

// pendingDependency returns a group that has to run before the named one, and does not. gone means that a dependency
// has stopped, or is about to.
func (p *Placement) pendingDependency(
	name string, groups map[string]engine.Group,
) (pendingDependency string, gone bool) {
	for _, other := range p.table.After(name) {
		level, state := p.Status(groups[other])
		// A failing check stops no follower, so it must not keep one down that was only restarted or moved.
		ranBefore := groups[name].Interrupted || p.groups[name] != nil && p.groups[name].Memory.Served
		resumes := ranBefore && state == group.Failed && p.leftRunning(other)
		if p.ready(other, level, state) || resumes {
			continue
		}
		// A dependency that is only checked again, or starts another line, is not gone.
		known := p.statusKnown(other)
		stops := state == group.Stopping || state == group.Halting
		down := known && !p.Serves(other, level)
		goingDown := known && (stops || state == group.Stuck)
		gone = gone || down || goingDown
		// A guest that has arrived is adopted at once, also to be shut down before a group that stops.
		if !stops && p.view.Groups[other].Desired.Level == group.StopLevel {
			stops = p.hosts(other) || p.otherHost(other) != ""
		}
		if down && !stops || !p.adopts(groups[name]) {
			pendingDependency = other
		}
	}
	return pendingDependency, gone
}

// announceStart delays the start of a group with a remote dependency until the other node can have read that it
// starts. first is the dependency that the group waits for anyway. It returns the group to wait for.
func (p *Placement) announceStart(g engine.Group, first string) string {
	serves := p.Serves(g.Name, g.Level)
	waits := serves && g.Awaits != ""
	p.setAnnouncesStart(g.Name, waits && first == "")
	view, clustered := p.lookup(g.Name)
	started := serves && !waits
	startsHere := clustered && view.Owned && !started
	if first != "" || !startsHere || p.adopts(g) {
		return first
	}
	for _, other := range p.table.After(g.Name) {
		isActive := func(level string, state group.State) bool { return !p.idle(g.Name, level, state) }
		if p.remote(other) && !p.published(g.Name, isActive) {
			return other
		}
	}
	return ""
}

// setAnnouncesStart sets whether a group is published as starting, although it still waits.
func (p *Placement) setAnnouncesStart(name string, is bool) {
	if g := p.groups[name]; g != nil && g.announcesStart != is {
		g.announcesStart = is
		p.Changed()
	}
}

// pendingFollower returns a group that has to stop before the named one, and has not. A daemon that shuts down waits
// for other nodes only before it stops a guest: the followers may have just migrated there.
func (p *Placement) pendingFollower(name string, groups map[string]engine.Group) string {
	if p.inHandover(groups[name]) && !p.hosts(name) { // the stop on the source shuts nothing down
		return ""
	}
	notMember := p.view.Joined.IsZero()
	_, clustered := p.lookup(name)
	withdrawn := p.published(name, func(level string, state group.State) bool {
		return !p.ready(name, level, state) && !(p.Serves(name, level) && state == group.Failed)
	})
	for _, other := range p.table.Followers(name) {
		// A new daemon does not have the leases of its groups yet.
		remote := p.remote(other) && groups[other].Level == ""
		if remote {
			ignoredAtShutdown := p.shuttingDown && !(p.IsGuest(name) && p.willStop(groups[other]))
			if ignoredAtShutdown || notMember || !clustered {
				continue // without the cluster, each node has a local group of this name
			}
		}
		view, _ := p.lookup(other)
		level, state := groups[other].Shown, groups[other].State
		if remote || p.inHandover(groups[other]) {
			level, state = p.Status(groups[other])
		}
		if p.shuttingDown && state == group.Stuck {
			continue // it will not stop, and the daemon has to exit
		}
		if !p.idle(other, level, state) {
			return other
		}
		// While the other nodes still see this group as running, a follower can start on any of them.
		mayStart := !withdrawn && view.Desired.Level != group.StopLevel
		if remote && (!p.statusKnown(other) || mayStart) {
			return other
		}
	}
	return ""
}

// willStop reports whether a group on another node can be expected to stop without an administrator.
func (p *Placement) willStop(g engine.Group) bool {
	v := &p.view
	if p.WhyUnknown() != "" || len(v.Hung) > 0 || slices.ContainsFunc(v.Present, p.hasOtherTable) {
		return false
	}
	holderMissing := slices.Contains(v.Missing(), v.Groups[g.Name].Holder)
	return !holderMissing && !p.frozen(g.Name) && !p.Outcome(g).Blocked()
}

// published reports whether the other nodes could read the status of an owned group, and what returns true for it.
func (p *Placement) published(name string, what func(level string, state group.State) bool) bool {
	status, sure := p.publishedStatus(name)
	level, state, _ := strings.Cut(status, " ")
	return sure && what(level, group.State(state))
}

// publishedStatus returns the published status of an owned group. sure means that the other nodes could read it
// before this node last read their groups, so a node that acts later will see it.
func (p *Placement) publishedStatus(name string) (status string, sure bool) {
	g := p.groups[name]
	if g == nil {
		return "", false
	}
	turn, published := p.view.Published[name]
	return g.status, published && turn == g.revision
}
