// SPDX-License-Identifier: Apache-2.0

// This file stops the local heartbeat regions that no unmount stops, such as those that were kept for a lock domain. After
// the last one, the other nodes take this node for dead and take over its locks. So it must have none by then.

package evict

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// stopLocalRegions leaves the lock domains, and stops the regions that did not end with their volume. With a global
// heartbeat, libo2cb.Manager.Offline does both.
func (e *evictor) stopLocalRegions(ctx context.Context, order stopOrder) error {
	running, err := e.Cluster.Running()
	if err != nil {
		return err
	}
	if running == nil || running.Mode() == cluster.GlobalHeartbeat || len(running.Regions) == 0 {
		return nil
	}

	// If the node cannot leave a domain, it may still have locks there, so the heartbeats must keep running.
	if err := e.leaveAll(ctx, running.Name); err != nil {
		return err
	}

	order.sort(running.Regions)
	for _, region := range running.Regions {
		// Do not go on after a failure. The later regions are shared with more nodes, and must outlive this one.
		if err := e.stopRegion(ctx, region.Name); err != nil {
			return err
		}
	}
	return nil
}

// stopIfRunning stops those of the regions that still run, in the given order.
func (e *evictor) stopIfRunning(ctx context.Context, regions []string) error {
	for _, region := range regions {
		running, err := e.Cluster.Running()
		if err != nil {
			return err
		}
		if running == nil {
			return nil
		}
		if running.Region(region) == nil {
			continue // it has stopped since the list was made, usually with the unmount of its volume
		}
		if err := e.stopRegion(ctx, region); err != nil {
			return err
		}
	}
	return nil
}

// stopRegion stops a region. A region has one reference for each start, and stops when the last one is removed.
func (e *evictor) stopRegion(ctx context.Context, region string) error {
	e.announce(Eviction{Act: Stop, Object: region})
	began := time.Now()
	deadline := began.Add(2 * e.Ladder.Kill)
	for {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		stopped, err := e.Cluster.StopHeartbeat(ctx, region)
		// An unmount by another program is gone from the mount table, but can still wait in the kernel for a silent node.
		if errors.Is(err, unix.EBUSY) && e.SilentNodes != nil && len(e.SilentNodes()) > 0 && time.Since(began) < e.deadTime()+2*noticeTime {
			deadline = time.Now().Add(2 * e.Ladder.Kill)
		}
		switch {
		case stopped:
			return nil
		case err == nil:
			// The call has removed one reference, and the region has more.
		case errors.Is(err, unix.EBUSY) && time.Now().Before(deadline):
			// The kernel refuses while the volume is mounted. After a mount namespace has ended, the kernel
			// unmounts its volumes a little later, and then runs ocfs2_hb_ctl to stop the region.
			time.Sleep(pollInterval)
		default:
			return err
		}
	}
}
