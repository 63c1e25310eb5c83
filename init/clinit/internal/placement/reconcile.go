// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
	"github.com/o2cb-go/o2cb/internal/message/logtext"
)

// The daemon calls Reconcile after each event, saves its state, and then calls Commit. Reconcile starts no line of
// a group and changes no lease: both happen only after the save. So if the daemon is killed at any point, the next one
// still finds every process that runs on this node.

// Reconcile decides about each group, and passes the actions for this machine to the engine. The caller must then save
// Records and call Commit, which passes the actions for the cluster to the member.
func (p *Placement) Reconcile() {
	p.applyOrder()
	p.reconcileGroups()
	// The engine removes a group that has stopped for good. If the table has that group, it is created again, and
	// needs a new decision.
	for !p.shuttingDown && p.Engine.RemoveEnded() {
		p.ApplyTable(p.table, p.tableText)
		p.reconcileGroups()
	}
	p.applyOrder() // again, with the new view
	p.repair()
	p.answerRestarts()
}

// reconcileGroups makes one pass over the cluster groups, with a new view of the cluster.
func (p *Placement) reconcileGroups() {
	prev := p.view.Version
	p.view = p.Member.View()
	if p.view.Version != prev {
		p.Changed()
	}
	p.assignees = nil
	p.passStart.now = p.Now()
	p.passStart.uptime = p.Uptime()

	p.formIfReady()
	p.trackColdStart()
	p.haltClashes()
	p.syncFrozen()
	p.acceptRestarts()

	// A colocated group and its primary each wait for a decision about the other, so they need a second round.
	rounds := 1
	if len(p.index.colocated) > 0 {
		rounds = 2
	}
	names := p.names()
	for range rounds {
		for _, name := range names {
			if p.groups[name] != nil { // the first round may have removed it
				p.reconcileGroup(name)
			}
		}
	}
}

// maxSteps limits the actions of the engine for one group in one round. An action can complete at once, as the stop
// of a group without stop lines does, and the next one then follows without an event.
const maxSteps = 10

// reconcileGroup updates what this node remembers about a cluster group, and decides about it.
func (p *Placement) reconcileGroup(name string) {
	g, view := p.groups[name], p.view.Groups[name]
	p.trackHome(name)
	p.observe(name)
	p.trackFailover(name)
	p.trackOrigin(name)
	p.trackFaults(name)
	p.reviewSpared(name)

	// Commit has yet to release the lease, but the group's memory already records that as done. A new decision would
	// take the group for one that has just arrived, and start it again on the node that it has to leave.
	if g.decision.Action == decide.Resign && view.Owned {
		return
	}
	g.decision.Action = decide.Nothing
	g.decision.ClearTarget = false
	g.decision.Until = 0

	// The member is acquiring or releasing the lease, so a decision would rest on facts that are about to change.
	if view.Busy {
		return
	}
	if p.isObsolete(name) {
		delete(p.groups, name)
		p.storeLocalData(name, member.LocalData{})
		p.Changed()
		return
	}
	for range maxSteps {
		if !p.decideStep(name) {
			break
		}
	}
}

// isObsolete reports whether the table no longer has a cluster group, and this node neither owns nor runs it. Until then
// the group needs decisions, because only they stop it and release its lease.
func (p *Placement) isObsolete(name string) bool {
	if p.index.cluster[name] {
		return false
	}
	view := p.view.Groups[name]
	mayOwn := view.Owned || view.Busy || p.groups[name].Owned
	return !mayOwn && p.engineGroup(name).Level == ""
}

// Outdated reports whether the member has a newer view than the last Reconcile has used.
func (p *Placement) Outdated() bool { return p.view.Version != p.Member.View().Version }

