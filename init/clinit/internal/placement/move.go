// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
)

// This file judges a move, which is one kind of planned work (planned.go). Apart from the general refusals that MayMove
// lists, the verdict follows from two states: what the move puts at risk, and what is known about each possible
// destination. Neither is stored. Each call derives them from the view, so a refused move can succeed a poll later.

// moveRisk says what a move of a group puts at risk.
type moveRisk int

const (
	// nothingMoves: the group is not to run, or is on the named node already. The move is allowed.
	nothingMoves moveRisk = iota
	// nothingToLose: the group does not work, or is a guest that migrates live, and so keeps running if that fails. A
	// frozen guest does not migrate. The move is refused only if it is certain to fail.
	nothingToLose
	// serviceStops: a working service stops before another node starts it. The move is refused unless a destination is
	// known to be willing to try.
	serviceStops
)

// riskOfMove returns the risk of moving a group to a node. An empty node is any other one.
func (p *Placement) riskOfMove(name, node string) moveRisk {
	alreadyThere := node != "" && node == p.view.Groups[name].Holder
	switch {
	case !p.ShouldRun(name) || alreadyThere:
		return nothingMoves
	case !p.works(name) || p.Migrates(name):
		return nothingToLose
	}
	return serviceStops
}

// nodeState says what this node knows about a destination. If several states apply, the first in the list counts.
//
//	nodeAbsent     -> nodeUnreported  its daemon joins the cluster
//	nodeUnreported -> nodeUnchecked   its first report arrives
//	nodeUnchecked  -> nodeChecked     its report has the result of its standby checks
//	any state      -> nodeAbsent      its daemon leaves
//
// A present node is nodeDrained from a drain until the undrain, and nodeHung while its pulse shows a hang. A node that
// the command names is never nodeDrained, because the member refuses that move itself.
type nodeState int

const (
	nodeAbsent     nodeState = iota // its daemon is not in the cluster
	nodeDrained                     // it is to run no cluster group, and the command does not name it
	nodeHung                        // its daemon is stopped or hangs
	nodeUnreported                  // it has published no report, so it may have refusals that are not known
	nodeUnchecked                   // its report may still lack obstacles
	nodeChecked                     // its report has all its obstacles and refusals
)

// destination is a node to which a move could take a group.
type destination struct {
	node  string
	state nodeState
}

// destinations returns the named node. If the name is empty, it returns all other nodes that may run the group.
func (p *Placement) destinations(name, named string) (all []destination) {
	policy := p.table.Policy(name)
	for _, node := range p.view.All {
		isCandidate := node == named || (named == "" && policy.Allows(node))
		if !isCandidate || node == p.view.Groups[name].Holder {
			continue
		}
		d := destination{node: node}
		switch {
		case !slices.Contains(p.view.Present, node):
			d.state = nodeAbsent
		case named == "" && slices.Contains(p.Drained(), node): // the member refuses a named node that is drained
			d.state = nodeDrained
		case slices.Contains(p.view.Hung, node):
			d.state = nodeHung
		case node != p.Node && p.view.Reports[node] == nil:
			d.state = nodeUnreported
		case p.isUnchecked(node):
			d.state = nodeUnchecked
		default:
			d.state = nodeChecked
		}
		all = append(all, d)
	}
	return all
}

// MayMove returns why a group must not move to a node, or nil. An empty node is any other one. It refuses a move:
//
//   - that the table or a frozen colocated group forbids (checkMovable);
//   - before this node has read the group's state and its holder;
//   - that takes a group away from its local data (checkLocalData);
//   - that stops a working service while the lock domain is split, or without any destination;
//   - if there are destinations, and none is good enough for the move's risk. The error then lists their reasons.
func (p *Placement) MayMove(name, node string) error {
	if err := p.checkMovable(name, node); err != nil {
		return err
	}
	// Without its holder, a working group would count as one that has nothing to lose.
	if view := p.view.Groups[name]; !view.Known || view.HolderUnknown {
		return &UnreadyError{Reasons: []string{ErrNotSynced.Error()}, Unsure: true}
	}
	risk := p.riskOfMove(name, node)
	if risk == nothingMoves {
		return nil
	}
	if refusal := p.checkLocalData(name, node); refusal != nil {
		return refusal
	}
	if risk == nothingToLose {
		return p.mayTryMove(name, p.destinations(name, node))
	}
	return p.mayStopForMove(name, p.destinations(name, node))
}

// mayTryMove judges a move with the risk nothingToLose.
func (p *Placement) mayTryMove(name string, destinations []destination) error {
	var reasons []string
	for _, to := range destinations {
		if to.state == nodeAbsent || to.state == nodeDrained {
			continue // it would not take the group; if the command names it, the member refuses the move
		}
		why := p.whyNoMove(name, to.node)
		if why == "" {
			return nil
		}
		reasons = append(reasons, why)
	}
	if reasons == nil {
		return nil
	}
	return &UnreadyError{Reasons: reasons}
}

