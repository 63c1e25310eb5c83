// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
)

// A libvirt guest migrates only to a node that has offered to take it. Each daemon publishes an "offer" for each guest:
// it either accepts the guest, or says why it does not. So a guest never migrates to a host without a daemon, or
// without the libvirt hook, where nothing would keep it from being booted a second time.
//
// This file makes this node's offers, and ranks those of the others. guest.go describes the steps of a migration.

// maxMigrations is how many guests leave a node at a time. More would share the network, and all would time out.
const maxMigrations = 2

// guestFacts collects what decide.Decide has to know about the libvirt guest of a group.
func (p *Placement) guestFacts(name string) decide.Guest {
	if !p.IsGuest(name) {
		return decide.Guest{}
	}
	view := p.view.Groups[name]
	g := decide.Guest{Is: true, Here: p.Engine.HasGuest(name), Unprotected: !p.Engine.ProtectsGuests()}
	if !view.Owned {
		return g // only the owner migrates a guest
	}
	g.Offers = p.rankOffers(name, view.OfferList())

	// The guest may already run on another node. Either its check has found it there, or that node says so.
	g.Host = p.nodeOf(p.engineGroup(name).Away)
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

	// With the setting with, the guest migrates to the node on which its primary is or will be.
	if primary := p.table.Policy(name).With; p.groups[primary] != nil {
		primaryView := p.view.Groups[primary]
		g.PrimaryNode = cmp.Or(p.groups[primary].Memory.Move.Host, primaryView.Target)
		if g.PrimaryNode == "" && primaryView.Holder != p.Node {
			g.PrimaryNode = primaryView.Holder
		}
	}
	return g
}

// nodeOf returns the node that a host name means. The two may differ in their domain and in case. If no node matches,
// it returns the host name.
func (p *Placement) nodeOf(host string) string {
	if slices.Contains(p.view.All, host) {
		return host
	}
	shortHost, _, _ := strings.Cut(host, ".")
	for _, node := range p.view.All {
		shortNode, _, _ := strings.Cut(node, ".")
		if strings.EqualFold(shortNode, shortHost) {
			return node
		}
	}
	return host
}

// futureNode returns the node to which a group is moving, or else the node on which it is.
func (p *Placement) futureNode(name string) string {
	view := p.view.Groups[name]
	return cmp.Or(p.Engine.MigrationTarget(name), view.Target, view.Holder)
}

// rankOffers sorts the offers for a guest in place: preferred nodes first, then those with the fewest guests. It adds
// the refusals that a node cannot know or publish itself.
func (p *Placement) rankOffers(name string, offers []decide.Offer) []decide.Offer {
	policy := p.table.Policy(name)
	for i, o := range offers {
		if slices.Contains(p.view.Hung, o.Node) {
			offers[i].Refusal = "its clinit is stopped or hangs"
		}
		// The node does not know yet that a conflicting guest is on its way. A migration that has begun is left alone.
		if o.Refusal != "" || p.Engine.MigrationTarget(name) != "" {
			continue
		}
		for _, conflict := range policy.Conflicts {
			if p.Engine.MigrationTarget(conflict) == o.Node {
				offers[i].Refusal = "group " + conflict + " is moving there"
			}
		}
	}

	guests := make(map[string]int) // by node
	for other := range p.index.guests {
		if other != name {
			guests[p.futureNode(other)]++
		}
	}
	preference := decide.Policy{Prefer: policy.Prefer}
	slices.SortStableFunc(offers, func(a, b decide.Offer) int {
		return cmp.Or(preference.Rank(a.Node)-preference.Rank(b.Node), guests[a.Node]-guests[b.Node])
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
	for _, o := range p.rankOffers(name, offers) {
		requested := node == "" || o.Node == node
		if !requested || o.Node == holder {
			continue
		}
		if o.Refusal == "" {
			return o.Node, nil
		}
		refusals = append(refusals, o.String())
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

// offer returns this node's offer for a guest, or "" while its readiness is not known. The offer also says whether the
// guest runs here.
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

// readiness returns member.Accept, why this node would not take a guest, or "" if that is not known yet. The texts are
// short, because an offer has to fit into the value of a lock.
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

// announceMigration publishes where a guest has migrated, or why it has not.
func (p *Placement) announceMigration(name string, g *clusterGroup) {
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
