// SPDX-License-Identifier: Apache-2.0

package selfreset

import (
	"context"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/internal/errorlog"
	"github.com/o2cb-go/o2cb/internal/logtext"
	"github.com/o2cb-go/o2cb/internal/lsm"
	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/keys"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
)

const (
	// slotPause is the time between two readings of a slot map, and so about how long a resumed node can write.
	slotPause = 200 * time.Millisecond
	// keyLimit is how long a reset waits to learn whether the node has lost its keys too.
	keyLimit = 100 * time.Millisecond
	// settledReadings is how many equal readings of a slot map precede a demotion. By then the mount or the
	// recovery has normally ended, and a short mount is left alone.
	settledReadings = int(time.Second / slotPause)
	// dropFailures is how many drops in a row must fail before a warning. One can race with another node's write.
	dropFailures = 10
)

// journal identifies the state of this node's journal. A replay frees its slot and raises its recovery generation. Only the
// latter lasts if the node boots again, and an image of its old memory is restored after that.
type journal struct {
	slot       int // -1 for none, as on a read-only device
	generation uint32
}

// watchMount watches a mount until ctx ends, or until another node has replayed its journal.
func (s *Service) watchMount(ctx context.Context, m host.Mount) {
	v := s.openMount(ctx, m)
	if v == nil || v.Superblock().Stack != stack.Label {
		return
	}
	me, own := s.Online().Local().Number, journal{slot: -1}
	failures := errorlog.Filter{Tolerate: settledReadings} // a reading can race with another node's write
	read := func(v host.Volume) (nodes []int, j journal, ok bool) {
		if !s.Lasts(m) {
			return nil, j, false
		}
		nodes, slot, generation, err := v.Slots(me)
		failures.Report(s.log.Warnf, "cannot watch the slot map of "+m.Device, err)
		return nodes, journal{slot, generation}, err == nil
	}
	journalChanged := func(v host.Volume) bool {
		_, current, ok := read(v)
		return ok && current != own
	}
	demotions := make(chan struct{}, 1)
	go s.dropJournals(ctx, m, me)
	go s.demoteOnRequest(ctx, m, v, demotions)
	var last []int
	settled := 0
	for range s.Every(ctx, slotPause) {
		nodes, now, ok := read(v)
		if !ok {
			continue
		}
		if own.slot < 0 {
			own = now
		}
		if now != own && s.replayed(ctx, m, v, journalChanged) {
			return
		}
		// A mount and a recovery leave the superblock's lock with some node, and both change the slot map.
		s.mu.Lock()
		settled++
		if !s.demote || !slices.Equal(nodes, last) {
			last, settled = nodes, 0
		}
		s.mu.Unlock()
		shared := len(nodes) > 1 && now.slot >= 0
		if settled == settledReadings && shared && len(demotions) == 0 {
			demotions <- struct{}{}
		}
	}
}

// replayed makes sure that the device still holds the mounted volume, and then declares this node dead.
func (s *Service) replayed(ctx context.Context, m host.Mount, was host.Volume, changed func(host.Volume) bool) bool {
	v, err := s.Volume(m.Device)
	sameVolume := err == nil && v.Superblock().UUID == was.Superblock().UUID
	if !sameVolume || !changed(v) || !s.Lasts(m) {
		return false
	}
	// If this node has lost its keys too, it has done no damage, so "o2cb_ctl why" must not advise a repair.
	evidence := logtext.JournalReplayed.With(m.Device)
	lockedOut := func() (string, error) { return keys.LockedOut(s.Machine, m.Device), nil }
	if disk, _ := patience.Do(ctx, keyLimit, context.DeadlineExceeded, lockedOut); disk != "" {
		evidence = logtext.KeyRemoved.With(disk)
	}
	s.declaredDead(evidence)
	return true
}

// openMount retries until it can read the slot map of a mount. It returns nil if ctx ends first.
func (s *Service) openMount(ctx context.Context, m host.Mount) host.Volume {
	warned := false
	for range s.Every(ctx, watch.CalmPause) {
		v, err := s.Volume(m.Device)
		if err == nil {
			_, _, _, err = v.Slots(-1)
		}
		if err == nil {
			return v
		}
		if !warned && s.Lasts(m) {
			s.log.Warnf("cannot watch the slot map of %s: %v", m.Device, lsm.Explain(err))
		}
		warned = true
	}
	return nil
}

// demoteOnRequest has its own goroutine, because a demotion can block.
func (s *Service) demoteOnRequest(ctx context.Context, m host.Mount, v host.Volume, requests <-chan struct{}) {
	for warned := false; ; {
		select {
		case <-requests:
		case <-ctx.Done():
			return
		}
		if err := v.Demote(m, s.Online().Mode() == cluster.GlobalHeartbeat); err != nil && !warned && ctx.Err() == nil {
			warned = true
			s.log.Warnf("the next recovery of %s may take 12 seconds longer: cannot demote the lock of its superblock: %v", m.Device, err)
		}
	}
}

// dropJournals keeps the other nodes' journals out of the page cache until ctx ends: see fault 15 in
// docs/kernel-faults.md. One drop after a node's last write is enough. No replay begins before that drop, because even a
// fence needs three seconds of silence.
func (s *Service) dropJournals(ctx context.Context, m host.Mount, me int) {
	v, failures := s.openMount(ctx, m), 0
	for range s.Every(ctx, watch.CalmPause) {
		if !s.Lasts(m) { // the device may be about to be removed
			continue
		}
		err := v.DropJournals(me)
		failures++
		if err == nil {
			failures = 0
		} else if failures == dropFailures && ctx.Err() == nil {
			s.log.Warnf("a recovery of %s may lose writes: cannot drop its journals from the page cache: %v",
				m.Device, err)
		}
	}
}
