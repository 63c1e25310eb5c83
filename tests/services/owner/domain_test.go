// SPDX-License-Identifier: Apache-2.0

package owner

import (
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const (
	webRuns      = `clstat web | grep -q "^web *run *DONE"`
	splitProblem = "^the lock domain is split"
	neverSplit   = "! grep 'domain is split' /tmp/clinit.log"
)

// gatedTable has a group that starts only where /tmp/ready exists, as a service that waits for its volume.
// Its text is the same on both nodes, so that the verdict can be healthy. To check the name of the local group, the
// daemon joins the domain on a second path.
var gatedTable = strings.Replace(table, "NODE", "$(hostname)", 1) + "web:ready:test:test:test -e /tmp/ready\n" +
	"cache:idle:run:respawn:sleep 9999\n:::boot:cache=run\n"

// joinDuringPause runs web on node1, and pauses that node. Then node0 starts its heartbeat without any check.
// The cluster has the default timeouts, so that node1 survives the pause. No test waits for them.
func joinDuringPause(t *testing.T) (c *lab.Cluster, joiner, paused *lab.Node) {
	c = lab.Start(t, lab.Nodes(2), lab.Disk("heartbeat", "64M"), lab.Disk("claim", "1M"), lab.BootLimit(patience), lab.RunLimit(patience))
	joiner, paused = c.Node(0), c.Node(1)
	rig.Load(t, c)
	rig.OnlineWithDefaults(t, c)
	rig.Format(c)
	rig.Install(t, joiner)
	paused.MustRun(rig.Tool(t, "o2cb_ctl"), "heartbeat", "start", c.Disk(0))
	install(t, c, paused, gatedTable)
	paused.MustShell("touch /tmp/ready; clinit web run")
	await(t, paused, webRuns)
	paused.Pause()
	joiner.MustRun("o2cb_ctl", "heartbeat", "start", "--trust-disks", c.Disk(0))
	return c, joiner, paused
}

func restartDaemon(n *lab.Node) {
	n.MustShell("pid=$(jq .pid /run/clinit/report.json); kill -USR1 $pid; while test -e /proc/$pid/exe; do sleep 0.1; done")
	daemon(n)
}

// TestSplitDomain: a node has joined the domain alone. Both nodes report that without debugfs, the running group
// stays, and no second copy starts. The fix repairs the cluster.
func TestSplitDomain(t *testing.T) {
	c, joiner, paused := joinDuringPause(t)
	install(t, c, joiner, gatedTable)
	await(t, joiner, "test -d /dlm/clinit")
	paused.Resume()
	resumed := time.Now()
	process := paused.MustRun("pgrep", "-x", "claim").Stdout
	rig.Together(t, c.Nodes(), "umount -a -l -t debugfs")
	await(t, joiner, "grep 'domain is split' /tmp/clinit.log")
	t.Logf("the split is found %v after the pause", time.Since(resumed))
	await(t, joiner, "ss -Ht state established '( sport 7777 or dport 7777 )' | grep .") // a restarted daemon asks only connected nodes

	const refuses = "clstat --why web | grep 'split, so the group may already be running on node1'"
	joiner.MustShell("touch /tmp/ready; clinit clear web; clinit web run")
	await(t, joiner, refuses+" || test -e /tmp/runs")
	joiner.MustShell("test ! -e /tmp/runs")
	for _, n := range c.Nodes() {
		restartDaemon(n)
		await(t, n, "clstat | grep 'fix: reboot node0'")
	}
	for _, n := range c.Nodes() {
		await(t, n, "o2cb_ctl status | tee /tmp/status | grep 'fix: reboot node0' && grep ^down /tmp/status")
		t.Logf("%s", n.Pull("/tmp/status"))
	}
	joiner.MustShell(refuses + " && test ! -e /tmp/runs")

	// The node has no init, so the test takes the steps of a reboot.
	joiner.MustShell("clinit -k --wait; while pgrep -fx 'clinit -d'; do sleep 0.2; done; o2cb_ctl heartbeat stop " + c.Disk(0) + " && " + rig.HeartbeatsEnd)
	joiner.PowerOff()
	joiner.Boot()
	rig.AwaitRepair(t, paused, splitProblem)
	rig.Install(t, joiner)
	joiner.WriteFile(rig.ConfigPath, []byte(rig.Config(c)), 0o644)
	joiner.MustShell("touch /tmp/ready; o2cb_ctl load && o2cb_ctl online " + rig.Name + " && o2cb_ctl heartbeat start " + c.Disk(0))
	install(t, c, joiner, gatedTable)
	await(t, paused, "clstat")
	if now := paused.MustRun("pgrep", "-x", "claim").Stdout; now != process {
		t.Errorf("the process of the group is %s, and was %s", now, process)
	}
	paused.MustRun("clinit", "--wait", "move", "web", joiner.Name())
	joiner.MustShell(neverSplit)
	single(t, c, joiner, 0)
}

// TestJoinWaits: clinit does not join while the other node has no network. The starts, restarts and
// stops of daemons that follow never look like a split.
func TestJoinWaits(t *testing.T) {
	rig.Soak(t)
	c, joiner, paused := joinDuringPause(t)
	joiner.MustShell("touch /tmp/ready")
	c.Cut(0, 1)
	paused.Resume()
	install(t, c, joiner, gatedTable)
	await(t, joiner, "grep 'node1 writes heartbeats and is not connected' /tmp/clinit.log || test -d /dlm/clinit")
	joiner.MustShell("test ! -d /dlm/clinit")
	c.Heal()
	await(t, joiner, "clstat web | grep 'on node1'")
	for range rig.Rounds(5) {
		for _, n := range c.Nodes() {
			restartDaemon(n)
			n.MustShell("clinit -k --wait; while pgrep -fx 'clinit -d'; do sleep 0.2; done")
			daemon(n)
			await(t, n, "clstat")
		}
	}
	rig.Together(t, c.Nodes(), neverSplit)
	single(t, c, joiner, 0)
}
