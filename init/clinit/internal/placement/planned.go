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

// Planned work is a move of a group, or a drain, which moves all groups off a node. Both stop a group before any node
// has decided to start it. This file refuses them if that would leave a working service without a node.
//
// A node can report two kinds of trouble with a group. With an obstacle (see obstacle.go), the node may still try to
// start the group, unless the obstacle is Certain. With a refusal (see refusal.go), it would not try.

// UnreadyError is a refusal because of the state of other nodes. This node learns that state a poll or two late, so
// the flags tell the caller whether another attempt may succeed.
type UnreadyError struct {
	Reasons []string
	Unsure  bool // that state is not known yet
	Absent  bool // a node is missing, whose daemon may be about to join

	Unreported bool // a node has published no report, and so is not known to refuse
}

func (e *UnreadyError) Error() string { return strings.Join(e.Reasons, "\n") }

// MayMove refuses a move that the table forbids, or that would stop a working group which the other node would not
// start. An empty node is any other one.
func (p *Placement) MayMove(name, node string) error {
	if err := p.checkMovable(name, node); err != nil {
		return err
	}
	view := p.view.Groups[name]
	if !view.Known { // the daemon has just joined
		return &UnreadyError{Reasons: []string{ErrNotSynced.Error()}, Unsure: true}
	}
	anyNode := node == ""
	alreadyThere := !anyNode && node == view.Holder
	if !p.ShouldRun(name) || alreadyThere {
		return nil
	}

	// A group that does not work has nothing to lose. A guest keeps running if its live migration fails.
	stopsService := p.works(name) && !p.Migrates(name)
	if stopsService && len(p.view.Split) > 0 {
		return errors.New(splitRefusal(name))
	}

	// One possible destination is enough. Otherwise the refusal has the reason of each.
	policy := p.table.Policy(name)
	refusal := new(UnreadyError)
	for _, to := range p.view.All {
		isDestination := to == node || (anyNode && policy.Allows(to))
		if !isDestination || to == view.Holder {
			continue
		}
		present := slices.Contains(p.view.Present, to)
		drained := slices.Contains(p.Drained(), to)
		var why string
		switch {
		case !stopsService && !anyNode && !present:
			return nil // the member refuses a named node that is absent
		case !stopsService && anyNode && (!present || drained):
			continue
		case !present:
			why = cannotMove(name, to, absentObstacle(to))
			refusal.Absent = true
		case anyNode && drained: // the member refuses a named node that is drained
			why = cannotMove(name, to, drainedObstacle(to))
		case stopsService && slices.Contains(p.view.Hung, to):
			why = cannotMove(name, to, member.Obstacle{Found: "clinit on " + to + " is stopped or hangs", Fix: "restart it there"})
		default:
			why = p.whyNoMove(name, to)
			if why == "" && stopsService {
				why = p.whyNoStop(name, to)
			}
			if why == "" && stopsService {
				why = p.whyMoveWaits(name, to, refusal)
			}
		}
		if why == "" {
			return nil
		}
		refusal.Reasons = append(refusal.Reasons, why)
	}
	if refusal.Reasons == nil {
		return nil
	}
	return refusal
}

// checkMovable returns an error if the table or a freeze forbids a move, whatever the state of the other nodes is. An
// empty node is any other one.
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

