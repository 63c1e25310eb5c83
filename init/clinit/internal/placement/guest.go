// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
	"github.com/o2cb-go/o2cb/init/clinit/internal/engine"
	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
)

const (
	// maxMigrations is how many guests leave a node at a time. More would share the network, and all would time out.
	maxMigrations = 2
	// guestPolls is how soon the daemon notices that the libvirt hook was enabled, or that a guest was started by hand.
	guestPolls = 3

	noHook = "the libvirt hook is not enabled; to enable it, type: o2cb_ctl libvirt enable"
)

// IsGuest reports whether a group is a libvirt guest.
func (p *Placement) IsGuest(name string) bool { return p.index.guests[name] }

// guest collects the facts about the libvirt guest of a group.
func (p *Placement) guest(name string) decide.Guest {
	if !p.IsGuest(name) {
		return decide.Guest{}
	}
	view := p.view.Groups[name]
	g := decide.Guest{Is: true, Here: p.Engine.HasGuest(name), Unprotected: !p.Engine.ProtectsGuests()}
	if !view.Owned {
		return g
	}
	g.Offers, g.Host = p.ranked(name, view.OfferList()), p.nodeOf(p.local(name).Away)
	if g.Host == "" && view.Desired.Level == cltab.GuestLevel {
		g.Host = p.otherHost(name)
	}
	migrations := 0
	for other := range p.index.guests {
		if p.Engine.MigrationTarget(other) != "" {
			migrations++
		}
	}
	g.Queued = migrations >= maxMigrations
	if primary := p.table.Policy(name).With; p.groups[primary] != nil {
		l := p.view.Groups[primary]
		g.PrimaryNode = cmp.Or(p.groups[primary].Memory.Move.Host, l.Target)
		if g.PrimaryNode == "" && l.Holder != p.Node {
			g.PrimaryNode = l.Holder
		}
	}
	return g
}

// nodeOf returns the node with a host name, or else the name.
func (p *Placement) nodeOf(host string) string {
	short := func(name string) string { name, _, _ = strings.Cut(name, "."); return name }
	sameShortName := func(node string) bool { return strings.EqualFold(short(node), short(host)) }
	if at := slices.IndexFunc(p.view.All, sameShortName); at >= 0 && !slices.Contains(p.view.All, host) {
		return p.view.All[at]
	}
	return host
}

// destination returns the node on which a group is, or to which it is moving.
func (p *Placement) destination(name string) string {
	view := p.view.Groups[name]
	return cmp.Or(p.Engine.MigrationTarget(name), view.Target, view.Holder)
}

// ranked sorts offers: preferred nodes first, then those with the fewest guests. It adds the refusals that a node cannot
// know or tell.
func (p *Placement) ranked(name string, offers []decide.Offer) []decide.Offer {
	policy, guests := p.table.Policy(name), make(map[string]int)
	for other := range p.index.guests {
		if other != name {
			guests[p.destination(other)]++
		}
	}
	for i, o := range offers {
		if slices.Contains(p.view.Hung, o.Node) {
			offers[i].Refusal = "its clinit is stopped or hangs"
		}
		for _, conflict := range policy.Conflicts {
			if o.Refusal == "" && p.Engine.MigrationTarget(conflict) == o.Node && p.Engine.MigrationTarget(name) == "" {
				offers[i].Refusal = "group " + conflict + " is moving there"
			}
		}
	}
	rank := (&decide.Policy{Prefer: policy.Prefer}).Rank
	slices.SortStableFunc(offers, func(a, b decide.Offer) int {
		return cmp.Or(rank(a.Node)-rank(b.Node), guests[a.Node]-guests[b.Node])
	})
	return offers
}

