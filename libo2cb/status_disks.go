// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
)

// regionReadTimeout limits the wait for the disks. It is slightly longer than the time needed to detect that a
// node writes no heartbeats.
const regionReadTimeout = 7 * time.Second

// ReadBeating reads the heartbeat regions of c from their disks. Where the kernel has not reported
// it, it fills in which nodes write heartbeats, and so which nodes are live. It also fills in the
// problems of every region.
//
// The function reader creates the process that reads one region, which must call
// [beat.ServeBlocks]. All disks are read in parallel, for at most 7 seconds. Values that cannot be
// read stay unknown.
func ReadBeating(ctx context.Context, c *ClusterStatus, reader func(device, region string) (*exec.Cmd, error)) {
	ReadBeatingFrom(ctx, c, func(device, region string) (*beat.BlockReader, error) {
		cmd, err := reader(device, region)
		if err != nil {
			return nil, err
		}
		return beat.StartBlockReader(cmd)
	})
}

// ReadBeatingFrom is like [ReadBeating], for a caller that has its own processes to read the disks. It calls open
// once for each running region, and closes the result.
func ReadBeatingFrom(ctx context.Context, c *ClusterStatus, open func(device, region string) (*beat.BlockReader, error)) {
	ctx, stop := context.WithTimeout(ctx, regionReadTimeout)
	defer stop()
	var wait sync.WaitGroup
	for i := range c.Regions {
		if r := &c.Regions[i]; r.Device != "" {
			wait.Go(func() { readRegion(ctx, c, r, open) })
		}
	}
	wait.Wait()
	deriveLive(c)
}

// readRegion reads one region. If the kernel has already listed the live nodes, a single read is enough. That read
// is still needed, because the kernel does not list nodes outside its cluster.
func readRegion(ctx context.Context, c *ClusterStatus, r *RegionStatus, open func(device, region string) (*beat.BlockReader, error)) {
	began := time.Now()
	reader, err := open(r.Device, r.Name)
	if err != nil {
		return
	}
	defer reader.Close()
	// Find the nodes that write heartbeats. If the kernel has not listed them, watch the blocks for changes.
	var seen beat.Seen
	if r.Beating != nil {
		seen, err = recentHeartbeats(ctx, reader)
	} else {
		seen, err = reader.Look(ctx)
		// Detecting a dead node takes most of the timeout, so a loaded machine can exceed it with a working disk.
		cutShort := errors.Is(err, context.DeadlineExceeded) && time.Since(seen.At) < regionReadTimeout/2
		if err == nil || cutShort && len(seen.Beating) > 0 { // an empty list would deny this node's own heartbeat
			r.Beating, r.Late = append([]int{}, seen.Beating...), seen.Late
		}
		if cutShort {
			err = nil
		}
	}
	// After a timeout, report that the disk does not answer, unless this node's heartbeats show that it is only slow.
	if silence := time.Since(cmp.Or(seen.At, began)); errors.Is(err, context.DeadlineExceeded) {
		if r.AgeMS != nil { // the kernel's value also covers the time before this read
			silence = time.Duration(*r.AgeMS) * time.Millisecond
			if silence < regionReadTimeout {
				return // a busy disk
			}
		}
		waitedFullTime := time.Since(began) > regionReadTimeout-time.Second
		if r.serviceRoot != "" && waitedFullTime && fence.Status(r.serviceRoot).Beating[r.Name] != nil {
			return // the disk is slow, but a heartbeat has arrived during the wait
		}
		r.Problem = fmt.Sprintf("the disk has not answered for %d s; a node that cannot write to it for %d s resets itself",
			int(silence.Round(time.Second).Seconds()), c.Timing.DeadTimeS)
	}
	// Report the writers that are not in the cluster.
	if err == nil {
		r.Problem = beat.Strangers(c.Name, seen.Beating, func(number int) bool {
			return slices.ContainsFunc(c.Nodes, func(n NodeStatus) bool { return n.Number == number })
		})
	}
	addOtherSectors(c, r, seen.OtherSectors)
}

// addOtherSectors adds to a region the nodes that write heartbeats with another sector size. That problem replaces an
// earlier one.
func addOtherSectors(c *ClusterStatus, r *RegionStatus, others []beat.Intruder) {
	for _, other := range others {
		if slices.Contains(r.Beating, other.Number) {
			continue // the node has crashed, and has returned with the right sector size
		}
		name := fmt.Sprint("node ", other.Number)
		if i := slices.IndexFunc(c.Nodes, func(n NodeStatus) bool { return n.Number == other.Number }); i >= 0 {
			name = c.Nodes[i].Name
		}
		r.OtherSectors = append(r.OtherSectors, other.Number)
		r.Problem = fmt.Sprintf("%s writes heartbeats in sectors of %d bytes, and this node's disk has another size. "+
			"The nodes do not see each other, and damage the volume if both mount it", name, other.BlockBytes)
	}
}

// recentHeartbeats reads a region once, and returns the nodes whose last heartbeat is recent.
func recentHeartbeats(ctx context.Context, reader *beat.BlockReader) (beat.Seen, error) {
	reading, err := reader.ReadAllSizes(ctx)
	seen := beat.Seen{OtherSectors: reading.OtherSectors}
	for _, s := range reading.Slots {
		if beat.Fresh(s, reading.At) {
			seen.Beating = append(seen.Beating, s.Number)
		}
	}
	return seen, err
}

// deriveLive sets Live for the nodes whose state the kernel did not report. A node is live if it writes heartbeats
// to any region. Otherwise it is dead, unless it is only late or a region could not be read.
func deriveLive(c *ClusterStatus) {
	allRead := len(c.Regions) > 0
	var beating, late []int
	for _, r := range c.Regions {
		allRead = allRead && r.Beating != nil
		beating, late = append(beating, r.Beating...), append(late, r.Late...)
	}
	for i := range c.Nodes {
		n := &c.Nodes[i]
		live := slices.Contains(beating, n.Number)
		isKnown := live || allRead && !slices.Contains(late, n.Number)
		if n.Live == nil && isKnown {
			n.Live = &live
		}
	}
}
