// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
	"github.com/o2cb-go/o2cb/init/clinit/internal/engine"
)

// A guest is a libvirt virtual machine that runs as a cluster group. Unlike other services, it can run where its group
// does not. A live migration moves the guest first, and the group follows:
//
//  1. The guest migrates. The source still holds the lease.
//  2. The group stops on the source, which shuts nothing down, and the source releases the lease.
//  3. The destination acquires the lease, and runs the group's tests.
//  4. The group starts on the destination, and "adopts" the guest that already runs there.
//
// Steps 2 and 3 are the "handover". An administrator can also start or migrate a guest by hand. So this file asks where
// the guest's QEMU runs, and not only where its group is. migration.go chooses the destination.

// guestPolls is how soon the daemon notices that the libvirt hook was enabled, or that a guest was started by hand.
const guestPolls = 3

// IsGuest reports whether a group is a libvirt guest.
func (p *Placement) IsGuest(name string) bool { return p.index.guests[name] }

// hosts reports whether a group is a guest whose QEMU runs on this node.
func (p *Placement) hosts(name string) bool { return p.IsGuest(name) && p.Engine.HasGuest(name) }

// otherHost returns another node whose daemon says that a guest runs there, or "". What a missing or hung daemon has
// last published may be outdated, and does not count.
func (p *Placement) otherHost(name string) string {
	for _, o := range p.view.Groups[name].OfferList() {
		if o.Runs && slices.Contains(p.view.Present, o.Node) && !slices.Contains(p.view.Hung, o.Node) {
			return o.Node
		}
	}
	return ""
}

// awaitsAdoption reports whether a guest runs on this node, and its group has yet to start.
func (p *Placement) awaitsAdoption(g engine.Group) bool {
	return g.Level != group.StopLevel && !guestStarted(g) && p.hosts(g.Name)
}

// guestStarted reports whether the group of a guest has entered its level and waits for no other group.
func guestStarted(g engine.Group) bool { return g.Level == cltab.GuestLevel && !g.Held }

// inHandover reports whether a guest keeps running while its group passes to another node. The group counts as
// STARTING then, so that the groups after it neither stop nor start. Otherwise the migration of a database would reboot
// the guests that need it.
func (p *Placement) inHandover(g engine.Group) bool {
	view := p.view.Groups[g.Name]
	guestShouldRun := p.IsGuest(g.Name) && view.Desired.Level == cltab.GuestLevel && !p.view.Halted
	if !guestShouldRun || guestStarted(g) || g.Stuck {
		return false
	}
	if !view.Owned {
		// The group is between its two owners.
		return view.Holder == "" && (p.hosts(g.Name) || p.otherHost(g.Name) != "")
	}
	if p.hosts(g.Name) {
		// This node is the destination, and has not finished the tests.
		return g.Level == "" || g.Level == group.TestLevel
	}
	// This node is the source, and has not released the lease yet.
	return p.groups[g.Name].Memory.Leaving == decide.Migrated || p.otherHost(g.Name) != ""
}

// InHandover reports whether a guest runs on some node while its group passes to that node.
func (p *Placement) InHandover(name string) bool {
	return p.IsGuest(name) && p.inHandover(p.engineGroup(name))
}

// GuestRuns reports whether a guest runs under clinit's control, here or on another node.
func (p *Placement) GuestRuns(name string) bool {
	if p.engineGroup(name).Level == cltab.GuestLevel { // also before a new daemon has its lease again
		return p.Engine.HasGuest(name)
	}
	view := p.view.Groups[name]
	runsOnOwner := view.Status == statusText(cltab.GuestLevel, group.Done)
	return p.isRemote(name) && view.Desired.Level == cltab.GuestLevel && runsOnOwner
}

// StartedByHand reports whether a guest runs on this node although its group is stopped. clinit does not shut it down:
// the administrator may be repairing it.
func (p *Placement) StartedByHand(name string) bool {
	view := p.view.Groups[name]
	groupStopped := view.Desired.Level == group.StopLevel && (!view.Owned || isStopped(p.engineGroup(name)))
	return groupStopped && p.hosts(name)
}

// isStopped reports whether a group has completed its level stop.
func isStopped(g engine.Group) bool { return g.Level == group.StopLevel && g.State == group.Done }

// unmanagedTrouble describes an owned guest that runs on a host whose daemon cannot acquire the lease, or returns "".
func (p *Placement) unmanagedTrouble(name string) string {
	if g := p.groups[name]; g != nil && g.decision.Why == decide.Unmanaged {
		return p.explainGuest(g.decision)
	}
	return ""
}

// manualStartTrouble describes a guest that runs on any node although its group is stopped on this one, or returns "".
func (p *Placement) manualStartTrouble(g engine.Group) string {
	if !p.IsGuest(g.Name) || !isStopped(g) || p.view.Groups[g.Name].Desired.Level != group.StopLevel {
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
