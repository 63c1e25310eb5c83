// SPDX-License-Identifier: Apache-2.0

package stack_test

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestStockKernel runs on Debian's own kernel, with two processors. It has debugfs, and more modules that come along.
// The library and the command share the guests, because the boot in QEMU is expensive.
func TestStockKernel(t *testing.T) {
	c := lab.Start(t, lab.QEMU(), lab.Processors(2), lab.Nodes(2), lab.Disk("data", "64M"))
	checkLibraryOnStock(t, c)
	checkCommandOnStock(t, c)
}

// checkLibraryOnStock is the life of a cluster with a mounted volume. It leaves the nodes as they have booted.
func checkLibraryOnStock(t *testing.T, c *lab.Cluster) {
	configure(t, c)
	var before []string
	for _, n := range c.Nodes() {
		before = append(before, surroundings(t, n))
		ask[json.RawMessage](t, n, "online")
	}
	makeVolume(t, c)
	mountAll(t, c)
	n := c.Node(0)
	st := ask[libo2cb.Status](t, n, "status")
	if st.Stack.DebugFS != "/sys/kernel/debug" || len(st.Cluster.Regions) != 1 || !reflect.DeepEqual(st.Cluster.Regions[0].Beating, []int{0, 1}) {
		t.Errorf("debugfs on %q, regions %+v: want both nodes beating", st.Stack.DebugFS, st.Cluster.Regions)
	}
	yes := true
	for i, node := range st.Cluster.Nodes {
		if !reflect.DeepEqual(node.Live, &yes) || i == 0 && node.Connected != nil || i == 1 && !reflect.DeepEqual(node.Connected, &yes) {
			t.Errorf("node %d as node 0 sees it: %+v", i, node)
		}
	}
	for i, n := range c.Nodes() {
		n.MustRun("umount", "/mnt/volume")
		ask[json.RawMessage](t, n, "offline")
		ask[stack.Unloaded](t, n, "unload")
		same(t, "after unload on "+n.Name(), surroundings(t, n), before[i])
	}
}

// checkCommandOnStock starts the cluster with o2cb_ctl, and takes one lock from both nodes. The disk has a volume already.
func checkCommandOnStock(t *testing.T, c *lab.Cluster) {
	o2cbCtl := rig.Tool(t, "o2cb_ctl")
	rig.OnlineWithDefaults(t, c)
	rig.Heartbeat(t, c)

	for _, n := range c.Nodes() {
		r := n.MustRun(o2cbCtl, "lock", "smoke", "one", "--", "hostname")
		if r.Stdout != n.Name()+"\n" {
			t.Errorf("under the lock %s says %q", n.Name(), r.Stdout)
		}
	}

	var st libo2cb.Status
	r := c.Node(0).MustRun(o2cbCtl, "status", "--json")
	if err := json.Unmarshal([]byte(r.Stdout), &st); err != nil {
		t.Fatalf("status --json: %v\n%s", err, r.Stdout)
	}
	if !st.Online || st.Stack.DebugFS == "" {
		t.Errorf("online %v, debugfs %q; want both", st.Online, st.Stack.DebugFS)
	}
	for _, n := range st.Cluster.Nodes {
		if n.Live == nil || !*n.Live {
			t.Errorf("debugfs does not tell that node %s is live:\n%s", n.Name, r.Stdout)
		}
	}
	if peer := st.Cluster.Nodes[1]; peer.Connected == nil || !*peer.Connected {
		t.Errorf("debugfs does not tell that node0 is connected to node1:\n%s", r.Stdout)
	}
	t.Logf("%s", c.Node(0).MustRun(o2cbCtl, "status").Stdout)

	for _, n := range c.Nodes() {
		n.MustRun(o2cbCtl, "heartbeat", "status")
	}
}
