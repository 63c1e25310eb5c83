// SPDX-License-Identifier: Apache-2.0

// Package plan computes the steps from the kernel's cluster to the desired one, and applies all of
// them or none.
//
//	p, err := plan.Between(have, want)
//	if p.Empty() { … nothing to do … }
//	err = plan.Apply(ctx, kernel, p, nil)
//
// The kernel's cluster is the one that is registered in configfs. It has nodes,
// of which the local node is this machine, and regions, which are the disk
// areas to which the nodes write heartbeats. A step is live if the kernel
// accepts it while a region runs. Any other step needs the cluster offline.
//
// The package orders the steps and reads no configuration files. It reaches
// packages configfs and heartbeat through an interface. A [Journal] records the
// progress of an Apply on disk, so that the next process can recover after a
// crash.
//
// Do not use this package
//   - for modules or mounts: package stack handles them;
//   - to check a configuration: package conf does. A plan made from an invalid cluster fails
//     when the kernel first refuses a step, and is undone.
package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// Plan is a list of steps from one state of the kernel's cluster to another.
type Plan struct {
	Have  *cluster.Cluster `json:"have"` // the cluster before, if there was one
	Want  *cluster.Cluster `json:"want"` // the cluster after, if there will be one
	Steps []Step           `json:"steps"`
}

// Empty reports whether there is nothing to do.
func (p *Plan) Empty() bool { return len(p.Steps) == 0 }

// Offline returns the steps that are possible only while no heartbeat runs.
func (p *Plan) Offline() []Step {
	var steps []Step
	for _, s := range p.Steps {
		if s.Label == NeedsOffline {
			steps = append(steps, s)
		}
	}
	return steps
}

// Live returns the plan without the steps that need the cluster offline, and without steps that
// depend on these: a node cannot get the number or address of a node that stays. It leads as close
// to Want as possible.
func (p *Plan) Live() *Plan {
	if len(p.Offline()) == 0 {
		return p
	}
	// staying names the nodes whose steps are left out. A node that stays keeps
	// its number and address, which can block another node. So repeat until no
	// node is blocked.
	var staying []string
	for {
		live, blocked := p.liveWithout(staying)
		if blocked == "" {
			return live
		}
		staying = append(staying, blocked)
	}
}

// liveWithout returns the live steps, except those for nodes that stay as they are. If a new node
// needs the number or address of one that stays, it returns no plan, and the new one's name in
// blocked.
func (p *Plan) liveWithout(staying []string) (live *Plan, blocked string) {
	live = &Plan{Have: p.Have, Want: p.Have}
	for _, s := range p.Steps {
		nodeStays := s.Node != nil && slices.Contains(staying, s.Node.Name)
		if s.Label != Live || nodeStays {
			continue
		}
		if s.Kind == AddNode && conflicts(*s.Node, live.Want.Nodes) {
			return nil, s.Node.Name
		}
		live.Steps = append(live.Steps, s)
		live.Want = s.alter(live.Want)
	}
	return live, ""
}

// OtherClusterError reports that the kernel has a cluster other than the desired one. It can have only one.
type OtherClusterError struct {
	Running, Wanted string
}

// Error returns one line with the fix.
func (e *OtherClusterError) Error() string {
	return fmt.Sprintf("cluster %s cannot go online: the kernel supports only one cluster, and has %s; first type: o2cb_ctl offline %s",
		e.Wanted, e.Running, e.Running)
}

// RegionsError reports that local heartbeat regions must be stopped first.
type RegionsError struct {
	Cluster string
	Regions []cluster.Region
}

// Error returns one line with the regions and the fix.
func (e *RegionsError) Error() string {
	names := cluster.RegionNames(e.Regions)
	return fmt.Sprintf("cluster %s cannot go offline: heartbeat runs in %s; first type: o2cb_ctl heartbeat stop %s",
		e.Cluster, strings.Join(names, ", "), names[0])
}

