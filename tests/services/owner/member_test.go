// SPDX-License-Identifier: Apache-2.0

package owner

import (
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// sleeperTable has a group that begins on node0.
const sleeperTable = "web:a:run,:respawn:exec sleep 1000000\n:::cluster:web\n:::boot:web=run\n:::prefer:web=node0\n"

// Scripts about that group and its daemon.
const (
	sleeperRuns = `clstat web | grep -q "^web *run *DONE"`
	daemonPID   = "$(jq .pid /run/clinit/report.json)"
)

// bootPair boots two nodes with the default timeouts. prepare runs on each before the cluster is online.
func bootPair(t *testing.T, prepare func(*lab.Node), options ...lab.Option) *lab.Cluster {
	t.Helper()
	c := lab.Start(t, append(options, lab.Nodes(2), lab.Disk("heartbeat", "64M"), lab.Disk("claim", "1M"), lab.BootLimit(patience), lab.RunLimit(patience))...)
	for _, n := range c.Nodes() {
		prepare(n)
	}
	rig.Load(t, c)
	rig.OnlineWithDefaults(t, c)
	rig.Format(c)
	rig.Heartbeat(t, c)
	return c
}

// sleeperOnNode0 starts the daemons, and returns when both are healthy.
func sleeperOnNode0(t *testing.T, c *lab.Cluster) (here, there *lab.Node) {
	t.Helper()
	for _, n := range c.Nodes() {
		install(t, c, n, sleeperTable)
	}
	here, there = c.Node(0), c.Node(1)
	await(t, here, sleeperRuns+" || { clinit --wait move web node0; false; }")
	await(t, here, "clstat")
	await(t, there, `clstat && clstat web | grep -q "running on node0"`)
	return here, there
}

// TestLongHostName: the host names have a domain, and cluster.conf has only their first part. Commands
// work with the names of cluster.conf.
func TestLongHostName(t *testing.T) {
	c := bootPair(t, func(n *lab.Node) { n.MustRun("hostname", n.Name()+".example.com") })
	here, there := sleeperOnNode0(t, c)

	here.MustRun("clinit", "--wait", "drain", "node0")
	if here.Shell("pgrep -f '^sleep 1000000'").Status == 0 {
		t.Error("the drain has succeeded, and the group still runs there")
	}
	await(t, there, sleeperRuns)
	await(t, here, `test -z "$(clinit drain 2>&1 | grep 'no other node')"`) // a busy node may answer late
	if r := there.Run("clinit", "move", "web", "node0"); r.Status == 0 || !strings.Contains(r.Stderr, "clinit undrain node0") {
		t.Errorf("a move to the drained node: %d, %s", r.Status, r.Stderr)
	}

	there.MustRun("clinit", "undrain", "node0")
	there.MustRun("clinit", "--wait", "move", "web", "node0")
	await(t, here, sleeperRuns)
}

// TestStoppedDaemon: no node is healthy while the daemon of one is stopped.
func TestStoppedDaemon(t *testing.T) {
	c := bootPair(t, func(*lab.Node) {})
	here, there := sleeperOnNode0(t, c)

	limit := 80 * time.Second // a busy host slows the nodes down
	if rig.Soaking() {
		limit = 30 * time.Second
	}
	// The signal can come while the daemon holds the lock of its pulse. The other node then reports it without a name.
	const attempts = 4
	for range attempts {
		here.MustShell("kill -STOP " + daemonPID)
		stopped := time.Now()
		for _, n := range []*lab.Node{there, here} {
			await(t, n, `! clstat && clstat | grep -q "stopped or hangs"`)
			t.Logf("%s after %v: %s", n.Name(), time.Since(stopped), n.Run("clstat").Stdout)
		}
		if took := time.Since(stopped); took > limit {
			t.Errorf("it took %v to notice", took)
		}
		endsWith(t, here, "clinit web stop", 1, "stopped or hangs")
		named := strings.Contains(there.Run("clstat").Stdout, "clinit on node node0 is stopped or hangs")

		here.MustShell("kill -CONT " + daemonPID)
		await(t, here, "clstat && "+sleeperRuns)
		await(t, there, "clstat")
		if named {
			return
		}
	}
	t.Errorf("node1 has not named node0 in %d attempts", attempts)
}

// TestReturningDaemon: a daemon that starts again learns how the groups of the other node are. The kernel loses
// the value of a lock whose master leaves the domain, while the owner still reads its cached copy.
func TestReturningDaemon(t *testing.T) {
	here, _ := sleeperOnNode0(t, bootPair(t, func(*lab.Node) {}))
	here.MustShell("clinit --wait move web && clinit -k --wait")
	daemon(here)
	await(t, here, `clstat web | grep -q "running on node1"`)
	here.MustShell("clinit --wait move web node0")
}
