// SPDX-License-Identifier: Apache-2.0

package heartbeat

// This file starts a heartbeat region that does not run yet. One attempt has these steps:
//
//  1. admit rules out other users of the disk, and waits for nodes that may only be paused.
//  2. startRegion passes the region to the kernel, which watches it until it knows the live nodes.
//  3. awaitArmed waits until the kernel would reset this node for the loss of the disk.
//  4. checkAfterStart looks for what has changed since step 1.
//
// If step 3 or 4 fails, the region is stopped again, so that no mount relies on an unchecked heartbeat.
// The caller of each function holds the region's mutex.

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/mounts/latemount"
	"github.com/o2cb-go/o2cb/internal/mounts/startlock"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/join"
)

// kernelPoll is the polling interval while waiting for the kernel to create a region or its thread.
const kernelPoll = 10 * time.Millisecond

// startNew starts a region that does not run. It makes further attempts if the kernel gives up because other nodes
// keep joining or leaving.
func (k *Keeper) startNew(ctx context.Context, s *semaphoreSet, cand candidate) error {
	begin := time.Now()
	if progress := cand.Progress; progress != nil {
		// The caller sees the time since the first attempt began, not that of the current step.
		cand.Progress = func(_, expected time.Duration) { progress(time.Since(begin), expected) }
	}

	// The kernel lets a program join a lock domain as soon as it sees this node's own heartbeat. If it does not know the
	// other nodes yet, the program forms the domain alone, and gets locks that they hold. So programs must wait while
	// this is the node's only heartbeat. FollowStops makes them wait if the older regions stop during this start.
	stopFollowing := startlock.FollowStops(k.root)
	defer stopFollowing()

	for attempt := 1; ; attempt++ {
		// Read the cluster again. FollowStops misses a region that stopped before it was called, or that an older
		// version of this program stops.
		c, err := k.kernel.Cluster(cand.Cluster)
		if err != nil {
			return cand.startError(err)
		}
		if len(runningRegions(c)) == 0 {
			// This is the first heartbeat, so programs must wait until startNew returns. That includes the wait for a
			// silent node, because the heartbeat of another volume can start meanwhile without knowing that node.
			allowJoins := dlmfs.BlockJoins(k.root)
			defer allowJoins()
		}

		err = k.attemptStart(ctx, s, cand, c)
		if err == nil {
			// This comes before joins are allowed again, so that no program joins between the two waits.
			k.checkJoinsAfterStart(cand.Cluster, cand.volume.UUID)
			return nil
		}
		if !errors.Is(err, latemount.ErrMembersChanged) {
			return err // Another attempt would fail for the same reason.
		}
		if !join.MayRetry(c, attempt, time.Since(begin)) || ctx.Err() != nil {
			return err
		}
		if attempt == 1 {
			k.report(fmt.Sprintf("%s: %v; starting the heartbeat again", cand.Device, latemount.ErrMembersChanged))
		}

		// Each attempt is a change for the other nodes too. Nodes that retried at once would keep aborting each other.
		if err := join.AwaitCalm(ctx, k.machine(), c, cand.disk(k)); err != nil {
			return cand.startError(err)
		}
		// Another machine may have taken this node's number meanwhile, so the next attempt repeats all checks.
		cand.admitted = false
	}
}

// attemptStart is one attempt of startNew.
func (k *Keeper) attemptStart(ctx context.Context, s *semaphoreSet, cand candidate, c *cluster.Cluster) error {
	if !cand.admitted {
		done := make(chan error, 1)
		go func() { done <- cand.admit(ctx, k, c, new(join.Group)) }()
		if err := waitWithProgress(done, cand.Progress, expectedStartTime(c)); err != nil {
			return err
		}
	}
	if cand.callerUndoes {
		ctx = context.WithoutCancel(ctx)
	}

	if cand.guard != nil {
		// Without the guard, another process could remove the cluster while the kernel gets the region.
		release, err := cand.guard(ctx)
		if err != nil {
			return cand.startError(err)
		}
		finish := k.releaseWhenRegionExists(cand, release)
		defer finish()
	}

	// awaitArmed and handleAbort compare the disk with these two readings.
	blockBefore, err := cand.ownBlock(c)
	if err != nil {
		return cand.startError(err)
	}
	membersBefore := join.ReadMembers(c, cand.disk(k))

	err = k.startRegion(ctx, s, cand, expectedStartTime(c))
	if errors.Is(err, unix.EIO) {
		// The kernel has given up, and has left this node's last heartbeat on the disk.
		return k.handleAbort(ctx, cand, c, membersBefore, err)
	}
	if err != nil {
		return err
	}

	// The region runs now, so each failure must stop it again.
	if err := cand.awaitArmed(ctx, k.root, k.withTiming(c), blockBefore); err != nil {
		return withCleanup(cand.startError(err), k.undoStart(ctx, s, cand))
	}
	if err := k.checkAfterStart(ctx, cand); err != nil {
		return withCleanup(err, k.undoStart(ctx, s, cand))
	}
	return nil
}

// releaseWhenRegionExists calls release as soon as the region exists in the kernel. If the guard were held for the
// whole start, a disk that hangs would block all changes of the cluster.
//
// The caller must call finish, which ends the polling, and calls release if that has not happened yet.
func (k *Keeper) releaseWhenRegionExists(cand candidate, release func()) (finish func()) {
	releaseOnce := sync.OnceFunc(release)
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		defer releaseOnce()
		for patience.Sleep(ctx, kernelPoll) == nil {
			c, err := k.kernel.Cluster(cand.Cluster)
			if err == nil && c.Region(cand.volume.UUID) != nil {
				return
			}
		}
	}()
	return func() {
		cancel()
		releaseOnce()
	}
}

// startRegion passes a new region to the kernel, and waits until the kernel has finished the start.
//
// Neither a signal nor the end of ctx interrupts the kernel, because that would leave a region whose removal can crash
// it. A cancelled start runs to its end, and is then undone.
func (k *Keeper) startRegion(ctx context.Context, s *semaphoreSet, cand candidate, expected time.Duration) error {
	done := withoutSignals(func() error {
		return k.kernel.StartRegion(cand.Cluster, cand.volume.UUID, cand.volume.Area, cand.dev)
	})
	if err := waitWithProgress(done, cand.Progress, expected); err != nil {
		return cand.startError(err)
	}
	if err := ctx.Err(); err != nil {
		return withCleanup(cand.startError(err), k.undoStart(ctx, s, cand))
	}
	return nil
}

// undoStart stops a region whose start has failed after the kernel's part had succeeded. It ignores the end of ctx,
// which may be the reason for the failure.
func (k *Keeper) undoStart(ctx context.Context, s *semaphoreSet, cand candidate) error {
	region := cand.volume.UUID
	r := removal{
		keeper: k,
		stopRequest: stopRequest{
			set:         s,
			clusterName: cand.Cluster,
			region:      region,
			lifetime:    cand.Lifetime,
			trigger:     failedStart,
		},
	}
	err := r.run(context.WithoutCancel(ctx))
	if r.askedKernel {
		// The region is gone, or the kernel has refused because it has a user. That user will stop it.
		return err
	}

	// A lock domain may depend on the region by now, so it stays. Without recordKept, it would run until the reboot with
	// no warning and no further attempt to stop it.
	if device := k.unmountedDevice(cand.Cluster, region); device != "" {
		k.recordKept(s, device, err)
	}
	return err
}
