// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// Read returns the kernel's cluster with its timing, or nil if there is none.
func Read(k Reader) (*cluster.Cluster, error) { return readWith(k, k.Cluster) }

// readWith is Read with another way to read the cluster.
func readWith(k Reader, read func(name string) (*cluster.Cluster, error)) (*cluster.Cluster, error) {
	names, err := k.Clusters()
	if err != nil || len(names) == 0 {
		return nil, err
	}
	c, err := read(names[0])
	if err != nil {
		return nil, err
	}
	c.Timing, err = k.Timing(names[0])
	return c, err
}

// outline returns c with only the names of its nodes.
func outline(c *cluster.Cluster) *cluster.Cluster {
	if c == nil {
		return nil
	}
	named := *c
	named.Nodes = make([]cluster.Node, len(c.Nodes))
	for i, n := range c.Nodes {
		named.Nodes[i].Name = n.Name
	}
	return &named
}

// compare returns nil if the kernel's cluster is equal to want. Otherwise it returns mismatch, with
// both clusters.
func compare(
	k Reader,
	read func(name string) (*cluster.Cluster, error),
	want *cluster.Cluster,
	same func(actual, want *cluster.Cluster) bool,
	mismatch error,
) error {
	actual, err := readWith(k, read)
	if err != nil {
		return fmt.Errorf("reading the cluster back: %w", err)
	}
	if !same(actual, want) {
		return fmt.Errorf("%w: it has %s, not %s", mismatch, describe(actual), describe(want))
	}
	return nil
}

// equal returns the function that compares clusters for p. Regions can start or
// stop at any time, so they count only if p changes them or removes the
// cluster.
func (p *Plan) equal() func(actual, want *cluster.Cluster) bool {
	touchesRegions := slices.ContainsFunc(p.Steps, func(s Step) bool {
		return s.Kind == StartRegions || s.Kind == StopRegions
	})
	if p.Want == nil || touchesRegions {
		return equalWithRegions
	}
	return equalButRegions
}

// Equal reports whether two clusters are the same to the kernel. It ignores the order of nodes and
// regions, and settings that want leaves unset. It compares regions only in global mode, because in
// local mode they come and go with mounts.
func Equal(actual, want *cluster.Cluster) bool {
	if want != nil && want.Mode() != cluster.GlobalHeartbeat {
		return equalButRegions(actual, want)
	}
	return equalWithRegions(actual, want)
}

func equalWithRegions(actual, want *cluster.Cluster) bool {
	return equalButRegions(actual, want) &&
		(actual == nil || slices.Equal(cluster.RegionNames(actual.Regions), cluster.RegionNames(want.Regions)))
}

// equalButRegions compares the name, the mode, the nodes, and the timing
// settings that want specifies. A nil cluster is equal only to nil.
func equalButRegions(actual, want *cluster.Cluster) bool {
	if actual == nil || want == nil {
		return actual == want
	}
	if actual.Name != want.Name || actual.Mode() != want.Mode() {
		return false
	}
	sameTiming := want.Timing.Or(actual.Timing) == actual.Timing
	return sameTiming && len(actual.Nodes) == len(want.Nodes) && len(without(actual.Nodes, want.Nodes)) == 0
}

// describe prints a cluster in one line.
func describe(c *cluster.Cluster) string {
	if c == nil {
		return "no cluster"
	}
	parts := []string{fmt.Sprintf("cluster %s (%s heartbeat)", c.Name, c.Mode())}
	if timing := timingText(c.Timing, cluster.Timing{}); timing != "" {
		parts = append(parts, timing)
	}
	for _, n := range c.Nodes {
		parts = append(parts, nodeText(&n))
	}
	for _, name := range cluster.RegionNames(c.Regions) {
		parts = append(parts, "region "+name)
	}
	return strings.Join(parts, "; ")
}
