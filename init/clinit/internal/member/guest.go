// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/internal/board"
	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
	"github.com/o2cb-go/o2cb/libo2dlm"
)

// A libvirt guest migrates only to a node whose daemon has offered to take it. Each
// note begins with the low bytes of a token, so it is valid only as long as the presence or the lease of its writer.

// offerNote names the note in which a node says whether it would take a guest.
func offerNote(group, node string) string { return libo2dlm.Name("o." + node + "/" + group) }

// failureNote names one part of the reason why a migration has failed. libvirt's messages do not fit into one note.
func failureNote(group string, part int) string {
	return libo2dlm.Name(fmt.Sprintf("f%d.%s", part, group))
}

// failureParts is the largest number of notes for one reason.
const failureParts = 8

// Accept is the GroupPlan.Offer of a node that would take the guest.
const Accept = "yes"

// Runs is the prefix of the GroupPlan.Offer of a node on which the guest's QEMU runs. Unlike the locks of the libvirt
// hook, it also reveals a guest on a host without the hook.
const Runs = "+"

// OfferList returns the offers of the other nodes. Only the owner of a guest reads them, unless the table orders
// groups.
func (g Group) OfferList() (all []decide.Offer) {
	for line := range strings.Lines(g.Offers) {
		node, text, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		text, runs := strings.CutPrefix(text, Runs)
		if text == Accept {
			text = ""
		}
		all = append(all, decide.Offer{Node: node, Refusal: text, Runs: runs})
	}
	return all
}

// publishOffers publishes the offers of this node that have changed.
func (pl *poller) publishOffers(groups map[string]GroupPlan) {
	if pl.ownPresence == nil {
		return
	}
	token, _ := pl.ownPresence.Token()
	if pl.rewriteDue() {
		for name := range pl.offered {
			pl.offered[name] = "?" // differs from every note, so that the offer is written again
		}
	}
	// Visit the earlier offers too. An empty note withdraws one that is no longer in the plan.
	names := slices.Collect(maps.Keys(pl.offered))
	for name, p := range groups {
		if _, listed := pl.offered[name]; p.Offer != "" && !listed {
			names = append(names, name)
		}
	}
	var changed []string
	for _, name := range names {
		note := ""
		if text := groups[name].Offer; text != "" {
			note = tokenPrefix(token) + text
			note = note[:min(len(note), board.MaxNote)]
		}
		if note == pl.offered[name] {
			continue
		}
		err := board.Write(pl.ctx, pl.domain, offerNote(name, pl.Node), note)
		pl.pollProgress.touch()
		if err != nil {
			pl.warn("group "+name, err)
			continue
		}
		pl.offered[name], changed = note, append(changed, name)
	}
	if len(changed) > 0 {
		_ = pl.notify(pl.ctx, changed...) // after an error the next poll repeats it
	}
}

// offers reads the offers of all other daemons, in the form of Group.Offers.
func (s *session) offers(ctx context.Context, group string, peers map[string]peer) (string, error) {
	var b strings.Builder
	for _, node := range slices.Sorted(maps.Keys(peers)) {
		note, err := board.Read(ctx, s.domain, offerNote(group, node))
		if err != nil {
			return "", err
		}
		if text, current := strings.CutPrefix(note, tokenPrefix(peers[node].token)); current {
			fmt.Fprintln(&b, node, text)
		}
	}
	return b.String(), nil
}

// readGuest adds to g the offers, and the migration failure that a remote owner reports. Call it after reading the
// target, which ReportFailure clears last.
// mine says that this node owns the guest. token is that of a remote owner's lease.
func (pl *poller) readGuest(name string, mine bool, token libo2dlm.Token, g *Group) (err error) {
	if mine || pl.currentPlan().Ordered {
		g.Offers, err = pl.offers(pl.ctx, name, pl.peers)
		if mine || err != nil {
			return err
		}
	}
	// Join the parts of the failure. The first part that does not fill its note is the last.
	var text string
	for part := 0; g.Holder != "" && part < failureParts && len(text) == part*board.MaxNote; part++ {
		note, err := board.Read(pl.ctx, pl.domain, failureNote(name, part))
		if err != nil {
			return err
		}
		text += note
	}
	if text, current := strings.CutPrefix(text, tokenPrefix(token)); current {
		g.Failure = strings.ToValidUTF8(text, "")
	}
	return nil
}

