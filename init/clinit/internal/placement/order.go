// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"maps"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/engine"
	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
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

// remote reports whether a group is a cluster group that this node does not own.
func (p *Placement) remote(name string) bool {
	view, is := p.lookup(name)
	return is && !view.Owned
}

// ready reports whether others can use a group.
func (p *Placement) ready(name, level string, state group.State) bool {
	return p.Serves(name, level) && (state == group.Done || state == group.Passed)
}

// idle reports whether nothing of a group runs that could need another one.
func (p *Placement) idle(name, level string, state group.State) bool {
	notStarted := state == group.Waiting || level == "" || level == group.TestLevel
	return notStarted || !p.Serves(name, level) && state.Settled()
}

// Serves reports whether a group offers its service at a level.
func (p *Placement) Serves(name, level string) bool { return group.Serves(p.Lines(name), level) }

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

// missingLocal returns a local group that is down on this node, and that a group or one that moves with it needs.
func (p *Placement) missingLocal(name string) string {
	if !p.table.Ordered() || !p.ShouldRun(name) {
		return ""
	}
	for _, other := range p.colocationSet(name) {
		if local := p.localDown(other); local != "" {
			return local
		}
	}
	return ""
}

// localDown returns a local group that has to run before another one, and has failed or was stopped. One that only
// starts, respawns a line, or waits for a cluster group is not down.
func (p *Placement) localDown(name string) string {
	return p.searchLocalDown(name, make(map[string]bool))
}

// searchLocalDown visits each group once, however many paths lead to it.
func (p *Placement) searchLocalDown(name string, visited map[string]bool) string {
	for _, first := range p.table.After(name) {
		if p.groups[first] != nil || visited[first] {
			continue
		}
		visited[first] = true
		g := p.local(first)
		failedRecently := !g.CheckFailedAt.IsZero() && p.Now().Sub(g.CheckFailedAt) < p.table.Restarts(first).Within
		recovers := failedRecently && !p.ready(first, g.Shown, g.State)
		fails := g.Ill != "" || g.Broken != "" || g.Stuck
		if fails || recovers || !p.Serves(first, g.Wanted) {
			return first
		}
		if earlier := p.searchLocalDown(first, visited); earlier != "" {
			return earlier
		}
	}
	return ""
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

// published reports whether the other nodes could read the status of an owned group, and what returns true for it.
func (p *Placement) published(name string, what func(level string, state group.State) bool) bool {
	status, sure := p.publishedStatus(name)
	level, state, _ := strings.Cut(status, " ")
	return sure && what(level, group.State(state))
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

// statusKnown reports whether the status of a group is known. A remote owner may not have published it yet.
func (p *Placement) statusKnown(name string) bool {
	view, is := p.lookup(name)
	if !is || view.Owned {
		return true
	}
	holderKnown := view.Known && !view.HolderUnknown
	return holderKnown && (view.Holder == "" || view.Status != "")
}

// Status returns the level and state of a group. For a cluster group, these are the ones on its owner.
func (p *Placement) Status(g engine.Group) (level string, state group.State) {
	if p.inHandover(g) {
		return p.view.Groups[g.Name].Desired.Level, group.Starting
	}
	if p.remote(g.Name) {
		level, word, _ := strings.Cut(p.view.Groups[g.Name].Status, " ")
		return level, group.State(word)
	}
	return g.Shown, g.State
}

// setAnnouncesStart sets whether a group is published as starting, although it still waits.
func (p *Placement) setAnnouncesStart(name string, is bool) {
	if g := p.groups[name]; g != nil && g.announcesStart != is {
		g.announcesStart = is
		p.Changed()
	}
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

// lookup returns the view of a group, and whether it is a cluster group.
func (p *Placement) lookup(name string) (g member.Group, is bool) {
	if p.groups[name] == nil {
		return member.Group{}, false
	}
	return p.view.Groups[name], true
}
