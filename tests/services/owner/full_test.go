// SPDX-License-Identifier: Apache-2.0

package owner

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// fullRunTable has a check that is a command, and a stop line that fails while /tmp/busy exists.
const fullRunTable = table + `web:release:stop,:wait:test ! -e /tmp/busy
:::check:web=--interval=1s echo >>/tmp/checks
:::prefer:web=node0
`

// TestFullRun: on a node without room in /run, a group keeps running, outlives the daemon, leaves and returns. It
// never runs twice.
func TestFullRun(t *testing.T) {
	c := bootPair(t, func(*lab.Node) {})
	full, other := c.Node(0), c.Node(1)
	for _, n := range c.Nodes() {
		install(t, c, n, strings.ReplaceAll(fullRunTable, "NODE", "$(hostname)")) // healthy nodes have equal tables
	}
	await(t, full, sleeperRuns+" || { clinit --wait move web node0; false; }")
	await(t, full, "clstat")
	server := full.MustRun("pgrep", "-x", "claim").Stdout
	endDaemon := func(signal string) {
		full.MustShell("p=" + daemonPID + "; kill -" + signal + " $p; while test -e /proc/$p/exe; do sleep 0.1; done")
	}

	makeRoom := rig.FillRun(full, rig.NoBytesOrInodes)
	for _, signal := range []string{"KILL", "USR1"} {
		endDaemon(signal)
		full.MustShell(": >/tmp/checks")
		daemon(full)
		await(t, full, "test $(wc -l </tmp/checks) -gt 3 && clstat")
		if now := full.Run("pgrep", "-x", "claim").Stdout; now != server {
			t.Fatalf("after SIG%s the process is %q, not %q", signal, now, server)
		}
	}
	rig.AwaitProblem(t, full, "/run is full")
	full.MustRun("clinit", "--wait", "drain", "--safe")
	await(t, other, sleeperRuns)
	endDaemon("KILL")
	daemon(full)
	await(t, full, `clstat web | grep "running on node1"`)
	if rig.Soaking() { // the refusal takes half a minute
		full.MustShell(`clinit undrain --back 2>&1 | grep "/run is full on node0"`)
	}
	full.MustShell("! pgrep -x claim && clinit --wait undrain")
	await(t, other, `clinit drain --safe 2>&1 | grep "/run is full on node0"`) // planned work does not rely on the full node
	full.MustShell("! pgrep -x claim && clinit --wait move web node0")

	if rig.Soaking() {
		t.Log("a stop fails")
		full.MustShell("touch /tmp/busy; clinit move web node1")
		await(t, full, "clstat web | grep -i stuck")
		endDaemon("KILL")
		daemon(full)
		await(t, full, "clstat web | grep -i stuck")
		other.MustShell("! pgrep -x claim")
		full.MustShell("rm /tmp/busy; clinit clear web")
		await(t, other, sleeperRuns)
		await(t, full, "clinit --wait move web node0")

		t.Log("the state cannot be saved")
		full.MustShell("mv /run/clinit/state.spare /run/filler && mv $(ls /run/filler/[0-9]* | head -n 1) /run/clinit/state.spare && clinit --wait drain")
		await(t, other, sleeperRuns)
		endDaemon("KILL")
		full.MustShell("rm /tmp/runs")
		daemon(full)
		await(t, full, `clstat web | grep "running on node1"`)
		full.MustShell("test ! -e /tmp/runs")
	}
	makeRoom()
	rig.AwaitRepair(t, full, "/run is full")
	single(t, c, other, 0)
	if rig.Soaking() {
		t.Log("with room, the drain is allowed")
		await(t, other, "clinit undrain node0 && clinit drain --safe")
		await(t, full, sleeperRuns)
	}
}
