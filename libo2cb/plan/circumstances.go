// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"slices"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// Need says what a step with the label [NeedsOffline] waits for.
type Need string

// The values of Need.
const (
	ClusterOffline Need = "cluster-offline" // on this node
	PeerDown       Need = "peer-down"       // the affected node is alive
	Unmount        Need = "unmount"         // volumes are mounted, or lock domains joined
)

// Circumstances are the conditions outside the cluster's configuration that the kernel checks
// before a step. A nil function means unknown, and changes no label.
type Circumstances struct {
	// Connected reports whether a node is alive and connected to this one.
	Connected func(n cluster.Node) bool
	// Used reports whether a volume is mounted or a lock domain is joined. It is called only if the
	// plan stops regions.
	Used func() bool
}

// pinnedRegions is how many regions the kernel keeps while the cluster is in use: O2HB_PIN_CUT_OFF in
// fs/ocfs2/cluster/heartbeat.c.
const pinnedRegions = 3

// Consider labels the steps by what the kernel accepts in these circumstances:
//
//   - a live node cannot change while a heartbeat runs: not its number, name or address;
//   - the last three regions cannot stop while the cluster is in use;
//   - the timing of connections can change only while there is none.
func (p *Plan) Consider(c Circumstances) {
	if p.Have == nil {
		return
	}
	if c.Connected != nil && len(p.Have.Regions) > 0 {
		p.considerPeers(c.Connected)
	}
	// left is the number of regions that run after each step.
	left := len(p.Have.Regions)
	for i := range p.Steps {
		switch s := &p.Steps[i]; s.Kind {
		case StartRegions:
			left += len(s.Regions)
		case StopRegions:
			left -= len(s.Regions)
			stopsPinned := left < pinnedRegions && s.Label == Live && p.Want != nil
			if stopsPinned && c.Used != nil && c.Used() {
				s.need(Unmount)
			}
		}
	}
}

// considerPeers corrects the labels that depend on which other nodes are
// connected.
func (p *Plan) considerPeers(connected func(n cluster.Node) bool) {
	// kept lists the nodes that the plan removes, but that have to stay because
	// they are connected. It is complete before the first AddNode, because
	// removals come first.
	var kept []cluster.Node
	anyLive := slices.ContainsFunc(p.Have.Nodes, func(n cluster.Node) bool { return !n.Local && connected(n) })
	for i := range p.Steps {
		s := &p.Steps[i]
		setsNetworkTiming := s.Kind == SetTiming && s.Timing.DeadThreshold == 0
		removesPeer := s.Kind == RemoveNode && s.Label == Live && !s.Node.Local
		switch {
		case setsNetworkTiming && s.Label == NeedsOffline && !anyLive:
			// The kernel refuses network timeouts only while a peer is
			// connected.
			s.Label, s.Needs = Live, ""
		case removesPeer && connected(*s.Node):
			kept = append(kept, *s.Node)
			s.need(PeerDown)
		case s.Kind == AddNode && s.Label == Live && conflicts(*s.Node, kept):
			s.need(PeerDown)
		}
	}
}

// conflicts reports whether n has the name, number or address of a node in
// kept.
func conflicts(n cluster.Node, kept []cluster.Node) bool {
	return slices.ContainsFunc(kept, func(k cluster.Node) bool {
		return n.Name == k.Name || n.Number == k.Number || n.Address == k.Address
	})
}

// AllNodes reports whether the step changes something in which the nodes must agree to connect to each other.
func (s Step) AllNodes() bool {
	if s.Kind == SetTiming {
		return s.Timing.DeadThreshold != 0 || s.Timing.IdleTimeout != 0 || s.Timing.KeepaliveDelay != 0
	}
	return s.Kind == SetMode
}

// need marks the step as impossible until n is met.
func (s *Step) need(n Need) { s.Label, s.Needs = NeedsOffline, n }