// Destination chooses the target of a guest for the command move. An empty node means any other one.
func (p *Placement) Destination(name, node string, offers []decide.Offer) (string, error) {
	holder := p.view.Groups[name].Holder
	node = p.nodeOf(node)
	if node == holder {
		return node, nil
	}
	var refusals []string
	for _, o := range p.ranked(name, offers) {
		switch {
		case o.Node == holder || node != "" && o.Node != node:
		case o.Refusal == "":
			return o.Node, nil
		default:
			refusals = append(refusals, o.String())
		}
	}
	if len(refusals) == 0 {
		return "", errors.New(decide.NoOffer(cmp.Or(node, "every other node")))
	}
	return "", errors.New(strings.Join(refusals, "; "))
}

// Migrates reports whether a move of a group is a live migration.
func (p *Placement) Migrates(name string) bool {
	view := p.view.Groups[name]
	started := view.Holder != "" && view.Desired.Level == cltab.GuestLevel
	return p.IsGuest(name) && started && !view.Desired.Frozen
}

// offer returns this node's offer for a guest, or "" while its readiness is not known. The text has to fit into a
// note.
func (p *Placement) offer(f decide.Facts, m decide.Memory) string {
	if !f.Guest.Is {
		return ""
	}
	text := readiness(f, m)
	if text != "" && f.Guest.Here {
		return member.Runs + text
	}
	return text
}

func readiness(f decide.Facts, m decide.Memory) string {
	switch why := decide.Accepts(f, m); why {
	case decide.NoReason:
		return member.Accept
	case decide.NotJoined, decide.NotKnown:
		return ""
	case decide.Unprotected:
		return "it needs o2cb_ctl libvirt enable"
	case decide.HasConflict:
		return "it has group " + f.Conflict
	case decide.NeedsLocal:
		return "its group " + f.MissingLocal + " is down"
	case decide.HasFailed, decide.IsBarred:
		return "the guest has failed there"
	case decide.ShuttingDown:
		return "its clinit is stopping"
	case decide.IsDrained:
		return "it is drained"
	case decide.IsExcluded:
		return `the setting "only" excludes it`
	default:
		return string(why)
	}
}

// announceGuest publishes where a guest has migrated, or why it has not.
func (p *Placement) announceGuest(name string, g *clusterGroup) {
	move := &g.Memory.Move
	move.Unpublished = false
	if g.decision.Action == decide.SetTarget {
		p.Member.SetTarget(name, move.Host)
	} else {
		p.addEvent(g, "the guest stays on this node: %s", move.Failure)
		p.Log.Errorf("group %s stays on this node: %s", name, move.Failure)
		p.Member.ReportFailure(name, move.Target, move.Failure)
	}
	g.decision.Action = decide.Nothing
}

// explainGuest is explain for the reasons that only guests have.
func (p *Placement) explainGuest(x decide.Decision) string {
	switch x.Why {
	case decide.Unprotected:
		return noHook
	case decide.LiveMigration:
		return "the guest migrates to " + x.Detail
	case decide.IsQueued:
		return "the guest waits until other guests of this node have migrated"
	case decide.NeedsOffer:
		return "the guest has to migrate, and waits for a node that accepts it"
	case decide.IsCanceled:
		return "its migration is aborted: " + x.Detail
	case decide.NotMigrated:
		return "the guest has to leave this node, but " + x.Detail
	case decide.Migrated:
		return "the guest has migrated"
	case decide.Unmanaged:
		return "the guest runs on " + x.Detail + ", and " + decide.NoOffer(x.Detail)
	}
	return ""
}

// otherHost returns a node whose daemon says that a guest of this node runs there, or "".
func (p *Placement) otherHost(name string) string {
	for _, o := range p.view.Groups[name].OfferList() {
		if o.Runs && slices.Contains(p.view.Present, o.Node) && !slices.Contains(p.view.Hung, o.Node) {
			return o.Node
		}
	}
	return ""
}

// hosts reports whether a group is a guest whose QEMU runs on this node.
func (p *Placement) hosts(name string) bool { return p.IsGuest(name) && p.Engine.HasGuest(name) }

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
