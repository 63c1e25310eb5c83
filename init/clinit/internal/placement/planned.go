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

// Planned work, a move or a drain, must not leave a group without a node.

// UnreadyError is a refusal because of the state of other nodes. This node learns that state a poll or two late.
type UnreadyError struct {
	Reasons []string
	Unsure  bool // that state is not known yet
	Absent  bool // a node is missing, whose daemon may be about to join

	Unreported bool // a node that has published no report is not known to refuse. An old version never publishes one
}

func (e *UnreadyError) Error() string { return strings.Join(e.Reasons, "\n") }

// MayMove refuses a move that the table forbids, or that would stop a working group which the other node would not
// start. An empty node is any other one.
func (p *Placement) MayMove(name, node string) error {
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
	if !p.view.Groups[name].Known { // the daemon has just joined
		return &UnreadyError{Reasons: []string{ErrNotSynced.Error()}, Unsure: true}
	}
	holder, protected := p.view.Groups[name].Holder, p.works(name) && !p.Migrates(name)
	if !p.ShouldRun(name) || node != "" && node == holder {
		return nil
	}
	if protected && len(p.view.Split) > 0 {
		return errors.New(splitRefusal(name))
	}
	refusal := new(UnreadyError)
	for _, to := range p.view.All {
		if to == holder || to != node && (node != "" || !policy.Allows(to)) {
			continue
		}
		why, present := "", slices.Contains(p.view.Present, to)
		switch {
		case node != "" && !protected && !present: // the member refuses it
			return nil
		case node == "" && !protected && (!present || slices.Contains(p.Drained(), to)):
			continue
		case !present:
			why, refusal.Absent = cannotMove(name, to, absentObstacle(to)), true
		case node == "" && slices.Contains(p.Drained(), to): // the member refuses a named one
			why = cannotMove(name, to, drainedObstacle(to))
		case protected && slices.Contains(p.view.Hung, to):
			why = cannotMove(name, to, member.Obstacle{What: "clinit on " + to + " is stopped or hangs", Fix: "restart it there"})
		default:
			why = p.whyNoMove(name, to, protected)
		}
		if why == "" && protected {
			why = p.whyMoveWaits(name, to, refusal)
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

// whyNoMove returns why a group must not move to a present node, or "". protected means that the move would stop a
// working service.
func (p *Placement) whyNoMove(name, to string, protected bool) string {
	if conflict := p.conflictOn(to, name); conflict != "" && !p.isMoving(conflict) {
		return fmt.Sprintf("group %s conflicts with group %s on %s; move or stop that one first", name, conflict, to)
	}
	o := p.obstacleOn(to, name)
	_, state := p.Status(p.local(name))
	starting := state == group.Starting || state == group.Checking
	if o.Certain && (p.works(name) || starting) {
		return cannotMove(name, to, o)
	}
	if !protected {
		return ""
	}
	if refusal := p.refusalOn(to, name); refusal.What != "" {
		return cannotMove(name, to, refusal)
	}
	// A daemon of 0.4.0 or earlier never says what its table allows, and a newer one says it a few polls late.
	if report := p.view.Reports[to]; p.hasOtherTable(to) && (report == nil || report.Allowed == nil) {
		return cannotMove(name, to, member.Obstacle{What: to + " has a different table", Fix: tableFix})
	}
	// A node that is not ready may try, as long as the group can return after a failure.
	if back := p.refusalOn(p.view.Groups[name].Holder, name); o.What != "" && back.What != "" {
		return cannotMove(name, to, o) + ". If it failed there, it could not return: " + back.What
	}
	return ""
}

// whyMoveWaits returns why it is not known yet whether a node would start a group, or "". It marks the refusal.
func (p *Placement) whyMoveWaits(name, to string, refusal *UnreadyError) string {
	o := member.Obstacle{Fix: "try again in a minute"}
	switch report := p.view.Reports[to]; {
	case to != p.Node && report == nil:
		o.What, refusal.Unreported = to+" has not reported its state yet", true
	case p.isUnchecked(to):
		o.What, refusal.Unsure = to+" has not checked yet whether it can run the group", true
	default:
		return ""
	}
	return cannotMove(name, to, o)
}

func cannotMove(name, to string, o member.Obstacle) string {
	return fmt.Sprintf("group %s cannot move to %s: %s; %s", name, to, o.What, o.Fix)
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
	refusal, again := new(UnreadyError), slices.Contains(drained, node)
	drained = slices.DeleteFunc(slices.Clone(drained), func(other string) bool { return other == node })
	for _, name := range p.names() {
		view, _ := p.Group(name)
		if again && view.Home == node {
			moving = p.withFollowers(moving, name) // it may not have started yet
		}
		holder := view.Holder
		if !p.ShouldRun(name) {
			continue
		}
		staysOnHolder := holder != "" && !slices.Contains(drained, holder) && !p.isMoving(name)
		if holder != node && (p.frozen(name) || staysOnHolder) {
			continue
		}
		if before, _ := p.standby(name, drained); holder != node && !slices.Contains(before, node) {
			continue // it does not count on this node
		}
		moving = p.withFollowers(moving, name)
		ready, blocked := p.standby(name, append(slices.Clone(drained), node))
		var reasons []string
		for _, hung := range p.view.Hung {
			reasons = append(reasons, "clinit on "+hung+" is stopped or hangs; fix: restart it there")
		}
		for _, b := range blocked {
			if b.Node != node {
				reasons = append(reasons, b.What+"; fix: "+b.Fix)
			}
		}
		if slices.ContainsFunc(ready, func(other string) bool {
			why := p.WhyUnsure(other)
			refusal.Unsure = refusal.Unsure || why != "" && !p.hasOtherTable(other)
			why = cmp.Or(why, withFix(p.refusalOn(other, name)), p.whyNoRoom(other))
			reasons = append(reasons, why)
			return why == ""
		}) && !p.frozen(name) {
			continue
		}
		why := "has nowhere to go: " +
			cmp.Or(strings.Join(reasons, ". "), "no other node can run it; to stop it: clinit stop "+name)
		if p.frozen(name) {
			why = "is frozen, and stays on " + node + "; fix: clinit thaw " + name
		}
		refusal.Reasons = append(refusal.Reasons, "group "+name+" "+why)
	}
	if refusal.Reasons != nil {
		return moving, refusal
	}
	return moving, nil
}

// withFollowers adds a group to a list, and the running cluster groups that stop while it moves.
func (p *Placement) withFollowers(list []string, name string) []string {
	if slices.Contains(list, name) {
		return list
	}
	if p.groups[name] != nil {
		list = append(list, name)
	}
	for _, next := range p.table.Followers(name) {
		if level, state := p.Status(p.local(next)); p.groups[next] == nil || p.ready(next, level, state) {
			list = p.withFollowers(list, next)
		}
	}
	return list
}

// WhyUnready returns why a group should not move back to a node, or "".
func (p *Placement) WhyUnready(name, node string) string {
	ready, blocked := p.standby(name, p.Drained())
	if at := slices.IndexFunc(blocked, func(b Blocked) bool { return b.Node == node }); at >= 0 {
		return blocked[at].What + "; fix: " + blocked[at].Fix
	}
	if why := withFix(p.refusalOn(node, name)); why != "" {
		return why
	}
	if !slices.Contains(ready, node) {
		return node + " cannot take group " + name + "; to see why, type there: clstat --why " + name
	}
	return p.whyNoRoom(node)
}
