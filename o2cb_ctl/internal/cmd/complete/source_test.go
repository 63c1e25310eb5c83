// SPDX-License-Identifier: Apache-2.0

package complete

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// TestInventory shows what the kernel has to offer, and that a name which the file has
// too is offered once.
func TestInventory(t *testing.T) {
	node := cluster.Node{Name: "alpha", Number: 3}
	inv := inventory{
		file: []*cluster.Cluster{{Name: "web", Nodes: []cluster.Node{node, {Name: "beta"}}, Regions: []cluster.Region{{Name: "R1"}, {Name: "R2"}}}},
		kernel: []*cluster.Cluster{
			{Name: "web", Nodes: []cluster.Node{node}, Regions: []cluster.Region{{Name: "R1", Device: "sdb1"}, {Name: "R3"}}},
			{Name: "live"},
		},
	}
	for what, c := range map[string]struct {
		from source
		want string
	}{
		"clusters":        {clusters, "web live"},
		"nodes":           {nodes, "alpha beta"},
		"nodes of live":   {inCluster("live", nodes), ""},
		"regions":         {regions, "R1 R3 R2"},
		"regions of web":  {inCluster("web", regions), "R1 R3 R2"},
		"running regions": {runningRegions, "R1 /dev/sdb1 R3"},
	} {
		var names []string
		for _, offered := range c.from(inv) {
			name, _, _ := strings.Cut(offered, "\t")
			names = append(names, name)
		}
		if got := strings.Join(names, " "); got != c.want {
			t.Errorf("%s: %q, want %q", what, got, c.want)
		}
	}
}

// TestHarmless shows which names are given to a shell.
func TestHarmless(t *testing.T) {
	for name, want := range map[string]bool{
		"web": true, "a-b_c.d": true, "/dev/mapper/x": true, "cluster=web": true,
		"": false, "a b": false, "$(reboot)": false, "`x`": false, "a;b": false, "a\tb": false, "é": false, "a'b": false,
	} {
		if isShellSafe(name) != want {
			t.Errorf("harmless(%q) is %t", name, !want)
		}
	}
}

// TestCompletionOfLocks offers what the kernel has, but not the domain of our own.
func TestCompletionOfLocks(t *testing.T) {
	inv := inventory{args: []string{"dom"}, locks: func() map[string][]string {
		return map[string][]string{"dom": {"a", "b", "not;harmless"}, "idle": nil, "o2cb-peers": {"p"}}
	}}
	for want, list := range map[string][]cobra.Completion{"dom idle": lockDomains(inv), "a b": lockResources(inv)} {
		var names []string
		for _, c := range list {
			name, _, _ := strings.Cut(c, "\t")
			names = append(names, name)
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("offered is %q, want %q", got, want)
		}
	}
}
