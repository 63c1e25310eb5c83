// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"slices"
	"strconv"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/libo2cb/internal/o2net"
)

const (
	joinTime           = 30 * time.Second // from the start of this node's heartbeat until o2cb-fence knows the established nodes
	keepaliveTolerance = 5 * time.Second  // how late a keepalive message may be
)

// addServiceView adds what o2cb-fence has seen. In a single reading of the kernel's state, a node that is
// joining or has just lost power looks like one behind a firewall.
func (m *Manager) addServiceView(st *Status, have *cluster.Cluster) {
	c, service := st.Cluster, st.Fencing
	// This node has just joined if all its heartbeat threads are new or not yet started.
	hasJustJoined := len(c.Regions) > 0
	for i := range c.Regions {
		r := &c.Regions[i]
		if service.Running {
			r.Late, r.serviceRoot = service.Late[r.Name], m.root
		}
		hasJustJoined = hasJustJoined && (r.PID == 0 || m.startedRecently(r.PID))
	}
	if len(c.Regions) > 0 && !procfs.New(m.root).HasHostPIDs() { // the PIDs of the threads mean nothing here
		hasJustJoined = service.Running && service.Beating == nil
	}
	// silences has, by node number, how long each connection has been silent.
	var silences map[int]time.Duration
	if len(service.Overdue) > 0 && m.root == "/" {
		silences, _ = o2net.Silences(have) // without them, the retransmissions show the silence a little later
	}
	for i := range c.Nodes {
		n := &c.Nodes[i]
		// Beating is nil until the service has seen this node's own heartbeats for some seconds.
		isNew := service.Beating != nil && !slices.Contains(service.Established, n.Number)
		n.Joining = n.closed && (hasJustJoined || isNew)
		if silences[n.Number] > time.Duration(c.Timing.KeepaliveDelayMS)*time.Millisecond+keepaliveTolerance {
			n.Connected = new(false)
		}
	}
}

// startedRecently reports whether a heartbeat thread has run for less than joinTime.
func (m *Manager) startedRecently(pid int) bool {
	const tick = 10 * time.Millisecond // USER_HZ
	stat, err := procfs.ReadStat(procfs.New(m.root).Process(pid))
	if err != nil {
		return false
	}
	ticks, err := strconv.ParseInt(stat.Start, 10, 64)
	return err == nil && procfs.SinceBoot()-time.Duration(ticks)*tick < joinTime
}

// IsLate reports whether the heartbeat of a node is overdue on a disk, while the node does not count as dead yet.
func (s Status) IsLate(n NodeStatus) bool {
	isLateIn := func(r RegionStatus) bool { return slices.Contains(r.Late, n.Number) }
	return slices.Contains(s.Fencing.Overdue, n.Number) ||
		s.Cluster != nil && slices.ContainsFunc(s.Cluster.Regions, isLateIn)
}

// SilentNodes returns the names of the other nodes that neither write heartbeats nor answer on the network. That is no
// proof of their death, so use it only for reports.
func (s Status) SilentNodes() (names []string) {
	if s.Cluster == nil || len(s.Cluster.Regions) == 0 { // a node without a heartbeat sees no other
		return nil
	}
	var beating []int
	for _, nodes := range s.Fencing.Beating {
		beating = append(beating, nodes...)
	}
	for _, n := range s.Cluster.Nodes {
		isFenced := slices.ContainsFunc(s.Fencing.Fenced, func(e fence.Event) bool { return e.Node == n.Name })
		hasStopped := s.IsLate(n) || n.Live != nil && !*n.Live
		// If the service reports on every region, its list of writers replaces the kernel's view.
		if len(s.Fencing.Beating) == len(s.Cluster.Regions) {
			hasStopped = !slices.Contains(beating, n.Number)
		}
		isUnconnected := n.Connected != nil && !*n.Connected
		isSilent := hasStopped && isUnconnected
		if isFenced || slices.Contains(s.Fencing.Suspects, n.Name) || isSilent {
			names = append(names, n.Name)
		}
	}
	return names
}
