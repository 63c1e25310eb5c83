// SPDX-License-Identifier: Apache-2.0

package owner

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestOtherThreshold: a node with another heartbeat threshold cannot connect. Its clinit must not keep the heartbeat
// that a failed mount has started, because that keeps the healthy node out of the cluster.
func TestOtherThreshold(t *testing.T) {
	c := lab.Start(t, lab.Nodes(2), lab.Disk("heartbeat", "64M"), lab.Disk("claim", "1M"), lab.BootLimit(patience), lab.RunLimit(patience))
	healthy, odd, tool := c.Node(0), c.Node(1), rig.Tool(t, "o2cb_ctl")
	rig.Load(t, c)
	rig.OnlineWithDefaults(t, c)
	odd.MustShell("echo 61 >/sys/kernel/config/cluster/" + rig.Name + "/heartbeat/dead_threshold")
	rig.Format(c)
	for _, n := range c.Nodes() { // without the checks, as ocfs2-tools starts it
		n.MustRun(tool, "heartbeat", "start", "--trust-disks", c.Disk(0))
	}
	for _, n := range c.Nodes() {
		install(t, c, n, sleeperTable)
	}
	await(t, odd, "grep -q 'THRESHOLD is 31 there and 61 here' /tmp/clinit.log")
	await(t, healthy, "grep -q 'THRESHOLD is 61 there and 31 here' /tmp/clinit.log")
	for _, verb := range []string{"doctor", "status"} {
		await(t, healthy, tool+" "+verb+" >/tmp/said; grep 'correct O2CB_HEARTBEAT_THRESHOLD' /tmp/said && ! grep -E 'firewall|apply on each' /tmp/said")
	}

	odd.MustRun(tool, "heartbeat", "stop", c.Disk(0)) // as the failed mount does
	if left := odd.MustShell("find /sys/kernel/config/cluster/*/heartbeat -mindepth 1 -type d").Stdout; strings.TrimSpace(left) != "" {
		t.Fatalf("clinit keeps the heartbeat: %s", left)
	}
	await(t, healthy, "clinit start web") // it fails until the daemon has joined
}
