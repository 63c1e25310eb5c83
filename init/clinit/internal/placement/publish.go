// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"reflect"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
	"github.com/o2cb-go/o2cb/init/clinit/internal/engine"
	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
)

// The other nodes know only what this node publishes: the status of each group that it owns, and a report about
// itself. From these they learn when a group that they need runs, whether this node could take a group over, and when a
// command with --wait is done. This file collects both, and the member writes them to the cluster.

// SetTroubles sets the problems of this node's groups, for the next Publish.
func (p *Placement) SetTroubles(troubles map[string]member.Trouble) { p.troubles = troubles }

// Publish passes the state of this node to the member, which publishes it.
func (p *Placement) Publish() {
	plan := member.Plan{
		Groups:      make(map[string]member.GroupPlan),
		Volumes:     make(map[string][]string),
		Table:       p.tableText,
		Connections: len(p.network.Known),
		Ordered:     p.table.Ordered(),
	}
	for _, h := range p.network.Known {
		if h.Answers {
			plan.Answering++
		}
	}
	for _, name := range p.names() {
		p.updateStatus(name)
		g := p.groups[name]
		plan.Volumes[name] = p.volumesOf(name)
		plan.Groups[name] = member.GroupPlan{
			Boot:     p.table.Boot[name],
			Status:   g.status,
			Revision: g.revision,
			Trouble:  g.outcome.Trouble,
			Steady:   g.outcome.Steady,
			Crashes:  g.outcome.Crashes,
			Observed: max(g.ack.digest, notObserved),
			Guest:    p.IsGuest(name),
			Offer:    g.offer,
		}
	}
	// The member makes sure that no other node runs a cluster group with the name of one of these local groups.
	for _, g := range p.Engine.Groups() {
		if p.groups[g.Name] == nil && g.Level != "" {
			plan.Local = append(plan.Local, g.Name)
		}
	}
	// An unchanged report keeps its pointer, so that the member does not write it again.
	if report := p.report(); !reflect.DeepEqual(report, p.lastReport) {
		p.lastReport = report
	}
	plan.Report = p.lastReport
	p.Member.SetPlan(plan)
}

// updateStatus sets the status and the outcome that are published for a cluster group. Both are empty unless this node
// owns the group.
func (p *Placement) updateStatus(name string) {
	g := p.groups[name]
	var status string
	var outcome Outcome
	if here, known := p.Engine.Group(name); known && p.view.Groups[name].Owned {
		status = statusText(p.Status(here))
		outcome = p.Outcome(here)
		if g.announcesStart { // see order.go
			status = statusText(here.Wanted, group.Starting)
		}
	}
	// Each new status gets a new revision. publishedStatus uses it to tell whether the other nodes can already read
	// this status.
	if status != g.status {
		p.lastRevision++
		g.status = status
		g.revision = p.lastRevision
	}
	g.outcome = outcome
}

// trackPublished notices the changes in what is published about a cluster group that come without an event, because
// time has passed. here is the group's state in the engine.
func (p *Placement) trackPublished(g *clusterGroup, here engine.Group) {
	p.trackBackoff(g)
	surveyPending := p.acknowledge(here.Name)
	if surveyPending || !p.steady(here) {
		p.statusPending = true
	}
	var outcome Outcome
	if !p.isRemote(here.Name) {
		outcome = p.Outcome(here)
	}
	if outcome != g.outcome {
		p.Changed()
	}
}

// report returns what the other nodes need to know about this one.
func (p *Placement) report() *member.Report {
	report := &member.Report{
		Obstacles:    make(map[string]member.Obstacle),
		Troubles:     p.troubles,
		Failovers:    make(map[string]member.Failover),
		Volumes:      p.checks.Volumes,
		Mounts:       p.checks.Mounts,
		Homes:        make(map[string]string),
		Unchecked:    p.checks.Pending,
		Frozen:       p.view.Frozen,
		Sums:         p.checks.Sums,
		RunIsFull:    p.view.RunIsFull,
		SharesStamps: true,
		LocalData:    p.localData,
		Links:        p.machine.LinkFaults != nil,
	}
	p.reportRestarts(report)
	p.reportRefusals(report)
	for name, g := range p.groups {
		if g.Home.Node != "" {
			report.Homes[name] = g.Home.Node
		}
		if o := p.ownObstacle(name); o.Found != "" && p.table.Policy(name).Allows(p.Node) {
			report.Obstacles[name] = o
		}
		if g.failover.From != "" {
			report.Failovers[name] = g.failover
		}
	}
	return report
}

// acknowledgement is how far the owner of a group has answered the last command for it. Each command gives the group's
// desired state a new serial. The owner then has the engine survey the machine, and afterwards publishes a digest of
// that serial. Without the digest, a --wait on another node could answer from a status that is older than its command.
type acknowledgement struct {
	serial uint64 // of the last desired state
	survey uint64 // the survey that was requested after it; 0: none
	digest byte   // the serialDigest of the last desired state whose survey has finished
}

// notObserved is published until this node has surveyed its machine. It is not 0, which means that no details have been read.
const notObserved = 1

// serialDigest returns the digest of a desired state as it is published. The values 0 and notObserved are reserved.
func serialDigest(w decide.DesiredState) byte { return w.Digest() + notObserved + 1 }

// acknowledge advances the acknowledgement of a group. It reports whether the survey is still pending.
func (p *Placement) acknowledge(name string) (pending bool) {
	ack, view := &p.groups[name].ack, p.view.Groups[name]
	if !view.Owned || !view.Known {
		ack.digest = notObserved
		ack.survey = 0
		return false
	}
	if ack.survey == 0 || ack.serial != view.Desired.Serial {
		ack.serial = view.Desired.Serial
		ack.survey = p.Engine.Survey()
	}
	if !p.Engine.Surveyed(ack.survey) {
		return true
	}
	if digest := serialDigest(view.Desired); ack.digest != digest {
		ack.digest = digest
		p.Changed()
	}
	return false
}
