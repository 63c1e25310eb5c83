// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
)

// A standby of a cluster group is a node that could take the group over now. This file finds the standbys from what
// all nodes publish, so every node gives the same answer. clstat shows it, so that an administrator learns of a missing
// standby before a failover does. The decisions use it too: a group with a dead link, for example, leaves its node only
// if it has a standby.

// Blocked is a node that may run a group, but could not take it over now.
type Blocked struct {
	member.Obstacle
	Node   string
	Absent bool // its daemon is not in the cluster
}

// Standby returns the nodes that could take a group over, and those that should but could not. Both lists are empty
// for a group that is not to run, is frozen, or may run on only one node.
func (p *Placement) Standby(name string) (ready []string, blocked []Blocked) {
	if !p.ShouldRun(name) || p.frozen(name) || p.SingleNode(name) {
		return nil, nil
	}
	return p.candidates(name, p.Drained())
}

// candidates is like Standby, but answers for any group, and assumes that these nodes are drained.
func (p *Placement) candidates(name string, drained []string) (ready []string, blocked []Blocked) {
	v := &p.view
	var conflicts []Blocked
	for _, node := range v.All {
		if node == v.Groups[name].Holder || !p.allows(name, node) {
			continue
		}
		obstacle := p.obstacleOn(node, name)
		switch {
		case len(v.Split) > 0:
			// No node starts a group, because it may already run in the other part of the lock domain.
			split := member.Obstacle{
				Code:  "domain-split",
				Found: "the lock domain is split",
				Fix:   "type clstat, and follow its advice",
			}
			blocked = append(blocked, Blocked{Obstacle: split, Node: node})
		case !slices.Contains(v.Present, node):
			blocked = append(blocked, Blocked{Obstacle: absentObstacle(node), Node: node, Absent: true})
		case slices.Contains(v.Hung, node):
			// It is in neither list. clstat reports a hung daemon once, and not for each group.
		case slices.Contains(drained, node):
			blocked = append(blocked, Blocked{Obstacle: drainedObstacle(node), Node: node})
		case obstacle.Found != "":
			blocked = append(blocked, Blocked{Obstacle: obstacle, Node: node})
		default:
			if other := p.conflictOn(node, name); other != "" {
				conflicts = append(conflicts, Blocked{Obstacle: conflictObstacle(node, other), Node: node})
			} else {
				ready = append(ready, node)
			}
		}
	}
	if node := p.unknownNode(name); node != "" {
		unknown := member.Obstacle{
			Code:  "unknown-node",
			Found: `the setting "only" names ` + node + ", which is not a node of the cluster",
			Fix:   "correct the name in " + p.Table + " on all nodes",
		}
		blocked = append(blocked, Blocked{Obstacle: unknown, Node: node})
	}
	// The table asks for conflicts, so they are a problem only if they leave the group no other node.
	if len(ready) == 0 && len(blocked) == 0 {
		blocked = conflicts
	}
	return ready, blocked
}

func conflictObstacle(node, other string) member.Obstacle {
	return member.Obstacle{
		Code:    "group-conflict",
		Subject: other,
		Found:   node + " has the conflicting group " + other,
		Fix:     "add a node, or remove the setting conflicts",
	}
}

// HasCandidate reports whether some node could take a group that has no owner.
func (p *Placement) HasCandidate(name string) bool {
	ready, _ := p.candidates(name, p.Drained())
	return len(ready) > 0 && !p.frozen(name)
}

// hasStandby reports whether a group has a standby.
func (p *Placement) hasStandby(name string) bool {
	ready, _ := p.Standby(name)
	return len(ready) > 0
}

// hasOtherStandby reports whether a group has a standby other than this node.
func (p *Placement) hasOtherStandby(name string) bool {
	ready, _ := p.Standby(name)
	return slices.ContainsFunc(ready, func(node string) bool { return node != p.Node })
}

// standbyHasRoom reports whether a group has a standby with room in /run.
func (p *Placement) standbyHasRoom(name string) bool {
	ready, _ := p.Standby(name)
	return slices.ContainsFunc(ready, func(node string) bool { return !p.hasFullRun(node) })
}

// conflictOn returns a group on a node that must not run together with the named one, or with one that moves with it.
// It returns "" if there is none.
func (p *Placement) conflictOn(node, name string) string {
	for _, other := range p.colocationSet(name) {
		for _, conflict := range p.table.Policy(other).Conflicts {
			if p.ShouldRun(conflict) && p.view.Groups[conflict].Holder == node {
				return conflict
			}
		}
	}
	return ""
}

// allows reports whether the setting only lets a node run a group, and all groups that move with it.
func (p *Placement) allows(name, node string) bool {
	for _, other := range p.colocationSet(name) {
		if !p.table.Policy(other).Allows(node) {
			return false
		}
	}
	return true
}

// unknownNode returns a name in the setting only that no node has, or "". It may be a misspelt standby.
func (p *Placement) unknownNode(name string) string {
	if p.view.All == nil {
		return "" // the nodes are not known yet
	}
	for _, other := range p.colocationSet(name) {
		for _, node := range p.table.Policy(other).Only {
			if !hasNode(p.view.All, node) {
				return node
			}
		}
	}
	return ""
}

// SingleNode reports whether only one node of the cluster may run a group.
func (p *Placement) SingleNode(name string) bool {
	// With a misspelt name, the table was meant to give the group a standby. Its lack has to be reported.
	if p.unknownNode(name) != "" {
		return false
	}
	allowed := 0
	for _, node := range p.view.All {
		if p.allows(name, node) {
			allowed++
		}
	}
	return allowed == 1
}
