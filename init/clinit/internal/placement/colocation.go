// SPDX-License-Identifier: Apache-2.0

package placement

import "github.com/o2cb-go/o2cb/init/clinit/internal/decide"

// The setting with ties a cluster group to the node of another one. The first group is "colocated", and the second
// is its "primary". A primary can itself be colocated. The group at the end of that chain is the "root": it chooses
// the node, and the others follow it.

// root returns the group that chooses the node for a group. That is the group itself if it has no primary.
func (p *Placement) root(name string) string {
	for p.table.Policy(name).With != "" {
		name = p.table.Policy(name).With
	}
	return name
}

// Colocated returns the groups that are colocated with a group, directly or through another one.
func (p *Placement) Colocated(name string) []string {
	var all []string
	for _, other := range p.index.colocated[name] {
		all = append(all, other)
		all = append(all, p.Colocated(other)...)
	}
	return all
}

// colocationSet returns a group, followed by the groups that are to run and would move together with it.
func (p *Placement) colocationSet(name string) []string {
	root := p.root(name)
	set := []string{name}
	for _, other := range append(p.Colocated(root), root) {
		if other != name && p.ShouldRun(other) {
			set = append(set, other)
		}
	}
	return set
}

// Pinned returns a frozen colocated group that keeps a group on its node, or "". A frozen group does not move, so
// its primary would leave it behind.
func (p *Placement) Pinned(name string) string {
	holder := p.view.Groups[name].Holder
	for _, other := range p.Colocated(name) {
		onSameNode := holder != "" && p.view.Groups[other].Holder == holder
		if onSameNode && p.frozen(other) {
			return other
		}
	}
	return ""
}

// primaryFacts returns where a primary is, for the decision about a group that is colocated with it. If that is not
// known, it sets neither Here nor Away, so that the colocated group neither starts nor leaves.
func (p *Placement) primaryFacts(name string) decide.Primary {
	primary := decide.Primary{Name: name}
	g, view := p.groups[name], p.view.Groups[name]
	if g == nil {
		return primary
	}
	if view.Owned {
		// A guest leaves only when it has migrated, and a migration can fail.
		aboutToMove := view.MoveRequested && !p.IsGuest(name)
		primary.Here = g.Memory.Leaving == decide.NoReason && !aboutToMove
		primary.Away = !primary.Here
		primary.Stuck = p.engineGroup(name).Stuck
		return primary
	}
	// A daemon that has just started does not have its leases yet. The primary is not away if the lease still names
	// this node, or if the lease is free and the primary still runs here.
	holderKnown := view.Known && !view.Busy && !view.HolderUnknown
	if holderKnown && view.Holder != p.Node {
		primary.Away = view.Holder != "" || p.engineGroup(name).Level == ""
	}
	return primary
}

// colocatedHere returns a colocated group that has to leave this node before the lease of its primary is released,
// or "". Otherwise the primary could start on another node while that group still runs here.
func (p *Placement) colocatedHere(name string) string {
	for _, other := range p.index.colocated[name] {
		g := p.engineGroup(other)
		if !p.view.Groups[other].Owned || g.Gone() {
			continue
		}
		// The primary would stay down if it waited for a group that will not leave.
		willLeave := !g.Stuck && !g.Held && !p.frozen(other)
		if willLeave {
			return other
		}
	}
	return ""
}
