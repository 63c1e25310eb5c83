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
		if o.Runs && slices.Contains(p.view.Here, o.Node) && !slices.Contains(p.view.Hung, o.Node) {
			return o.Node
		}
	}
	return ""
}

// hosts reports whether a group is a guest whose QEMU runs on this node.
func (p *Placement) hosts(name string) bool { return p.IsGuest(name) && p.Engine.HasGuest(name) }

// adopts reports whether a guest runs on this node, and its group has yet to start.
func (p *Placement) adopts(g engine.Group) bool {
	return g.Level != group.StopLevel && (g.Level != cltab.GuestLevel || g.Held) && p.hosts(g.Name)
}

// inHandover reports whether a guest keeps running while its group stops on the source of a migration, has no owner, or
// is tested on the destination. It counts as STARTING then: the groups after it neither stop nor start.
func (p *Placement) inHandover(g engine.Group) bool {
	seen := p.view.Groups[g.Name]
	switch {
	case !p.IsGuest(g.Name) || seen.Wish.Level != cltab.GuestLevel || p.view.Halted || g.Level == cltab.GuestLevel && !g.Held || g.Stuck:
		return false
	case !seen.Mine:
		return seen.Holder == "" && (p.hosts(g.Name) || p.otherHost(g.Name) != "")
	case p.hosts(g.Name):
		return g.Level == "" || g.Level == group.TestLevel
	}
	return p.groups[g.Name].Memory.Leaving == decide.Migrated || p.otherHost(g.Name) != ""
}

// InHandover reports whether a guest runs on some node while its group passes to that node.
func (p *Placement) InHandover(name string) bool {
	return p.IsGuest(name) && p.inHandover(p.here(name))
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
	return seen.Wish.Level == group.StopLevel && (!seen.Mine || stopped(p.here(name))) && p.hosts(name)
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
