// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
	"github.com/o2cb-go/o2cb/internal/logtext"
)

// Prepare decides about each group, and has the engine do its part. Perform has the member do the rest
// when Records are written down.
func (p *Placement) Prepare() {
	p.arrange()
	for p.place(); !p.ending && p.Engine.Forget(); p.place() {
		p.Follow(p.table, p.text) // what has ended may be in the table again
	}
	p.arrange() // by what was just heard of the other nodes
	p.tend()
}

// place decides about the groups of the cluster.
func (p *Placement) place() {
	was := p.view.Edition
	if p.view = p.Member.View(); p.view.Edition != was {
		p.Changed()
	}
	p.takers = nil
	p.form()
	p.part()
	p.freeze()
	names := p.names()
	if len(p.index.companions) > 0 { // such groups wait for each other's decisions, in both directions
		names = slices.Concat(names, names)
	}
	for _, name := range names {
		if p.groups[name] == nil {
			continue
		}
		g, seen := p.groups[name], p.view.Groups[name]
		p.noteHome(name)
		p.note(name)
		p.noteFailover(name)
		p.endSpared(name)
		if g.decision.Do == decide.GiveUp && seen.Mine {
			continue // Perform has not done it yet. Memory says that it is done, so it would not be decided again
		}
		g.decision.Do, g.decision.Arrived, g.decision.Until = decide.Nothing, false, 0
		if seen.Busy || p.forget(name) {
			continue // what is known of its lease is about to change
		}
		const most = 10 // steps that take no time
		for range most {
			if !p.decide(name) {
				break
			}
		}
	}
}

// forget removes a group that the table does not give to the cluster any more, when this node does not
// have it any more. It reports whether it did.
func (p *Placement) forget(name string) bool {
	seen, here := p.view.Groups[name], p.here(name)
	if p.index.cluster[name] || seen.Mine || seen.Busy || p.groups[name].Here || here.Level != "" {
		return false
	}
	delete(p.groups, name)
	p.Changed()
	return true
}

// Behind reports whether this node knows something of the cluster that Prepare has not seen yet.
func (p *Placement) Behind() bool { return p.view.Edition != p.Member.View().Edition }

// decide decides about a group, and has the engine do its part. It reports whether that did something.
func (p *Placement) decide(name string) bool {
	g, f := p.groups[name], p.facts(name)
	memory, decision := decide.Decide(&f, g.Memory)
	if decision.State != g.decision.State || decision.Why != g.decision.Why || memory.Leaving != g.Memory.Leaving || decision.Do == decide.Migrate {
		p.Changed()
		p.logChange(name, g.decision, decision)
	}
	decision.Arrived = decision.Arrived || g.decision.Arrived // by a step before this one
	g.Memory, g.decision = memory, decision
	if offer := p.offer(f, memory); offer != g.offer {
		g.offer = offer
		p.Changed()
	}
	switch decision.Do {
	case decide.Bring:
		p.Engine.Ask(name, decision.Level)
	case decide.Restart:
		p.Engine.Restart(name, "")
	case decide.Halt:
		p.Engine.Halt(name)
	case decide.Kill:
		p.Engine.Abort(name)
	case decide.Migrate:
		p.Engine.Migrate(name, decision.Detail)
	case decide.Cancel:
		p.Engine.CancelMigration(name, decision.Detail)
	default:
		return false
	}
	g.decision.Do = decide.Nothing
	return p.here(name).View != f.Here
}

// Perform has the member do its part of the decisions.
func (p *Placement) Perform() {
	for _, name := range p.names() {
		switch g := p.groups[name]; g.decision.Do {
		case decide.Nothing:
			if g.decision.Arrived {
				p.Member.Arrived(name, p.view.Groups[name].Target)
			}
		case decide.Ask, decide.Pull:
			if p.Now().Sub(g.asked) < p.Look {
				continue // it is asked again with the next look
			}
			g.asked = p.Now()
			if g.decision.Do == decide.Ask {
				p.Member.Ask(name)
			} else {
				p.add(g, "it is asked back from %s", p.view.Groups[name].Holder)
				p.Member.Pull(name)
			}
		case decide.GiveUp:
			p.Member.GiveUp(name)
		case decide.Direct, decide.Refuse:
			p.announceGuest(name, g)
		case decide.Reset:
			if !g.reset {
				g.reset = true
				p.Log.Errorf("group %s: this node resets itself, so that another one can have it", name)
				p.Reset(logtext.GroupStuck.With(name, p.stuckSince(name)))
			}
		}
	}
}

// Pause returns how long no decision changes if nothing happens, at most longest.
func (p *Placement) Pause(longest time.Duration) time.Duration {
	if p.tending {
		longest = min(longest, p.Look/4)
	}
	if len(p.index.guests) > 0 {
		longest = min(longest, guestLooks*p.Look)
	}
	if p.network.CutOff() || p.ordering || p.evicts {
		longest = min(longest, p.Look)
	}
	for _, g := range p.groups {
		switch {
		case g.decision.Do == decide.Ask, g.decision.Do == decide.Pull:
			longest = min(longest, g.asked.Add(p.Look).Sub(p.Now()))
		case g.decision.Until > 0:
			longest = min(longest, g.decision.Until-p.Uptime())
		}
	}
	return longest
}
