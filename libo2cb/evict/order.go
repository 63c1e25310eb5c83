// SPDX-License-Identifier: Apache-2.0

package evict

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/internal/blockdev"
	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/internal/procfs"
	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// A stopOrder lists the local regions by how many nodes use them, the fewest first.
//
// Run can fail or be interrupted after any step. If it had stopped the shared regions and left a private one, a program
// could form its lock domain alone, and take the locks that other nodes hold. So the shared regions stop last.
type stopOrder []rankedRegion

type rankedRegion struct {
	name   string
	device string // its number, such as "8:1"
	nodes  int    // that use it, or unknownNodes
}

// unknownNodes puts a region last, because it may be shared with all nodes.
const unknownNodes = math.MaxInt

// readTimeout limits the time for reading all regions.
const readTimeout = 5 * time.Second

// readStopOrder returns nil if the order does not matter.
func (e *evictor) readStopOrder(ctx context.Context) (stopOrder, error) {
	have, err := e.Cluster.Running()
	if err != nil || have == nil || have.Mode() == cluster.GlobalHeartbeat || len(have.Regions) < 2 {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	beats := make(map[string][]volume.Slot)
	for _, r := range have.Regions {
		if slots, err := patience.Until(ctx, func() ([]volume.Slot, error) { return readBeats(e.Root, r) }); err == nil {
			beats[r.Name] = slots
		}
	}
	var order stopOrder
	for _, r := range have.Regions {
		device := blockdev.ByName(e.Root, r.Device).Number()
		order = append(order, rankedRegion{name: r.Name, device: device, nodes: countNodes(beats, r.Name)})
	}
	slices.SortStableFunc(order, func(a, b rankedRegion) int { return cmp.Compare(a.nodes, b.nodes) })
	return order, nil
}

// readBeats returns the heartbeats of a region that their nodes have not stopped.
func readBeats(root string, r cluster.Region) ([]volume.Slot, error) {
	device, err := beat.DevicePath(root, r.Device)
	if err != nil {
		return nil, err
	}
	blocks, err := beat.OpenBlocks(device, r.Name)
	if err != nil {
		return nil, err
	}
	defer blocks.Close()
	slots, err := blocks.Read()
	return slices.DeleteFunc(slots, func(s volume.Slot) bool { return !s.Valid || s.Generation == 0 }), err
}

// maxLag is how many seconds a node's current heartbeats on two disks can differ, including the time for reading them.
const maxLag = 15

// countNodes returns how many nodes use a region. beats has the heartbeats of each region that could be read.
//
// A crash leaves a heartbeat behind. It does not count if its node has written a later one to another region.
// Both times are from that node's clock.
func countNodes(beats map[string][]volume.Slot, region string) int {
	slots, known := beats[region]
	if !known {
		return unknownNodes
	}
	latest := make(map[int]uint64) // by the number of the node
	for _, all := range beats {
		for _, s := range all {
			latest[s.Number] = max(latest[s.Number], s.Sequence)
		}
	}
	nodes := 0
	for _, s := range slots {
		if s.Sequence+maxLag >= latest[s.Number] {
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

// leastShared returns the mounts that may be unmounted next. A mount that has a more widely shared one inside it must wait.
func (o stopOrder) leastShared(mounts []procfs.Mount) []procfs.Mount {
	var least []procfs.Mount
	for i, m := range mounts {
		mustWait := slices.ContainsFunc(mounts[i+1:], func(later procfs.Mount) bool {
			return later.Namespace == m.Namespace && procfs.Within(later.Target, m.Target) && o.nodesOn(later) != o.nodesOn(m)
		})
		switch {
		case mustWait:
		case len(least) == 0 || o.nodesOn(m) < o.nodesOn(least[0]):
			least = []procfs.Mount{m}
		case o.nodesOn(m) == o.nodesOn(least[0]):
			least = append(least, m)
		}
	}
	return least
}

// before returns the regions without a mount that must stop before next is unmounted.
func (o stopOrder) before(next procfs.Mount, mounts []procfs.Mount) (regions []string) {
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
