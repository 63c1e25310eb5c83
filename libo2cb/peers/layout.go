// SPDX-License-Identifier: Apache-2.0

package peers

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// Digest is a hash of part of a configuration. It detects accidental differences, and does not
// resist an attacker. The zero Digest means that the part is unknown.
type Digest [6]byte

// String returns the digest as 12 hexadecimal digits.
func (d Digest) String() string { return hex.EncodeToString(d[:]) }

// Layout summarizes the nodes and heartbeat regions of a cluster. Each part has its own field, so
// that a comparison can show which part differs.
type Layout struct {
	Name    string // the cluster's name, truncated to 16 bytes
	Mode    cluster.HeartbeatMode
	Nodes   Digest
	Regions Digest // the global heartbeat regions; the digest of an empty list in local mode
	// The numbers of nodes and regions, from 0 to 255.
	NodeCount, RegionCount int
}

// LayoutOf returns the layout of a cluster. It ignores the order of nodes and regions, the case of
// their names, and the dashes in a UUID.
func LayoutOf(c *cluster.Cluster) Layout {
	l := Layout{Name: c.Name[:min(len(c.Name), cluster.MaxClusterName)], Mode: c.Mode()}
	nodes := slices.Clone(c.Nodes)
	slices.SortStableFunc(nodes, func(a, b cluster.Node) int { return cmp.Compare(a.Number, b.Number) })
	lines := make([]string, len(nodes))
	for i, n := range nodes {
		lines[i] = fmt.Sprintf("%d %s %s %d", n.Number, strings.ToLower(n.Name), n.Address, n.Port)
	}
	l.Nodes, l.NodeCount = digest(lines), clampToByte(len(lines))

	var regions []string
	if l.Mode == cluster.GlobalHeartbeat { // in local mode the regions depend on what is mounted
		for _, r := range c.Regions {
			regions = append(regions, strings.ToUpper(strings.ReplaceAll(r.Name, "-", "")))
		}
		slices.Sort(regions)
	}
	l.Regions, l.RegionCount = digest(regions), clampToByte(len(regions))
	return l
}

// clampToByte limits a count to the range of its field in the record.
func clampToByte(n int) int { return min(n, 255) }

// Digest returns one digest of all parts, never zero.
func (l Layout) Digest() Digest {
	return digest([]string{l.Name, string(l.Mode), l.Nodes.String(), l.Regions.String()})
}

// Describe returns the value of SettingNodes, SettingRegions or SettingMode as text.
func (l Layout) Describe(setting string) string {
	switch setting {
	case SettingNodes:
		return describeList(l.NodeCount, "node", l.Nodes)
	case SettingRegions:
		return describeList(l.RegionCount, "region", l.Regions)
	case SettingMode:
		return string(l.Mode)
	}
	return ""
}

// digest returns the digest of some lines, never zero.
func digest(lines []string) Digest {
	h := sha256.New()
	for _, line := range lines {
		// The length prefix makes the line boundaries unambiguous. Writing to a hash cannot fail.
		_, _ = fmt.Fprintf(h, "%d %s", len(line), line)
	}
	var d Digest
	copy(d[:], h.Sum(nil))
	if d == (Digest{}) {
		d[0] = 1
	}
	return d
}

// describeList describes a list by its length and its digest.
func describeList(n int, noun string, d Digest) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s (%s)", n, noun, d)
}
