// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"maps"
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit/internal/engine"
)

// Before the daemon exits, it stops its groups and then releases their leases, so that other nodes can start them.
// It calls Shutdown, and continues its passes until Stopped is true and Busy is false. Shutdown spares two kinds of
// groups:
//
//   - A kept group outlives the daemon, together with its lease. It is frozen for maintenance, or related to a frozen
//     group.
//   - A libvirt guest that this node owns may still migrate to another node. Package decide migrates or stops it.

// Shutdown stops all groups, because the daemon exits. With keepFrozen, the frozen groups keep running, and so do
// those that they need. kept are the groups that were chosen by a previous daemon, which was killed during its shutdown.
func (p *Placement) Shutdown(keepFrozen bool, kept ...string) {
	p.shuttingDown = true
	p.kept = make(map[string]bool)
	for _, name := range kept {
		p.kept[name] = true
	}
	for _, g := range p.Engine.Groups() {
		if keepFrozen && g.Frozen {
			p.keep(g.Name)
		}
	}
	isSpared := func(name string) bool {
		mayMigrate := p.IsGuest(name) && p.view.Groups[name].Owned
		return p.kept[name] || mayMigrate
	}
	p.Engine.HaltAll(isSpared)
}

// keep spares a group that runs here. It also spares the groups that this one needs, and the colocated groups, which
// could not run anywhere else.
func (p *Placement) keep(name string) {
	g := p.engineGroup(name)
	if p.kept[name] || !g.Occupies() || isStopping(g) {
		return
	}
	p.kept[name] = true
	dependencies := p.table.After(name)
	primary := p.table.Policy(name).With
	for _, other := range slices.Concat(dependencies, p.index.colocated[name], []string{primary}) {
		p.keep(other)
	}
}

// isStopping reports whether the final stop of a group has begun. A stop that waits for another group has not.
func isStopping(g engine.Group) bool { return g.Ending && !g.Held }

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

// reviewSpared ends the exception that Shutdown has made for a group, once the reason for it is gone.
func (p *Placement) reviewSpared(name string) {
	// A kept group can still be stopped for another reason. The shutdown must then wait for that stop.
	if g := p.engineGroup(name); isStopping(g) || g.Gone() {
		delete(p.kept, name)
	}

	// A guest was spared so that it could migrate. Without the lease this node no longer migrates it, and the shutdown
	// could wait for its group for ever.
	sparedGuest := p.shuttingDown && p.IsGuest(name) && !p.kept[name]
	if !sparedGuest || p.view.Groups[name].Owned {
		return
	}
	if g, known := p.Engine.Group(name); known && !g.Ending && !g.Over {
		p.Engine.Halt(name)
	}
}

// Busy reports whether a call about a lease is in progress, or the lease of a stopped group is still to be released.
// A daemon that exited now would leave that lease on this node, and no other node could start the group.
func (p *Placement) Busy() bool {
	views := p.Member.View().Groups
	for name := range p.groups {
		view := views[name]
		if view.Busy {
			return true
		}
		if view.Owned && p.hasEnded(name) {
			return true
		}
	}
	return false
}

// Orphans returns the stopped groups whose lease a previous daemon has left on this node, and this daemon has not
// acquired. The caller releases these leases.
func (p *Placement) Orphans() []string {
	var names []string
	views := p.Member.View().Groups
	for name, g := range p.groups {
		leftByPreviousDaemon := g.Owned && !views[name].Owned
		// The lease of a group that has not ended must stay, or another node would start a second copy.
		if leftByPreviousDaemon && p.hasEnded(name) {
			names = append(names, name)
		}
	}
	return names
}

// hasEnded reports whether a group has left nothing on this node that could clash with its start on another one.
func (p *Placement) hasEnded(name string) bool {
	g, known := p.Engine.Group(name)
	stuckBeforeStart := g.Stuck && !g.Used // only its test lines and stop lines have run
	return !known || g.Over || stuckBeforeStart
}
