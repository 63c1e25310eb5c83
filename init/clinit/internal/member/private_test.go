// SPDX-License-Identifier: Apache-2.0

package member

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

func TestPrivateRegions(t *testing.T) {
	nodes := []cluster.Node{{Number: 4, Local: true}, {Number: 5}, {Number: 6}}
	for _, test := range []struct {
		name       string
		nodes      int
		live       liveNodes
		used, want string
	}{
		{"a snapshot", 3, liveNodes{"A": {4, 5, 6}, "B": {4}}, "A", "B"},
		{"a snapshot that is used", 3, liveNodes{"A": {4, 5, 6}, "B": {4}}, "B A", "B"},
		{"a second shared volume", 3, liveNodes{"A": {4, 5, 6}, "B": {4, 5}}, "A B", ""},
		{"a node is absent", 3, liveNodes{"A": {4, 5}, "B": {4}}, "A B", ""},
		{"the only other node is absent", 2, liveNodes{"A": {4}, "B": {4}}, "A B", ""},
		{"the common region is not used yet", 2, liveNodes{"A": {4, 5}, "B": {4}}, "B", ""},
		{"a single node keeps its first region", 1, liveNodes{"A": {4}, "B": {4}}, "B A", "A"},
		{"a snapshot that is starting", 2, liveNodes{"A": {4, 5}}, "A", "B"},
		{"a used region cannot be read", 2, liveNodes{"A": {4, 5}}, "A B", ""},
		{"no debugfs", 2, nil, "A B", ""},
	} {
		c := &cluster.Cluster{Nodes: nodes[:test.nodes], Regions: []cluster.Region{{Name: "A"}, {Name: "B"}}}
		if got := strings.Join(test.live.private(c, strings.Fields(test.used), test.live.shared(c, nil)), " "); got != test.want {
			t.Errorf("%s: the private regions are %q, want %q", test.name, got, test.want)
		}
	}
}

func TestRegionStaysSharedWhilePeerLeaves(t *testing.T) {
	c := &cluster.Cluster{
		Nodes:   []cluster.Node{{Number: 4, Local: true}, {Number: 5}},
		Regions: []cluster.Region{{Name: "A"}, {Name: "B"}},
	}
	before, leaving := liveNodes{"A": {4, 5}, "B": {4, 5}}, liveNodes{"A": {4, 5}, "B": {4}}
	if got := leaving.private(c, []string{"A", "B"}, leaving.shared(c, before.shared(c, nil))); got != nil {
		t.Errorf("the private regions are %q, want none", got)
	}
}
