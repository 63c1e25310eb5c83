// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit/internal/engine"
)

// After its decisions, each pass repairs what other programs have changed on this machine:
//
//   - It removes strays. A stray is a unit or an address of a cluster group that is active here although the group
//     does not run here. It would be a second copy beside the one on the group's owner.
//   - It adds the addresses again that a running group has lost.
//   - It restarts the local groups whose checks fail.
//
// A frozen group is left alone, because an administrator may be working on it.

// repair makes these repairs for all local and cluster groups. It also tracks what is to be published about the
// cluster groups.
func (p *Placement) repair() {
	p.statusPending = false
	p.evicting = false
	for _, g := range p.Engine.Groups() {
		cluster := p.groups[g.Name] // nil for a local group
		if cluster != nil {
			p.trackPublished(cluster, g)
		}

		switch {
		case cluster != nil && p.mayEvict(g):
			p.evicting = true
			if p.Engine.Evict(g.Name) {
				p.addEvent(cluster, "%s was active on this node without the group, and is removed", g.Stray)
				p.Log.Errorf("group %s does not run on this node, but %s was active here, so clinit stops or removes it",
					g.Name, g.Stray)
				p.Changed()
			}
		case p.shuttingDown || g.Ending:
			// A repair would bring back what the stop removes.
		case cluster == nil:
			if !g.Frozen {
				p.Engine.Repair(g.Name)
				p.restartLocal(g)
			}
		case p.knownThawed(g.Name) && p.view.Groups[g.Name].Owned:
			// Without the lease, this node could add an address that another node has by now.
			p.repairAddresses(g.Name)
		}
	}
}

// mayEvict reports whether a group has a stray that is to be removed. An administrator may have started it while
// the group is frozen. A node outside the cluster cannot know what is frozen, so it removes nothing.
func (p *Placement) mayEvict(g engine.Group) bool {
	return g.Stray != "" && p.knownThawed(g.Name)
}

// restartLocal restarts a local group whose checks fail. Package decide has the rule for a cluster group, which can
// also move to another node.
func (p *Placement) restartLocal(g engine.Group) {
	checksFail := g.Ill != ""
	// While the cluster stalls, the checks of a healthy service fail too.
	if checksFail && p.stall == "" && p.mayRestartLocal(g) {
		p.Log.Warnf("group %s is restarted: %s", g.Name, g.Ill)
		p.Engine.Restart(g.Name, g.Wanted)
	}
}

// mayRestartLocal reports whether the limits allow another restart of a local group now.
func (p *Placement) mayRestartLocal(g engine.Group) bool {
	allowed := p.table.Restarts(g.Name)

	// If the last restart has not made the checks pass, another one would only interrupt a slow service again. The
	// exceptions are a server that has ended, and a table that sets its own limit.
	neverPassed := slices.ContainsFunc(g.Runs, func(r engine.Run) bool { return r.Failures > 0 && !r.Passed })
	restartedInVain := neverPassed && p.Now().Sub(g.CheckFailedAt) < allowed.Within
	if restartedInVain && !g.ServerEnded && !p.table.SetsRestarts(g.Name) {
		return false
	}
	times, _ := p.Engine.RecentRestarts(g.Name, allowed.Within)
	return times < allowed.Count
}
