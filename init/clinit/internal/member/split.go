// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/split"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2dlm"
)

// The lock domain is split if two sets of nodes each have their own domain of the same name. Both sides can then hold
// each lease. This file connects the daemon to package split, which prevents and detects that.

// joinUnlessUnsafe joins the lock domain, unless that could split it. Any goroutine may call it.
func (m *Member) joinUnlessUnsafe(ctx context.Context) (*libo2dlm.Domain, error) {
	if err := m.checkJoin(ctx); err != nil {
		return nil, err
	}
	return m.Join(ctx)
}

// checkJoin returns an error if a join could split the domain. A daemon that restarts never waits, because its node
// has stayed in the domain.
func (m *Member) checkJoin(ctx context.Context) error {
	if m.RegionsFile == "" || m.Network == nil || m.kernel.isInDomain() {
		return nil
	}
	m.freshJoin.Store(true)
	if c := m.kernelCluster(); c != nil {
		return m.kernel.checkConnections(ctx, c, m.Network, m.Node)
	}
	return nil
}

// watchForSplit keeps View.Split up to date until the session ends. It returns after the first check, so that a daemon
// which starts in a split domain starts no group.
func (m *Member) watchForSplit(s *session, ownPresence *libo2dlm.Lease) {
	if m.Network == nil {
		return
	}
	// alone stays true until another daemon has been present.
	alone := m.freshJoin.Swap(false) // after a restart, the earlier members are unknown
	detector := split.New(split.Options{Node: m.Node, Network: wakingNetwork{m.Network, s},
		Alone: func() bool {
			alone = alone && len(m.viewWithoutGroups().Present) <= 1
			return alone
		},
		Own: func() (split.Presence, bool) {
			token, err := ownPresence.Token()
			held := err == nil && s.ctx.Err() == nil // the session ends before the presence is released
			return split.Presence{Name: m.Node, Token: token, Side: m.side()}, held
		},
		IsFree: func(ctx context.Context, name string) bool {
			_, err := s.presence(name).Owner(ctx)
			return errors.Is(err, libo2dlm.ErrNoOwner) && ctx.Err() == nil
		}})
	s.workers.Go(func() {
		if err := detector.Serve(s.ctx); err != nil {
			m.Log.Warnf("a split of the lock domain would not be detected: %v", err)
		}
	})
	m.checkSplit(s.ctx, detector)
	s.workers.Go(func() {
		for patience.Sleep(s.ctx, m.PollInterval) == nil {
			m.checkSplit(s.ctx, detector)
		}
	})
}

// checkSplit asks the missing nodes once, and updates View.Split and View.Reboot.
func (m *Member) checkSplit(ctx context.Context, detector *split.Detector) {
	prev := m.viewWithoutGroups()
	separate := detector.Check(ctx, prev.Missing())
	if len(separate) == 0 && len(prev.Split) == 0 {
		return
	}
	if len(separate) == 0 {
		m.Log.Info("the lock domain is no longer split")
	} else if !slices.Equal(separate, prev.Split) {
		m.Log.Errorf("the lock domain is split: this node shares no locks with %s, and starts no group; for the repair, type: clstat",
			strings.Join(separate, ", "))
	}
	reboot := separate
	if detector.Yields(m.side()) {
		reboot = slices.Sorted(slices.Values(prev.Present))
	}
	m.update(func(v *View) { v.Split, v.Reboot = separate, reboot })
}

// side describes the daemons in this node's domain.
func (m *Member) side() split.Side {
	v := m.View()
	side := split.Side{Nodes: len(v.Present), First: m.Node}
	for _, node := range v.Present {
		side.First = min(side.First, node)
	}
	for _, g := range v.Groups {
		if g.Holder != "" && g.Desired.Level != group.StopLevel {
			side.Groups++
		}
	}
	return side
}
