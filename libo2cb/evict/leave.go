// SPDX-License-Identifier: Apache-2.0

package evict

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/peers"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
)

// leaveBeforeUnmount leaves the idle lock domains while the volumes keep a local heartbeat running.
// The C ocfs2_hb_ctl stops it at the last unmount. The other nodes would then recover this node's
// locks as after a crash, without their values.
func (e *evictor) leaveBeforeUnmount(ctx context.Context) error {
	have, err := e.Cluster.Running()
	if err != nil || have == nil || have.Mode() == cluster.GlobalHeartbeat {
		return err
	}
	unlock, err := e.Cluster.Lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	users, idle, err := e.Users.Find(ctx)
	if err != nil || len(users.Mounts) == 0 {
		return err
	}
	// The domain of package peers has no values to hand over. The node leaves it when the heartbeat stops.
	return e.leave(ctx, slices.DeleteFunc(idle, func(name string) bool { return name == peers.DomainName }))
}

// stopLocal leaves the lock domains, and stops the regions that did not end with their volume. In
// global mode, Offline does both.
func (e *evictor) stopLocal(ctx context.Context, order stopOrder) error {
	have, err := e.Cluster.Running()
	if err != nil || have == nil {
		return err
	}
	if have.Mode() == cluster.GlobalHeartbeat || len(have.Regions) == 0 {
		return nil
	}
	if err := e.leaveAll(ctx, have.Name); err != nil {
		return err
	}
	order.sort(have.Regions)
	for _, r := range have.Regions {
		if err := e.stop(ctx, r.Name); err != nil {
			return err
		}
	}
	return nil
}

// stopRunning stops those of the regions that still run.
func (e *evictor) stopRunning(ctx context.Context, regions []string) error {
	for _, region := range regions {
		have, err := e.Cluster.Running()
		if err != nil || have == nil {
			return err
		}
		if have.Region(region) == nil {
			continue
		}
		if err := e.stop(ctx, region); err != nil {
			return err
		}
	}
	return nil
}

// stop stops a region. The kernel refuses while a volume is still mounted. After a namespace has
// ended, the kernel unmounts its volumes a little later, and then runs ocfs2_hb_ctl to stop the region.
func (e *evictor) stop(ctx context.Context, region string) error {
	e.act(Eviction{Act: Stop, Object: region})
	deadline := time.Now().Add(2 * e.Ladder.Kill)
	for {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		stopped, err := e.Cluster.StopHeartbeat(ctx, region)
		switch {
		case stopped:
			return nil
		case errors.Is(err, unix.EBUSY) && time.Now().Before(deadline):
			time.Sleep(pollInterval)
		case err != nil:
			return err
		}
	}
}

// leaveAll leaves all lock domains. It fails if the cluster is still in use.
func (e *evictor) leaveAll(ctx context.Context, clusterName string) error {
	unlock, err := e.Cluster.Lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	users, idle, err := e.Users.Find(ctx)
	if err != nil {
		return err
	}
	if !users.Empty() {
		users.Cluster = clusterName
		if restarted, _ := e.find(ctx); len(restarted) > 0 {
			return fmt.Errorf("%w; new processes have started: %s", users, describeRestarts(restarted))
		}
		return users
	}
	return e.leave(ctx, idle)
}

func (e *evictor) leave(ctx context.Context, domains []string) error {
	for _, name := range domains {
		e.act(Eviction{Act: Leave, Object: name})
	}
	_, err := e.Users.Leave(ctx, domains)
	return usage.ExplainLeave(err)
}
