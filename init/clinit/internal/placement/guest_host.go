// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
	"github.com/o2cb-go/o2cb/init/clinit/internal/engine"
)

// otherHost returns a node whose daemon says that a guest of this node runs there, or "".
func (p *Placement) otherHost(name string) string {
	for _, o := range p.view.Groups[name].OfferList() {
		if o.Runs && !slices.Contains(p.view.Hung, o.Node) {
			return o.Node
		}
	}
	return ""
}

// GuestRuns reports whether a guest runs under clinit's control, here or on another node.
func (p *Placement) GuestRuns(name string) bool {
	if p.here(name).Level == cltab.GuestLevel { // also before a new daemon has its lease again
		return p.Engine.HasGuest(name)
	}
	seen := p.view.Groups[name]
	return p.remote(name) && seen.Wish.Level == cltab.GuestLevel && seen.There == cltab.GuestLevel+" "+string(group.Done)
}

// StartedByHand reports whether a guest runs on this node although its group is stopped. clinit does not shut it down:
// the administrator may be repairing it.
func (p *Placement) StartedByHand(name string) bool {
	seen := p.view.Groups[name]
	return p.IsGuest(name) && seen.Wish.Level == group.StopLevel && (!seen.Mine || stopped(p.here(name))) && p.Engine.HasGuest(name)
}

func stopped(g engine.Group) bool { return g.Level == group.StopLevel && g.State == group.Done }

// unfollowed describes a guest of this node that runs on a host whose daemon cannot take the lease, or returns "".
func (p *Placement) unfollowed(name string) string {
	if g := p.groups[name]; g != nil && g.decision.Why == decide.Unfollowed {
		return p.whyGuest(g.decision)
	}
	return ""
}

// byHand describes a guest that runs on any node although its group is stopped on this one, or returns "".
func (p *Placement) byHand(g engine.Group) string {
	if !p.IsGuest(g.Name) || !stopped(g) || p.view.Groups[g.Name].Wish.Level != group.StopLevel {
		return ""
	}
	host := p.otherHost(g.Name)
	if p.StartedByHand(g.Name) {
		host = p.Node
	}
	if host == "" {
		return ""
	}
	return "it was started by hand on " + host + ". To adopt it: clinit " + g.Name + " run"
}
