// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"context"
	"fmt"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
)

// CheckOnline returns the cluster that [Manager.Online] would bring online if none were,
// once it has looked at all that this needs: both files, the local node and its address
// and, in global mode, at least one region and the disk of each. It is for a caller that
// takes a cluster offline to bring it back. It changes nothing.
//
// Errors are those of Online that come before the kernel is touched, [ErrNoRegions], and
// what package volume or heartbeat says of a disk.
func (d *DryRun) CheckOnline(ctx context.Context, name string) (*cluster.Cluster, error) {
	m := d.manager
	away := *m
	away.absent = true
	t, err := away.target(name)
	if err == nil {
		err = m.checkRegions(ctx, t.cluster)
	}
	if err != nil {
		return nil, fmt.Errorf("check: %w", err)
	}
	return t.cluster, nil
}

// checkRegions looks for the disks of a global heartbeat.
func (m *Manager) checkRegions(ctx context.Context, c *cluster.Cluster) error {
	if c.Mode() != cluster.GlobalHeartbeat {
		return nil
	}
	if len(c.Regions) == 0 {
		return ErrNoRegions
	}
	volumes, err := m.operations.Find(ctx, m.root, cluster.RegionNames(c.Regions))
	if err != nil {
		return err
	}
	for _, v := range volumes {
		if err := heartbeat.Fits(v, c); err != nil {
			return err
		}
	}
	return nil
}

// CheckOffline reports who keeps the kernel's cluster from going offline, as
// [Manager.Offline] does, and leaves everything as it is. Without a cluster it is nil.
func (d *DryRun) CheckOffline(ctx context.Context) (err error) {
	defer explain("offline", &err)
	_, have, err := d.manager.operations.Running()
	if err == nil && have != nil {
		_, err = d.manager.operations.CheckUsers(ctx, have)
	}
	return err
}

// CheckUnload reports who needs the stack although no cluster is online, and would keep
// [Manager.Unload] from its end: see [stack.Stack.Needed].
func (d *DryRun) CheckUnload(ctx context.Context) (err error) {
	defer explain("unload", &err)
	return d.manager.stack.Needed(ctx)
}
