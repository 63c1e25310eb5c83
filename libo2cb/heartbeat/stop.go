// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/internal/semaphore"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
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
// dlmfs lock domains, whose locks pass to other nodes once this node has no heartbeat. So before
// removing the node's last region, Stop calls the vacate function of New, and keeps the region and
// its count if that fails.
//
// Stopping takes up to 2 seconds, the kernel's heartbeat interval. The context cancels only vacate
// and the wait for other callers that start or stop the same region. Calls for different regions
// may run concurrently, and each waits only for its own disk.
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

// decisionLock names the semaphore set that serializes the decisions whether a region is this node's last one.
// It is never held while waiting for a disk, so that a hung disk does not block the unmounts on other disks.
const decisionLock = "which region stays"

const (
	// settleTime is how long remove waits for another region to finish its start, if locks are held and no other
	// region would remain.
	settleTime = FirstRegionTime + 5*time.Second
	settlePoll = 500 * time.Millisecond
)

// remove removes a region from the kernel, unless it is this node's last one and a lock domain needs it. The caller
// holds the mutex s. The last reference, of lifetime l, is dropped first, so that concurrent stops of other regions do
// not rely on this one. It is restored if the kernel refuses.
//
// While the last region is removed, k.exclude keeps all processes from joining a lock domain.
func (k *Keeper) remove(ctx context.Context, s *set, clusterName, region string, l Lifetime) error {
	release := func() {}
	defer func() { release() }()
	excluding := false
	for deadline := time.Now().Add(settleTime); ; {
		d, err := k.decide(ctx, s, clusterName, region, l, excluding || k.exclude == nil)
		switch {
		case err == nil && d.needsExclusion:
			if release, err = k.exclude(ctx); err != nil {
				release = func() {}
				return err
			}
			excluding = true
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

// removal is the result of decide.
type removal struct {
	dropped        bool // the region's last reference was dropped
	needsExclusion bool // it is the last region, so the caller must take k.exclude and ask again
	unsettled      bool // another region is starting or stopping, so a retry may succeed
}

// decide makes sure that another region stays, or that this node is in no lock domain. It then drops the last reference.
func (k *Keeper) decide(ctx context.Context, s *set, clusterName, region string, l Lifetime, excluding bool) (d removal, err error) {
	deciding, err := lockSet(ctx, decisionLock, baseWait)
	if err != nil {
		return d, err
	}
	defer func() { err = cmp.Or(err, deciding.remove()) }()
	c, err := k.kernel.Cluster(clusterName)
	if err != nil {
		return d, err
	}
	stays, unsettled := otherRegions(c, region)
	d.unsettled = unsettled
	if !stays {
		if !excluding {
			return removal{needsExclusion: true}, nil
		}
		if err := k.vacate(ctx); err != nil {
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

// otherRegions reports whether any region except name keeps running, and whether any is starting or stopping.
func otherRegions(c *cluster.Cluster, name string) (stays, unsettled bool) {
	for _, r := range c.Regions {
		switch {
		case r.Name == name || r.Device == "":
		case inTransition(r.Name):
			unsettled = true
		default:
			stays = true
		}
	}
	return stays, unsettled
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
