// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"reflect"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
	"github.com/o2cb-go/o2cb/init/clinit/internal/engine"
	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
)

// SetTroubles sets the problems of this node's groups, for the next Publish.
func (p *Placement) SetTroubles(troubles map[string]member.Trouble) { p.troubles = troubles }

// Publish passes the state of this node to the member, which publishes it.
func (p *Placement) Publish() {
	plan := member.Plan{
		Groups:      make(map[string]member.GroupPlan),
		Table:       p.text,
		Connections: len(p.network.Known),
		Ordered:     p.table.Ordered(),
	}
	for _, h := range p.network.Known {
		if h.Answers {
			plan.Answering++
		}
	}
	for _, name := range p.names() {
		g := p.groups[name]
		status, outcome := "", Outcome{}
		if local, known := p.Engine.Group(name); known && p.view.Groups[name].Owned {
			level, state := p.Status(local)
			status, outcome = level+" "+string(state), p.Outcome(local)
			if g.announcesStart {
				status = local.Wanted + " " + string(group.Starting)
			}
		}
		if status != g.status {
			p.revisions++
			g.status, g.revision = status, p.revisions
		}
		g.outcome = outcome
		plan.Groups[name] = member.GroupPlan{
			Boot:     p.table.Boot[name],
			Status:   status,
			Revision: g.revision,
			Trouble:  outcome.Trouble,
			Steady:   outcome.Steady,
			Crashes:  outcome.Crashes,
			Observed: max(g.observed, notObserved),
			Guest:    p.IsGuest(name),
			Offer:    g.offer,
		}
	}
	for _, g := range p.Engine.Groups() {
		if p.groups[g.Name] == nil && g.Level != "" {
			plan.Local = append(plan.Local, g.Name)
		}
	}
	if b := p.report(); !reflect.DeepEqual(b, p.lastReport) {
		p.lastReport = b
	}
	plan.Report = p.lastReport
	p.Member.SetPlan(plan)
}

// report returns what the other nodes need for clstat.
func (p *Placement) report() *member.Report {
	b := &member.Report{
		Obstacles: make(map[string]member.Obstacle),
		Troubles:  p.troubles,
		Failovers: make(map[string]member.Failover),
		Volumes:   p.checks.Volumes,
		Mounts:    p.checks.Mounts,
		Homes:     make(map[string]string),
		Unchecked: p.checks.Pending,
		Frozen:    p.view.Frozen,
		Sums:      p.checks.Sums,
		RunIsFull: p.view.RunIsFull,
		Links:     p.machine.LinkFaults != nil,
	}
	p.reportRestarts(b)
	p.reportRefusals(b)
	for name, g := range p.groups {
		if g.Home.Node != "" {
			b.Homes[name] = g.Home.Node
		}
		if o := p.obstacle(name); o.What != "" && p.table.Policy(name).Allows(p.Node) {
			b.Obstacles[name] = o
		}
		if g.failover.From != "" {
			b.Failovers[name] = g.failover
		}
	}
	return b
}

func (p *Placement) outcomeToPublish(g engine.Group) Outcome {
	if p.remote(g.Name) {
		return Outcome{}
	}
	return p.Outcome(g)
}

// notObserved is published until this node has surveyed its machine. An older daemon publishes 0.
const notObserved = 1

// observedMark reduces a desired state to a byte above notObserved that most likely differs between two states. 251
// is a prime that leaves room for the two reserved values.
func observedMark(w decide.DesiredState) byte { return byte(w.Serial%251) + notObserved + 1 }

// acknowledge surveys the machine after each command for an owned group, and then publishes that it has. A --wait on
// another node then gets the same result as one here. It reports whether the survey is still pending.
func (p *Placement) acknowledge(name string) (pending bool) {
	g, view := p.groups[name], p.view.Groups[name]
	if !view.Owned || !view.Known {
		g.observed, g.survey = notObserved, 0
		return false
	}
	if g.survey == 0 || g.serial != view.Desired.Serial {
		g.serial, g.survey = view.Desired.Serial, p.Engine.Survey()
	}
	if !p.Engine.Surveyed(g.survey) {
		return true
	}
	if g.observed != observedMark(view.Desired) {
		g.observed = observedMark(view.Desired)
		p.Changed()
	}
	return false
}
