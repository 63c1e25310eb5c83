// SPDX-License-Identifier: Apache-2.0

// This file takes the node out of its lock domains before its local heartbeats stop. The other nodes would otherwise
// treat the end of the heartbeat as a crash. Their recovery could erase the values of this node's locks, and they could
// grant locks that this node still regards as its own. A domain is idle if this node has joined it, and no process uses
// it.

package evict

import (
	"context"
	"fmt"
	"slices"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/peers"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
)

// leaveBeforeUnmount leaves the idle lock domains while the mounted volumes keep a local heartbeat running.
//
// The ocfs2_hb_ctl of ocfs2-tools stops a heartbeat with its last reference, even if the node is in a domain. After the
// last unmount, the other nodes would recover this node's locks as after a crash, which can erase their values.
func (e *evictor) leaveBeforeUnmount(ctx context.Context) error {
	running, err := e.Cluster.Running()
	if err != nil {
		return err
	}
	if running == nil || running.Mode() == cluster.GlobalHeartbeat {
		return nil // no unmount will stop a heartbeat
	}

	unlock, err := e.Cluster.Lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	inUse, idle, err := e.Users.Find(ctx)
	if err != nil {
		return err
	}
	if len(inUse.Mounts) == 0 {
		return nil // no unmount will follow
	}

	// The domain of package peers has no values to hand over. The node leaves it when the heartbeat stops.
	idle = slices.DeleteFunc(idle, func(name string) bool { return name == peers.DomainName })
	return e.leave(ctx, idle)
}

// leaveAll leaves all lock domains. It is the last check before the remaining heartbeats stop, and fails if the cluster
// is still in use.
func (e *evictor) leaveAll(ctx context.Context, clusterName string) error {
	unlock, err := e.Cluster.Lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	inUse, idle, err := e.Users.Find(ctx)
	if err != nil {
		return err
	}
	if !inUse.Empty() {
		// A use has survived the earlier steps, or has begun since. Without this, the heartbeat could stop while a
		// process holds a lock, and another node would get the same lock.
		inUse.Cluster = clusterName
		restarted, _ := e.findUsers(ctx) // only for the message
		if len(restarted) > 0 {
			return fmt.Errorf("%w; new processes have started: %s", inUse, describeRestarts(restarted))
		}
		return inUse
	}
	return e.leave(ctx, idle)
}

// leave leaves idle domains, and hands the values of their locks over to the other nodes. The caller holds the lock of
// the cluster.
func (e *evictor) leave(ctx context.Context, domains []string) error {
	for _, name := range domains {
		e.announce(Eviction{Act: Leave, Object: name})
	}
	_, err := e.Users.Leave(ctx, domains)
	return usage.ExplainLeave(err)
}
