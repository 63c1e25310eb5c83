// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
	"github.com/o2cb-go/o2cb/init/clinit/witness"
)

// Group is what this node knows of a group of the cluster, and does about it.
type Group struct {
	member.Group
	State  decide.State
	Reason decide.Reason
	Why    string // the reason for people; "": there is nothing to explain
	Story  []Event

	Failover member.Failover // how its owner has got it; zero after a command
	Home     string          // the node whose drain has brought it to its owner; "": none
	Retried  bool            // it has failed on its owner, and has not run there since
	Troubles member.Trouble  // what its owner on another node reports
}

// Group returns a group of the cluster. is reports whether it is one.
func (p *Placement) Group(name string) (seen Group, is bool) {
	g := p.groups[name]
	if g == nil {
		return Group{}, false
	}
	seen = Group{Group: p.view.Groups[name], State: g.decision.State, Reason: g.decision.Why, Why: p.why(name, g.decision), Story: slices.Clone(g.Story), Failover: g.failover}
	seen.Retried = p.Wanted(name) && p.obstacleOn(seen.Holder, name).Left
	seen.Home = g.Home.Node
	if b := p.view.Bulletins[seen.Holder]; b != nil && !seen.Mine {
		seen.Home = b.Homes[name]
		if seen.Failover = b.Failovers[name]; b.Troubles[name].Says == seen.There {
			seen.Troubles = b.Troubles[name]
		}
	}
	return seen, true
}

// View returns what the member knew when the groups were decided about last.
func (p *Placement) View() member.View { return p.view }

// Network returns what answers outside the cluster.
func (p *Placement) Network() witness.Report { return p.network }

// Formed reports whether this node waits for no other one.
func (p *Placement) Formed() bool { return p.formed == p.view.Joined }

// Report sets what Tell says about the problems of the groups on this node.
func (p *Placement) Report(troubles map[string]member.Trouble) { p.troubles = troubles }

// Tell has the member tell the other nodes how this one is.
func (p *Placement) Tell() {
	plan := member.Plan{Groups: make(map[string]member.Planned), Table: p.text, Known: len(p.network.Known), Ordered: p.table.Ordered()}
	for _, h := range p.network.Known {
		if h.Answers {
			plan.Answer++
		}
	}
	for _, name := range p.names() {
		g := p.groups[name]
		says, outcome := "", Outcome{}
		if here, known := p.Engine.Group(name); known && p.view.Groups[name].Mine {
			level, state := p.Shown(here)
			says, outcome = level+" "+string(state), p.Outcome(here)
			if g.begins {
				says = here.Wanted + " " + string(group.Starting)
			}
		}
		if says != g.says {
			p.turns++
			g.says, g.turn = says, p.turns
		}
		g.outcome = outcome
		plan.Groups[name] = member.Planned{Boot: p.table.Boot[name], Says: says, Turn: g.turn, Trouble: outcome.Trouble, Steady: outcome.Steady, Crashes: outcome.Crashes, Follows: max(g.follows, noMark),
			Guest: p.IsGuest(name), Offer: g.offer}
	}
	for _, g := range p.Engine.Groups() {
		if p.groups[g.Name] == nil && g.Level != "" {
			plan.Own = append(plan.Own, g.Name)
		}
	}
	if b := p.bulletin(); !reflect.DeepEqual(b, p.posted) {
		p.posted = b
	}
	plan.Bulletin = p.posted
	p.Member.Follow(plan)
}

// Clash is that this node was to run a group of its own that the cluster has.
func (p *Placement) Clash(name string) error {
	return fmt.Errorf("the cluster has a group %s, and this node's table has one of its own: write :::cluster:%s in %s, or give it another name", name, name, p.Table)
}

// part ends the groups of this node alone that the cluster has too.
func (p *Placement) part() {
	for _, name := range p.view.Clashes {
		if g := p.here(name); p.groups[name] == nil && g.Level != "" && !g.Ending {
			p.Log.Error(p.Clash(name))
			p.Engine.Halt(name)
		}
	}
}
