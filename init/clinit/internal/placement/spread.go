// SPDX-License-Identifier: Apache-2.0

package placement

import "slices"

// yields reports whether this node leaves a free group to an equally suitable node that has fewer groups.
func (p *Placement) yields(name string) bool {
	if g := p.groups[name]; g.lastOwner == "" && g.coldSince != 0 {
		return false // a cold start has its own delays
	}
	return p.assignee(name) != "" && p.assignee(name) != p.Node
}

// assignee returns the node that spread has chosen for a group, or "".
func (p *Placement) assignee(name string) string {
	if p.assignees == nil {
		p.assignees = p.spread()
	}
	return p.assignees[name]
}

// spread assigns a node to each free group, if this node is among the best for it by all rules. The
// nodes do not negotiate: each does the same calculation. If their views differ, the lease still decides.
func (p *Placement) spread() map[string]string {
	assignees, load := make(map[string]string), make(map[string]int)
	var free []string
	for _, name := range p.names() {
		root := p.root(name)
		switch view, last := p.view.Groups[root], p.groups[name].lastOwner; {
		case !p.ShouldRun(name):
		case view.Holder != "":
			load[view.Holder]++
		case view.Busy && last != p.Node: // this node is about to acquire it
			load[p.Node]++
		case name == root && view.Target == "":
			free = append(free, name)
		}
	}
	for _, name := range free {
		ready, _ := p.Standby(name)
		ready = slices.DeleteFunc(ready, func(node string) bool { return node == p.groups[name].lastOwner })
		if len(ready) == 0 {
			continue
		}
		assignee := slices.MinFunc(ready, func(a, b string) int { return load[a] - load[b] })
		prefer := p.table.Policy(name).Prefer
		preferred := slices.IndexFunc(prefer, func(node string) bool { return slices.Contains(ready, node) })
		isNew := p.groups[name].lastOwner == "" && p.groups[name].coldSince == 0
		switch {
		case preferred >= 0:
			assignee = prefer[preferred] // it has its head start already
		case !slices.Contains(ready, p.Node):
		case isNew && load[p.Node] == load[assignee]:
			assignees[name] = p.Node // a new group comes alone, so any node with the fewest groups may take it at once
		default:
			assignees[name] = assignee
		}
		load[assignee] += len(p.colocationSet(name))
	}
	return assignees
}
