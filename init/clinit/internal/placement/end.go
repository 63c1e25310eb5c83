// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"maps"
	"slices"
)

// End stops all groups, because the daemon ends. With keep, the frozen groups keep running, and so do those that they
// need. A guest whose lease it has may still migrate, so package decide stops it.
// kept are the groups that an earlier daemon has chosen, which was killed during its end.
func (p *Placement) End(keep bool, kept ...string) {
	p.ending, p.kept = true, make(map[string]bool)
	for _, name := range kept {
		p.kept[name] = true
	}
	for _, g := range p.Engine.Groups() {
		if keep && g.Frozen {
			p.keep(g.Name)
		}
	}
	p.Engine.HaltAll(func(name string) bool { return p.kept[name] || p.IsGuest(name) && p.view.Groups[name].Mine })
}

// keep spares a group that runs here, the groups that it needs, and those that could not run anywhere else.
func (p *Placement) keep(name string) {
	if g := p.here(name); p.kept[name] || !g.Occupies() || g.Ending && !g.Held { // a stop that waits for a frozen group has not begun
		return
	}
	p.kept[name] = true
	for _, other := range slices.Concat(p.table.After(name), p.index.companions[name], []string{p.table.Policy(name).With}) {
		p.keep(other)
	}
}

// Kept returns the groups that outlive this daemon. Before End, these are the frozen ones.
func (p *Placement) Kept() []string {
	if p.ending {
		return slices.Sorted(maps.Keys(p.kept))
	}
	return p.Engine.Frozen()
}

// Ended reports whether End has stopped all that it can.
func (p *Placement) Ended() bool {
	return p.Engine.Ended(func(name string) bool { return p.kept[name] })
}

// endSpared stops a guest that End has spared, if its lease has gone since. A kept group that ends is waited for again.
func (p *Placement) endSpared(name string) {
	if g := p.here(name); g.Ending && !g.Held || g.Gone() {
		delete(p.kept, name)
	}
	if !p.ending || !p.IsGuest(name) || p.view.Groups[name].Mine || p.kept[name] {
		return
	}
	if g, known := p.Engine.Group(name); known && !g.Ending && !g.Over {
		p.Engine.Halt(name)
	}
}

// Free reports whether this node has nothing of the cluster any more. What it had when the heartbeat
// stopped is lost: other nodes have it, and here it is killed.
func (p *Placement) Free(lost bool) bool {
	for _, name := range p.names() {
		g := p.groups[name]
		if !g.Here {
			continue
		}
		if !lost {
			return false // a daemon before this one could not use the heartbeat
		}
		if p.here(name).Level != "" {
			p.Log.Errorf("group %s: this node has lost the cluster, and with it the group", name)
			p.Engine.Abort(name)
		}
		g.Here = false
		p.Changed()
	}
	return true
}

// Busy reports whether the lease of a group that has ended here is still to be given up.
func (p *Placement) Busy() bool {
	known := p.Member.View().Groups
	for name := range p.groups {
		if seen := known[name]; seen.Busy || seen.Mine && p.ended(name) {
			return true
		}
	}
	return false
}

// Orphans names the groups that have ended here and of which an earlier daemon has left the lease.
func (p *Placement) Orphans() []string {
	var names []string
	known := p.Member.View().Groups
	for name, g := range p.groups {
		if g.Here && !known[name].Mine && p.ended(name) {
			names = append(names, name)
		}
	}
	return names
}

// ended reports whether nothing of a group is left on this node, and nothing will be.
func (p *Placement) ended(name string) bool {
	g, known := p.Engine.Group(name)
	return !known || g.Over || g.Stuck && !g.Used
}
