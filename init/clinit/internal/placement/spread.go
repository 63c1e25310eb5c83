// SPDX-License-Identifier: Apache-2.0

package placement

import "slices"

// A free group should go to the standby that has the fewest groups. Otherwise all groups of a dead node would go to
// the quickest of the others. So each node calculates an "assignee" for each free group, and waits a little before it
// asks for a group whose assignee is another node.
//
// The nodes do not negotiate: each does the same calculation. If their views differ, the groups may be spread unevenly,
// but the lease still gives each group to only one node.

// yields reports whether this node leaves a free group to an equally suitable node that has fewer groups.
func (p *Placement) yields(name string) bool {
	if g := p.groups[name]; g.lastOwner == "" && g.cold.hasBegun() {
		return false // a cold start has its own delays: see coldstart.go
	}
	assignee := p.assignee(name)
	return assignee != "" && assignee != p.Node
}

// assignee returns the node that should take a free group. It returns "" if the group is not free, if this node is no
// standby for it, or if the setting prefer chooses the node.
func (p *Placement) assignee(name string) string {
	if p.assignees == nil {
		p.assignees = p.spread()
	}
	return p.assignees[name]
}

// spread calculates the assignees of all free groups.
func (p *Placement) spread() map[string]string {
	// Count the groups on each node, and find the free ones.
	load := make(map[string]int)
	var free []string
	for _, name := range p.names() {
		if !p.ShouldRun(name) {
			continue
		}
		root := p.root(name) // a colocated group counts for the node of its root
		view := p.view.Groups[root]
		acquiring := view.Busy && p.groups[name].lastOwner != p.Node // the last owner is busy releasing the lease
		switch {
		case view.Holder != "":
			load[view.Holder]++
		case acquiring:
			load[p.Node]++
		case name == root && view.Target == "":
			free = append(free, name)
		}
	}

	// Assign the free groups one by one. Each adds to the load of its node. A group is never assigned to its last
	// owner. After it has resigned, that node leaves the group to the others for a while: see decide.Facts.Cooldown.
	assignees := make(map[string]string)
	for _, name := range free {
		g := p.groups[name]
		ready, _ := p.Standby(name)
		ready = slices.DeleteFunc(ready, func(node string) bool { return node == g.lastOwner })
		if len(ready) == 0 {
			continue
		}
		chosen := leastLoaded(ready, load)
		prefer := p.table.Policy(name).Prefer
		preferred := slices.IndexFunc(prefer, func(node string) bool { return slices.Contains(ready, node) })
		isNew := g.lastOwner == "" && !g.cold.hasBegun()
		switch {
		case preferred >= 0:
			// The other nodes already wait for a preferred node, so the group needs no assignee.
			chosen = prefer[preferred]
		case !slices.Contains(ready, p.Node):
			// This node does not compete with the standbys.
		case isNew && load[p.Node] == load[chosen]:
			// A new group is not one of several that became free together, so the nodes need not agree on one assignee.
			// Any node with the fewest groups may take it at once.
			assignees[name] = p.Node
		default:
			assignees[name] = chosen
		}
		load[chosen] += len(p.colocationSet(name))
	}
	return assignees
}

// leastLoaded returns the first of the nodes that have the fewest groups. nodes must not be empty.
func leastLoaded(nodes []string, load map[string]int) string {
	return slices.MinFunc(nodes, func(a, b string) int { return load[a] - load[b] })
}
