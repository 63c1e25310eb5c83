// SPDX-License-Identifier: Apache-2.0

package host

import (
	"slices"
	"strconv"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// Regions returns the running regions of a cluster, with the names of their devices as sysfs writes them: cciss!c0d0.
func Regions(c *cluster.Cluster) (running []cluster.Region) {
	for _, r := range c.Regions {
		if r.Device != "" {
			running = append(running, cluster.Region{Name: r.Name, Device: strings.ReplaceAll(r.Device, "/", "!")})
		}
	}
	return running
}

// Numbers returns the numbers of a cluster's nodes.
func Numbers(c *cluster.Cluster) (all []int) {
	for _, n := range c.Nodes {
		all = append(all, n.Number)
	}
	return all
}

// Names returns the names of some nodes. See [Name].
func Names(c *cluster.Cluster, nodes []int) []string {
	names := []string{}
	for _, n := range nodes {
		names = append(names, Name(c, n))
	}
	return names
}

// Name returns the name of a node, or its number if the cluster does not have it. c may be nil.
func Name(c *cluster.Cluster, number int) string {
	if c != nil {
		if i := slices.Index(Numbers(c), number); i >= 0 {
			return c.Nodes[i].Name
		}
	}
	return strconv.Itoa(number)
}
