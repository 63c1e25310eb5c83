// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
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
// The kernel gives a node's first region twice as long to detect other nodes (o2hb_region_dev_store in
// fs/ocfs2/cluster/heartbeat.c). To make the first region unambiguous, the others start only once its thread is
// running.
func (k *Keeper) StartAll(ctx context.Context, clusterName string, requests []Request, progress func([]Progress)) ([]Result, error) {
	k = k.Guarded(nil, nil)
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
	if err := l.admitAll(ctx, c, progress); err != nil {
		return nil, err
	}
	if err := l.run(ctx, progress); err != nil {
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
	k = k.Guarded(nil, nil)
	c, err := k.readSettled(ctx, "stop", clusterName, regions)
	if err != nil {
		return nil, err
	}
	selected := selectRegions(c, regions)
	if len(selected) == 0 {
		return nil, nil
	}
	if len(runningRegions(c)) == len(selected) {
		if err := k.vacate(ctx); err != nil {
			return nil, stopError(clusterName, selected[0], err)
		}
	}
	for _, region := range selected {
		if err := ctx.Err(); err != nil {
			return stopped, stopError(clusterName, region, err)
		}
		gone, err := k.stopPinned(ctx, clusterName, region)
		if err != nil {
			return stopped, err
		}
		if gone {
			stopped = append(stopped, region)
		}
	}
	return stopped, nil
}

// While the cluster is in use, the kernel pins all regions unless more than pinCutOff of them are steady on all nodes.
// See O2HB_PIN_CUT_OFF in fs/ocfs2/cluster/heartbeat.c.
const pinCutOff = 3

const (
	// quorumTime is how long to wait until the kernel counts a new region. That takes one heartbeat after the region
	// is steady, and longer if other nodes start it later.
	quorumTime = 10 * time.Second
	quorumPoll = 100 * time.Millisecond
)

// stopPinned is like stop, but retries while the kernel may be about to count a new region and unpin this one.
func (k *Keeper) stopPinned(ctx context.Context, clusterName, region string) (stopped bool, err error) {
	deadline := time.Now().Add(quorumTime)
	for {
		stopped, err = k.stop(ctx, clusterName, region, Persistent)
		if !errors.Is(err, unix.EBUSY) {
			return stopped, err
		}
		running, readErr := k.kernel.Cluster(clusterName)
		if readErr != nil {
			return false, err
		}
		if n := len(runningRegions(running)); n <= pinCutOff || time.Now().After(deadline) {
			return false, explainPinned(err, n)
		}
		if patience.Sleep(ctx, quorumPoll) != nil {
			return false, err
		}
	}
}

// explainPinned adds the reason to the kernel's refusal to stop a pinned region.
func explainPinned(err error, running int) error {
	var e *Error
	if !errors.As(err, &e) {
		return err
	}
	explained := *e
	explained.Found = fmt.Sprintf("%d regions run, and with %d or fewer the kernel lets none of them stop while the cluster is in use", running, pinCutOff)
	return &explained
}

// Settle waits until no process is starting or stopping a region of a cluster in global mode. If a
// region is left half started, it returns an *Error that wraps ErrHalfStarted.
func (k *Keeper) Settle(ctx context.Context, clusterName string) error {
	_, err := k.readSettled(ctx, "start", clusterName, nil)
	return err
}

// readSettled waits until no process is starting or stopping the named regions, and then reads the cluster, which must
// be in global mode. nil selects all regions. It discards those that were left half started.
func (k *Keeper) readSettled(ctx context.Context, op, clusterName string, regions []string) (*cluster.Cluster, error) {
	c, err := k.globalCluster(op, clusterName)
	if err != nil {
		return nil, err
	}
	for _, region := range selectRegions(c, regions) {
		if err := k.await(ctx, clusterName, region); err != nil {
			return nil, &Error{Op: op, Cluster: clusterName, Region: region, Err: err}
		}
	}
	if c, err = k.globalCluster(op, clusterName); err != nil {
		return nil, err
	}
	broken := slices.DeleteFunc(selectRegions(c, regions), func(region string) bool { return isRunning(c, region) })
	for _, region := range broken {
		if err := k.discardIdle(ctx, op, clusterName, region); err != nil {
			return nil, err
		}
	}
	if len(broken) > 0 {
		return k.globalCluster(op, clusterName)
	}
	return c, nil
}

// discardIdle takes the mutex of a region, and discards the region unless it is running.
func (k *Keeper) discardIdle(ctx context.Context, op, clusterName, region string) error {
	s, err := k.lock(ctx, clusterName, region)
	if err != nil {
		return &Error{Op: op, Cluster: clusterName, Region: region, Err: err}
	}
	c, err := k.kernel.Cluster(clusterName)
	if err == nil && !isRunning(c, region) {
		err = k.discard(op, clusterName, region)
	}
	return errors.Join(err, k.release(s, clusterName, region))
}

// globalCluster reads a cluster, which must be in global mode.
func (k *Keeper) globalCluster(op, clusterName string) (*cluster.Cluster, error) {
	c, err := k.kernel.Cluster(clusterName)
	if err != nil {
		return nil, &Error{Op: op, Cluster: clusterName, Err: err}
	}
	if c.Mode() != cluster.GlobalHeartbeat {
		return nil, &Error{Op: op, Cluster: clusterName, Err: ErrLocal,
			Mend: fmt.Sprintf("to make it global, type o2cb heartbeat-mode %s global, then take the cluster offline and online again", clusterName)}
	}
	return c, nil
}

// await waits until no process is starting or stopping a region. It leaves no new semaphore set behind.
func (k *Keeper) await(ctx context.Context, clusterName, region string) error {
	if _, counted, err := countReferences(region); err != nil || !counted {
		return err
	}
	s, err := k.lock(ctx, clusterName, region)
	if err != nil {
		return err
	}
	return k.release(s, clusterName, region)
}

// selectRegions returns those regions of c that are in names, or all if names is nil.
func selectRegions(c *cluster.Cluster, names []string) []string {
	var found []string
	for _, r := range c.Regions {
		if names == nil || slices.Contains(names, r.Name) {
			found = append(found, r.Name)
		}
	}
	return found
}

// runningRegions returns the names of the regions of c that have a heartbeat.
func runningRegions(c *cluster.Cluster) []string {
	var names []string
	for _, r := range c.Regions {
		if r.Device != "" {
			names = append(names, r.Name)
		}
	}
	return names
}
