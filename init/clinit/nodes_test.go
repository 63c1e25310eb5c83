// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/witness"
)

// TestDrift: a node whose table is not that of the others is named, until it is; comments do not
// count. So is one that is not there.
func TestDrift(t *testing.T) {
	t.Parallel()
	const table = "web:a:run:once:true\n:::cluster:web\n:::boot:web=run\n"
	all, _ := servers(t, 2, table)
	says := func(what string) func() bool {
		return func() bool {
			report, err := ReadReport(all[0].config)
			health, reasons := report.Health()
			return err == nil && len(report.Nodes) == 1 && (health != Healthy) == (what != "") &&
				(what == "" || slices.ContainsFunc(reasons, func(r string) bool { return strings.Contains(r, what) }))
		}
	}
	edit := func(text string) {
		t.Helper()
		all[1].write(text)
		do(t, all[1].client.Reread(all[1].context()))
	}
	eventually(t, "all is well", says(""))
	edit(table + ":::prefer:web=node1\n")
	eventually(t, "the difference is named", says("node node1 differs from this one in /etc/cltab"))
	edit("# mine\n" + table)
	eventually(t, "a comment makes none", says(""))
	edit(table + ":::prefer:web=node1\n")
	eventually(t, "the difference is named again", says("differs"))
	all[1].stop(nil)
	eventually(t, "the other node is missed", says("node node1 is not there"))
	// No command could end that problem: only a running daemon says what its files are.
	eventually(t, "its last table is not compared", func() bool { return !says("differs")() })
}

// TestRemoved: nothing is said of a node any more that the cluster does not have.
func TestRemoved(t *testing.T) {
	t.Parallel()
	var removed atomic.Bool
	all, _ := servers(t, 2, "web:a:run,:once:true\n:::cluster:web\n:::boot:web=run\n", func(c *Config) {
		c.members = func() []string {
			if removed.Load() {
				return []string{"node0"}
			}
			return []string{"node0", "node1"}
		}
	})
	all[1].write("web:a:run,:once:true\n:::cluster:web\n")
	do(t, all[1].client.Reread(all[1].context()))
	says := func(is bool) func() bool {
		return func() bool {
			report, err := ReadReport(all[0].config)
			_, reasons := report.Health()
			return err == nil && strings.Contains(strings.Join(reasons, "\n"), "node1") == is
		}
	}
	eventually(t, "its table differs", says(true))
	all[1].stop(nil)
	removed.Store(true)
	eventually(t, "it is forgotten", says(false))
}

// TestIsolated: a group leaves a node that no known connection answers for one that has some.
func TestIsolated(t *testing.T) {
	t.Parallel()
	tell := make(map[string]func(witness.Report))
	all, _ := servers(t, 2, server+":::onisolated:web=move\n", func(c *Config) {
		node := c.node
		c.network = func(to func(witness.Report)) { tell[node] = to }
	})
	first := where(t, all, "run")
	for _, r := range all {
		tell[r.config.node](witness.Report{Known: []witness.Heard{{Name: "router", Answers: true}}})
	}
	other := all[1-first]
	eventually(t, "the other node is known to have a connection", func() bool {
		r, err := ReadReport(all[first].config)
		return err == nil && len(r.Nodes) == 1 && r.Nodes[0].Connections == "1/1"
	})
	tell[all[first].config.node](witness.Report{Known: []witness.Heard{{Name: "router", Since: time.Now()}}})
	eventually(t, "the group has moved", other.runsAt("run"))
	tell[all[first].config.node](witness.Report{Known: []witness.Heard{{Name: "router", Answers: true}}})
	do(t, other.client.MoveTo(other.context(), "web", all[first].config.node))
	eventually(t, "it is back, and stays", all[first].runsAt("run"))
}