// decideStep makes one decision about a group. It passes an action for the engine on at once, and leaves any other
// action to Commit. It reports whether the group has changed in the engine, and so needs another decision.
func (p *Placement) decideStep(name string) bool {
	g := p.groups[name]
	f := p.facts(name)
	memory, decision := decide.Decide(&f, g.Memory)

	// Only the first decision to leave has the Detail of its reason, and the stop can take many decisions.
	if decision.State == decide.Leaving && decision.Why == g.decision.Why && decision.Detail == "" {
		decision.Detail = g.decision.Detail
	}

	changed := decision.State != g.decision.State || decision.Why != g.decision.Why
	if changed || memory.Leaving != g.Memory.Leaving || decision.Action == decide.Migrate {
		p.Changed()
		p.logChange(name, g.decision, decision)
	}
	if g.Memory.Failed && !memory.Failed && !f.Lease.Owned {
		p.addEvent(g, "this node is a standby again")
		p.Changed()
	}
	// An earlier step of this round may have asked for ClearTarget, and Commit has not seen that yet.
	decision.ClearTarget = decision.ClearTarget || g.decision.ClearTarget
	g.Memory = memory
	g.decision = decision
	if offer := p.offer(f, memory); offer != g.offer {
		g.offer = offer
		p.Changed()
	}

	switch decision.Action {
	case decide.SetLevel:
		p.Engine.RequestLevel(name, decision.Level)
	case decide.Restart:
		p.Engine.Restart(name, "")
	case decide.Halt:
		p.Engine.Halt(name)
	case decide.RetryStop:
		p.Engine.RetryStop(name)
	case decide.Kill:
		p.Engine.Abort(name)
	case decide.Migrate:
		p.Engine.Migrate(name, decision.Detail)
	case decide.Cancel:
		p.Engine.CancelMigration(name, decision.Detail)
	default:
		return false
	}
	g.decision.Action = decide.Nothing
	return p.engineGroup(name).View != f.Local
}

// Commit carries out the actions for the cluster that the last Reconcile has decided.
func (p *Placement) Commit() {
	for _, name := range p.names() {
		g := p.groups[name]
		switch g.decision.Action {
		case decide.Nothing:
			if g.decision.ClearTarget {
				p.Member.ClearTarget(name, p.view.Groups[name].Target)
			}
		case decide.Acquire, decide.Failback:
			if p.Now().Sub(g.lastAcquire) < p.PollInterval {
				continue // at most one attempt per poll interval
			}
			g.lastAcquire = p.Now()
			if g.decision.Action == decide.Acquire {
				p.Member.Acquire(name)
			} else {
				p.addEvent(g, "this node has asked %s to hand the group back", p.view.Groups[name].Holder)
				p.Member.RequestFailback(name)
			}
		case decide.Resign:
			p.Member.Resign(name)
		case decide.SetTarget, decide.ReportFailure:
			p.announceMigration(name, g)
		case decide.Reset:
			// The group cannot be stopped, so this node must keep its lease. Only a reset frees the lease safely.
			if !g.resetRequested {
				g.resetRequested = true
				p.Log.Errorf("group %s: this node resets itself, so that another node can run the group", name)
				p.Reset(logtext.GroupStuck.With(name, p.stuckReason(name)))
			}
		}
	}
}

// NextReconcile returns how soon Reconcile has to run again if there is no event. The result is at most longest.
func (p *Placement) NextReconcile(longest time.Duration) time.Duration {
	next := longest
	if p.statusPending {
		next = min(next, p.PollInterval/4)
	}
	if len(p.index.guests) > 0 {
		next = min(next, guestPolls*p.PollInterval)
	}
	if p.network.CutOff() || p.waitsForOrder || p.evicting || p.faultPending() {
		next = min(next, p.PollInterval)
	}
	for _, g := range p.groups {
		if left := p.backoffLeft(g); left > 0 {
			next = min(next, left)
		}
		switch {
		case g.decision.Action == decide.Acquire, g.decision.Action == decide.Failback:
			nextAttempt := g.lastAcquire.Add(p.PollInterval)
			next = min(next, nextAttempt.Sub(p.Now()))
		case g.decision.Until > 0:
			next = min(next, g.decision.Until-p.Uptime())
		}
	}
	return next
}
