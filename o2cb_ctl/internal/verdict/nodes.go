// SPDX-License-Identifier: Apache-2.0

package verdict

import (
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
)

// Node is a node of the cluster.
type Node struct {
	Name    string   `json:"name"`
	State   string   `json:"state"` // up, late, unreachable, suspected, no heartbeat, fenced or not known
	Drained bool     `json:"drained,omitempty"`
	Volumes []string `json:"volumes"` // the mount points of its OCFS2 volumes; null if they are not known
	// Fencing lists what stops its writes once it is declared dead: disk (storage fencing) and device (a fence
	// device). If it is empty, the cluster relies on the node to reset itself.
	Fencing []string `json:"fencing"`
	// Failover lists how this node would take over from it now, the fastest way first. It is missing for this node,
	// and for a node that is fenced or has no heartbeat.
	Failover []Failover `json:"failover,omitempty"`
}

// The states of a node.
const (
	up          = "up"
	late        = "late"        // its heartbeat is overdue
	unreachable = "unreachable" // it counts as alive, but does not answer on the network
	suspected   = "suspected"   // it is silent on the disks and on the network
	noHeartbeat = "no heartbeat"
	fenced      = "fenced"
	unknown     = "not known"
)

// String returns the state for people.
func (n Node) String() string {
	if n.Drained {
		return n.State + ", drained"
	}
	return n.State
}

// isLost reports whether the kernel or the fence service has a reason why the node takes no part in the cluster.
func (n Node) isLost() bool { return n.State != up && n.State != unknown }

func (f facts) nodes() []Node {
	all := []Node{}
	if !f.status.Online {
		return all
	}
	for _, n := range f.status.Cluster.Nodes {
		node := Node{Name: n.Name, State: f.nodeState(n), Fencing: f.fencing(n)}
		if r := f.clinit.report; r != nil && r.Cluster != nil {
			node.Drained = slices.Contains(r.Cluster.Drained, n.Name)
		}
		if node.State == up {
			node.Volumes = f.volumes(n)
		}
		all = append(all, node)
	}
	f.addFailovers(all)
	return all
}

// nodeState returns the state of a node. The first matching case wins, so a fence or a suspicion of o2cb-fence
// outranks what the kernel reports. n.Live and n.Connected are nil if they are not known.
func (f facts) nodeState(n libo2cb.NodeStatus) string {
	regions, service := f.status.Cluster.Regions, f.status.Fencing
	switch {
	case n.Local:
		return up
	case slices.ContainsFunc(service.Fenced, func(e fence.Event) bool { return e.Node == n.Name }):
		return fenced
	case slices.Contains(service.Suspects, n.Name):
		return suspected
	case len(regions) == 0: // a node without a heartbeat sees no other
		return unknown
	case n.Live != nil && !*n.Live:
		return noHeartbeat
	// A late node that is also silent is reported as late, even if it has lost its connection too.
	case f.status.IsLate(n) && slices.Contains(f.status.SilentNodes(), n.Name):
		return late
	case n.Live != nil && n.Connected != nil && !*n.Connected:
		return unreachable
	case slices.Contains(service.Overdue, n.Number):
		return late
	case n.Connected != nil && *n.Connected:
		return up
	// The node is late, and is not known to be connected.
	case f.status.IsLate(n):
		return late
	}
	return unknown
}

// volumes returns what a node that is up has mounted, or nil if that is unknown. Without a report from its
// clinit, a heartbeat on one of this node's volumes shows that the node has mounted it too.
func (f facts) volumes(n libo2cb.NodeStatus) []string {
	if r := f.clinit.report; r != nil && r.Cluster != nil && slices.Contains(r.Cluster.Here, n.Name) {
		isThisNode := func(o clinit.NodeReport) bool { return o.Name == n.Name }
		if i := slices.IndexFunc(r.Nodes, isThisNode); i >= 0 && r.Nodes[i].Volumes != nil {
			return r.Nodes[i].Volumes
		}
	}
	c, mounted := f.status.Cluster, []string{}
	for _, v := range f.status.Volumes {
		beats := func(r libo2cb.RegionStatus) bool {
			return r.Device == f.devices[v.Target] && slices.Contains(r.Beating, n.Number)
		}
		usesVolume := n.Local || c.HeartbeatMode == cluster.LocalHeartbeat && slices.ContainsFunc(c.Regions, beats)
		if v.State != libo2cb.VolumeNotMounted && usesVolume {
			mounted = append(mounted, v.Target)
		}
	}
	if !n.Local && len(mounted) == 0 {
		return nil
	}
	return mounted
}

// fencing returns the value of Node.Fencing. "disk" requires that storage fencing protects every disk.
func (f facts) fencing(n libo2cb.NodeStatus) []string {
	service, methods := f.status.Fencing, []string{}
	isUnprotected := func(d fence.Disk) bool { return d.State != fence.Protected }
	if len(service.Disks) > 0 && !slices.ContainsFunc(service.Disks, isUnprotected) {
		methods = append(methods, "disk")
	}
	canFenceNode := func(d fence.Device) bool { return d.Node == n.Name && d.State != fence.DeviceFailed }
	if n.Local && f.hasFenceDevice || slices.ContainsFunc(service.Devices, canFenceNode) {
		methods = append(methods, "device")
	}
	return methods
}
