// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"cmp"
	"slices"
	"strings"
)

// Planned work is a move of a group, or a drain, which moves all groups off a node. Both stop a group before any node
// has decided to start it. They are refused if that would leave a working service without a node. This file judges a
// drain, and move.go a move.
//
// A node can report two kinds of trouble with a group. With an obstacle (see obstacle.go), the node may still try to
// start the group, unless the obstacle is Certain. With a refusal (see refusal.go), it would not try.

// UnreadyError is a refusal because of the state of other nodes. This node learns that state a poll or two late, so
// the flags tell the caller whether another attempt may succeed.
type UnreadyError struct {
	Reasons []string
	Unsure  bool // the refusal is provisional: this node has not read the cluster's state, or a node has not run its checks
	Absent  bool // a node is missing, whose daemon may be about to join

	Unreported bool // a node has published no report, and so is not known to refuse
}

func (e *UnreadyError) Error() string { return strings.Join(e.Reasons, "\n") }

func splitRefusal(name string) string {
	return "the lock domain is split, so group " + name + " would not start again; for the repair, type: clstat"
}

// isMoving reports whether a group was told to go to another node.
func (p *Placement) isMoving(name string) bool {
	view := p.view.Groups[p.root(name)]
	return view.Target != "" && view.Target != view.Holder
}

// MayDrain refuses to drain a node while one of its groups is frozen, has local data or has nowhere to go. It also
// refuses if the node is the last candidate for a group that is moving. drained are the nodes that are drained already.
// It returns the groups that have to work after the drain: those that move, and those that stop meanwhile.
func (p *Placement) MayDrain(node string, drained []string) (moving []string, err error) {
	if why := p.WhyUnknown(); why != "" {
		return nil, &UnreadyError{Reasons: []string{why}, Unsure: true}
	}
	if err := p.MayLeaveData(node); err != nil {
		return nil, err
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
