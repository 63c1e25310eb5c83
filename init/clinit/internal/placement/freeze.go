// SPDX-License-Identifier: Apache-2.0

package placement

import "slices"

// frozen reports whether a group is frozen. A local group is frozen together with its node.
func (p *Placement) frozen(name string) bool {
	if view, _ := p.lookup(name); view.Known {
		return view.Desired.Frozen
	}
	return p.local(name).Frozen
}

// knownThawed reports whether a cluster group is known not to be frozen.
func (p *Placement) knownThawed(name string) bool {
	view := p.view.Groups[name]
	return p.view.Synced && view.Known && !view.Desired.Frozen
}

// syncFrozen tells the engine which of its running groups are frozen. The engine records that, for the time until the
// next daemon has read the desired states.
func (p *Placement) syncFrozen() {
	for _, g := range p.Engine.Groups() {
		frozen, known := p.view.Frozen, p.view.Synced || len(p.groups) == 0
		if view, is := p.lookup(g.Name); is {
			frozen, known = view.Desired.Frozen, view.Known
		}
		if !known {
			frozen = g.Frozen
		}
		p.Engine.Freeze(g.Name, g.Occupies() && frozen)
	}
}

// PendingFreeze returns a node that has not yet acknowledged the freeze of these groups and nodes, or "". An older
// daemon never does, because it publishes no report. A node without a daemon counts only if it holds one of the
// groups, and is checked last.
func (p *Placement) PendingFreeze(names, nodes []string) (node string, absent bool) {
	for _, node := range slices.Concat(p.view.Present, p.view.Missing()) {
		b, absent := p.view.Reports[node], !slices.Contains(p.view.Present, node)
		acknowledged := b != nil && b.Frozen
		late := slices.Contains(nodes, node) && !absent && !acknowledged
		for _, name := range names {
			if !late && p.view.Groups[name].Holder == node {
				late = absent || b == nil || p.Outcome(p.local(name)).Stale
			}
		}
		if late && node != p.Node {
			return node, absent
		}
	}
	return "", false
}
