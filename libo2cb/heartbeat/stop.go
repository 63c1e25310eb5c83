// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/internal/semaphore"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/overlap"
)

// Stop drops one reference, and stops the region if that was the last. The result stopped is false
// if the region has other users. A region without references, left by a process that died, is
// stopped too.
//
// The Lifetime l must match the one passed to Start. Only the process that took a ProcessBound
// reference can drop it.
//
// The last reference is dropped only after the kernel has removed the region. If that fails, as it
// does with EBUSY while the volume is mounted, the count is unchanged. The kernel does not protect
// dlmfs lock domains, whose locks pass to any node that no longer sees a heartbeat of this one. So
// they need this node's last region, and for each other node one region that it uses or used last.
// Before removing a region that they may need, Stop calls the vacate function of New, and keeps the
// region and its count if that fails.
//
// Stopping takes up to 2 seconds, the kernel's heartbeat interval. If other regions run, Stop first
// reads their disks in a child process. That takes up to 5 seconds without debugfs, and 8 if a disk
// hangs. The context cancels only that, vacate, and the wait for other callers that start or stop
// the same region. Calls for different regions may run concurrently.
//
// The error is an *Error that wraps ErrGlobal, ErrNotRunning, ErrHalfStarted, the kernel's errno,
// the error of vacate, or ctx.Err().
func (k *Keeper) Stop(ctx context.Context, clusterName, region string, l Lifetime) (stopped bool, err error) {
	c, err := k.kernel.Cluster(clusterName)
	if err != nil {
		return false, stopError(clusterName, region, err)
	}
	if c.Mode() == cluster.GlobalHeartbeat {
		return false, &Error{Op: "stop", Cluster: clusterName, Region: region, Err: ErrGlobal,
			Mend: "o2cb_ctl heartbeat stop --all stops it"}
	}
	if c.Region(region) == nil {
		if _, counted, err := k.References(region); err == nil && !counted {
			return false, stopError(clusterName, region, ErrNotRunning)
		}
	}
	return k.stop(ctx, clusterName, region, l)
}

// stop takes the mutex of a region and drops a reference. If that was the last one, it stops the region.
func (k *Keeper) stop(ctx context.Context, clusterName, region string, l Lifetime) (stopped bool, err error) {
	set, err := k.lock(ctx, clusterName, region)
	if err != nil {
		return false, stopError(clusterName, region, err)
	}
	stopped, err = k.stopLocked(ctx, set, clusterName, region, l)
	if err != nil {
		return false, withCleanup(err, k.release(set, clusterName, region))
	}
	if !stopped {
		err = set.unlock()
	}
	if err != nil {
		return false, stopError(clusterName, region, fmt.Errorf("release the semaphore: %w", err))
	}
	return stopped, nil
}

// stopLocked is stop for a caller that holds the mutex. Stopping the region also removes the set with that mutex.
func (k *Keeper) stopLocked(ctx context.Context, s *set, clusterName, region string, l Lifetime) (stopped bool, err error) {
	n, err := s.count()
	if err != nil {
		return false, stopError(clusterName, region, fmt.Errorf("read the reference count: %w", err))
	}
	c, err := k.kernel.Cluster(clusterName)
	if err != nil {
		return false, stopError(clusterName, region, err)
	}
	switch r := c.Region(region); {
	case r == nil:
		return false, stopError(clusterName, region, cmp.Or(s.remove(), ErrNotRunning))
	case r.Device == "":
		if err := k.discard("stop", clusterName, region); err != nil {
			return false, err
		}
		return true, s.remove()
	case n > 1:
		return k.stopShared(ctx, s, clusterName, region, l)
	}
	return true, k.stopRegion(ctx, s, clusterName, region, l)
}

// stopShared drops one of several references. The kernel drops those of dead processes without the mutex, so this one
// can turn out to be the last. stopShared then stops the region.
func (k *Keeper) stopShared(ctx context.Context, s *set, clusterName, region string, l Lifetime) (stopped bool, err error) {
	if err := s.drop(l); err != nil {
		return false, stopError(clusterName, region, fmt.Errorf("take a reference away: %w", err))
	}
	if n, err := s.count(); err != nil || n > 0 {
		return false, nil
	}
	if err := k.stopRegion(ctx, s, clusterName, region, l); err != nil {
		return false, withCleanup(err, s.take(l))
	}
	return true, nil
}

// stopRegion stops the region, then removes its semaphores.
func (k *Keeper) stopRegion(ctx context.Context, s *set, clusterName, region string, l Lifetime) error {
	err := k.remove(ctx, s, clusterName, region, l)
	if errors.Is(err, unix.ENOENT) {
		err = nil
	}
	if err == nil {
		err = s.remove()
	}
	if err != nil {
		return stopError(clusterName, region, err)
	}
	return nil
}

func stopError(clusterName, region string, err error) error {
	return &Error{Op: "stop", Cluster: clusterName, Region: region, Err: err}
}

