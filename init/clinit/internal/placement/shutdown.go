// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"maps"
	"slices"
)

// Shutdown stops all groups, because the daemon exits. With keep, the frozen groups keep running, and so do those
// that they need. An owned guest may still migrate, so it is left to package decide. kept are the groups that were
// chosen by a previous daemon, which was killed during its shutdown.
func (p *Placement) Shutdown(keep bool, kept ...string) {
	p.shuttingDown, p.kept = true, make(map[string]bool)
	for _, name := range kept {
		p.kept[name] = true
	}
	for _, g := range p.Engine.Groups() {
		if keep && g.Frozen {
			p.keep(g.Name)
		}
	}
	p.Engine.HaltAll(func(name string) bool { return p.kept[name] || p.IsGuest(name) && p.view.Groups[name].Owned })
}

// keep spares a group that runs here, the groups that it needs, and those that could not run anywhere else.
func (p *Placement) keep(name string) {
	g := p.local(name)
	stopping := g.Ending && !g.Held // a stop that waits for a frozen group has not begun
	if p.kept[name] || !g.Occupies() || stopping {
		return
	}
	p.kept[name] = true
	related := slices.Concat(p.table.After(name), p.index.colocated[name], []string{p.table.Policy(name).With})
	for _, other := range related {
		p.keep(other)
	}
}

// Kept returns the groups that outlive this daemon. Before Shutdown, these are the frozen ones.
func (p *Placement) Kept() []string {
	if p.shuttingDown {
		return slices.Sorted(maps.Keys(p.kept))
	}
	return p.Engine.Frozen()
}

// Stopped reports whether Shutdown has stopped all that it can.
func (p *Placement) Stopped() bool {
	return p.Engine.AllStopped(func(name string) bool { return p.kept[name] })
}

// haltSpared stops a guest that Shutdown has spared, if this node no longer holds its lease. It also removes a group
// that stops from kept, so that the shutdown waits for it.
func (p *Placement) haltSpared(name string) {
	if g := p.local(name); g.Ending && !g.Held || g.Gone() {
		delete(p.kept, name)
	}
	spared := p.shuttingDown && p.IsGuest(name)
	if !spared || p.view.Groups[name].Owned || p.kept[name] {
		return
	}
	if g, known := p.Engine.Group(name); known && !g.Ending && !g.Over {
		p.Engine.Halt(name)
	}
}

// Busy reports whether a call about a lease is in progress, or the lease of a stopped group is still to be released.
func (p *Placement) Busy() bool {
	known := p.Member.View().Groups
	for name := range p.groups {
		if view := known[name]; view.Busy || view.Owned && p.ended(name) {
			return true
		}
	}
	return false
}

// Orphans returns the stopped groups whose lease a previous daemon has left on this node.
func (p *Placement) Orphans() []string {
	var names []string
	known := p.Member.View().Groups
	for name, g := range p.groups {
		if g.Owned && !known[name].Owned && p.ended(name) {
			names = append(names, name)
		}
	}
	return names
}

// ended reports whether nothing of a group is left on this node, and nothing will be.
func (p *Placement) ended(name string) bool {
	g, known := p.Engine.Group(name)
	stuckBeforeStart := g.Stuck && !g.Used
	return !known || g.Over || stuckBeforeStart
}
