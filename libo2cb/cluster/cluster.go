// SPDX-License-Identifier: Apache-2.0

// Package cluster is the model of an O2CB cluster, and the rules that make one valid. Both
// /etc/ocfs2/cluster.conf and the kernel's node manager are read into this model, so that the
// two can be compared.
//
// A [Violation] is a broken rule, and a [Finding] is a violation with its
// position in a file. Each has a fix, which is stored in the field Mend. The C
// tools are the programs of ocfs2-tools, which this project replaces, and the
// original README is their README.O2CB. An error is permissible if both the C
// tools and the kernel tolerate it. A stanza is one section of cluster.conf.
//
// The package does no input or output, and imports nothing of this project.
// Package conf reads text into the model, and package configfs reads the
// running kernel.
//
// Do not use it for clusters of other stacks. With pcmk or cman, only corosync knows the members.
package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Cluster is one O2CB cluster: its members and its heartbeat.
//
// The zero value is a nameless cluster without nodes; it breaks several rules.
type Cluster struct {
	Name          string        `json:"name"`
	HeartbeatMode HeartbeatMode `json:"heartbeat_mode"` // LocalHeartbeat when empty
	Nodes         []Node        `json:"nodes"`          // in the order of the file, or sorted by number if read from the kernel
	Regions       []Region      `json:"regions"`        // in a file, the global heartbeat regions; from the kernel, all running regions
	// Timing is not in the file but in the settings of the init script.
	Timing Timing `json:"timing,omitzero"`
}

// Node is a member of a cluster.
type Node struct {
	Name    string     `json:"name"`
	Number  int        `json:"number"`  // 0..MaxNodeNumber, unique in the cluster
	Address netip.Addr `json:"address"` // IPv4, unique in the cluster
	Port    int        `json:"port"`    // TCP, MinPort..MaxPort

	// Local marks this machine's node. The kernel stores it in the attribute "local". A file does
	// not store it, so the host name decides (see Cluster.LocalNode).
	Local bool `json:"local"`
}

// Region is one heartbeat region: an area of a shared disk in which every node
// owns a block that it writes every two seconds.
type Region struct {
	// Name is the volume's UUID, 32 upper-case hexadecimal digits.
	Name string `json:"name"`
	// Device is the kernel's short name of the block device ("sda1"). It is known only for a running region.
	Device string `json:"device,omitempty"`
}

// HeartbeatMode determines where nodes write their heartbeats.
type HeartbeatMode string

// The two modes of the attribute heartbeat_mode. With LocalHeartbeat every
// mounted volume carries its own region; with GlobalHeartbeat the regions of
// the cluster are started before any mount and serve all volumes.
//
// o2hb_heartbeat_mode_desc in fs/ocfs2/cluster/heartbeat.c.
const (
	LocalHeartbeat  HeartbeatMode = "local"
	GlobalHeartbeat HeartbeatMode = "global"
)

// Mode returns the heartbeat mode with the default filled in.
func (c *Cluster) Mode() HeartbeatMode {
	return cmp.Or(c.HeartbeatMode, LocalHeartbeat)
}

// Clone returns a copy of c that shares no memory with it. It returns nil if c is nil.
func (c *Cluster) Clone() *Cluster {
	if c == nil {
		return nil
	}
	clone := *c
	clone.Nodes, clone.Regions = slices.Clone(c.Nodes), slices.Clone(c.Regions)
	return &clone
}

// Node returns the node called name, or nil. The pointer is into c.Nodes.
func (c *Cluster) Node(name string) *Node {
	for i := range c.Nodes {
		if c.Nodes[i].Name == name {
			return &c.Nodes[i]
		}
	}
	return nil
}

// Region returns the heartbeat region called name, or nil. The pointer is into c.Regions.
func (c *Cluster) Region(name string) *Region {
	for i := range c.Regions {
		if c.Regions[i].Name == name {
			return &c.Regions[i]
		}
	}
	return nil
}

// RegionNames returns the names of regions, sorted.
func RegionNames(regions []Region) []string {
	var names []string
	for _, r := range regions {
		names = append(names, r.Name)
	}
	slices.Sort(names)
	return names
}

// WithRegions returns a copy of regions with a new region for each name that is missing from it.
func WithRegions(regions []Region, names []string) []Region {
	all := slices.Clone(regions)
	for _, name := range names {
		if !slices.ContainsFunc(all, func(r Region) bool { return r.Name == name }) {
			all = append(all, Region{Name: name})
		}
	}
	return all
}

