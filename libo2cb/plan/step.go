// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// Kind says what a step does.
type Kind string

// The kinds of steps. Each is one operation of [Kernel].
const (
	CreateCluster Kind = "create-cluster"
	RemoveCluster Kind = "remove-cluster"
	SetMode       Kind = "set-mode"
	SetTiming     Kind = "set-timing"
	AddNode       Kind = "add-node"
	RemoveNode    Kind = "remove-node"
	StartRegions  Kind = "start-regions"
	StopRegions   Kind = "stop-regions"
)

// Label says when a step is possible.
type Label string

// A Live step is possible while the cluster works. The kernel refuses or ignores a NeedsOffline
// step until no heartbeat runs.
const (
	Live         Label = "live"
	NeedsOffline Label = "needs-offline"
)

// Step is one change of the kernel's cluster. It can be stored as JSON, and contains everything
// that its undo needs.
type Step struct {
	Kind    Kind   `json:"kind"`
	Label   Label  `json:"label"`
	Needs   Need   `json:"needs,omitempty"` // what a NeedsOffline step waits for
	Cluster string `json:"cluster"`
	// AddNode: the new node. RemoveNode: the old one.
	Node *cluster.Node `json:"node,omitempty"`
	// SetMode: the new mode and the old one, which is empty if the plan creates the cluster.
	// RemoveCluster, and CreateCluster as its undo: the mode of the cluster.
	Mode cluster.HeartbeatMode `json:"mode,omitempty"`
	Was  cluster.HeartbeatMode `json:"was,omitempty"`
	// SetTiming: the changed settings, with their new values and the old ones, which are zero if
	// the plan creates the cluster. RemoveCluster, and CreateCluster as its undo: the timing of the
	// cluster.
	Timing    cluster.Timing `json:"timing,omitzero"`
	WasTiming cluster.Timing `json:"was_timing,omitzero"`
	// StartRegions, StopRegions: the names of the regions.
	Regions []string `json:"regions,omitempty"`
}

// check makes sure that a stored step has what its kind needs.
func (s Step) check() error {
	missing := false
	switch s.Kind {
	// The first three kinds need only the cluster's name.
	case CreateCluster, RemoveCluster, SetTiming:
	case SetMode:
		missing = s.Mode == ""
	case AddNode, RemoveNode:
		missing = s.Node == nil || s.Node.Name == ""
	case StartRegions, StopRegions:
		missing = len(s.Regions) == 0
	default:
		return fmt.Errorf("kind %q is unknown", s.Kind)
	}
	if missing || s.Cluster == "" {
		return fmt.Errorf("the step %s does not name its object", s.Kind)
	}
	return nil
}

// String returns the step as a sentence without a full stop.
func (s Step) String() string {
	switch s.Kind {
	case CreateCluster:
		return "create cluster " + s.Cluster
	case RemoveCluster:
		return "remove cluster " + s.Cluster
	case SetMode:
		return fmt.Sprintf("set the heartbeat mode of cluster %s to %s", s.Cluster, s.Mode)
	case SetTiming:
		return "set " + timingText(s.Timing, s.WasTiming)
	case AddNode:
		return "add " + nodeText(s.Node)
	case RemoveNode:
		return "remove " + nodeText(s.Node)
	case StartRegions:
		return "start heartbeat " + regionsText(s.Regions)
	case StopRegions:
		return "stop heartbeat " + regionsText(s.Regions)
	}
	return string(s.Kind)
}

// timingText describes the settings that are set in t, with their old values if
// was has them.
func timingText(t, was cluster.Timing) string {
	var parts []string
	for _, setting := range cluster.TimingSettings() {
		to, from := t.Get(setting), was.Get(setting)
		switch {
		case to == "": // not set
		case from == "":
			parts = append(parts, fmt.Sprintf("%s to %s", setting, to))
		default:
			parts = append(parts, fmt.Sprintf("%s to %s (from %s)", setting, to, from))
		}
	}
	return strings.Join(parts, ", ")
}

func regionsText(names []string) string {
	if len(names) == 1 {
		return "region " + names[0]
	}
	return "regions " + strings.Join(names, ", ")
}

func nodeText(n *cluster.Node) string {
	if *n == (cluster.Node{Name: n.Name}) {
		return "node " + n.Name
	}
	text := fmt.Sprintf("node %s, number %d, %s port %d", n.Name, n.Number, n.Address, n.Port)
	if n.Local {
		text += ", the local node"
	}
	return text
}

