// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/internal/board"
	"github.com/o2cb-go/o2cb/libo2dlm"
)

// This file finds out which node holds the lease of a group. There are two sources. The owner record says who acquired
// the lease last, but it stays if that owner dies. A probe is a request for the lease's lock, and shows whether the
// lease is held now. The poller caches the result of a probe, because a probe can block.
//
// A request for a lock that is new to this node sleeps for 12 seconds if another node has died and is not yet
// recovered (docs/kernel-faults.md, fault 13). The group of that lock cannot start here meanwhile.
//
// The kernel remembers notes and owner records, because this node keeps a lock on each. It does not remember another
// node's lease: a refused request leaves no lock, and the name is forgotten after eight seconds. So the poller probes
// a lease only after an event, and never while its owner is suspect. The presence of that node shows when it is gone.
// It is probed every few seconds (presence.go), so its name is never forgotten.

// probePolls is for how many polls a probe is trusted if nothing happens.
const probePolls = 600

// probe is the cached result of asking the lock manager who holds a lease. It is the last proof that the daemon of
// another node holds that lease.
type probe struct {
	node          string         // the holder
	lease, daemon libo2dlm.Token // the tokens of the lease, and of the holder's presence
	poll          int            // the poll that made the probe
	outdated      bool           // the probe must be repeated, for example after a notification
}

// expireProbes marks as outdated the probes that are too old, and those of groups that are not fresh. A group is fresh
// from the time that the poller has read it until a notification, or another reason, requires a new reading.
// The probes of groups that are no longer listed are deleted.
func (pl *poller) expireProbes(groups map[string]GroupPlan) {
	for name, p := range pl.probed {
		if _, listed := groups[name]; !listed {
			delete(pl.probed, name)
		} else if !pl.fresh[name] || pl.polls-p.poll >= probePolls {
			p.outdated = true
			pl.probed[name] = p
		}
	}
}

// findHolder returns the node that holds the lease of a group. That is this node if a daemon died here while holding
// it, because no other node can acquire it then.
//
// node is "" if the lease is free, or if unknown is set, which means that the holder cannot be read.
func (pl *poller) findHolder(name string) (node string, token libo2dlm.Token, unknown bool) {
	if p, is := pl.probed[name]; is && pl.stillHolds(name, p) {
		return p.node, p.lease, false
	}
	delete(pl.probed, name)
	o, err := pl.lease(name).Owner(pl.ctx)
	node = pl.names.resolve(string(o.Info))
	switch {
	case err == nil:
		pl.names.learn(string(o.Info))
		// Cache the result only for a daemon that notifies the others of each change.
		if daemon := pl.peers[node]; daemon.pulses && pl.heldByDaemon(pl.ctx, name, o.Token) {
			pl.probed[name] = probe{node: node, lease: o.Token, daemon: daemon.token, poll: pl.polls}
		}
		return node, o.Token, false
	case errors.Is(err, libo2dlm.ErrNoOwner):
		// The lease has no owner. If the last owner died without resigning, Owner returns its record together with this
		// error, so node and o.Token are those of the dead owner. They count only if that owner ran on this node.
		if node == pl.Node {
			return node, o.Token, false
		}
		return "", 0, false
	}
	// Any other error leaves the holder unknown.
	return "", 0, true
}

// heldByDaemon reports whether the owner with that token is a daemon. Another program can hold the lease too (see
// package owner). If that program is killed, its record stays and no notification is sent, so only a probe shows it.
func (s *session) heldByDaemon(ctx context.Context, name string, token libo2dlm.Token) bool {
	note, err := board.Read(ctx, s.domain, detailNote(name))
	return err == nil && decodeDetail(note, token, new(Group))
}

// stillHolds reports whether the result of a probe can be used again.
func (pl *poller) stillHolds(name string, p probe) bool {
	// The holder's daemon has left or restarted.
	if pl.peers[p.node].token != p.daemon {
		return false
	}
	// Reading the owner record is safe at any time, unlike a probe; see the top of this file.
	o, err := pl.lease(name).Record(pl.ctx)
	same := err == nil && o.Token == p.lease
	if same && !p.outdated {
		return true
	}
	// A probe is due, but could block for 12 seconds while the holder is suspect. Keep the old result.
	if (same || errors.Is(err, libo2dlm.ErrOwnerUnknown)) && pl.suspects.has(p.node) {
		// The next poll reads a dirty group even without a notification. So the probe follows when the suspicion
		// has ended.
		pl.dirty.add(name)
		return true
	}
	return false
}

// suspects are the nodes that may be dying: their last pulse is missing, or reading it blocks. A daemon that hangs on
// a live node is suspect only until it is known to hang.
//
// mu guards all fields. Only the reader of pulses changes them. silent is replaced and never modified, so callers of
// all may keep it. due is meaningful only while reading is set.
type suspects struct {
	mu      sync.Mutex
	silent  []string
	reading string // the node whose pulse is being read
	due     time.Time
}

// Suspects returns the nodes that may be dying. They are known some seconds before a stall is.
func (m *Member) Suspects() []string {
	if s := m.session(); s != nil {
		return s.suspects.all()
	}
	return nil
}

// beginRead makes a node suspect from due on, until the next call of beginRead or set.
func (s *suspects) beginRead(node string, due time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reading, s.due = node, due
}

// set ends a round of reading pulses. silent are the nodes whose pulse was missing or slow.
func (s *suspects) set(silent []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.silent, s.reading = silent, ""
}

// all returns the silent nodes, and the node whose pulse is being read if that read is overdue.
func (s *suspects) all() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reading != "" && time.Now().After(s.due) {
		return append(slices.Clone(s.silent), s.reading)
	}
	return s.silent
}

func (s *suspects) has(node string) bool { return slices.Contains(s.all(), node) }
func (s *suspects) any() bool            { return len(s.all()) > 0 }
