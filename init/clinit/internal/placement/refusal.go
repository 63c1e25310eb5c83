// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"cmp"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
	"github.com/o2cb-go/o2cb/init/clinit/internal/watch"
	"github.com/o2cb-go/o2cb/internal/message/problemcode"
)

// A restart, a move or a failback stops a group before any node has decided to start it. If no node then did, the
// command would have taken a working service down. So each node publishes in advance which groups it would refuse to
// start, and those commands look at the refusals first.
//
// A node finds its own refusals with three functions, and reportRefusals publishes them:
//   - nodeRefusal: it would start no group at all.
//   - takeoverRefusal: it would not take one group from another node. That includes startRefusal.
//   - startRefusal: it would not start one group, even as its owner. A restart asks only this.
//
// Before it stops a group, a node asks about the destination:
//   - refusalOn, for a move. It calls singleRefusalOn for each group that would move along.
//   - failbackRefusal, for a failback to this node. That includes refusalOn.

// noRefusal is the result of these functions if nothing speaks against the start.
var noRefusal member.Refusal

// nodeRefusal returns why this node would start no group at all.
func (p *Placement) nodeRefusal() member.Refusal {
	on := "on " + p.Node + ", "
	switch {
	case p.shuttingDown:
		return member.Refusal{Found: "clinit is stopping on " + p.Node, Fix: on + "type clform"}
	case p.view.Hazard != "": // the start of a group could crash this node
		return member.Refusal{Found: on + p.view.Hazard, Fix: "reboot " + p.Node}
	}
	return noRefusal
}

// takeoverRefusal returns why this node would not take a group that is moved to it.
func (p *Placement) takeoverRefusal(name string) member.Refusal {
	g := p.groups[name]
	if g == nil {
		return noRefusal
	}
	here := p.engineGroup(name)
	owned := p.view.Groups[name].Owned
	unable := p.whyUnable(name)
	on := "on " + p.Node + ", "
	askWhy := on + "type clstat --why " + name
	switch {
	case unable != "":
		return member.Refusal{Found: on + unable, Fix: askWhy}
	case g.Memory.Barred || g.inBackoff:
		return p.failureObstacle(name)
	case !owned && here.Stuck:
		return member.Refusal{Found: "group " + name + " has left processes on " + p.Node + " that cannot be stopped", Fix: askWhy}
	case !owned && here.Stray != "":
		return member.Refusal{Found: here.Stray + " is active on " + p.Node + " without its group", Fix: on + "stop or remove it"}
	}
	return p.startRefusal(name)
}

// startRefusal returns why this node would not start a group, even if it held the lease.
func (p *Placement) startRefusal(name string) member.Refusal {
	on := "on " + p.Node + ", "
	if p.view.Hazard != "" {
		return member.Refusal{Found: on + p.view.Hazard, Fix: "reboot " + p.Node}
	}
	// The libvirt hook is what keeps a guest from running twice.
	if p.IsGuest(name) && !p.Engine.ProtectsGuests() {
		return member.Refusal{Found: on + "the libvirt hook is not enabled", Fix: on + "type o2cb_ctl libvirt enable"}
	}
	// Below a mount that covers its volume, the group would write to the wrong disk.
	for _, f := range p.machine.VolumeFaults[name] {
		if f.Kind == watch.Covered {
			return p.faultObstacle(name, f)
		}
	}
	for _, other := range p.table.Policy(name).Conflicts {
		// For a move, a conflicting cluster group needs no refusal. Each node knows where that is, and whether it is
		// about to leave.
		isLocal := p.groups[other] == nil
		matters := isLocal || p.view.Groups[name].Owned
		if matters && p.mayOccupy(other) {
			return member.Refusal{Found: p.Node + " runs the conflicting group " + other, Fix: on + "type clinit stop " + other}
		}
	}
	return noRefusal
}

// backoffLeft returns for how long this node would still delay the start of a group that has failed here.
func (p *Placement) backoffLeft(g *clusterGroup) time.Duration {
	if end := g.Memory.BackoffEnd(p.PollInterval); end > 0 {
		return max(end-p.Uptime(), 0)
	}
	return 0
}

// trackBackoff makes this node publish its report again when a backoff begins or ends. A backoff is the delay before a
// group that has failed here may start here again.
func (p *Placement) trackBackoff(g *clusterGroup) {
	inBackoff := p.backoffLeft(g) > 0
	if inBackoff != g.inBackoff {
		g.inBackoff = inBackoff
		p.Changed()
	}
}

// tableAllows reports whether this node's table lets it run a cluster group.
func (p *Placement) tableAllows(name string) bool {
	return p.index.cluster[name] && len(p.Lines(name)) > 0 && p.table.Policy(name).Allows(p.Node)
}

