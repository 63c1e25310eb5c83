// SPDX-License-Identifier: Apache-2.0

package placement

import "github.com/o2cb-go/o2cb/init/clinit/internal/engine"

// A cluster group can need a local group, which each node runs for itself (the setting after). If that local group is
// down on the owner, the cluster group would wait there although another node could run it. This file finds such local
// groups, so that the cluster group leaves or avoids the node.

// missingLocal returns a local group that is down on this node, and that a group or one that moves with it needs. It
// returns "" if there is none.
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

// localDown returns a local group that is down, and that a group needs directly or through other local groups. It
// returns "" if there is none.
func (p *Placement) localDown(name string) string {
	return p.searchLocalDown(name, make(map[string]bool))
}

// searchLocalDown visits each group once, however many paths lead to it.
func (p *Placement) searchLocalDown(name string, visited map[string]bool) string {
	for _, dependency := range p.table.After(name) {
		isLocal := p.groups[dependency] == nil
		if !isLocal || visited[dependency] {
			continue
		}
		visited[dependency] = true
		if p.isDown(p.engineGroup(dependency)) {
			return dependency
		}
		if indirect := p.searchLocalDown(dependency, visited); indirect != "" {
			return indirect
		}
	}
	return ""
}

// isDown reports whether a local group has failed or was stopped. One that only starts, respawns a line, or waits for
// a cluster group is not down: a single crash must not move the groups that need it.
func (p *Placement) isDown(g engine.Group) bool {
	if g.Ill != "" || g.Broken != "" || g.Stuck {
		return true
	}
	// After a restart for a failed check, the group stays down until it works again.
	failedRecently := !g.CheckFailedAt.IsZero() && p.Now().Sub(g.CheckFailedAt) < p.table.Restarts(g.Name).Within
	if failedRecently && !p.usable(g.Name, g.Shown, g.State) {
		return true
	}
	return !p.Serves(g.Name, g.Wanted)
}
