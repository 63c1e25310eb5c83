// SPDX-License-Identifier: Apache-2.0

package member

import (
	"slices"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// A heartbeat region is shared if another node has been seen alive in it, and otherwise private. The daemon keeps
// shared regions running, and must let private ones stop (heartbeat.go).

// liveNodes maps the name of a heartbeat region to the numbers of the nodes that are alive in it.
type liveNodes map[string][]int

// readLiveNodes asks the kernel which nodes are alive in each region. It finds no node without debugfs. It returns nil
// if there are fewer than two regions.
func (m *Member) readLiveNodes(c *cluster.Cluster) liveNodes {
	if len(c.Regions) < 2 {
		return nil
	}
	return m.kernel.liveNodes(c)
}

// shared returns the running regions in which another node is alive, or that were shared before. A node leaves its regions
// one after the other, so a single reading can make a shared region look private.
func (live liveNodes) shared(c *cluster.Cluster, before []string) (regions []string) {
	local := c.Local()
	isPeer := func(number int) bool { return local == nil || number != local.Number }
	for _, r := range c.Regions {
		if slices.Contains(before, r.Name) || slices.ContainsFunc(live[r.Name], isPeer) {
			regions = append(regions, r.Name)
		}
	}
	return regions
}

// private returns the regions that were never shared, such as that of a backup's snapshot.
//
// It returns none unless all nodes are alive in one of the used regions. An absent node may return to any region,
// and must find this node there.
func (live liveNodes) private(c *cluster.Cluster, used, shared []string) (regions []string) {
	hasAllNodes := func(region string) bool {
		return !slices.ContainsFunc(c.Nodes, func(n cluster.Node) bool { return !slices.Contains(live[region], n.Number) })
	}
	common := slices.IndexFunc(used, hasAllNodes)
	if common < 0 {
		return nil
	}
	for _, r := range c.Regions {
		unreadable := len(live[r.Name]) == 0 && slices.Contains(used, r.Name) // only a starting region has no live node
		if r.Name != used[common] && !slices.Contains(shared, r.Name) && !unreadable {
			regions = append(regions, r.Name)
		}
	}
	return regions
}
