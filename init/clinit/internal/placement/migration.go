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

const (
	// maxMigrations is how many guests leave a node at a time. More would share the network, and all would time out.
	maxMigrations = 2
	// guestPolls is how soon the daemon notices that the libvirt hook was enabled, or that a guest was started by hand.
	guestPolls = 3

	noHook = "the libvirt hook is not enabled; to enable it, type: o2cb_ctl libvirt enable"
)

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
