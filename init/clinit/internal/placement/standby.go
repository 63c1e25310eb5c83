// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
)

// Blocked is a node that may run a group, but could not take it over now.
type Blocked struct {
	member.Obstacle
	Node   string
	Absent bool // its daemon is not in the cluster
}

// Standby returns the nodes that could take a group over, and those that should but could not. Every node gives the
// same answer. Both lists are empty for a group that is not to run.
func (p *Placement) Standby(name string) (ready []string, blocked []Blocked) {
	if !p.ShouldRun(name) || p.frozen(name) || p.SingleNode(name) {
		return nil, nil
	}
	return p.standby(name, p.Drained())
}

// standby is Standby for any group, and with these nodes drained.
func (p *Placement) standby(name string, drained []string) (ready []string, blocked []Blocked) {
	v := &p.view
	var conflicts []Blocked
	for _, node := range v.All {
		switch o := p.obstacleOn(node, name); {
		case node == v.Groups[name].Holder || !p.allows(name, node):
		case len(v.Split) > 0:
			blocked = append(blocked, Blocked{member.Obstacle{Code: "domain-split",
				What: "the lock domain is split", Fix: "type clstat, and follow its advice"}, node, false})
		case !slices.Contains(v.Present, node):
			blocked = append(blocked, Blocked{absentObstacle(node), node, true})
		case slices.Contains(v.Hung, node): // it has its own entry in the report
		case slices.Contains(drained, node):
			blocked = append(blocked, Blocked{drainedObstacle(node), node, false})
		case o.What != "":
			blocked = append(blocked, Blocked{o, node, false})
		default:
			if conflict := p.conflictOn(node, name); conflict == "" {
				ready = append(ready, node)
			} else {
				conflicts = append(conflicts, Blocked{member.Obstacle{
					Code:    "group-conflict",
					Subject: conflict,
					What:    node + " has the conflicting group " + conflict,
					Fix:     "add a node, or remove the setting conflicts",
				}, node, false})
			}
		}
	}
	if node := p.unknownNode(name); node != "" {
		blocked = append(blocked, Blocked{member.Obstacle{
			Code: "unknown-node",
			What: `the setting "only" names ` + node + ", which is not a node of the cluster",
			Fix:  "correct the name in " + p.Table + " on all nodes",
		}, node, false})
	}
	if len(ready) == 0 && len(blocked) == 0 { // otherwise a conflict is what the table asks for
		blocked = conflicts
	}
	return ready, blocked
}

// HasCandidate reports whether some node could take a group that has no owner.
func (p *Placement) HasCandidate(name string) bool {
	ready, _ := p.standby(name, p.Drained())
	return len(ready) > 0 && !p.frozen(name)
}

// betterNode reports whether another node could take a group over.
func (p *Placement) betterNode(name string) bool {
	ready, _ := p.Standby(name)
	return len(ready) > 0
}

// otherReady reports whether another node is a standby for a group.
func (p *Placement) otherReady(name string) bool {
	ready, _ := p.Standby(name)
	return slices.ContainsFunc(ready, func(node string) bool { return node != p.Node })
}

// standbyHasRoom reports whether a node with room in /run could take a group over.
func (p *Placement) standbyHasRoom(name string) bool {
	ready, _ := p.Standby(name)
	return slices.ContainsFunc(ready, func(node string) bool { return !p.hasFullRun(node) })
}

// conflictOn returns a group on a node that must not run together with this one.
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

func (p *Placement) allows(name, node string) bool {
	excludesNode := func(other string) bool { return !p.table.Policy(other).Allows(node) }
	return !slices.ContainsFunc(p.colocationSet(name), excludesNode)
}

// unknownNode returns a name in the setting only that no node has. It may be a misspelt standby.
func (p *Placement) unknownNode(name string) string {
	for _, other := range p.colocationSet(name) {
		for _, node := range p.table.Policy(other).Only {
			if p.view.All != nil && !hasNode(p.view.All, node) {
				return node
			}
		}
	}
	return ""
}

// SingleNode reports whether only one node of the cluster may run a group.
func (p *Placement) SingleNode(name string) bool {
	excluded := func(node string) bool { return !p.allows(name, node) }
	return p.unknownNode(name) == "" && len(slices.DeleteFunc(slices.Clone(p.view.All), excluded)) == 1
}
