// SPDX-License-Identifier: Apache-2.0

package member

import (
	"slices"

	"github.com/o2cb-go/o2cb/internal/debugfs"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
)

// liveNodes maps the name of a heartbeat region to the numbers of the nodes that are alive in it.
type liveNodes map[string][]int

// readLiveNodes asks the kernel. It finds no node without debugfs, and does not ask about an only region.
func (m *Member) readLiveNodes(c *cluster.Cluster) liveNodes {
	if len(c.Regions) < 2 {
		return nil
	}
	mount, _ := stack.New("/", m.Log).DebugFS()
	live := liveNodes{}
	for _, r := range c.Regions {
		live[r.Name] = debugfs.Nodes(mount, "o2hb/"+r.Name+"/livenodes")
	}
	return live
}

// private returns the regions in which only this node is alive, such as that of a backup's snapshot.
//
// It returns none unless all nodes are alive in one of the used regions. An absent node may return to any region,
// and must find this node there.
func (live liveNodes) private(c *cluster.Cluster, used []string) (regions []string) {
	hasAllNodes := func(region string) bool {
		return !slices.ContainsFunc(c.Nodes, func(n cluster.Node) bool { return !slices.Contains(live[region], n.Number) })
	}
	common := slices.IndexFunc(used, hasAllNodes)
	local := c.Local()
	if common < 0 || local == nil {
		return nil
	}
	for _, r := range c.Regions {
		if r.Name != used[common] && slices.Equal(live[r.Name], []int{local.Number}) {
			regions = append(regions, r.Name)
		}
	}
	return regions
}