// WithoutRegions returns the regions that are not listed in names. The result is never nil.
func WithoutRegions(regions []Region, names []string) []Region {
	rest := []Region{}
	for _, r := range regions {
		if !slices.Contains(names, r.Name) {
			rest = append(rest, r)
		}
	}
	return rest
}

// Area is the location of a heartbeat region on its device. Node n owns the block StartBlock+n.
//
// The fields are the attributes of a region in configfs (o2hb_region in
// fs/ocfs2/cluster/heartbeat.c).
type Area struct {
	BlockBytes int    `json:"block_bytes"` // the device's logical sector size: 512, 1024, 2048 or 4096
	StartBlock uint64 `json:"start_block"` // in units of BlockBytes; the kernel refuses 0
	Blocks     int    `json:"blocks"`      // 1..MaxNodes
}

// Reasons why the local node cannot be determined. A *LocalNodeError wraps them.
var (
	// ErrNoLocalNode means that no node's name matches the host name.
	ErrNoLocalNode = errors.New("no node of the cluster matches this machine's host name")
	// ErrTwoLocalNodes means that several nodes' names match the host name.
	ErrTwoLocalNodes = errors.New("several nodes of the cluster match this machine's host name")
)

// LocalNodeError reports why the local node of a cluster cannot be determined. It wraps
// ErrNoLocalNode or ErrTwoLocalNodes.
type LocalNodeError struct {
	Cluster  string
	Hostname string
	Nodes    []string // the matching nodes, or all nodes if none matches
	Err      error
}

// Error returns one line that names the host and the nodes and ends with what to do.
func (e *LocalNodeError) Error() string {
	const most = 10
	names := make([]string, 0, most+1)
	for i, n := range e.Nodes {
		if i == most {
			names = append(names, fmt.Sprintf("and %d more", len(e.Nodes)-most))
			break
		}
		names = append(names, fmt.Sprintf("%q", shorten(n)))
	}
	if len(names) == 0 {
		names = append(names, "none")
	}
	return fmt.Sprintf("cluster %q: %v, %q (nodes: %s): name the local one with --local-node NODE or O2CB_NODE=NODE",
		shorten(e.Cluster), e.Err, shorten(e.Hostname), strings.Join(names, ", "))
}

// Unwrap returns ErrNoLocalNode or ErrTwoLocalNodes.
func (e *LocalNodeError) Unwrap() error { return e.Err }

// LocalNode returns the node that matches a host name. The pointer is into c.Nodes. It fails with a
// *LocalNodeError unless exactly one node matches.
//
// As in the C tools, a node matches if the host name is its name, optionally followed by a '.' and
// more text. Case is ignored. So node7 matches the host node7.example.com.
func (c *Cluster) LocalNode(hostname string) (*Node, error) {
	var local *Node
	var matching []string
	for i := range c.Nodes {
		if matchesHost(c.Nodes[i].Name, hostname) {
			local = &c.Nodes[i]
			matching = append(matching, local.Name)
		}
	}
	switch len(matching) {
	case 1:
		return local, nil
	case 0:
		all := make([]string, 0, len(c.Nodes))
		for _, n := range c.Nodes {
			all = append(all, n.Name)
		}
		return nil, &LocalNodeError{Cluster: c.Name, Hostname: hostname, Nodes: all, Err: ErrNoLocalNode}
	}
	return nil, &LocalNodeError{Cluster: c.Name, Hostname: hostname, Nodes: matching, Err: ErrTwoLocalNodes}
}

// matchesHost compares as strncasecmp(3) does in the C locale: only ASCII has cases.
func matchesHost(node, hostname string) bool {
	if node == "" || len(hostname) < len(node) {
		return false
	}
	for i := range len(node) {
		if lower(node[i]) != lower(hostname[i]) {
			return false
		}
	}
	return len(hostname) == len(node) || hostname[len(node)] == '.'
}

func lower(c byte) byte {
	if c >= 'A' && c <= 'Z' {
		return c + 'a' - 'A'
	}
	return c
}

// Local returns the node that is marked Local, or nil. The pointer is into c.Nodes.
func (c *Cluster) Local() *Node {
	for i := range c.Nodes {
		if c.Nodes[i].Local {
			return &c.Nodes[i]
		}
	}
	return nil
}
