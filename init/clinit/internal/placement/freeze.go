// SPDX-License-Identifier: Apache-2.0

package placement

import "slices"

// An administrator freezes a group to work on it by hand. No node then starts, stops or moves it until it is thawed.
// A cluster group is frozen in its desired state, which all nodes share. A local group is frozen together with its
// node.
//
// A daemon that has just started, or is outside the cluster, has not read these states. It must not take "unknown" for
// "thawed", or it would stop a service under the administrator's hands.

// frozen reports whether a group is frozen. If its desired state is not known, the engine's saved flag answers.
func (p *Placement) frozen(name string) bool {
	if view, _ := p.clusterView(name); view.Known {
		return view.Desired.Frozen
	}
	return p.engineGroup(name).Frozen
}

// knownThawed reports whether a cluster group is known not to be frozen.
func (p *Placement) knownThawed(name string) bool {
	view := p.view.Groups[name]
	return p.view.Synced && view.Known && !view.Desired.Frozen
}

// syncFrozen tells the engine which of its running groups are frozen. The engine saves that, for the time until the
// next daemon has read the desired states.
func (p *Placement) syncFrozen() {
	for _, g := range p.Engine.Groups() {
		frozen := g.Frozen // it stays as it is while the desired state is not known
		view, clustered := p.clusterView(g.Name)
		if clustered {
			if view.Known {
				frozen = view.Desired.Frozen
			}
		} else if p.view.Synced || len(p.groups) == 0 { // without cluster groups, the daemon may never join
			frozen = p.view.Frozen
		}
		p.Engine.Freeze(g.Name, g.Occupies() && frozen)
	}
}

// PendingFreeze returns another node that has not yet acknowledged the freeze of these groups and nodes, or "". Such a
// node could still restart or move a group. absent says that its daemon is not in the cluster. Absent nodes are checked
// last.
func (p *Placement) PendingFreeze(names, nodes []string) (node string, absent bool) {
	for _, node := range slices.Concat(p.view.Present, p.view.Missing()) {
		if node == p.Node {
			continue
		}
		absent := !slices.Contains(p.view.Present, node)
		report := p.view.Reports[node]

		// The freeze of a node's local groups needs no answer from an absent node.
		nodeIsFrozen := report != nil && report.Frozen
		if slices.Contains(nodes, node) && !absent && !nodeIsFrozen {
			return node, absent
		}
		// The freeze of a cluster group needs an answer from its holder.
		for _, name := range names {
			view := p.view.Groups[name]
			if view.Holder != node {
				continue
			}
			// Outcome.Stale is not enough: it is false while a new holder has published nothing.
			if absent || report == nil || view.Observed != serialDigest(view.Desired) {
				return node, absent
			}
		}
	}
	return "", false
}
