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
	// maxMigrations is how many guests leave a node at a time. More would share the network, and all run into their timeout.
	maxMigrations = 2
	// guestLooks is how soon the daemon notices that the libvirt hook was enabled, or that a guest was started by hand.
	guestLooks = 3

	noHook = "the libvirt hook is not enabled: o2cb_ctl libvirt enable"
)

// IsGuest reports whether a group is a libvirt guest.
func (p *Placement) IsGuest(name string) bool { return p.index.guests[name] }

// guest collects the facts about the libvirt guest of a group.
func (p *Placement) guest(name string) decide.Guest {
	if !p.IsGuest(name) {
		return decide.Guest{}
	}
	seen := p.view.Groups[name]
	g := decide.Guest{Is: true, Here: p.Engine.HasGuest(name), Unprotected: !p.Engine.ProtectsGuests()}
	if !seen.Mine {
		return g
	}
	g.Offers, g.Away = p.ranked(name, seen.OfferList()), p.nodeOf(p.here(name).Away)
	if g.Away == "" && seen.Wish.Level == cltab.GuestLevel {
		g.Away = p.otherHost(name)
	}
	migrations := 0
	for other := range p.index.guests {
		if p.Engine.MigratesTo(other) != "" {
			migrations++
		}
	}
	g.Queued = migrations >= maxMigrations
	if leader := p.table.Policy(name).With; p.groups[leader] != nil {
		l := p.view.Groups[leader]
		if g.With = cmp.Or(p.groups[leader].Memory.Move.Host, l.Target); g.With == "" && l.Holder != p.Node {
			g.With = l.Holder
		}
	}
	return g
}

// nodeOf returns the node with a host name, or else the name.
func (p *Placement) nodeOf(host string) string {
	short := func(name string) string { name, _, _ = strings.Cut(name, "."); return name }
	if at := slices.IndexFunc(p.view.All, func(node string) bool { return strings.EqualFold(short(node), short(host)) }); at >= 0 && !slices.Contains(p.view.All, host) {
		return p.view.All[at]
	}
	return host
}

// destination returns the node on which a group is, or to which it is moving.
func (p *Placement) destination(name string) string {
	seen := p.view.Groups[name]
	return cmp.Or(p.Engine.MigratesTo(name), seen.Target, seen.Holder)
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
		for _, rival := range policy.Conflicts {
			if o.Refusal == "" && p.Engine.MigratesTo(rival) == o.Node && p.Engine.MigratesTo(name) == "" {
				offers[i].Refusal = "group " + rival + " is moving there"
			}
		}
	}
	rank := func(node string) int {
		if at := slices.Index(policy.Prefer, node); at >= 0 {
			return at
		}
		return len(policy.Prefer)
	}
	slices.SortStableFunc(offers, func(a, b decide.Offer) int {
		return cmp.Or(rank(a.Node)-rank(b.Node), guests[a.Node]-guests[b.Node])
	})
	return offers
}

// Destination chooses the node for a typed move of a guest. An empty node is any other one.
func (p *Placement) Destination(name, node string, offers []decide.Offer) (string, error) {
	holder := p.view.Groups[name].Holder
	if node = p.nodeOf(node); node == holder {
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
		return "", errors.New(decide.Stranger(cmp.Or(node, "every other node")))
	}
	return "", errors.New(strings.Join(refusals, "; "))
}

// Migrates reports whether a move of a group is a live migration.
func (p *Placement) Migrates(name string) bool {
	seen := p.view.Groups[name]
	return p.IsGuest(name) && seen.Holder != "" && seen.Wish.Level == cltab.GuestLevel && !seen.Wish.Frozen
}

// offer returns what the other nodes are told about this node's readiness for a guest; "" while that is not known.
// The text has to fit into a note.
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
	case decide.Fine:
		return member.Accept
	case decide.NotJoined, decide.NotKnown:
		return ""
	case decide.Unprotected:
		return "it needs o2cb_ctl libvirt enable"
	case decide.HasRival:
		return "it has group " + f.Rival
	case decide.NeedsLocal:
		return "its group " + f.Lacks + " is down"
	case decide.HasFailed, decide.IsBarred:
		return "the guest has failed there"
	case decide.DaemonEnds:
		return "its clinit ends"
	case decide.IsDrained:
		return "it is drained"
	case decide.IsExcluded:
		return "the setting only names other nodes"
	default:
		return string(why)
	}
}

// announceGuest has the member publish where a guest has gone, or why it has not.
func (p *Placement) announceGuest(name string, g *placed) {
	move := &g.Memory.Move
	if move.Unsaid = false; g.decision.Do == decide.Direct {
		p.Member.Direct(name, move.Host)
	} else {
		p.add(g, "it stays: %s", move.Failure)
		p.Log.Errorf("group %s stays on this node: %s", name, move.Failure)
		p.Member.Refuse(name, move.Target, move.Failure)
	}
	g.decision.Do = decide.Nothing
}

// whyGuest is why for the reasons that only guests have.
func (p *Placement) whyGuest(x decide.Decision) string {
	switch x.Why {
	case decide.Unprotected:
		return noHook
	case decide.GoesLive:
		return "it migrates to " + x.Detail
	case decide.IsQueued:
		return "it migrates after other guests of this node"
	case decide.NeedsOffer:
		return "it has to migrate, and waits for a node that accepts it"
	case decide.IsCanceled:
		return "its migration is aborted: " + x.Detail
	case decide.NotMigrated:
		return "it has to leave this node, but " + x.Detail
	case decide.Migrated:
		return "the guest has migrated"
	case decide.Unfollowed:
		return "the guest runs on " + x.Detail + ", and " + decide.Stranger(x.Detail)
	}
	return ""
}
