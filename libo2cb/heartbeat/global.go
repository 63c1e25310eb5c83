// SPDX-License-Identifier: Apache-2.0

package heartbeat

// This file starts and stops the regions of a global heartbeat, which belong to the cluster and serve all volumes.
// All nodes must run the same regions, so StartAll starts all or none. The kernel refuses to stop the last regions
// while this node is in any lock domain. So StopAll leaves the domains first, and fails if a program uses one.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
)

// StartAll starts the regions of a cluster in global mode. It starts them in parallel, in about the
// time of one (see FirstRegionTime), and adds one persistent reference to each. As in the C program
// o2cb, regions that are already running get no further reference, and their devices are not
// opened. The fields Cluster, Lifetime and Progress of the requests are ignored.
//
// If progress is not nil, it is called on the calling goroutine on every change and once a second.
// Its argument and the results have one entry for each request, in the same order.
//
// StartAll starts all regions or none. Before it changes the kernel, it checks every volume as
// Start does. Each must be formatted for global heartbeat, and at most 32 regions may run. The
// checks fail with ErrLocal, ErrTooManyRegions or an error of Start. If a start fails or ctx ends,
// StartAll waits until the kernel has finished all starts, and then stops the regions that it
// started. Errors are of type *Error and name the region.
//
// In global mode the kernel watches a new region for five heartbeats instead of three, but only if no
// other region exists at that moment (o2hb_region_dev_store in fs/ocfs2/cluster/heartbeat.c). So
// StartAll creates the other regions only once the thread of the first one is running.
func (k *Keeper) StartAll(
	ctx context.Context, clusterName string, requests []Request, progress func([]Progress),
) ([]Result, error) {
	k = k.Guarded(nil, nil) // The caller is responsible for both locks.
	names := make([]string, len(requests))
	for i, r := range requests {
		names[i] = r.UUID
	}
	c, err := k.readSettled(ctx, "start", clusterName, names)
	if err != nil {
		return nil, err
	}
	l, err := newLaunch(k, c, requests)
	if err != nil {
		return nil, err
	}
	defer l.close()
	if progress == nil {
		progress = func([]Progress) {}
	}
	// Check all disks first, so that the refusal of one leaves the kernel unchanged.
	if err := l.admitAll(ctx, c, progress); err != nil {
		return nil, err
	}
	if err := l.run(ctx, progress); err != nil {
		// This node must not be left with only some of the regions.
		return nil, withCleanup(err, l.undo(ctx))
	}
	return l.results(), nil
}

// StopAll drops the reference to each named region of a cluster in global mode, and stops those
// that have no other, one at a time. If regions is nil, it applies to all running regions. It
// returns the regions that it stopped, even on failure. Regions that were not running are not
// included.
//
// It changes nothing if one of the regions is half started, if the cluster is not in global mode
// (ErrLocal), or if no region would remain and the vacate function of New fails.
//
// StopAll returns at the kernel's first refusal: EBUSY if volumes are mounted or domains are joined
// and 3 or fewer regions are running. The kernel counts a new region one heartbeat late, so with
// more than 3 regions a refusal is retried for 10 seconds. Each stop takes up to 2 seconds, and ctx
// is checked between stops. Errors are of type *Error.
func (k *Keeper) StopAll(ctx context.Context, clusterName string, regions []string) (stopped []string, err error) {
	k = k.Guarded(nil, nil) // The caller is responsible for both locks.
	c, err := k.readSettled(ctx, "stop", clusterName, regions)
	if err != nil {
		return nil, err
	}
	selected := selectRegions(c, regions)
	if len(selected) == 0 {
		return nil, nil
	}
	if len(runningRegions(c)) == len(selected) {
		// No region would remain, so this node must leave its lock domains. Do that before the first stop, so that a
		// refusal leaves all regions running.
		if err := k.vacate(ctx); err != nil {
			return nil, stopError(clusterName, selected[0], err)
		}
	}
	for _, region := range selected {
		if err := ctx.Err(); err != nil {
			return stopped, stopError(clusterName, region, err)
		}
		regionStopped, err := k.stopWhenUnpinned(ctx, clusterName, region)
		if err != nil {
			return stopped, err
		}
		if regionStopped {
			stopped = append(stopped, region)
		}
	}
	return stopped, nil
}

// While this node is in a lock domain, the kernel pins all global regions, which means that it refuses to stop them. It
// unpins them only if more than pinCutOff regions have had heartbeats of all live nodes. See O2HB_PIN_CUT_OFF and
// o2hb_set_quorum_device in fs/ocfs2/cluster/heartbeat.c.
const pinCutOff = 3

const (
	// quorumTime is how long to wait until the kernel counts a new region. That takes one heartbeat after the region
	// is steady, and longer if other nodes start it later.
	quorumTime = 10 * time.Second
	quorumPoll = 100 * time.Millisecond
)

// stopWhenUnpinned stops a global region. It repeats a refused stop while the kernel may be about to count a new region,
// and so to unpin this one.
func (k *Keeper) stopWhenUnpinned(ctx context.Context, clusterName, region string) (bool, error) {
	deadline := time.Now().Add(quorumTime)
	for {
		stopped, stopErr := k.stopGlobalRegion(ctx, clusterName, region)
		if !errors.Is(stopErr, unix.EBUSY) {
			return stopped, stopErr
		}
		c, err := k.kernel.Cluster(clusterName)
		if err != nil {
			return false, stopErr
		}
		running := len(runningRegions(c))
		staysPinned := running <= pinCutOff
		if staysPinned || time.Now().After(deadline) {
			return false, explainPinned(stopErr, running)
		}
		if patience.Sleep(ctx, quorumPoll) != nil {
			return false, stopErr
		}
	}
}

// stopGlobalRegion drops the cluster's reference to a region. If that was the last one, it stops the region.
func (k *Keeper) stopGlobalRegion(ctx context.Context, clusterName, region string) (stopped bool, err error) {
	return k.withMutex(ctx, clusterName, region, func(s *semaphoreSet) (bool, error) {
		return k.stopExplicitly(ctx, s, clusterName, region, Persistent)
	})
}

// explainPinned adds the reason to the kernel's refusal to stop a pinned region.
func explainPinned(err error, running int) error {
	var e *Error
	if !errors.As(err, &e) {
		return err
	}
	explained := *e
	explained.Found = fmt.Sprintf(
		"%d regions run, and with %d or fewer the kernel lets none of them stop while the cluster is in use",
		running, pinCutOff)
	return &explained
}
