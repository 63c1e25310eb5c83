// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
	"github.com/o2cb-go/o2cb/internal/logtext"
)

// Reconcile decides about each group, and carries out the actions of the engine. The caller must then save Records
// and call Commit, which carries out the actions of the member.
func (p *Placement) Reconcile() {
	p.applyOrder()
	for p.reconcileGroups(); !p.shuttingDown && p.Engine.RemoveEnded(); p.reconcileGroups() {
		p.ApplyTable(p.table, p.text) // a group that has stopped may be in the table again
	}
	p.applyOrder() // again, with the new view
	p.repair()
	p.answerRestarts()
}

// reconcileGroups makes one pass over the cluster groups, with a new view.
func (p *Placement) reconcileGroups() {
	prev := p.view.Version
	p.view = p.Member.View()
	if p.view.Version != prev {
		p.Changed()
	}
	p.assignees = nil
	p.passStart.now, p.passStart.uptime = p.Now(), p.Uptime()
	p.formIfReady()
	p.trackColdStart()
	p.haltClashes()
	p.syncFrozen()
	p.acceptRestarts()
	names := p.names()
	if len(p.index.colocated) > 0 { // such groups wait for each other's decisions, in both directions
		names = slices.Concat(names, names)
	}
	for _, name := range names {
		if p.groups[name] == nil {
			continue
		}
		g, view := p.groups[name], p.view.Groups[name]
		p.trackHome(name)
		p.observe(name)
		p.trackFailover(name)
		p.trackFaults(name)
		p.haltSpared(name)
		if g.decision.Action == decide.Resign && view.Owned {
			continue // Commit is still to resign. Memory records it as done, so it would not be decided again
		}
		g.decision.Action = decide.Nothing
		g.decision.ClearTarget = false
		g.decision.Until = 0
		if view.Busy || p.forget(name) {
			continue // the state of its lease is about to change
		}
		const most = 10 // limits the steps that complete at once
		for range most {
			if !p.decide(name) {
				break
			}
		}
	}
}

// forget removes a group that is no longer a cluster group in the table, once this node no longer owns or runs it. It
// reports whether it did.
func (p *Placement) forget(name string) bool {
	view, local := p.view.Groups[name], p.local(name)
	if p.index.cluster[name] {
		return false
	}
	mayOwn := view.Owned || view.Busy || p.groups[name].Owned
	if mayOwn || local.Level != "" {
		return false
	}
	delete(p.groups, name)
	p.Changed()
	return true
}

// Outdated reports whether the member has a newer view than the last Reconcile has used.
func (p *Placement) Outdated() bool { return p.view.Version != p.Member.View().Version }

// decide decides about a group, and carries out an action of the engine. It reports whether that changed the group.
func (p *Placement) decide(name string) bool {
	g, f := p.groups[name], p.facts(name)
	memory, decision := decide.Decide(&f, g.Memory)
	changed := decision.State != g.decision.State || decision.Why != g.decision.Why
	if changed || memory.Leaving != g.Memory.Leaving || decision.Action == decide.Migrate {
		p.Changed()
		p.logChange(name, g.decision, decision)
	}
	if g.Memory.Failed && !memory.Failed && !f.Lease.Owned {
		p.addEvent(g, "this node is a standby again")
		p.Changed()
	}
	decision.ClearTarget = decision.ClearTarget || g.decision.ClearTarget // from an earlier step of this pass
	g.Memory, g.decision = memory, decision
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
	return p.local(name).View != f.Local
}

// Commit carries out the member's actions of the last Reconcile.
func (p *Placement) Commit() {
	for _, name := range p.names() {
		switch g := p.groups[name]; g.decision.Action {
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
			p.announceGuest(name, g)
		case decide.Reset:
			if !g.reset {
				g.reset = true
				p.Log.Errorf("group %s: this node resets itself, so that another node can run the group", name)
				p.Reset(logtext.GroupStuck.With(name, p.stuckReason(name)))
			}
		}
	}
}

// NextReconcile returns how soon Reconcile has to run again if there is no event. The result is at most longest.
func (p *Placement) NextReconcile(longest time.Duration) time.Duration {
	if p.statusPending {
		longest = min(longest, p.PollInterval/4)
	}
	if len(p.index.guests) > 0 {
		longest = min(longest, guestPolls*p.PollInterval)
	}
	if p.network.CutOff() || p.waitsForOrder || p.evicting || p.faultPending() {
		longest = min(longest, p.PollInterval)
	}
	for _, g := range p.groups {
		if left := p.backoffLeft(g); left > 0 {
			longest = min(longest, left)
		}
		switch {
		case g.decision.Action == decide.Acquire, g.decision.Action == decide.Failback:
			longest = min(longest, g.lastAcquire.Add(p.PollInterval).Sub(p.Now()))
		case g.decision.Until > 0:
			longest = min(longest, g.decision.Until-p.Uptime())
		}
	}
	return longest
}
