// SPDX-License-Identifier: Apache-2.0

package await

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/engine"
	"github.com/o2cb-go/o2cb/init/clinit/internal/placement"
)

// newsPolls is how many poll intervals it takes until another node has read its drain, and this node has read its groups.
const newsPolls = 3

// drained answers when a node has no group of the cluster.
func (w *Wait) drained(node string) *Result {
	if node == w.p.Node && !w.p.View().Drained {
		if !w.persists("undrained") {
			return nil // this node may not have seen the drain yet, and could take another group
		}
		return refuse(Impossible, "%s is not drained any more", node)
	}
	if slices.Contains(w.p.View().Hung, node) {
		return w.refuseHung(node)
	}
	if !w.p.View().Synced {
		return nil
	}
	// Wait while any group is still leaving. Then report the refusal of a group that stays, preferably a stuck one.
	var refusal *Result
	for _, g := range w.p.Engine.Groups() {
		gone, why := w.hasLeft(g, node)
		if why != nil && (refusal == nil || why.Refusal == Stuck) {
			refusal = why
		}
		if !gone && why == nil {
			w.survey = 0 // an earlier survey says nothing about the state after this group has left
			return nil
		}
	}
	if refusal == nil && node == w.p.Node && !w.surveyed() {
		return nil
	}
	// Without this, a group that the other node took just before the drain would count as gone.
	if refusal == nil && node != w.p.Node && w.p.Now().Sub(w.start) < newsPolls*w.p.PollInterval {
		return nil
	}
	return cmp.Or(refusal, new(Result))
}

// hasLeft reports whether nothing of a group remains on a node. If something will stay there, it also returns a
// refusal. false without a refusal means that the group is still leaving. The first case that matches wins.
func (w *Wait) hasLeft(g engine.Group, node string) (gone bool, why *Result) {
	placed, inCluster := w.p.Group(g.Name)
	level, state := w.p.Status(g)
	trouble := w.p.Outcome(g).Trouble
	stopped := level == group.StopLevel && state == group.Done
	switch {
	case !inCluster:
		return true, nil
	case node == w.p.Node && g.Stray != "":
		if placed.Desired.Frozen || !g.Evicting && w.persists("stray") {
			return false, refuse(Stuck, "%s of group %s is still on %s; clstat --why %[2]s says why",
				g.Stray, g.Name, node)
		}
		return false, nil
	case node == w.p.Node && w.p.StartedByHand(g.Name):
		if w.persists("by hand " + g.Name) {
			return false, refuse(Stuck,
				"guest %s was started by hand on %s. To adopt and migrate it: clinit start %[1]s", g.Name, node)
		}
		return false, nil
	case placed.Holder != node:
		// The group has left, provided that its holder is really known. In all later cases, the node is the holder.
		return placed.Known && !placed.HolderUnknown, nil
	case state == group.Stuck:
		return false, refuse(Stuck, "group %s is STUCK on %s; to see why, type there: clstat --why %[1]s", g.Name, node)
	case w.p.Outcome(g).Stale && !w.absent(node):
		return false, nil
	case level == group.StopLevel && state == group.Failed && placed.Desired.Level == level:
		return false, refuse(Stuck, "group %s may still run on %s: %s. To try again, type there: clinit clear %[1]s",
			g.Name, node, trouble)
	case stopped && (placed.Desired.Level == level || placed.Desired.Frozen):
		// The node keeps the lease of a stopped group, but runs nothing of it.
		return true, nil
	case placed.Failure != "" && placed.Failure != w.oldFailures[g.Name]:
		// A migration has failed during this wait.
		return false, refuseNotMigrated(g.Name, placed)
	case w.p.Pinned(g.Name) != "":
		return false, refuse(Impossible,
			"group %s stays on %s with group %s, which is frozen; to unfreeze it, type: clinit thaw %[3]s",
			g.Name, node, w.p.Pinned(g.Name))
	case placed.Desired.Frozen:
		return false, refuse(Impossible, "group %s is frozen and stays on %s; to unfreeze it, type: clinit thaw %[1]s", g.Name, node)
	case trouble != "" && (state == group.Halting || state == group.Stopping):
		return false, refuse(Stuck, "group %s stays on %s: %s", g.Name, node, trouble)
	case w.absent(node):
		if w.persists("absent") {
			return false, refuseAbsent(node)
		}
	case state == group.Stopping && w.p.Obstacle(g) != "" && w.persists("order"):
		return false, refuse(Impossible, "%s", w.p.Obstacle(g))
	}
	return false, nil
}

