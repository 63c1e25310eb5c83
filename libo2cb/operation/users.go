// SPDX-License-Identifier: Apache-2.0

package operation

import (
	"context"
	"errors"
	"fmt"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
)

// CheckUsers fails if the cluster is in use. Otherwise it returns the lock domains that no process
// has open.
func (r *Runner) CheckUsers(ctx context.Context, have *cluster.Cluster) (idle []string, err error) {
	e, idle, err := r.Users.Find(ctx)
	if err != nil {
		return nil, err
	}
	e.Cluster = have.Name
	// In global mode, the regions stop with the cluster. In local mode, each region belongs to a
	// mount and stops with it. If no mount is visible, either the region was forgotten, or its
	// mount is in a place that we cannot see.
	if have.Mode() != cluster.GlobalHeartbeat && len(e.Mounts) == 0 {
		e.Regions = have.Regions
	}
	if !e.Empty() {
		return nil, e
	}
	return idle, nil
}

// Vacate leaves all lock domains of this node. It fails if a process holds a lock.
func (r *Runner) Vacate(ctx context.Context, clusterName string) error {
	err := r.Users.Vacate(ctx, clusterName)
	if _, is := errors.AsType[*usage.InUseError](err); is {
		return fmt.Errorf("this is the last heartbeat of this node, without which the other nodes take over its locks, and %w", err)
	}
	return err
}
