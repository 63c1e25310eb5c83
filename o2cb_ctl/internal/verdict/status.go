// SPDX-License-Identifier: Apache-2.0

package verdict

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
)

// This file reads the state of the cluster from the kernel, and adds what only the disks and the other nodes know.

// Status returns the state of the cluster in the kernel, completed with the facts that need a disk or another node.
func Status(ctx context.Context, o Options) (libo2cb.Status, error) {
	o, done := o.Shared()
	defer done()
	o.System.SkipLocks = !o.Details
	m := libo2cb.New(o.System)
	st, err := m.Status(ctx)
	// Give a node that seems to be leaving a moment to finish, so that it is not reported as a network fault.
	for began := time.Now(); err == nil && mayBeLeaving(st) && time.Since(began) < leaveTime; {
		if patience.Sleep(ctx, retryPause) != nil {
			break
		}
		st, err = m.Status(ctx)
	}
	if err != nil || st.Cluster == nil {
		return st, err
	}
	// Without the kernel's list of live nodes, the disks may have to be watched for longer than queryTimeout.
	if kernelKnowsLiveness(st.Cluster) {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(ctx, queryTimeout)
		defer stop()
	}
	// The comparison with the other nodes runs while the disks are read. answer stays nil if there is none.
	var answer <-chan peerAnswer
	if ask, _ := o.peerPolicy(st); ask {
		ctx := ctx
		if slices.ContainsFunc(st.Cluster.Nodes, st.IsLate) || len(st.Fencing.Fenced) > 0 || mayBeLeaving(st) {
			// The lock manager may wait for that node.
			var stop context.CancelFunc
			ctx, stop = context.WithTimeout(ctx, queryTimeout)
			defer stop()
		}
		answer = o.compare(ctx, m, st)
	}
	if o.root() == "/" { // the disks are this machine's
		var sizes sync.WaitGroup
		sizes.Go(func() { o.Disks.ReadSizes(ctx, st.Volumes) })
		if o.Details || !inferLiveness(ctx, o.Disks, st.Cluster, st.Fencing.Beating) {
			o.Disks.ReadBeating(ctx, st.Cluster)
		}
		sizes.Wait()
	}
	if answer == nil {
		return st, nil
	}
	a := <-answer
	st.Peers = &a.report
	return st, a.err
}

// mayBeLeaving reports whether a node has lost its connection, and still seems to write heartbeats. That is a fault of
// the network only if it lasts: an unmount and a power cut begin in the same way.
func mayBeLeaving(st libo2cb.Status) bool {
	return st.Cluster != nil && slices.ContainsFunc(st.Cluster.Nodes, func(n libo2cb.NodeStatus) bool {
		isUnconnected := n.Connected != nil && !*n.Connected
		return isUnconnected && slices.Contains(st.Fencing.Established, n.Number) && !st.IsLate(n)
	})
}

// kernelKnowsLiveness reports whether the kernel lists the live nodes of all regions. If it does not, the disks have
// to be watched for some seconds.
func kernelKnowsLiveness(c *libo2cb.ClusterStatus) bool {
	return !slices.ContainsFunc(c.Regions, func(r libo2cb.RegionStatus) bool {
		return r.Device != "" && r.Beating == nil
	})
}

// inferLiveness fills in the live nodes of each region where the kernel does not list them, because debugfs is
// missing. That avoids watching the disks for seconds. watched has the live nodes that o2cb-fence sees, by region.
// One read then checks each disk. inferLiveness reports false, and changes nothing, unless it knows all regions and
// their disks work.
func inferLiveness(ctx context.Context, disks *child.Disks, c *libo2cb.ClusterStatus, watched map[string][]int) bool {
	if kernelKnowsLiveness(c) {
		return false
	}
	inferred := *c
	inferred.Nodes, inferred.Regions = slices.Clone(c.Nodes), slices.Clone(c.Regions)
	if len(c.Regions) == 1 && !slices.ContainsFunc(c.Nodes, isUnconnectedPeer) { // the kernel connects only to live nodes
		watched = map[string][]int{}
		for _, n := range c.Nodes {
			watched[c.Regions[0].Name] = append(watched[c.Regions[0].Name], n.Number)
		}
	}
	for i, r := range c.Regions {
		inferred.Regions[i].Beating = watched[r.Name]
	}
	if !kernelKnowsLiveness(&inferred) {
		return false
	}
	// The timeout is for the disks. On a slow machine, the start of many processes alone would exceed it.
	disks.Start(ctx, c.Regions)
	ctx, stop := context.WithTimeout(ctx, queryTimeout)
	defer stop()
	disks.ReadBeating(ctx, &inferred)
	cutShort := ctx.Err() != nil // it may have been watching a node with another sector size
	if cutShort || slices.ContainsFunc(inferred.Regions, func(r libo2cb.RegionStatus) bool { return r.Problem != "" }) {
		return false
	}
	*c = inferred
	return true
}
