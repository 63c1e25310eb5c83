// SPDX-License-Identifier: Apache-2.0

// This file decides in which order the volumes are unmounted and their local heartbeat regions stop: those that the fewest
// nodes use go first.
//
// Run can fail or be interrupted after any step. If it had stopped the shared regions and left one that only this node
// uses, this node would still have a heartbeat but see no other node. A program could then form its lock domain alone,
// and take the locks that other nodes hold.

package evict

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/blockdev"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// A stopOrder lists the local regions by how many nodes use them, the fewest first. In an empty one, all are equal.
type stopOrder []rankedRegion

// rankedRegion is an entry of a stopOrder.
type rankedRegion struct {
	name   string
	device string // the number of its device, such as "8:1"
	nodes  int    // how many nodes use it, or unknownNodes
}

// unknownNodes puts a region last, because it may be shared with all nodes.
const unknownNodes = math.MaxInt

// readTimeout limits the time for reading all regions.
const readTimeout = 5 * time.Second

// readStopOrder reads the disks of the running regions, and ranks the regions. It returns nil if the order does not matter.
func (e *evictor) readStopOrder(ctx context.Context) (stopOrder, error) {
	running, err := e.Cluster.Running()
	if err != nil {
		return nil, err
	}
	if running == nil || running.Mode() == cluster.GlobalHeartbeat || len(running.Regions) < 2 {
		return nil, nil
	}
	return e.rankRegions(ctx, running.Regions, e.readBlocks), nil
}

// blockReader returns the heartbeat blocks of a region. It can hang as long as the disk does.
type blockReader func(cluster.Region) ([]volume.Slot, error)

// rankRegions returns the order of some regions.
func (e *evictor) rankRegions(ctx context.Context, regions []cluster.Region, read blockReader) stopOrder {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	heartbeats := make(map[string][]volume.Slot) // by the name of the region
	for _, r := range regions {
		blocks, err := patience.AbandonOnCancel(ctx, func() ([]volume.Slot, error) { return read(r) })
		if err != nil {
			// The disk has failed or hangs. The region gets no entry, and so goes last. An empty entry would
			// put it first, although other nodes may share it.
			continue
		}
		heartbeats[r.Name] = slices.DeleteFunc(blocks, isEndedOrDamaged)
	}

	var order stopOrder
	for _, r := range regions {
		order = append(order, rankedRegion{
			name:   r.Name,
			device: blockdev.ByName(e.Root, r.Device).Number(),
			nodes:  countNodes(heartbeats, r.Name),
		})
	}
	slices.SortStableFunc(order, func(a, b rankedRegion) int { return cmp.Compare(a.nodes, b.nodes) })
	return order
}

// readBlocks returns the heartbeat blocks of all nodes that have ever written to a region.
func (e *evictor) readBlocks(r cluster.Region) ([]volume.Slot, error) {
	device, err := beat.DevicePath(e.Root, r.Device)
	if err != nil {
		return nil, err
	}
	blocks, err := beat.OpenBlocks(device, r.Name)
	if err != nil {
		return nil, err
	}
	defer blocks.Close()
	return blocks.Read()
}

// isEndedOrDamaged reports whether a block shows no running heartbeat. If it counted, a volume that the other nodes have
// unmounted would look shared.
func isEndedOrDamaged(block volume.Slot) bool { return !block.Valid || block.Generation == 0 }

// maxLag is how many seconds a node's current heartbeats on two disks can differ, including the time for reading them.
const maxLag = 15

// countNodes returns how many nodes use a region. heartbeats has an entry for each region that could be read.
func countNodes(heartbeats map[string][]volume.Slot, region string) int {
	blocks, wasRead := heartbeats[region]
	if !wasRead {
		return unknownNodes
	}

	// The sequence number of a heartbeat is the time in seconds by the clock of its node.
	latest := make(map[int]uint64) // the time of each node's latest heartbeat in any region
	for _, all := range heartbeats {
		for _, block := range all {
			latest[block.Number] = max(latest[block.Number], block.Sequence)
		}
	}

	nodes := 0
	for _, block := range blocks {
		// A crash leaves a heartbeat behind that has not ended. It does not count if its node has written a much
		// later one to another region. Without this, a volume that only this node uses would look shared.
		if block.Sequence+maxLag >= latest[block.Number] {
			nodes++
		}
	}
	return nodes
}

// nodesOn returns how many nodes use the volume of a mount.
func (o stopOrder) nodesOn(m procfs.Mount) int {
	for _, r := range o {
		if r.device == m.Device {
			return r.nodes
		}
	}
	return unknownNodes
}

// leastShared returns the mounts that may be unmounted next. Both lists are in the order in which the mounts were made.
func (o stopOrder) leastShared(mounts []procfs.Mount) []procfs.Mount {
	var least []procfs.Mount
	for i, m := range mounts {
		if o.waitsForInnerMount(m, mounts[i+1:]) {
			continue
		}
		switch {
		case len(least) == 0 || o.nodesOn(m) < o.nodesOn(least[0]):
			least = []procfs.Mount{m}
		case o.nodesOn(m) == o.nodesOn(least[0]):
			least = append(least, m)
		}
	}
	return least
}

// waitsForInnerMount reports whether one of the later mounts is inside m, and has another number of nodes. The kernel
// does not unmount m before that one, even if that one is more widely shared. An inner mount with the same number of nodes
// needs no such rule, because the latest of equal mounts goes first.
func (o stopOrder) waitsForInnerMount(m procfs.Mount, later []procfs.Mount) bool {
	for _, other := range later {
		isInside := other.Namespace == m.Namespace && procfs.Within(other.Target, m.Target)
		if isInside && o.nodesOn(other) != o.nodesOn(m) {
			return true
		}
	}
	return false
}

// regionsBefore returns the regions that must stop before next is unmounted. They have fewer nodes than next, and none of
// the mounts is on their device. No unmount stops such a region, so it would otherwise outlive the more widely shared one.
func (o stopOrder) regionsBefore(next procfs.Mount, mounts []procfs.Mount) (regions []string) {
	for _, r := range o {
		isMounted := slices.ContainsFunc(mounts, func(m procfs.Mount) bool { return m.Device == r.device })
		if r.nodes < o.nodesOn(next) && !isMounted {
			regions = append(regions, r.name)
		}
	}
	return regions
}

// sort puts regions into this order.
func (o stopOrder) sort(regions []cluster.Region) {
	position := func(region cluster.Region) int {
		return slices.IndexFunc(o, func(r rankedRegion) bool { return r.name == region.Name })
	}
	slices.SortStableFunc(regions, func(a, b cluster.Region) int { return cmp.Compare(position(a), position(b)) })
}
