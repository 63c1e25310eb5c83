// SPDX-License-Identifier: Apache-2.0

package placement

import "slices"

// yields reports whether this node leaves a free group to an equally suitable node that has fewer groups.
func (p *Placement) yields(name string) bool {
	if p.takers == nil {
		p.takers = p.spread()
	}
	return p.takers[name] != "" && p.takers[name] != p.Node
}

// spread chooses a node for each group that has left one, and for which this node is among the best by all rules.
// The nodes do not negotiate: each does the same calculation. If their views differ, the lease still decides.
func (p *Placement) spread() map[string]string {
	takers, load := make(map[string]string), make(map[string]int)
	var free []string
	for _, name := range p.names() {
		root := p.root(name)
		switch seen, last := p.view.Groups[root], p.groups[name].last; {
		case !p.Wanted(name):
		case seen.Holder != "":
			load[seen.Holder]++
		case seen.Busy && last != p.Node: // this node is about to get it
			load[p.Node]++
		case name == root && last != "" && seen.Target == "":
			free = append(free, name)
		}
	}
	for _, name := range free {
		ready, _ := p.Standby(name)
		ready = slices.DeleteFunc(ready, func(node string) bool { return node == p.groups[name].last })
		if len(ready) == 0 {
			continue
		}
		taker := slices.MinFunc(ready, func(a, b string) int { return load[a] - load[b] })
		prefer := p.table.Policy(name).Prefer
		if at := slices.IndexFunc(prefer, func(node string) bool { return slices.Contains(ready, node) }); at >= 0 {
			taker = prefer[at] // it has its head start already
		} else if slices.Contains(ready, p.Node) {
			takers[name] = taker
		}
		load[taker] += len(p.family(name))
	}
	return takers
}
