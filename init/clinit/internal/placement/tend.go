// SPDX-License-Identifier: Apache-2.0

package placement

import "github.com/o2cb-go/o2cb/init/clinit/internal/engine"

// tend repairs what can be repaired on this node, whichever node a group belongs to.
func (p *Placement) tend() {
	p.tending, p.evicts = false, false
	for _, g := range p.Engine.Groups() {
		placed := p.groups[g.Name]
		if placed != nil {
			p.tending = p.acknowledge(g.Name) || p.tending || !p.steady(g)
			p.evicts = p.evicts || p.mayEvict(g)
			if placed.outcome != p.outcomeToTell(g) {
				p.Changed()
			}
		}
		switch {
		case placed != nil && p.mayEvict(g):
			if p.Engine.Evict(g.Name) {
				p.add(placed, "%s was here without it, and is removed", g.Stray)
				p.Log.Errorf("group %s does not run on this node, but %s was here: it is removed", g.Name, g.Stray)
				p.Changed()
			}
		case p.ending || g.Ending:
		case placed == nil && g.Frozen:
		case placed == nil:
			p.Engine.Repair(g.Name)
			p.restart(g)
		case p.unfrozen(g.Name) && p.view.Groups[g.Name].Mine:
			p.Engine.Repair(g.Name)
		}
	}
}

// mayEvict reports whether a group has a stray that is to be removed. An administrator may have started it while
// the group is frozen. Outside the cluster that is not known.
func (p *Placement) mayEvict(g engine.Group) bool {
	return g.Stray != "" && p.unfrozen(g.Name)
}

// restart restarts a group of this node alone whose checks fail. For a group of the cluster package decide
// has the rule: it can also go to another node.
func (p *Placement) restart(g engine.Group) {
	if g.Ill == "" || p.stall != "" {
		return
	}
	allowed := p.table.Restarts(g.Name)
	if times, _ := p.Engine.Restarted(g.Name, allowed.Within); times < allowed.Count {
		p.Log.Warnf("group %s is restarted: %s", g.Name, g.Ill)
		p.Engine.Restart(g.Name, g.Wanted)
	}
}
