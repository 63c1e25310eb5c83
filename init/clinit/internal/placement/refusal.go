// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"cmp"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
	"github.com/o2cb-go/o2cb/init/clinit/internal/watch"
)

// A restart or a move stops a group before any node has decided to start it. So each node publishes in advance which
// groups it would refuse to start. Unlike an obstacle, a refusal is not shown by clstat, and affects no failover.

// The codes of the obstacles by which a daemon of 0.4.0 or earlier shows a refusal.
const (
	codeUnable   = "node-unable"
	codeStopping = "daemon-stopping"
)

// restartRefusal returns why this node would not start a group, although it holds the lease.
func (p *Placement) restartRefusal(name string) member.Obstacle {
	on := "on " + p.Node + ", "
	if p.view.Hazard != "" {
		return member.Obstacle{What: on + p.view.Hazard, Fix: "reboot " + p.Node}
	}
	if p.IsGuest(name) && !p.Engine.ProtectsGuests() {
		return member.Obstacle{What: on + "the libvirt hook is not enabled", Fix: on + "type o2cb_ctl libvirt enable"}
	}
	for _, f := range p.machine.VolumeFaults[name] {
		if f.Kind == watch.Covered {
			return p.faultObstacle(name, f)
		}
	}
	for _, other := range p.table.Policy(name).Conflicts {
		// Each node knows where the cluster groups are, and whether they are about to leave.
		concerns := p.groups[other] == nil || p.view.Groups[name].Owned
		if concerns && p.mayOccupy(other) {
			return member.Obstacle{What: p.Node + " runs the conflicting group " + other, Fix: on + "type clinit stop " + other}
		}
	}
	return member.Obstacle{}
}

// nodeRefusal returns why this node would start no group at all.
func (p *Placement) nodeRefusal() member.Obstacle {
	switch on := "on " + p.Node + ", "; {
	case p.shuttingDown:
		return member.Obstacle{What: "clinit is stopping on " + p.Node, Fix: on + "type clform"}
	case p.view.Hazard != "":
		return member.Obstacle{What: on + p.view.Hazard, Fix: "reboot " + p.Node}
	}
	return member.Obstacle{}
}

// refusal returns why this node would not take a group that is moved to it.
func (p *Placement) refusal(name string) member.Obstacle {
	g := p.groups[name]
	here := p.local(name)
	on := "on " + p.Node + ", "
	owned, why := p.view.Groups[name].Owned, on+"type clstat --why "+name
	switch unable := p.unable(name); {
	case g == nil:
		return member.Obstacle{}
	case unable != "":
		return member.Obstacle{What: on + unable, Fix: why}
	case g.Memory.Barred || g.inBackoff:
		return p.failure(name)
	case !owned && here.Stuck:
		return member.Obstacle{What: "group " + name + " has left processes on " + p.Node + " that cannot be stopped", Fix: why}
	case !owned && here.Stray != "":
		return member.Obstacle{What: here.Stray + " is active on " + p.Node + " without its group", Fix: on + "stop or remove it"}
	}
	return p.restartRefusal(name)
}

// backoffLeft returns for how long this node would still delay the start of a group that has failed here.
func (p *Placement) backoffLeft(g *clusterGroup) time.Duration {
	if end := g.Memory.BackoffEnd(p.PollInterval); end > 0 {
		return max(end-p.Uptime(), 0)
	}
	return 0
}

// trackBackoff has the report published again when a backoff begins or ends.
func (p *Placement) trackBackoff(g *clusterGroup) {
	if is := p.backoffLeft(g) > 0; is != g.inBackoff {
		g.inBackoff = is
		p.Changed()
	}
}

// tableAllows reports whether this node's table lets it run a cluster group.
func (p *Placement) tableAllows(name string) bool {
	return p.index.cluster[name] && len(p.Lines(name)) > 0 && p.table.Policy(name).Allows(p.Node)
}

// reportRefusals completes this node's report.
func (p *Placement) reportRefusals(report *member.Report) {
	if slices.ContainsFunc(p.view.Present, p.hasOtherTable) {
		report.Allowed = slices.DeleteFunc(append([]string{}, p.names()...), func(name string) bool { return !p.tableAllows(name) })
		report.Colocated = make(map[string][]string)
		for name := range p.groups {
			working := slices.DeleteFunc(p.colocationSet(name)[1:], func(other string) bool { return !p.works(other) })
			if p.view.Groups[name].Owned && p.root(name) == name && len(working) > 0 {
				report.Colocated[name] = working
			}
		}
	}
	if o := p.nodeRefusal(); o.What != "" {
		report.Refusals = map[string]member.Obstacle{"": o}
		return
	}
	report.Refusals = make(map[string]member.Obstacle)
	for name := range p.groups {
		if o := p.refusal(name); o.What != "" {
			report.Refusals[name] = o
		}
	}
}

// refusalOn returns why a node would not start a working group, or a working one that moves with it.
func (p *Placement) refusalOn(node, name string) member.Obstacle {
	for _, other := range p.colocationSet(name) {
		if !p.works(other) {
			continue
		}
		var o member.Obstacle
		switch report := p.view.Reports[node]; {
		case !p.table.Policy(other).Allows(node):
			o.What, o.Fix = "the setting \"only\" of group "+other+" does not name "+node, "add it in "+p.Table+", and type clbuild"
		case node == p.Node:
			o = cmp.Or(p.nodeRefusal(), p.refusal(other))
		case report == nil:
		case report.Allowed != nil && !slices.Contains(report.Allowed, other):
			o = tableObstacle(node, other)
		default:
			o = cmp.Or(report.Refusals[""], report.Refusals[other])
			if old := report.Obstacles[other]; old.Code == codeUnable || old.Code == codeStopping {
				o = cmp.Or(o, old)
			}
		}
		if o.What != "" {
			return o
		}
	}
	return member.Obstacle{}
}

// failbackRefusal returns why this node could not start all that a pending failback of a group would stop.
func (p *Placement) failbackRefusal(name string) member.Obstacle {
	view := p.view.Groups[name]
	policy := p.table.Policy(name)
	g := p.groups[name]
	pending := policy.Failback && !view.Owned && g != nil && !g.Memory.FailbackDone
	if !pending || !p.works(name) {
		return member.Obstacle{}
	}
	if report := p.view.Reports[view.Holder]; report != nil {
		for _, other := range report.Colocated[name] {
			if !p.tableAllows(other) {
				return tableObstacle(p.Node, other)
			}
		}
	}
	if conflict := p.conflictOn(p.Node, name); conflict != "" {
		return member.Obstacle{What: p.Node + " has the conflicting group " + conflict, Fix: "move or stop that one first"}
	}
	return p.refusalOn(p.Node, name)
}

const tableFix = "on the node with the right table, type clbuild"

func tableObstacle(node, name string) member.Obstacle {
	return member.Obstacle{What: "the table on " + node + " does not let it run group " + name, Fix: tableFix}
}

// withFix returns an obstacle as a message, or "" if there is none.
func withFix(o member.Obstacle) string {
	if o.What == "" {
		return ""
	}
	return o.What + "; fix: " + o.Fix
}
