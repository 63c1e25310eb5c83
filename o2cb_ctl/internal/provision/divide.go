// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// configured returns a node's file, and the desired cluster in it. The cluster is nil if the file lacks it.
func (c *convergence) configured(n *node) (*conf.File, *cluster.Cluster) {
	file, _ := conf.Parse(clusterFile, []byte(n.facts.Cluster))
	return file, file.Cluster(c.r.cluster)
}

// reference returns the node whose file says who the members are, or nil for a new cluster. A removed node keeps its
// old file, so running nodes come first. After an interrupted addition, the longest file is the newest.
func (c *convergence) reference() (best *node) {
	var most []int
	for _, n := range c.nodes {
		_, own := c.configured(n)
		if own == nil {
			continue
		}
		rank := []int{0, len(own.Nodes)}
		if slices.Contains(n.facts.Online, c.r.cluster) {
			rank[0] = 2
		} else if n.facts.Boots == c.r.cluster {
			rank[0] = 1
		}
		if slices.Compare(rank, most) > 0 {
			best, most = n, rank
		}
	}
	return best
}

// divide gives the nodes of an existing cluster their numbers, and separates the members from the nodes to add.
func (c *convergence) divide(found *problems) (m *members, added []*node) {
	m = &members{own: c.reference()}
	if m.own == nil {
		return m, nil
	}
	var existing *cluster.Cluster
	m.file, existing = c.configured(m.own)
	all := slices.Concat(c.nodes, c.r.absent)
	for _, n := range all {
		n.number = -1
	}
	isUnknown := func(n *node) bool {
		return !slices.ContainsFunc(existing.Nodes, func(member cluster.Node) bool { return strings.EqualFold(member.Name, n.name) })
	}
	for _, member := range existing.Nodes {
		i := find(all, member.Name)
		// The caller may know an absent node only by another name. That is harmless, because nothing changes without it.
		if at := slices.IndexFunc(c.r.absent, isUnknown); i < 0 && at >= 0 {
			i = len(c.nodes) + at
			all[i].name, all[i].address = member.Name, member.Address
		}
		if i < 0 {
			found.add(member.Name, "is in the cluster "+c.r.cluster+", but not in the list of nodes",
				"add it to the list; or, to remove it, type on another node: o2cb_ctl node remove "+member.Name)
			continue
		}
		n := all[i]
		if n.address.IsValid() && n.address != member.Address {
			found.add(n.name, fmt.Sprintf("has the address %s in the cluster, not %s", member.Address, n.address), "use that address, or remove the node and add it again")
		}
		n.number, n.address = member.Number, member.Address
	}
	for _, n := range c.r.absent {
		n.facts.Online = []string{c.r.cluster} // so its heartbeats are expected
	}
	var offline []*node
	unlisted := false
	for _, n := range c.nodes {
		_, own := c.configured(n)
		online := slices.Contains(n.facts.Online, c.r.cluster)
		switch {
		case n.number < 0:
			n.number, unlisted = freeNumber(all), true
			added = append(added, n)
		case own == nil && !online: // it was installed again, or its addition was interrupted
			added = append(added, n)
		case !online:
			offline = append(offline, n)
		default:
			m.all = append(m.all, n)
		}
	}
	byNumber := func(a, b *node) int { return cmp.Compare(a.number, b.number) }
	slices.SortFunc(m.all, byNumber)
	c.nodes = slices.Concat(m.all, offline, added) // the first node's files and settings are the model for the others
	if slices.Contains(added, m.own) {
		found.add(m.own.name, "its /etc/ocfs2/cluster.conf has other nodes: "+names(existing.Nodes), "correct the file, or remove it if nothing uses it")
	}
	if len(offline) == 0 {
		return m, added
	}
	if unlisted {
		for _, n := range offline {
			found.add(n.name, "is offline, and a node can be added only while all members run", "type there: o2cb_ctl service start")
		}
	}
	return m, nil
}
