// SPDX-License-Identifier: Apache-2.0

package placement

import "slices"

// frozen reports whether a group is frozen. A local group is frozen together with its node.
func (p *Placement) frozen(name string) bool {
	if seen, _ := p.seen(name); seen.Known {
		return seen.Wish.Frozen
	}
	return p.here(name).Frozen
}

// unfrozen reports whether a group of the cluster is known not to be frozen.
func (p *Placement) unfrozen(name string) bool {
	seen := p.view.Groups[name]
	return p.view.Read && seen.Known && !seen.Wish.Frozen
}

// freeze tells the engine which of its running groups are frozen. The engine's record keeps that for the time in which
// the next daemon has not read the cluster's wishes yet.
func (p *Placement) freeze() {
	for _, g := range p.Engine.Groups() {
		frozen, known := p.view.Frozen, p.view.Read || len(p.groups) == 0
		if seen, is := p.seen(g.Name); is {
			frozen, known = seen.Wish.Frozen, seen.Known
		}
		p.Engine.Freeze(g.Name, g.Occupies() && (frozen && known || g.Frozen && !known))
	}
}

// Unfrozen returns a node that has not followed the freeze of these groups and nodes yet, or "". An older daemon never
// does: it has no bulletin. A node without a daemon counts only if it has one of the groups, and comes last.
func (p *Placement) Unfrozen(names, nodes []string) (node string, absent bool) {
	for _, node := range slices.Concat(p.view.Here, p.view.Missing()) {
		b, absent := p.view.Bulletins[node], !slices.Contains(p.view.Here, node)
		late := slices.Contains(nodes, node) && !absent && (b == nil || !b.Frozen)
		for _, name := range names {
			late = late || p.view.Groups[name].Holder == node && (absent || b == nil || p.Outcome(p.here(name)).Old)
		}
		if late && node != p.Node {
			return node, absent
		}
	}
	return "", false
}