// whyNoMove returns why a group must not move to a present node, or "". These reasons apply to every move.
func (p *Placement) whyNoMove(name, to string) string {
	if conflict := p.conflictOn(to, name); conflict != "" && !p.isMoving(conflict) {
		return fmt.Sprintf("group %s conflicts with group %s on %s; move or stop that one first", name, conflict, to)
	}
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
	saysWhatItAllows := report != nil && report.Allowed != nil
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

// whyMoveWaits returns why it is not known yet whether a node would start a group, or "". It sets the flag for that
// reason in refusal. Without this, a daemon that has just started would pass for one without obstacles.
func (p *Placement) whyMoveWaits(name, to string, refusal *UnreadyError) string {
	o := member.Obstacle{Fix: "try again in a minute"}
	switch {
	case to != p.Node && p.view.Reports[to] == nil:
		o.Found = to + " has not reported its state yet"
		refusal.Unreported = true
	case p.isUnchecked(to):
		o.Found = to + " has not checked yet whether it can run the group"
		refusal.Unsure = true
	default:
		return ""
	}
	return cannotMove(name, to, o)
}

func cannotMove(name, to string, o member.Obstacle) string {
	return fmt.Sprintf("group %s cannot move to %s: %s; %s", name, to, o.Found, o.Fix)
}

func splitRefusal(name string) string {
	return "the lock domain is split, so group " + name + " would not start again; for the repair, type: clstat"
}

// isMoving reports whether a group was told to go to another node.
func (p *Placement) isMoving(name string) bool {
	view := p.view.Groups[p.root(name)]
	return view.Target != "" && view.Target != view.Holder
}

// MayDrain refuses to drain a node while one of its groups is frozen or has nowhere to go. It also refuses if the
// node is the last candidate for a group that is moving. drained are the nodes that are drained already. It returns
// the groups that have to work after the drain: those that move, and those that stop meanwhile.
func (p *Placement) MayDrain(node string, drained []string) (moving []string, err error) {
	if why := p.WhyUnknown(); why != "" {
		return nil, &UnreadyError{Reasons: []string{why}, Unsure: true}
	}
	repeated := slices.Contains(drained, node)
	othersDrained := slices.DeleteFunc(slices.Clone(drained), func(other string) bool { return other == node })
	refusal := new(UnreadyError)
	for _, name := range p.names() {
		// A repeated drain also waits for the groups that the first one has moved. They may not have started yet.
		if g, _ := p.Group(name); repeated && g.Home == node {
			moving = p.withFollowers(moving, name)
		}
		if !p.dependsOnNode(name, node, othersDrained) {
			continue
		}
		moving = p.withFollowers(moving, name)
		nowhere, unsure := p.whyNowhereToGo(name, node, othersDrained)
		if unsure {
			refusal.Unsure = true
		}
		switch {
		case p.frozen(name):
			refusal.Reasons = append(refusal.Reasons, "group "+name+" is frozen, and stays on "+node+"; fix: clinit thaw "+name)
		case nowhere != "":
			refusal.Reasons = append(refusal.Reasons, "group "+name+" has nowhere to go: "+nowhere)
		}
	}
	if refusal.Reasons != nil {
		return moving, refusal
	}
	return moving, nil
}

// dependsOnNode reports whether the drain of a node concerns a group. That is so if the node has the group, or if the
// group is looking for a new owner and the node is a candidate.
func (p *Placement) dependsOnNode(name, node string, othersDrained []string) bool {
	if !p.ShouldRun(name) {
		return false
	}
	holder := p.view.Groups[name].Holder
	if holder == node {
		return true
	}
	staysOnHolder := holder != "" && !slices.Contains(othersDrained, holder) && !p.isMoving(name)
	if staysOnHolder || p.frozen(name) {
		return false
	}
	ready, _ := p.candidates(name, othersDrained)
	return slices.Contains(ready, node)
}

// whyNowhereToGo returns why no node is certain to take a group after the drain of a node, or "" if one is. unsure
// says that the state of a candidate is not known yet.
func (p *Placement) whyNowhereToGo(name, node string, othersDrained []string) (why string, unsure bool) {
	ready, blocked := p.candidates(name, append(slices.Clone(othersDrained), node))
	var reasons []string
	for _, hung := range p.view.Hung {
		reasons = append(reasons, "clinit on "+hung+" is stopped or hangs; fix: restart it there")
	}
	for _, b := range blocked {
		if b.Node != node {
			reasons = append(reasons, b.Found+"; fix: "+b.Fix)
		}
	}
	for _, other := range ready {
		doubt := p.WhyUnsure(other)
		if doubt != "" && !p.hasOtherTable(other) { // a different table does not go away by itself
			unsure = true
		}
		reason := cmp.Or(doubt, withFix(p.refusalOn(other, name)), p.whyNoRoom(other))
		if reason == "" {
			return "", unsure
		}
		reasons = append(reasons, reason)
	}
	if len(reasons) == 0 {
		return "no other node can run it; to stop it: clinit stop " + name, unsure
	}
	return strings.Join(reasons, ". "), unsure
}

// withFollowers adds a group to a list, and the running cluster groups that stop while it moves (the setting after).
// It looks through local groups, but does not list them.
func (p *Placement) withFollowers(list []string, name string) []string {
	if slices.Contains(list, name) {
		return list
	}
	if p.groups[name] != nil {
		list = append(list, name)
	}
	for _, follower := range p.table.Followers(name) {
		isLocal := p.groups[follower] == nil
		level, state := p.Status(p.engineGroup(follower))
		if isLocal || p.usable(follower, level, state) {
			list = p.withFollowers(list, follower)
		}
	}
	return list
}

// WhyUnready returns why a group should not move back to a node after its drain, or "".
func (p *Placement) WhyUnready(name, node string) string {
	ready, blocked := p.candidates(name, p.Drained())
	for _, b := range blocked {
		if b.Node == node {
			return b.Found + "; fix: " + b.Fix
		}
	}
	if why := withFix(p.refusalOn(node, name)); why != "" {
		return why
	}
	if !slices.Contains(ready, node) {
		return node + " cannot take group " + name + "; to see why, type there: clstat --why " + name
	}
	return p.whyNoRoom(node)
}
