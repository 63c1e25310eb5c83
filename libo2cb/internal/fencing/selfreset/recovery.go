// SPDX-License-Identifier: Apache-2.0

package selfreset

import (
	"context"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
)

// This file prepares a mounted volume for the case that this node has to replay the journal of a dead node. It works
// around two faults of the kernel, which docs/kernel-faults.md describes:
//
//   - Fault 15: a replay can read an old copy of the journal from the page cache, and so lose committed writes.
//   - Fault 13: a replay can take 12 seconds longer on a node that still has the superblock's lock exclusively.

const (
	// dropFailures is how many drops in a row must fail before a warning. One can race with another node's write.
	dropFailures = 10
	// settledReadings is how many equal readings of a slot map precede a demotion. By then the mount or the
	// recovery has normally ended, and a short mount is left alone.
	settledReadings = int(time.Second / slotPause)
)

// dropJournals keeps the other nodes' journals out of the page cache until ctx ends. A cached page is outdated only if it was
// read before the node's last write, so one drop after that write is enough. The drops are a second apart, and even the
// fastest fence needs three seconds of silence. So such a drop normally comes before the replay.
func (s *Service) dropJournals(ctx context.Context, m host.Mount, me int) {
	v := s.openMount(ctx, m) // nil only if ctx has ended, and then the loop does not run
	failures := 0
	for range s.Every(ctx, watch.IdleInterval) {
		// After an unmount, the device may be about to be removed. That fails while the device is open.
		if !s.StillMounted(m) {
			continue
		}
		err := v.DropJournals(me)
		if err == nil {
			failures = 0
			continue
		}
		failures++
		if failures == dropFailures && ctx.Err() == nil {
			s.log.Warnf("a recovery of %s may lose writes: cannot drop its journals from the page cache: %v", m.Device, err)
		}
	}
}

// demoter converts the lock of a volume's superblock from exclusive to shared: see package superblock. A mount and a recovery
// leave that lock with some node, and both change the slot map. So the demoter acts once after each change of the slot map.
type demoter struct {
	service  *Service
	mount    host.Mount
	volume   host.Volume
	requests chan struct{} // from observe to run

	// Only observe uses these fields.
	lastNodes     []int // the slot map of the last reading
	equalReadings int   // how many readings have shown that slot map again
}

func newDemoter(s *Service, m host.Mount, v host.Volume) *demoter {
	return &demoter{service: s, mount: m, volume: v, requests: make(chan struct{}, 1)}
}

// observe takes a reading of the slot map, and requests a demotion when the slot map has settled. It never blocks, because
// its caller has to notice a replay of this node's journal.
func (d *demoter) observe(nodes []int, own journal) {
	d.service.mu.Lock()
	enabled := d.service.demote
	d.service.mu.Unlock()

	if !enabled || !slices.Equal(nodes, d.lastNodes) {
		d.lastNodes = nodes
		d.equalReadings = 0
		return
	}
	d.equalReadings++
	sharesVolume := own.hasSlot() && len(nodes) > 1
	if d.equalReadings == settledReadings && sharesVolume {
		select {
		case d.requests <- struct{}{}:
		default: // a request is waiting already
		}
	}
}

// run carries out the requested demotions until ctx ends. It has its own goroutine, because a demotion can block.
func (d *demoter) run(ctx context.Context) {
	hasWarned := false
	for {
		select {
		case <-d.requests:
		case <-ctx.Done():
			return
		}
		global := d.service.Online().Mode() == cluster.GlobalHeartbeat
		err := d.volume.Demote(d.mount, global)
		if err != nil && !hasWarned && ctx.Err() == nil {
			hasWarned = true
			d.service.log.Warnf("the next recovery of %s may take 12 seconds longer: cannot demote the lock of its superblock: %v",
				d.mount.Device, err)
		}
	}
}
