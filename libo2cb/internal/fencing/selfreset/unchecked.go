// SPDX-License-Identifier: Apache-2.0

package selfreset

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/blockdev"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/keys"
	"github.com/o2cb-go/o2cb/libo2cb/reset"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// This file marks the volumes that this node may have damaged between its death and its reset. After the next boot, the
// verdict reports them until fsck.ocfs2 has run. See [reset.Unchecked].

// markLimit is how long a reset waits for the marks to be saved. A slower disk goes on while the reset saves its reason.
const markLimit = 100 * time.Millisecond

// noteMount remembers the superblock of a new mount, and removes the volume's mark if it was checked since.
func (s *Service) noteMount(m host.Mount, super *volume.Volume) {
	s.mu.Lock()
	if s.superblocks == nil {
		s.superblocks = map[host.Mount]*volume.Volume{}
	}
	s.superblocks[m] = super
	s.mu.Unlock()

	if err := reset.UncheckedAt(s.Root).Prune(super.UUID, super.LastCheck); err != nil {
		s.log.Warnf("cannot record that %s was checked: %v", m.Device, err)
	}
}

// markUnchecked marks the mounted volumes whose disks still accept this node's writes. It delays the reset by at most
// keyLimit and markLimit.
func (s *Service) markUnchecked() {
	s.mu.Lock()
	known := maps.Clone(s.superblocks)
	s.mu.Unlock()

	mounts := s.Mounts()
	writable := make([]*volume.Volume, len(mounts))
	var readers sync.WaitGroup
	for i, m := range mounts {
		readers.Go(func() { writable[i] = s.writableVolume(m, known[m]) })
	}
	readers.Wait()

	lastChecks := map[string]int64{}
	for _, super := range writable {
		// This cluster's deaths say nothing about a local volume, or about one of another stack.
		if super != nil && super.Stack == stack.Label {
			lastChecks[super.UUID] = super.LastCheck
		}
	}
	if len(lastChecks) == 0 {
		return
	}
	mark := func() (struct{}, error) { return struct{}{}, reset.UncheckedAt(s.Root).Mark(lastChecks) }
	if _, err := patience.AbandonAfter(context.Background(), markLimit, context.DeadlineExceeded, mark); err != nil {
		s.log.Warnf("o2cb_ctl status may not report that the volumes need a check: %v", err)
	}
}

// writableVolume returns the superblock of a mount, or nil if its disk refuses this node's writes. known is the
// superblock from the time of the mount, or nil.
func (s *Service) writableVolume(m host.Mount, known *volume.Volume) *volume.Volume {
	if blockdev.ByName(s.Root, m.Device).ReadOnly() {
		return nil
	}
	ask := func() (*volume.Volume, error) {
		if keys.LockedOut(s.Machine, m.Device) != "" {
			return nil, nil
		}
		// Another node may have run fsck.ocfs2 during the pause. With the known superblock, that check would end the mark.
		v, err := s.Volume(m.Device)
		if err != nil {
			return nil, err
		}
		return v.Superblock(), nil
	}
	super, err := patience.AbandonAfter(context.Background(), keyLimit, context.DeadlineExceeded, ask)
	if err == nil {
		return super
	}
	// The disk is slow or has failed. Writes that hang can still arrive, unless the disk is protected.
	if s.keys.AllProtected(true) {
		return nil
	}
	return known
}
