// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
	"github.com/o2cb-go/o2cb/init/clinit/internal/engine"
)

// IsGuest reports whether a group is a libvirt guest.
func (p *Placement) IsGuest(name string) bool { return p.index.guests[name] }

// hosts reports whether a group is a guest whose QEMU runs on this node.
func (p *Placement) hosts(name string) bool { return p.IsGuest(name) && p.Engine.HasGuest(name) }

// otherHost returns a node whose daemon says that a guest of this node runs there, or "".
func (p *Placement) otherHost(name string) string {
	for _, o := range p.view.Groups[name].OfferList() {
		if o.Runs && slices.Contains(p.view.Present, o.Node) && !slices.Contains(p.view.Hung, o.Node) {
			return o.Node
		}
	}
	return ""
}

// adopts reports whether a guest runs on this node, and its group has yet to start.
func (p *Placement) adopts(g engine.Group) bool {
	return g.Level != group.StopLevel && !guestStarted(g) && p.hosts(g.Name)
}

// guestStarted reports whether the group of a guest has entered its level and waits for no other group.
func guestStarted(g engine.Group) bool { return g.Level == cltab.GuestLevel && !g.Held }

// inHandover reports whether a guest keeps running while its group stops on the source of a migration, has no owner, or
// is tested on the destination. It counts as STARTING then: the groups after it neither stop nor start.
func (p *Placement) inHandover(g engine.Group) bool {
	view := p.view.Groups[g.Name]
	guestShouldRun := p.IsGuest(g.Name) && view.Desired.Level == cltab.GuestLevel && !p.view.Halted
	switch {
	case !guestShouldRun || guestStarted(g) || g.Stuck:
		return false
	case !view.Owned:
		return view.Holder == "" && (p.hosts(g.Name) || p.otherHost(g.Name) != "")
	case p.hosts(g.Name):
		return g.Level == "" || g.Level == group.TestLevel
	}
	return p.groups[g.Name].Memory.Leaving == decide.Migrated || p.otherHost(g.Name) != ""
}

// InHandover reports whether a guest runs on some node while its group passes to that node.
func (p *Placement) InHandover(name string) bool {
	return p.IsGuest(name) && p.inHandover(p.local(name))
}

// GuestRuns reports whether a guest runs under clinit's control, here or on another node.
func (p *Placement) GuestRuns(name string) bool {
	if p.local(name).Level == cltab.GuestLevel { // also before a new daemon has its lease again
		return p.Engine.HasGuest(name)
	}
	view := p.view.Groups[name]
	running := cltab.GuestLevel + " " + string(group.Done)
	return p.remote(name) && view.Desired.Level == cltab.GuestLevel && view.Status == running
}

// StartedByHand reports whether a guest runs on this node although its group is stopped. clinit does not shut it down:
// the administrator may be repairing it.
func (p *Placement) StartedByHand(name string) bool {
	view := p.view.Groups[name]
	groupStopped := view.Desired.Level == group.StopLevel && (!view.Owned || stopped(p.local(name)))
	return groupStopped && p.hosts(name)
}

func stopped(g engine.Group) bool { return g.Level == group.StopLevel && g.State == group.Done }

// unmanaged describes an owned guest that runs on a host whose daemon cannot acquire the lease, or returns "".
func (p *Placement) unmanaged(name string) string {
	if g := p.groups[name]; g != nil && g.decision.Why == decide.Unmanaged {
		return p.explainGuest(g.decision)
	}
	return ""
}

// manualStart describes a guest that runs on any node although its group is stopped on this one, or returns "".
func (p *Placement) manualStart(g engine.Group) string {
	if !p.IsGuest(g.Name) || !stopped(g) || p.view.Groups[g.Name].Desired.Level != group.StopLevel {
		return ""
	}
	host := p.otherHost(g.Name)
	if p.StartedByHand(g.Name) {
		host = p.Node
	}
	if host == "" {
		return ""
	}
	return "it was started by hand on " + host + ". To adopt it: clinit start " + g.Name
}