// Between returns the plan from one state of the kernel's cluster to another. Nil means no cluster.
// The argument have comes from [Read], and want must mark its local node. Values that want leaves
// unset do not change: zero fields of its timing, and its regions if they are nil. An empty list
// means no regions.
//
// It fails with an [*OtherClusterError] if the kernel has another cluster, and with a
// [*RegionsError] if want is nil while regions run in local mode. Those belong to volumes, or to
// the programs that started them.
//
// A node with any difference is removed and added again, because the kernel lets each attribute be
// set only once. Removals come first, to free numbers and addresses. The local node is removed last
// and added last: it binds the socket and brings the cluster online, and by then all other nodes
// should be registered. Timing is set before the first heartbeat, which freezes it. Regions start
// after all other steps and stop before them. New regions start before old ones stop.
func Between(have, want *cluster.Cluster) (*Plan, error) {
	if want == nil {
		return teardown(have)
	}
	if have != nil && have.Name != want.Name {
		return nil, &OtherClusterError{Running: have.Name, Wanted: want.Name}
	}
	p := &Plan{Have: have, Want: wanted(want, have)}
	from := have
	if have == nil {
		from = &cluster.Cluster{Name: want.Name}
		p.add(Step{Kind: CreateCluster}, Live)
		p.add(Step{Kind: SetMode, Mode: p.Want.Mode()}, Live)
	}
	heartbeatRuns := len(from.Regions) > 0
	if have != nil && have.Mode() != want.Mode() {
		p.add(Step{Kind: SetMode, Mode: want.Mode(), Was: have.Mode()}, label(heartbeatRuns))
	}
	p.addTiming(from, heartbeatRuns)
	p.addNodes(from, heartbeatRuns)
	// Regions of the other mode cannot start or stop before the mode changes.
	p.addRegions(from, label(heartbeatRuns && from.Mode() != want.Mode()))
	return p, nil
}

// Backwards returns the plan that undoes steps in the cluster have, which may be nil. It undoes
// only what it finds there, and leaves everything else.
func Backwards(have *cluster.Cluster, steps []Step) *Plan {
	p := &Plan{Have: have, Want: have}
	for _, s := range slices.Backward(steps) {
		back, ok := s.Undo()
		if !ok {
			continue
		}
		back = back.remaining(p.Want)
		if back.Kind == "" {
			continue
		}
		if back.Kind == RemoveCluster { // needed to undo this step in turn
			back.Mode, back.Timing = p.Want.Mode(), p.Want.Timing
		}
		p.Steps = append(p.Steps, back)
		p.Want = back.alter(p.Want)
	}
	return p
}

// teardown returns the plan that removes the kernel's cluster.
func teardown(have *cluster.Cluster) (*Plan, error) {
	p := &Plan{Have: have}
	if have == nil {
		return p, nil
	}
	if len(have.Regions) > 0 {
		if have.Mode() != cluster.GlobalHeartbeat {
			return nil, &RegionsError{Cluster: have.Name, Regions: have.Regions}
		}
		p.add(Step{Kind: StopRegions, Regions: cluster.RegionNames(have.Regions)}, Live)
	}
	for _, n := range localLast(have.Nodes) {
		p.add(Step{Kind: RemoveNode, Node: &n}, Live)
	}
	p.add(Step{Kind: RemoveCluster, Mode: have.Mode(), Timing: have.Timing}, Live)
	return p, nil
}

// add appends a step on the plan's cluster.
func (p *Plan) add(s Step, l Label) {
	s.Label, s.Cluster = l, cmp.Or(p.Want, p.Have).Name
	if l == NeedsOffline {
		s.Needs = ClusterOffline
	}
	p.Steps = append(p.Steps, s)
}