// evacuated answers when a node is drained and the groups work again. A group that fails on one node is waited for
// while another node can still try it.
func (w *Wait) evacuated(node string) *Result {
	works := true
	for _, name := range w.Groups {
		g, _ := w.p.Engine.Group(name)
		placed, inCluster := w.p.Group(name)
		if !inCluster || !w.p.ShouldRun(name) || placed.Holder == node {
			continue // drained reports why it stays
		}
		r := w.outcome(g, placed.Desired.Level)
		if r != nil && (r.State == group.Done || r.State == group.Passed) {
			continue
		}
		// The group does not work yet. Give up only if waiting cannot help.
		works = false
		level, state := w.p.Status(g)
		ready, blocked := w.p.Standby(name)
		failed := slices.IndexFunc(blocked, func(b placement.Blocked) bool { return b.Evicted })
		stillOnNode := func(other string) bool { return w.p.View().Groups[other].Holder == node }
		switch persists := w.persists(fmt.Sprint(name, placed.Holder, level, state)); {
		case r != nil && r.State == group.Stuck:
			return refuse(Stuck, "group %s is STUCK on %s; to see why, type there: clstat --why %[1]s", name, placed.Holder)
		case r != nil && (len(ready) == 0 || persists):
			return r
		case placed.Holder == "" && len(ready) == 0 && failed >= 0:
			return &Result{State: group.Failed, Why: blocked[failed].Found}
		case persists && placed.Holder == "":
			return &Result{State: group.Failed, Why: w.refuseOwnerless(name).Why}
		case slices.Contains(w.p.View().Hung, placed.Holder):
			return w.refuseHung(placed.Holder)
		case persists && w.absent(placed.Holder):
			return refuseAbsent(placed.Holder)
		case persists && w.p.Obstacle(g) != "" && !slices.ContainsFunc(w.Groups, stillOnNode):
			return &Result{State: group.Failed, Why: w.p.Obstacle(g)}
		}
	}
	// The drain's success counts only when all groups work. Its refusal counts at once.
	r := w.drained(node)
	if r != nil && r.Refusal == 0 && !works {
		return nil
	}
	return r
}

// reportPolls is how many poll intervals a present node may take to publish its state.
const reportPolls = 10

// returned answers when a node is ready for the groups that its drain has moved. It stores their names in w.Groups.
func (w *Wait) returned(node string) *Result {
	obstacle := w.p.WhyUnknown()
	if w.absent(node) {
		obstacle = w.p.WhyUnsure(node)
	}
	r := &Result{Node: node}
	if other := w.p.LacksReport(); other != "" && obstacle == "" {
		if w.trueFor("silent") < reportPolls*w.p.PollInterval {
			return nil
		}
		r.Why = "warning: clinit on " + other +
			" has not reported which groups the drain has brought. Use clinit move for them"
	}
	w.Groups = nil
	for _, g := range w.p.Engine.Groups() {
		if placed, _ := w.p.Group(g.Name); placed.Home == node && w.p.ShouldRun(g.Name) && !placed.Desired.Frozen {
			w.Groups = append(w.Groups, g.Name)
			obstacle = cmp.Or(obstacle, w.p.WhyUnsure(node), w.p.WhyUnready(g.Name, node))
		}
	}
	if obstacle == "" {
		return r
	}
	// A client with a timeout keeps waiting for a node whose daemon is not running.
	if w.persists(obstacle) && !(w.HasTimeout && w.absent(node)) {
		return refuse(Impossible, "%s is undrained, but no group has moved back: %s", node, obstacle)
	}
	return nil
}
