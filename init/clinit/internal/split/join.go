// SPDX-License-Identifier: Apache-2.0

package split

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/internal/blocks"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

const (
	readInterval = 500 * time.Millisecond
	// beatInterval is the unit of the heartbeat threshold.
	beatInterval = 2 * time.Second
	// writeTime is the time in which a running heartbeat changes its block.
	writeTime = 3 * time.Second
	// connectTime is the time in which a node that has just started its heartbeat is usually connected.
	connectTime = 8 * time.Second
)

// CheckJoin returns an error if a node writes heartbeats and is not connected. It waits some seconds for the connection.
// The kernel makes the same check (o2cb_cluster_check), but only for nodes of which it has seen several heartbeats.
//
// A disk that cannot be read is no reason to wait. Nor is a silent node: the start of the heartbeat has waited for it.
//
// It also returns an [UnconnectedError] for a member whose disks this node does not use. self is the name of this daemon.
func (m *Members) CheckJoin(ctx context.Context, c *cluster.Cluster, network Network, self string) error {
	if len(unconnectedNodes(c)) == 0 {
		return nil
	}
	errs := make([]error, len(c.Regions))
	var watchers sync.WaitGroup
	var others []string
	for _, n := range c.Nodes {
		if !n.Local {
			others = append(others, n.Name)
		}
	}
	// Ask the other daemons over the network, and watch the disks at the same time.
	watchers.Go(func() { m.ask(ctx, network, self, others) })
	for i, r := range c.Regions {
		if r.Device == "" {
			continue
		}
		watchers.Go(func() {
			if reader, err := blocks.Open(r); err == nil {
				defer reader.Close()
				unconnected := func() []cluster.Node { return unconnectedNodes(c) }
				errs[i] = watchRegion(ctx, c.Timing.DeadThreshold, reader.Read, unconnected)
			}
		})
	}
	watchers.Wait()
	return cmp.Or(ctx.Err(), cmp.Or(errs...), m.checkConnected(network.Connected()))
}

// unconnectedNodes returns the other nodes to which the kernel has no connection, or nil if that cannot be found out.
func unconnectedNodes(c *cluster.Cluster) []cluster.Node {
	connected, known := connectedNodes(c)
	if !known {
		return nil
	}
	isConnected := func(n cluster.Node) bool { return n.Local || hasNumber(connected, n.Number) }
	return slices.DeleteFunc(slices.Clone(c.Nodes), isConnected)
}

func hasNumber(nodes []cluster.Node, number int) bool {
	return slices.ContainsFunc(nodes, func(n cluster.Node) bool { return n.Number == number })
}

// watchRegion is CheckJoin for one region. threshold is this node's heartbeat threshold.
//
// It reads the region's blocks until no unconnected node writes heartbeats, for at most connectTime. If the time runs
// out or a read fails, it returns what the last reading has shown.
func watchRegion(
	ctx context.Context,
	threshold int,
	read func(context.Context) (beat.Reading, error),
	unconnected func() []cluster.Node,
) (obstacle error) {
	ctx, cancel := context.WithTimeout(ctx, connectTime)
	defer cancel()
	first, err := read(ctx)
	began := time.Now()
	for now := first; err == nil; now, err = read(ctx) {
		nodes := unconnected()
		// A node that has stopped its heartbeat cleanly leaves generation 0 in its block.
		mayWrite := func(s volume.Slot) bool { return s.Generation != 0 && hasNumber(nodes, s.Number) }
		if !slices.ContainsFunc(now.Slots, mayWrite) {
			return nil
		}
		obstacle = findWriter(nodes, threshold, first.Slots, now.Slots)
		if obstacle == nil && time.Since(began) >= writeTime {
			return nil
		}
		if patience.Sleep(ctx, readInterval) != nil {
			break
		}
	}
	return obstacle
}

// findWriter returns an error for the first of some unconnected nodes that has written a heartbeat.
// before and after are two readings of the region. If the node's block shows another heartbeat threshold than this
// node's, the error names that as the cause.
func findWriter(nodes []cluster.Node, threshold int, before, after []volume.Slot) error {
	beating := volume.Beating(before, after)
	for _, n := range nodes {
		if !slices.Contains(beating, n.Number) {
			continue
		}
		for _, s := range after {
			if theirs := int(s.DeadTime / beatInterval); s.Number == n.Number && theirs != 0 && theirs != threshold {
				return fmt.Errorf("node %s cannot connect, because O2CB_HEARTBEAT_THRESHOLD is %d there and %d here: correct the wrong value, and reboot its node",
					n.Name, theirs, threshold)
			}
		}
		return fmt.Errorf("node %s writes heartbeats and is not connected: compare the timeouts with o2cb_ctl doctor, then check the network and TCP port %d",
			n.Name, n.Port)
	}
	return nil
}