// mayStopForMove judges a move with the risk serviceStops.
func (p *Placement) mayStopForMove(name string, destinations []destination) error {
	if len(p.view.Split) > 0 {
		return errors.New(splitRefusal(name))
	}
	if len(destinations) == 0 {
		return fmt.Errorf("group %s has no other node to move to; to restart it, type: clinit restart %[1]s", name)
	}
	refusal := new(UnreadyError)
	for _, to := range destinations {
		// If the node could act, a known reason against it comes first, because waiting would not remove that.
		if to.state == nodeUnreported || to.state == nodeUnchecked || to.state == nodeChecked {
			if why := cmp.Or(p.whyNoMove(name, to.node), p.whyNoStop(name, to.node)); why != "" {
				refusal.Reasons = append(refusal.Reasons, why)
				continue
			}
		}
		const retry = "try again in a minute"
		var o member.Obstacle
		switch to.state {
		case nodeChecked:
			return nil
		case nodeAbsent:
			o = absentObstacle(to.node)
			refusal.Absent = true
		case nodeDrained:
			o = drainedObstacle(to.node)
		case nodeHung:
			o = member.Obstacle{Found: "clinit on " + to.node + " is stopped or hangs", Fix: "restart it there"}
		case nodeUnreported:
			// Without this case and the next, a daemon that has just started would pass for one without obstacles.
			o = member.Obstacle{Found: to.node + " has not reported its state yet", Fix: retry}
			refusal.Unreported = true
		case nodeUnchecked:
			o = member.Obstacle{Found: to.node + " has not checked yet whether it can run the group", Fix: retry}
			refusal.Unsure = true
		}
		refusal.Reasons = append(refusal.Reasons, cannotMove(name, to.node, o))
	}
	return refusal
}

// checkMovable returns an error if the table forbids a move, or if a frozen colocated group would be left behind. An
// empty node is any other one. The member refuses the move of a group that is frozen itself.
func (p *Placement) checkMovable(name, node string) error {
	policy := p.table.Policy(name)
	if policy.With != "" {
		return fmt.Errorf("group %s runs with group %s; to move both: clinit move %[2]s", name, p.root(name))
	}
	forbidden := node != "" && !policy.Allows(node)
	noOtherNode := node == "" && len(policy.Only) == 1
	if forbidden || noOtherNode {
		return fmt.Errorf("group %s may only run on %s (setting only in %s)",
			name, strings.Join(policy.Only, ", "), p.Table)
	}
	if other := p.Pinned(name); other != "" {
		return fmt.Errorf("group %s runs with group %s, and is frozen; to unfreeze it, type: clinit thaw %[1]s", other, name)
	}
	return nil
}

// whyNoMove returns why a group must not move to a present node, or "". It is used for both nothingToLose and
// serviceStops.
func (p *Placement) whyNoMove(name, to string) string {
	if conflict := p.conflictOn(to, name); conflict != "" && !p.isMoving(conflict) {
		return fmt.Sprintf("group %s conflicts with group %s on %s; move or stop that one first", name, conflict, to)
	}
	// Do not give up a working group, or a start that may still succeed, for a start that is certain to fail. Any
	// other group is down already, so it may try.
	obstacle := p.obstacleOn(to, name)
	_, state := p.Status(p.engineGroup(name))
	starting := state == group.Starting || state == group.Checking
	if obstacle.Certain && (p.works(name) || starting) {
		return cannotMove(name, to, obstacle)
	}
	return ""
}

// whyNoStop returns why a working service must not be stopped for a move to a present node, or "".
func (p *Placement) whyNoStop(name, to string) string {
	if refusal := p.refusalOn(to, name); refusal.Found != "" {
		return cannotMove(name, to, refusal)
	}
	// A different table may not let the node run the group. Its daemon says what the table allows, but a few
	// polls late.
	report := p.view.Reports[to]
	saysWhatItAllows := report != nil && report.ListsAllowed()
	if p.hasOtherTable(to) && !saysWhatItAllows {
		return cannotMove(name, to, member.Obstacle{Found: to + " has a different table", Fix: tableFix})
	}
	// A node with an obstacle may try, as long as the group can return to its owner after a failure.
	obstacle := p.obstacleOn(to, name)
	wayBack := p.refusalOn(p.view.Groups[name].Holder, name)
	if obstacle.Found != "" && wayBack.Found != "" {
		return cannotMove(name, to, obstacle) + ". If it failed there, it could not return: " + wayBack.Found
	}
	return ""
}

func cannotMove(name, to string, o member.Obstacle) string {
	return fmt.Sprintf("group %s cannot move to %s: %s; %s", name, to, o.Found, o.Fix)
}