// updateGuestNotes changes the notes of an owned guest in the background. If write succeeds, apply updates the view.
func (m *Member) updateGuestNotes(group string, write func(*session) error, apply func(*Group)) {
	s, ok := m.beginCall(group, func(g *Group) bool { return g.Owned && m.active != nil })
	if !ok {
		return
	}
	go func() {
		defer s.calls.Done()
		err := write(s)
		m.warnGroup(s, group, err)
		if err == nil {
			_ = s.notify(s.ctx, group) // after an error the next poll repeats it
		}
		s.dirty.add(group)
		m.updateGroup(group, func(g *Group) {
			g.Busy = false
			if err == nil {
				apply(g)
			}
		})
	}()
}

// SetTarget reserves the lease of an owned guest for the node to which the guest has migrated.
func (m *Member) SetTarget(group, node string) {
	m.updateGuestNotes(group, func(s *session) error { return board.Write(s.ctx, s.domain, targetNote(group), node) },
		func(g *Group) { g.Target = node })
}

// ReportFailure publishes why an owned guest has not migrated. Then it clears the target, unless that has changed.
func (m *Member) ReportFailure(group, target, why string) {
	why = time.Now().Format(time.TimeOnly) + " " + why
	m.updateGuestNotes(group, func(s *session) error {
		text := tokenPrefix(m.token(group)) + why
		// Write the last part first, because a reader begins with the first part.
		for part := min(len(text)/board.MaxNote, failureParts-1); part >= 0; part-- {
			chunk := text[part*board.MaxNote : min(len(text), (part+1)*board.MaxNote)]
			if err := board.Write(s.ctx, s.domain, failureNote(group, part), chunk); err != nil {
				return err
			}
		}
		_, err := m.removeTarget(s, group, target)
		return err
	}, func(g *Group) {
		g.Failure = why
		if g.Target == target {
			g.Target = ""
		}
	})
}

// MoveGuest is Move for a running guest. It only sets the target: the owner keeps its lease until the guest has
// migrated. The caller calls [Member.CheckGuestMove] first, and chooses the target from [Member.ReadOffers].
func (m *Member) MoveGuest(ctx context.Context, group, to string) (message string, err error) {
	s := m.session()
	if s == nil {
		return "", errNotMember
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if err := errors.Join(board.Write(ctx, s.domain, targetNote(group), to), s.notify(ctx, group)); err != nil {
		return "", err
	}
	m.updateGroup(group, func(g *Group) { g.Target = to; g.calls++ }) // a --wait may follow before the next poll
	if to == m.group(group).Holder {
		return "the group is already on that node", nil
	}
	return "the guest migrates to " + to, nil
}

// CheckGuestMove fails if the guest's owner hangs, or if to names a node that cannot be the target of a move. It waits
// for a daemon that has just been started on that node.
func (m *Member) CheckGuestMove(ctx context.Context, group, to string) error {
	s := m.session()
	if s == nil {
		return errNotMember
	}
	if err := m.checkNotHung(m.group(group).Holder); err != nil || to == "" {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	_, err := m.checkTarget(ctx, s, m.names.resolve(to))
	return err
}

// ReadOffers reads the offers of all nodes for a guest, including this one.
func (m *Member) ReadOffers(ctx context.Context, group string) ([]decide.Offer, error) {
	s := m.session()
	if s == nil {
		return nil, errNotMember
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	peers := make(map[string]peer)
	for _, node := range m.viewWithoutGroups().Present {
		p, present, err := m.findPeer(ctx, s, node)
		if err != nil {
			return nil, err
		}
		if present {
			peers[node] = p
		}
	}
	text, err := s.offers(ctx, group, peers)
	return Group{Offers: text}.OfferList(), err
}
