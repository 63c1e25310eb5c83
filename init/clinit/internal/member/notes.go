// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/o2cb-go/o2cb/init/clinit/internal/board"
	"github.com/o2cb-go/o2cb/init/clinit/internal/news"
	"github.com/o2cb-go/o2cb/libo2dlm"
)

// The notes of a group: the target of its move, its level and state on its owner, and the details of that state.
func targetNote(group string) string { return libo2dlm.Name("m." + group) }
func stateNote(group string) string  { return libo2dlm.Name("s." + group) }
func detailNote(group string) string { return libo2dlm.Name("d." + group) }

// nodesTopic is notified when a daemon joins or leaves, and when the desired state of a node or of the cluster
// changes.
const nodesTopic = "="

// notify tells all nodes to read some groups again. If that fails, the next poll repeats it.
func (s *session) notify(ctx context.Context, names ...string) error {
	err := news.Notify(ctx, s.domain, names...)
	if err != nil {
		s.unsent.add(names...)
	}
	return err
}

// notifyDesired sends the notification for the key of a desired state.
func (s *session) notifyDesired(ctx context.Context, key string) error {
	if strings.HasPrefix(key, nodesTopic) {
		key = nodesTopic
	}
	return s.notify(ctx, key)
}

// nameSet collects names for the next poll. mu guards names. take empties the set, so each addition is seen once.
type nameSet struct {
	mu    sync.Mutex
	names map[string]bool
}

func (s *nameSet) add(names ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.names == nil {
		s.names = make(map[string]bool)
	}
	for _, name := range names {
		s.names[name] = true
	}
}

func (s *nameSet) take() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer clear(s.names)
	return slices.Collect(maps.Keys(s.names))
}

// tokenPrefix returns the low four bytes of a token. A note that begins with them is valid only for that token.
func tokenPrefix(token libo2dlm.Token) string {
	return string(binary.BigEndian.AppendUint32(nil, uint32(token)))
}

// A detail note begins with the low four bytes of the owner's token, so that it is never attributed to a later owner.
// Then come a byte with Crashes and unsteadyBit, a byte with Observed, and the text of Trouble.
const (
	detailHead  = 4 + 2
	unsteadyBit = 1 << 7
	ellipsis    = "…"
)

// encodeDetail returns the detail note for a group that this node owns. It shortens Trouble to fit.
func encodeDetail(token libo2dlm.Token, p GroupPlan) string {
	var flags byte
	if p.Crashes > 0 {
		flags = byte((p.Crashes-1)%(unsteadyBit-1) + 1) // the seven bits hold 1 to 127, and wrap around to 1
	}
	if !p.Steady {
		flags |= unsteadyBit
	}
	head := tokenPrefix(token) + string([]byte{flags, p.Observed})
	if len(p.Trouble) <= board.MaxNote-detailHead {
		return head + p.Trouble
	}
	size := board.MaxNote - detailHead - len(ellipsis)
	for size > 0 && !utf8.RuneStart(p.Trouble[size]) {
		size--
	}
	return head + p.Trouble[:size] + ellipsis
}

// decodeDetail adds a detail note to a group. It reports whether the note is from the owner with that token.
func decodeDetail(note string, token libo2dlm.Token, g *Group) bool {
	if len(note) < detailHead || !strings.HasPrefix(note, tokenPrefix(token)) {
		return false
	}
	// The two bytes follow the four of the token.
	flags := note[4]
	g.Observed = note[5]
	g.Trouble = note[detailHead:]
	g.Unsteady = flags&unsteadyBit != 0
	g.Crashes = int(flags &^ unsteadyBit)
	return true
}

// groupStatus is the content of the state note and the detail note of a group.
type groupStatus struct {
	state, detail string
	revision      uint64 // GroupPlan.Revision; it is in neither note
}

// publishStatus writes the changed statuses of the owned groups, and notifies the other nodes.
func (pl *poller) publishStatus(groups map[string]GroupPlan) {
	published := make(map[string]groupStatus, len(pl.published))
	changed := pl.unsent.take()
	for name, p := range groups {
		if p.Status == "" {
			continue
		}
		token := pl.token(name)
		if token == 0 {
			continue // the lease is gone, or the others cannot read its owner yet
		}
		prev := pl.published[name]
		now := groupStatus{p.Status, encodeDetail(token, p), p.Revision}
		if prev.state != now.state || prev.detail != now.detail {
			changed = append(changed, name)
			if err := pl.writeStatus(name, now); err != nil {
				pl.warn("group "+name, err)
				continue
			}
		}
		published[name] = now
	}
	if len(changed) > 0 {
		if err := pl.notify(pl.ctx, changed...); err != nil {
			pl.warn("the groups of this node", err)
			for _, name := range changed {
				delete(published, name) // the next poll writes it again
			}
		}
	}
	pl.published = published
}

// rewriteDue reports whether this poll writes this node's notes again, because a daemon has joined or left. When the
// master of a lock leaves the domain, the kernel can lose the lock's value for all nodes except the writer, so
// verifyStatus does not notice. The notes are rewritten in the next poll, and again some polls later, in case
// the daemon that left was still in the domain the first time.
func (pl *poller) rewriteDue() bool {
	since := pl.polls - pl.peersChangedAt
	return since == 1 || since == 2*slowPolls
}

// republish writes the presence and the leases again when that is due, and makes publishStatus write all statuses.
func (pl *poller) republish() {
	if pl.peersChangedAt == 0 || !pl.rewriteDue() {
		return
	}
	proclaim := func(what string, lease *libo2dlm.Lease, info string) {
		if err := lease.Proclaim(pl.ctx, []byte(info)); err != nil && !errors.Is(err, libo2dlm.ErrNoOwner) {
			pl.warn(what, err)
		}
		pl.pollProgress.touch()
	}
	proclaim("this node", pl.ownPresence, presenceInfo)
	for name := range pl.published {
		if h := pl.heldLease(name); h != nil {
			proclaim("group "+name, h.lease, pl.Node)
		}
	}
	clear(pl.published)
}

// writeStatus writes the details before the state, and readStatus reads them after it. So the details are never older
// than the state.
func (pl *poller) writeStatus(group string, s groupStatus) error {
	defer pl.pollProgress.touch()
	if err := board.Write(pl.ctx, pl.domain, detailNote(group), s.detail); err != nil {
		return err
	}
	return board.Write(pl.ctx, pl.domain, stateNote(group), s.state)
}

func (pl *poller) readStatus(group string) (s groupStatus, err error) {
	s.state, err = board.Read(pl.ctx, pl.domain, stateNote(group))
	if err == nil {
		s.detail, err = board.Read(pl.ctx, pl.domain, detailNote(group))
	}
	return s, err
}

// readRemoteStatus adds to g the status that its owner on another node has published.
func (pl *poller) readRemoteStatus(group string, token libo2dlm.Token, g *Group) error {
	s, err := pl.readStatus(group)
	// The detail note proves that the state is from the current owner, and not from the previous one.
	if decodeDetail(s.detail, token, g) {
		g.Status = s.state
	}
	return err
}

// verifyStatus makes the next poll rewrite a status that was lost with a node, or overwritten by a previous owner.
func (pl *poller) verifyStatus(group string) error {
	written, is := pl.published[group]
	if !is {
		return nil
	}
	s, err := pl.readStatus(group)
	if s.state != written.state || s.detail != written.detail {
		delete(pl.published, group)
	}
	return err
}

// revisions returns the value for View.Published.
func revisions(published map[string]groupStatus) map[string]uint64 {
	all := make(map[string]uint64, len(published))
	for name, s := range published {
		all[name] = s.revision
	}
	return all
}
