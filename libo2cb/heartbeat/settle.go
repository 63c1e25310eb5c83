// SPDX-License-Identifier: Apache-2.0

package heartbeat

// This file reads a cluster with a global heartbeat after the starts and stops of other processes have finished.
//
// A region without a device writes no heartbeats. Either another process is starting it, or it is half started,
// because its start was interrupted. Only the region's mutex tells the two apart. A half started region must not
// count as running, and a region that another process has just started must not be removed.

import (
	"context"
	"errors"
	"fmt"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// Settle waits until no process is starting or stopping a region of a cluster in global mode. If a
// region is left half started, it returns an *Error that wraps ErrHalfStarted.
func (k *Keeper) Settle(ctx context.Context, clusterName string) error {
	_, err := k.readSettled(ctx, "start", clusterName, nil)
	return err
}

// readSettled waits until no process is starting or stopping the named regions, and removes those that are half started.
// It then returns the cluster, which must be in global mode. If regions is nil, it applies to all regions.
// op is the operation that an error names.
func (k *Keeper) readSettled(ctx context.Context, op, clusterName string, regions []string) (*cluster.Cluster, error) {
	c, err := k.readGlobalCluster(op, clusterName)
	if err != nil {
		return nil, err
	}
	for _, region := range selectRegions(c, regions) {
		if err := k.awaitMutex(ctx, clusterName, region); err != nil {
			return nil, &Error{Op: op, Cluster: clusterName, Region: region, Err: err}
		}
	}

	// The other processes may have changed the cluster during the wait.
	c, err = k.readGlobalCluster(op, clusterName)
	if err != nil {
		return nil, err
	}
	foundHalfStarted := false
	for _, region := range selectRegions(c, regions) {
		if isRunning(c, region) {
			continue
		}
		foundHalfStarted = true
		if err := k.discardUnlessRunning(ctx, op, clusterName, region); err != nil {
			return nil, err
		}
	}
	if foundHalfStarted {
		// c still lists the removed regions, so StartAll would not start them.
		return k.readGlobalCluster(op, clusterName)
	}
	return c, nil
}

// discardUnlessRunning takes the mutex of a region that had no device a moment ago, and removes it if it is half started.
func (k *Keeper) discardUnlessRunning(ctx context.Context, op, clusterName, region string) error {
	s, err := k.lock(ctx, clusterName, region)
	if err != nil {
		return &Error{Op: op, Cluster: clusterName, Region: region, Err: err}
	}
	// Another process may have finished its start meanwhile. Without this check, its heartbeat would be stopped with
	// no regard for its users.
	c, err := k.kernel.Cluster(clusterName)
	if err == nil && !isRunning(c, region) {
		err = k.discardHalfStarted(op, clusterName, region)
	}
	return errors.Join(err, k.unlockOrDestroy(s, clusterName, region))
}

// readGlobalCluster reads a cluster, which must be in global mode.
func (k *Keeper) readGlobalCluster(op, clusterName string) (*cluster.Cluster, error) {
	c, err := k.kernel.Cluster(clusterName)
	if err != nil {
		return nil, &Error{Op: op, Cluster: clusterName, Err: err}
	}
	if c.Mode() != cluster.GlobalHeartbeat {
		// The references of local regions belong to mounts and programs, so StopAll must not drop them.
		fix := fmt.Sprintf(
			"to make it global, type o2cb heartbeat-mode %s global, then take the cluster offline and online again",
			clusterName)
		return nil, &Error{Op: op, Cluster: clusterName, Err: ErrLocal, Mend: fix}
	}
	return c, nil
}

// awaitMutex waits until no process holds the mutex of a region. It leaves no new semaphore set behind.
func (k *Keeper) awaitMutex(ctx context.Context, clusterName, region string) error {
	_, hasSemaphores, err := countReferences(region)
	if err != nil {
		return err
	}
	if !hasSemaphores {
		return nil // There is no mutex that a process could hold.
	}
	s, err := k.lock(ctx, clusterName, region)
	if err != nil {
		return err
	}
	return k.unlockOrDestroy(s, clusterName, region)
}