// Undo returns the step that undoes s. It returns false if nothing has to be undone: a setting goes
// away with its cluster, and the kernel would not accept an incomplete node again.
func (s Step) Undo() (Step, bool) {
	undo := s
	switch s.Kind {
	case CreateCluster:
		undo.Kind = RemoveCluster
	case RemoveCluster:
		undo.Kind = CreateCluster
	case SetMode:
		undo.Mode, undo.Was = s.Was, s.Mode
		return undo, s.Was != ""
	case SetTiming:
		undo.Timing, undo.WasTiming = s.WasTiming, s.Timing
		return undo, s.WasTiming != cluster.Timing{}
	case AddNode:
		undo.Kind = RemoveNode
	case RemoveNode:
		undo.Kind = AddNode
		return undo, fullyRegistered(*s.Node)
	case StartRegions:
		undo.Kind = StopRegions
	case StopRegions:
		undo.Kind = StartRegions
	}
	return undo, true
}

// fullyRegistered reports whether the kernel has all attributes of a node. An interrupted
// registration leaves port 0 or address 0.0.0.0.
func fullyRegistered(n cluster.Node) bool {
	return n.Port != 0 && n.Address.IsValid() && !n.Address.IsUnspecified()
}

// do takes the step.
func (s Step) do(ctx context.Context, k Kernel) error {
	switch s.Kind {
	case CreateCluster:
		return s.create(k)
	case RemoveCluster:
		return k.RemoveCluster(s.Cluster)
	case SetMode:
		return k.SetHeartbeatMode(s.Cluster, s.Mode)
	case SetTiming:
		return k.SetTiming(s.Cluster, s.Timing)
	case AddNode:
		return k.AddNode(s.Cluster, *s.Node)
	case RemoveNode:
		return k.RemoveNode(s.Cluster, s.Node.Name)
	case StartRegions:
		return k.StartRegions(ctx, s.Cluster, s.Regions)
	case StopRegions:
		return k.StopRegions(ctx, s.Cluster, s.Regions)
	}
	return fmt.Errorf("step of unknown kind %q", s.Kind)
}

// remaining returns the part of the step that is not yet done in the cluster have, or the zero
// step. It needs only the names of the nodes.
func (s Step) remaining(have *cluster.Cluster) Step {
	there := have != nil && have.Name == s.Cluster
	done := false
	switch s.Kind {
	case CreateCluster:
		done = there
	case RemoveCluster, SetMode, SetTiming, StartRegions, StopRegions:
		done = !there
	case AddNode:
		done = !there || have.Node(s.Node.Name) != nil
	case RemoveNode:
		done = !there || have.Node(s.Node.Name) == nil
	}
	if there && (s.Kind == StartRegions || s.Kind == StopRegions) {
		running := cluster.RegionNames(have.Regions)
		// A start drops the regions that run already, and a stop those that do
		// not run.
		s.Regions = slices.DeleteFunc(slices.Clone(s.Regions), func(name string) bool {
			return slices.Contains(running, name) == (s.Kind == StartRegions)
		})
		done = len(s.Regions) == 0
	}
	if done {
		return Step{}
	}
	return s
}

// alter returns c as it is after the step. c may be nil, and does not change.
func (s Step) alter(c *cluster.Cluster) *cluster.Cluster {
	switch s.Kind {
	case CreateCluster:
		return &cluster.Cluster{Name: s.Cluster, HeartbeatMode: s.Mode, Timing: s.Timing}
	case RemoveCluster:
		return nil
	}
	to := *c
	switch s.Kind {
	case SetMode:
		to.HeartbeatMode = s.Mode
	case SetTiming:
		to.Timing = s.Timing.Or(c.Timing)
	case AddNode:
		to.Nodes = append(slices.Clone(c.Nodes), *s.Node)
	case RemoveNode:
		to.Nodes = slices.DeleteFunc(slices.Clone(c.Nodes), func(n cluster.Node) bool { return n.Name == s.Node.Name })
	case StartRegions:
		to.Regions = cluster.WithRegions(c.Regions, s.Regions)
	case StopRegions:
		to.Regions = cluster.WithoutRegions(c.Regions, s.Regions)
	}
	return &to
}

// create creates a cluster. If it restores a removed one, it also sets mode and timing.
func (s Step) create(k Kernel) error {
	if err := k.CreateCluster(s.Cluster); err != nil {
		return err
	}
	var err error
	if s.Mode != "" {
		err = k.SetHeartbeatMode(s.Cluster, s.Mode)
	}
	if err == nil && s.Timing != (cluster.Timing{}) {
		err = k.SetTiming(s.Cluster, s.Timing)
	}
	if err == nil {
		return nil
	}
	if cleanup := k.RemoveCluster(s.Cluster); cleanup != nil {
		err = fmt.Errorf("%w; then, while cleaning up: %w", err, cleanup)
	}
	return err
}