// addTiming adds the settings that change, in up to two steps. One has the settings that can change
// at any time. The other has those that need the cluster offline: the kernel refuses network
// timeouts while a peer is connected, and ignores the threshold while a heartbeat runs. The groups
// are not split further, because the kernel accepts some values only in a certain order.
func (p *Plan) addTiming(from *cluster.Cluster, heartbeatRuns bool) {
	steps := map[Label]*Step{}
	for _, s := range cluster.TimingSettings() {
		if p.Want.Timing.Get(s) == from.Timing.Get(s) {
			continue
		}
		l := label(heartbeatRuns && s != cluster.ReconnectDelay && s != cluster.FenceMethod)
		if steps[l] == nil {
			steps[l] = &Step{Kind: SetTiming}
		}
		steps[l].Timing = steps[l].Timing.Or(p.Want.Timing.Only(s))
		steps[l].WasTiming = steps[l].WasTiming.Or(from.Timing.Only(s))
	}
	for _, l := range []Label{Live, NeedsOffline} {
		if steps[l] != nil {
			p.add(*steps[l], l)
		}
	}
}

// addNodes adds the steps that remove and add nodes. The kernel refuses to remove or add the local
// node while another one is alive.
func (p *Plan) addNodes(from *cluster.Cluster, heartbeatRuns bool) {
	for _, n := range localLast(without(from.Nodes, p.Want.Nodes)) {
		p.add(Step{Kind: RemoveNode, Node: &n}, label(heartbeatRuns && n.Local))
	}
	added := localLast(without(p.Want.Nodes, from.Nodes))
	p.Steps = slices.Grow(p.Steps, len(added))
	for _, n := range added {
		p.add(Step{Kind: AddNode, Node: &n}, label(heartbeatRuns && n.Local))
	}
}

// addRegions adds the starts and stops of regions.
func (p *Plan) addRegions(from *cluster.Cluster, l Label) {
	running := cluster.RegionNames(from.Regions)
	wanted := cluster.RegionNames(p.Want.Regions)
	missing := slices.DeleteFunc(slices.Clone(wanted), func(name string) bool { return slices.Contains(running, name) })
	surplus := slices.DeleteFunc(slices.Clone(running), func(name string) bool { return slices.Contains(wanted, name) })
	if len(missing) > 0 {
		p.add(Step{Kind: StartRegions, Regions: missing}, l)
	}
	if len(surplus) > 0 {
		p.add(Step{Kind: StopRegions, Regions: surplus}, l)
	}
}

// wanted returns want as the kernel will show it: with an explicit mode, and with unset values
// taken from have.
func wanted(want, have *cluster.Cluster) *cluster.Cluster {
	w := *want
	w.HeartbeatMode = want.Mode()
	if have != nil {
		w.Timing = want.Timing.Or(have.Timing)
		if want.Regions == nil {
			w.Regions = have.Regions
		}
	}
	return &w
}

// label returns NeedsOffline or Live.
func label(needsOffline bool) Label {
	if needsOffline {
		return NeedsOffline
	}
	return Live
}

// without returns the nodes for which others has no equal one.
func without(nodes, others []cluster.Node) []cluster.Node {
	// Most changes leave the order as it is, and need no map for the nodes before the first difference.
	same := 0
	for same < min(len(nodes), len(others)) && nodes[same] == others[same] {
		same++
	}
	nodes = nodes[same:]
	if len(nodes) <= 1 || len(others) == 0 {
		return slices.DeleteFunc(slices.Clone(nodes), func(n cluster.Node) bool { return slices.Contains(others, n) })
	}
	held := make(map[cluster.Node]bool, len(others))
	for _, n := range others {
		held[n] = true
	}
	var rest []cluster.Node
	for _, n := range nodes {
		if !held[n] {
			rest = append(rest, n)
		}
	}
	return rest
}

// localLast returns the nodes in order, with the local one last.
func localLast(nodes []cluster.Node) []cluster.Node {
	others := make([]cluster.Node, 0, len(nodes))
	var local []cluster.Node
	for _, n := range nodes {
		if n.Local {
			local = append(local, n)
		} else {
			others = append(others, n)
		}
	}
	return append(others, local...)
}
