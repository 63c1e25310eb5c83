// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
)

// root returns the group that chooses the node for a group.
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
		all = append(append(all, other), p.Colocated(other)...)
	}
	return all
}

// colocationSet returns a group, and the groups that are to run and would move together with it.
func (p *Placement) colocationSet(name string) []string {
	root := p.root(name)
	omit := func(other string) bool { return other == name || !p.ShouldRun(other) }
	return append([]string{name}, slices.DeleteFunc(append(p.Colocated(root), root), omit)...)
}

// Pinned returns a frozen colocated group that keeps a group on its node, or "".
func (p *Placement) Pinned(name string) string {
	holder := p.view.Groups[name].Holder
	for _, other := range p.Colocated(name) {
		if p.frozen(other) && holder != "" && p.view.Groups[other].Holder == holder {
			return other
		}
	}
	return ""
}

// primary returns the facts about a group with which another one is colocated.
func (p *Placement) primary(name string) decide.Primary {
	l := decide.Primary{Name: name}
	g := p.groups[name]
	view := p.view.Groups[name]
	switch {
	case g == nil:
	case view.Owned:
		// A guest leaves only when it has migrated.
		l.Here = g.Memory.Leaving == decide.NoReason && (!view.MoveRequested || p.IsGuest(name))
		l.Away, l.Stuck = !l.Here, p.local(name).Stuck
	case view.Known && !view.Busy && !view.HolderUnknown: // a daemon that has just started does not have its leases yet
		l.Away = view.Holder != p.Node && (view.Holder != "" || p.local(name).Level == "")
	}
	return l
}

// colocatedHere returns a colocated group that has to leave this node before the lease of its primary is released. It
// ignores one that is stuck or frozen, because that will not leave.
func (p *Placement) colocatedHere(name string) string {
	for _, other := range p.index.colocated[name] {
		g := p.local(other)
		if !p.view.Groups[other].Owned || g.Gone() {
			continue
		}
		if !g.Stuck && !g.Held && !p.frozen(other) {
			return other
		}
	}
	return ""
}