// reportRefusals adds the refusals to this node's report.
func (p *Placement) reportRefusals(report *member.Report) {
	if slices.ContainsFunc(p.view.Present, p.hasOtherTable) {
		p.reportTable(report)
	}
	report.Refusals = make(map[string]member.Refusal)
	if refusal := p.nodeRefusal(); refusal.Found != "" {
		report.Refusals[member.AllGroups] = refusal
		return
	}
	for name := range p.groups {
		if refusal := p.takeoverRefusal(name); refusal.Found != "" {
			report.Refusals[name] = refusal
		}
	}
}

// reportTable adds to this node's report what a node with a different table cannot know: the groups that this node may
// run, and the working groups that would move together with those that it owns.
func (p *Placement) reportTable(report *member.Report) {
	report.Allowed = []string{} // not nil, even if it stays empty: see Report.ListsAllowed
	for _, name := range p.names() {
		if p.tableAllows(name) {
			report.Allowed = append(report.Allowed, name)
		}
	}
	report.Colocated = make(map[string][]string)
	for name := range p.groups {
		if !p.view.Groups[name].Owned || p.root(name) != name {
			continue
		}
		for _, other := range p.colocationSet(name) {
			if other != name && p.works(other) {
				report.Colocated[name] = append(report.Colocated[name], other)
			}
		}
	}
}

// refusalOn returns why a node would not start a working group, or a working one that moves with it. A group that does
// not work has nothing to lose, and so is not protected.
func (p *Placement) refusalOn(node, name string) member.Refusal {
	for _, other := range p.colocationSet(name) {
		if !p.works(other) {
			continue
		}
		if refusal := p.singleRefusalOn(node, other); refusal.Found != "" {
			return refusal
		}
	}
	return noRefusal
}

// singleRefusalOn returns why a node would not start one group.
func (p *Placement) singleRefusalOn(node, name string) member.Refusal {
	if !p.table.Policy(name).Allows(node) {
		return member.Refusal{
			Found: "the setting \"only\" of group " + name + " does not name " + node,
			Fix:   "add it in " + p.Table + ", and type clbuild",
		}
	}
	if node == p.Node {
		return cmp.Or(p.nodeRefusal(), p.takeoverRefusal(name))
	}
	report := p.view.Reports[node]
	if report == nil {
		return noRefusal
	}
	if report.ListsAllowed() && !slices.Contains(report.Allowed, name) {
		return tableObstacle(node, name)
	}
	return cmp.Or(report.Refusals[member.AllGroups], report.Refusals[name])
}

// failbackRefusal returns why this node could not start all that a pending failback of a group would stop. In a
// failback, a preferred node that has rejoined asks the owner for the group.
func (p *Placement) failbackRefusal(name string) member.Refusal {
	g, view := p.groups[name], p.view.Groups[name]
	pending := p.table.Policy(name).Failback && !view.Owned && g != nil && !g.Memory.FailbackDone
	if !pending {
		return noRefusal
	}
	if localData := p.checkLocalData(name, p.Node); localData != nil {
		return member.Refusal{Found: localData.Reasons[0], Fix: "on " + view.Holder + ", type clstat"}
	}
	if !p.works(name) {
		return noRefusal // the group has nothing to lose
	}
	if report := p.view.Reports[view.Holder]; report != nil {
		// Without the owner's mounts, this node could take the group to another volume than the one with its data.
		if report.Unchecked || p.obstacleOn(view.Holder, name).Code == problemcode.StandbyCheckFailed {
			return member.Refusal{Found: view.Holder + " has not reported its volumes", Fix: "on " + view.Holder + ", type clinit check"}
		}
		// By the owner's table, groups may move along that this node's table lacks.
		for _, other := range report.Colocated[name] {
			if !p.tableAllows(other) {
				return tableObstacle(p.Node, other)
			}
		}
	}
	if conflict := p.conflictOn(p.Node, name); conflict != "" {
		return member.Refusal{Found: p.Node + " has the conflicting group " + conflict, Fix: "move or stop that one first"}
	}
	return p.refusalOn(p.Node, name)
}

const tableFix = "on the node with the right table, type clbuild"

func tableObstacle(node, name string) member.Obstacle {
	return member.Obstacle{Found: "the table on " + node + " does not let it run group " + name, Fix: tableFix}
}

// withFix returns an obstacle as a message, or "" if there is none.
func withFix(o member.Obstacle) string {
	if o.Found == "" {
		return ""
	}
	return o.Found + "; fix: " + o.Fix
}
