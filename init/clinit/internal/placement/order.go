// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"maps"
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/engine"
)

// The setting after orders two groups. The "follower" needs its "dependency": it starts after it, and stops before
// it. So a web server is not left running without its database.
//
// The two groups can be on two nodes, which read each other's status late. The follower could then start just as its
// dependency stops. To prevent that, each node first publishes what it is about to do, then reads the status of the
// other group, and only then acts. So at least one of the two nodes sees what the other is about to do, and waits,
// however slow they are.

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
		if g.Awaits != "" {
			p.waitsForOrder = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		follower := p.pendingFollower(name, groups)
		awaitsAdoption := p.awaitsAdoption(groups[name])
		dependency, gone := p.pendingDependency(name, groups)
		dependency = p.announceStart(groups[name], dependency)
		if p.frozen(name) {
			gone = false // a frozen group does not stop with its dependency; an administrator stops it
		}
		p.Engine.SetOrder(name, group.Order{First: dependency, Gone: gone, Follower: follower, Runs: awaitsAdoption})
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

// pendingDependency returns a group that has to run before the named one, and does not, or "". gone says that a
// dependency has stopped or is about to, so that the named group has to stop too.
func (p *Placement) pendingDependency(name string, groups map[string]engine.Group) (pending string, gone bool) {
	g, cluster := groups[name], p.groups[name]
	ranBefore := g.Interrupted || (cluster != nil && cluster.Memory.Served)
	for _, dependency := range p.table.After(name) {
		level, state := p.Status(groups[dependency])
		if p.usable(dependency, level, state) {
			continue
		}
		// A running follower is not stopped when the check of its dependency fails. So such a failure must not block a
		// follower that was only restarted or moved. Otherwise a wrong check would keep the follower down for ever.
		if ranBefore && state == group.Failed && p.leftRunning(dependency) {
			continue
		}

		// A dependency is not gone if it is only checked again, starts another line, or has not published its status.
		known := p.statusKnown(dependency)
		stops := state == group.Stopping || state == group.Halting
		down := known && !p.Serves(dependency, level)
		goingDown := known && (stops || state == group.Stuck)
		if down || goingDown {
			gone = true
		}

		if !p.awaitsAdoption(g) {
			pending = dependency
			continue
		}
		// The named group is a guest that has migrated to this node, and already runs. Its group starts at once, so that
		// clinit can shut the guest down before a dependency that stops. It waits only for one that has stopped.
		if down && !stops && !p.guestHasYetToStop(dependency) {
			pending = dependency
		}
	}
	return pending, gone
}

// guestHasYetToStop reports whether a group is a guest that is to be stopped, and still runs on some node.
func (p *Placement) guestHasYetToStop(name string) bool {
	if p.view.Groups[name].Desired.Level != group.StopLevel {
		return false
	}
	return p.hosts(name) || p.otherHost(name) != ""
}

// announceStart is the follower's half of the rule at the top of this file. It delays the start of a group with a
// dependency on another node, until that node can have read that the group starts. pending is the dependency that the
// group waits for anyway, or "". It returns the group to wait for, or "".
func (p *Placement) announceStart(g engine.Group, pending string) string {
	toldToStart := p.Serves(g.Name, g.Level)
	waits := toldToStart && g.Awaits != ""
	started := toldToStart && !waits

	// The start is announced once all dependencies run.
	p.setAnnouncesStart(g.Name, waits && pending == "")
	if pending != "" {
		return pending
	}
	view, clustered := p.clusterView(g.Name)
	startsHere := clustered && view.Owned && !started
	if !startsHere || p.awaitsAdoption(g) {
		return ""
	}
	if level, state, visible := p.publishedStatus(g.Name); visible && !p.idle(g.Name, level, state) {
		return "" // a node that stops a dependency from now on sees this group, and waits for it
	}
	for _, dependency := range p.table.After(g.Name) {
		if p.isRemote(dependency) {
			return dependency
		}
	}
	return ""
}

// setAnnouncesStart sets whether a group is published as starting, although it still waits.
func (p *Placement) setAnnouncesStart(name string, announces bool) {
	if g := p.groups[name]; g != nil && g.announcesStart != announces {
		g.announcesStart = announces
		p.Changed()
	}
}

// pendingFollower is the dependency's half of the rule at the top of this file. It returns a group that has to stop
// before the named one, and has not, or "".
func (p *Placement) pendingFollower(name string, groups map[string]engine.Group) string {
	// The guest has migrated away from this node. The stop of its group here shuts nothing down.
	if p.inHandover(groups[name]) && !p.hosts(name) {
		return ""
	}
	stopIsVisible := p.stopIsVisible(name)
	for _, follower := range p.table.Followers(name) {
		g := groups[follower]
		// A follower with a level here is on this node, even if a new daemon does not have its lease yet.
		remote := p.isRemote(follower) && g.Level == ""
		if remote && !p.waitsForRemote(name, g) {
			continue
		}
		level, state := g.Shown, g.State
		if remote || p.inHandover(g) {
			level, state = p.Status(g)
		}
		if p.shuttingDown && state == group.Stuck {
			continue // it will not stop, and the daemon has to exit
		}
		if !p.idle(follower, level, state) {
			return follower
		}
		if !remote {
			continue
		}
		// The follower looks idle, but its owner may not have published a start yet. And while the other nodes still see
		// the named group as running, the follower can start on any of them.
		mayStart := !stopIsVisible && p.view.Groups[follower].Desired.Level != group.StopLevel
		if !p.statusKnown(follower) || mayStart {
			return follower
		}
	}
	return ""
}

// stopIsVisible reports whether the other nodes can see that an owned group no longer lets its followers start. A
// group with a failing check still may: see pendingDependency.
func (p *Placement) stopIsVisible(name string) bool {
	level, state, visible := p.publishedStatus(name)
	if !visible {
		return false
	}
	runsWithFailure := p.Serves(name, level) && state == group.Failed
	return !p.usable(name, level, state) && !runsWithFailure
}

// waitsForRemote reports whether the stop of a group considers a follower that is not on this node.
func (p *Placement) waitsForRemote(name string, follower engine.Group) bool {
	// A follower on another node needs that node's copy of a local group, not this one.
	if p.groups[name] == nil {
		return false
	}
	// Outside the cluster, this node could never see the follower stop.
	if p.view.Joined.IsZero() {
		return false
	}
	// A daemon that shuts down waits for other nodes only before it stops a guest: the followers may have just migrated
	// there.
	if p.shuttingDown {
		return p.IsGuest(name) && p.willStop(follower)
	}
	return true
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

// publishedStatus returns the level and state that this node has last published for an owned group. visible means that
// the other nodes could read them before this node last read their groups, so a node that acts later will see them.
func (p *Placement) publishedStatus(name string) (level string, state group.State, visible bool) {
	g := p.groups[name]
	if g == nil {
		return "", "", false
	}
	level, state = parseStatus(g.status)
	revision, published := p.view.Published[name]
	return level, state, published && revision == g.revision
}
