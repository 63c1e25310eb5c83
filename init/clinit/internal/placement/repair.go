// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit/internal/engine"
)

// repair evicts strays, and repairs or restarts groups on this node. It covers both local and cluster groups.
func (p *Placement) repair() {
	p.statusPending, p.evicting = false, false
	for _, g := range p.Engine.Groups() {
		cluster := p.groups[g.Name]
		if cluster != nil {
			p.trackBackoff(cluster)
			p.statusPending = p.acknowledge(g.Name) || p.statusPending || !p.steady(g)
			p.evicting = p.evicting || p.mayEvict(g)
			if cluster.outcome != p.outcomeToPublish(g) {
				p.Changed()
			}
		}
		switch {
		case cluster != nil && p.mayEvict(g):
			if p.Engine.Evict(g.Name) {
				p.addEvent(cluster, "%s was active on this node without the group, and is removed", g.Stray)
				p.Log.Errorf("group %s does not run on this node, but %s was active here, so clinit stops or removes it", g.Name, g.Stray)
				p.Changed()
			}
		case p.shuttingDown || g.Ending:
		case cluster == nil && g.Frozen:
		case cluster == nil:
			p.Engine.Repair(g.Name)
			p.restartLocal(g)
		case p.knownThawed(g.Name) && p.view.Groups[g.Name].Owned:
			p.repairAddresses(g.Name)
		}
	}
}

// mayEvict reports whether a group has a stray that is to be removed. An administrator may have started it while
// the group is frozen. Outside the cluster that is not known.
func (p *Placement) mayEvict(g engine.Group) bool {
	return g.Stray != "" && p.knownThawed(g.Name)
}

// restartLocal restarts a local group whose checks fail. For a cluster group, package decide has the rule, because
// that can also move to another node.
func (p *Placement) restartLocal(g engine.Group) {
	if g.Ill != "" && p.stall == "" && p.mayRestartLocal(g) {
		p.Log.Warnf("group %s is restarted: %s", g.Name, g.Ill)
		p.Engine.Restart(g.Name, g.Wanted)
	}
}

// mayRestartLocal reports whether the limits allow another restart of a local group now.
func (p *Placement) mayRestartLocal(g engine.Group) bool {
	allowed := p.table.Restarts(g.Name)
	neverPassed := slices.ContainsFunc(g.Runs, func(r engine.Run) bool { return r.Failures > 0 && !r.Passed })
	restartedInVain := neverPassed && p.Now().Sub(g.CheckFailedAt) < allowed.Within
	if restartedInVain && !g.ServerEnded && !p.table.SetsRestarts(g.Name) {
		return false
	}
	times, _ := p.Engine.RecentRestarts(g.Name, allowed.Within)
	return times < allowed.Count
}