// decisionLock names the semaphore set that serializes the decisions whether lock domains need a region.
// It is never held while waiting for a disk, so that a hung disk does not block the unmounts on other disks.
const decisionLock = "which region stays"

const (
	// settleTime is how long remove waits for another region to finish its start, if locks are held and no other
	// region would remain.
	settleTime = FirstRegionTime + 5*time.Second
	settlePoll = 500 * time.Millisecond
)

// remove removes a region from the kernel, unless a lock domain needs it. The caller holds the mutex s. The last reference,
// of lifetime l, is dropped first, so that concurrent stops of other regions do not rely on this one. It is restored if
// the kernel refuses.
//
// While a region that lock domains would need is removed, k.exclude keeps all processes from joining one.
func (k *Keeper) remove(ctx context.Context, s *set, clusterName, region string, l Lifetime) error {
	release := func() {}
	defer func() { release() }()
	p := preparation{excluding: k.exclude == nil}
	for deadline := time.Now().Add(settleTime); ; {
		d, err := k.decide(ctx, s, clusterName, region, l, p)
		switch {
		case err == nil && d.needsComparison:
			p.compared = d.remaining
			p.alternatives = k.findOverlap(ctx, k.root, d.cluster.Nodes, *d.cluster.Region(region), d.remaining)
			continue
		case err == nil && d.needsExclusion:
			if release, err = k.exclude(ctx); err != nil {
				release = func() {}
				return err
			}
			p.excluding = true
			continue
		case err == nil:
			err = k.kernel.RemoveRegion(clusterName, region)
			if err != nil && d.dropped {
				err = withCleanup(err, s.take(l))
			}
			return err
		case !d.unsettled || time.Now().After(deadline):
			return err
		}
		if patience.Sleep(ctx, settlePoll) != nil {
			return err
		}
	}
}

// preparation has the results of the slow steps, which remove takes for decide while decisionLock is free.
type preparation struct {
	excluding    bool                 // k.exclude is held, or there is none
	compared     []cluster.Region     // the other regions whose disks were read
	alternatives overlap.Alternatives // found there; nil before the first comparison
}

// removal is the result of decide.
type removal struct {
	cluster         *cluster.Cluster
	remaining       []cluster.Region // the other regions that keep running
	dropped         bool             // the region's last reference was dropped
	needsComparison bool             // the caller must compare the region with the remaining ones and ask again
	needsExclusion  bool             // lock domains need the region, so the caller must take k.exclude and ask again
	unsettled       bool             // another region is starting or stopping, so a retry may succeed
}

// decide makes sure that the remaining regions are enough for lock domains, or that this node is in none. It then drops the
// last reference.
func (k *Keeper) decide(ctx context.Context, s *set, clusterName, region string, l Lifetime, p preparation) (d removal, err error) {
	deciding, err := lockSet(ctx, decisionLock, baseWait)
	if err != nil {
		return d, err
	}
	defer func() { err = cmp.Or(err, deciding.remove()) }()
	if d.cluster, err = k.kernel.Cluster(clusterName); err != nil {
		return d, err
	}
	d.remaining, d.unsettled = otherRegions(d.cluster, region)
	isLast, dependents := len(d.remaining) == 0, p.alternatives.Dependents(d.remaining)
	// All nodes have the same global regions, and the kernel pins those.
	isLocal := d.cluster.Mode() != cluster.GlobalHeartbeat && isRunning(d.cluster, region)
	outdated := p.alternatives == nil || len(dependents) > 0 && !slices.Equal(p.compared, d.remaining)
	if k.findOverlap != nil && isLocal && !isLast && outdated {
		d.needsComparison = true
		return d, nil
	}
	if isLast || len(dependents) > 0 {
		if !p.excluding {
			d.needsExclusion = true
			return d, nil
		}
		if err := k.vacate(ctx); err != nil {
			if !isLast {
				err = fmt.Errorf("no other heartbeat is known to be shared with %s: %w", strings.Join(dependents, ", "), err)
			}
			return d, err
		}
	}
	n, err := s.count()
	if err != nil || n != 1 {
		return d, err
	}
	d.dropped = true
	return d, s.drop(l)
}

// otherRegions returns the regions except name that keep running, and reports whether any is starting or stopping.
func otherRegions(c *cluster.Cluster, name string) (remaining []cluster.Region, unsettled bool) {
	for _, r := range c.Regions {
		switch {
		case r.Name == name || r.Device == "":
		case inTransition(r.Name):
			unsettled = true
		default:
			remaining = append(remaining, r)
		}
	}
	return remaining, unsettled
}

// inTransition reports whether a region is starting or stopping: its mutex is held, and it has no references.
func inTransition(region string) bool {
	id, err := semaphore.Find(setKey(region))
	if err != nil {
		return false // started by hand
	}
	mutex, mutexErr := semaphore.Value(id, semMutex)
	users, usersErr := semaphore.Value(id, semCount)
	if mutexErr != nil || usersErr != nil {
		return false
	}
	return mutex > 0 && users == 0
}
