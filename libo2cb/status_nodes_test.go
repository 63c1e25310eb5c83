// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"slices"
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb/fence"
)

// A node is silent only if both its heartbeat and its connection are known to have stopped, or if fencing says so.
func TestSilentNodes(t *testing.T) {
	yes, no := new(true), new(false)
	for name, test := range map[string]struct {
		live, connected *bool
		late            []int
		fencing         fence.Report
		noRegion        bool
		want            bool
	}{
		"dead":                 {live: no, connected: no, want: true},
		"connected":            {live: no, connected: yes},
		"connection unknown":   {live: no},
		"alive":                {live: yes, connected: no},
		"heartbeat unknown":    {connected: no},
		"late in a region":     {live: yes, connected: no, late: []int{1}, want: true},
		"overdue":              {live: yes, connected: no, fencing: fence.Report{Overdue: []int{1}}, want: true},
		"seen by the service":  {live: no, connected: no, fencing: fence.Report{Beating: map[string][]int{"R1": {1}}}},
		"missed by it":         {live: yes, connected: no, fencing: fence.Report{Beating: map[string][]int{"R1": {0}}}, want: true},
		"fenced":               {fencing: fence.Report{Fenced: []fence.Event{{Node: "b"}}}, want: true},
		"suspect":              {fencing: fence.Report{Suspects: []string{"b"}}, want: true},
		"no heartbeat is here": {live: no, connected: no, noRegion: true},
	} {
		c := &ClusterStatus{Nodes: []NodeStatus{{Name: "b", Number: 1, Live: test.live, Connected: test.connected}}}
		if !test.noRegion {
			c.Regions = []RegionStatus{{Name: "R1", Late: test.late}}
		}
		if got := (Status{Cluster: c, Fencing: test.fencing}).SilentNodes(); slices.Contains(got, "b") != test.want {
			t.Errorf("%s: got %q", name, got)
		}
	}
	if got := (Status{}).SilentNodes(); got != nil {
		t.Errorf("without a cluster: got %q", got)
	}
}
