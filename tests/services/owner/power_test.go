// SPDX-License-Identifier: Apache-2.0

package owner

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// addressTable has a group whose file stands for an address or a mount: only its stop line removes it.
const addressTable = `ip:up:run,:wait:touch /tmp/address
ip:server:run,:respawn:exec sleep 2000000
ip:down:stop,:wait:rm -f /tmp/address
:::cluster:ip
:::boot:ip=run
:::prefer:ip=node0
`

// TestPowerReturns: all nodes lose their power, and one stays off. The other one runs the groups, at
// the levels that were typed last, also those that only it has heard of. An upgrade of its daemon
// restarts nothing.
func TestPowerReturns(t *testing.T) {
	table := claimLine("web", 0) + "web:more:more:respawn:exec sleep 1000000\ndb:a:run:respawn:exec sleep 1000001\n:::cluster:web,db\n:::boot:web=run\n:::boot:db=run\n" + addressTable
	c := lab.Start(t, lab.Nodes(2), lab.Disk("heartbeat", "64M"), lab.Disk("claim", "1M"), lab.KeepRoot("128M"), lab.BootLimit(patience), lab.RunLimit(patience))
	rig.Load(t, c)
	rig.Online(t, c)
	rig.Format(c)
	rig.Heartbeat(t, c)
	for _, n := range c.Nodes() {
		install(t, c, n, table)
	}
	left := c.Node(1)
	await(t, left, `clstat web | grep -q "running on"`)
	left.MustRun("clinit", "--wait", "web", "more")
	lostRecord(t, c.Node(0), left)

	c.Node(0).PowerOff()
	await(t, left, `clstat db | grep -q "^db *run *DONE"`)
	if r := left.Run("clinit", "--wait", "db", "stop"); r.Status != 0 || !strings.Contains(r.Stderr, "only this node remembers it") {
		t.Errorf("a stop while the other node is off: %d, %q", r.Status, r.Stderr)
	}
	left.MustRun("clinit", "freeze", "ip")
	left.PowerOff()
	rejoin(t, c, left, table)
	await(t, left, `clstat web | grep -q "^web *more *DONE"`)
	if r := left.Shell("clstat --why db ip; pgrep -f '^sleep (1000001|2000000)'"); r.Status == 0 || !strings.Contains(r.Stdout, "clinit thaw ip") {
		t.Errorf("after a reboot what was stopped or frozen: %d, %s", r.Status, r.Stdout)
	}

	server := left.MustRun("pgrep", "-f", "^sleep 1000000").Stdout
	left.MustShell("p=$(jq .pid /run/clinit/report.json); kill -USR1 $p; while kill -0 $p 2>/dev/null; do sleep 0.1; done")
	daemon(left)
	await(t, left, `clstat web | grep -q "^web *more *DONE"`)
	if now := left.MustRun("pgrep", "-f", "^sleep 1000000").Stdout; now != server {
		t.Errorf("after an upgrade of the daemon the process is %s, not %s", now, server)
	}
}

// lostRecord: a daemon is killed while its group is frozen, and its record is lost. What is no process
// is removed before another node has the group.
func lostRecord(t *testing.T, here, there *lab.Node) {
	t.Helper()
	// The group has no preferred node, so it may have started on the other one.
	await(t, here, `clstat ip | grep -q "^ip *run *DONE" || { clinit --wait move ip `+here.Name()+`; false; }`)
	here.MustRun("clinit", "freeze", "ip")
	here.MustShell("kill -9 $(jq .pid /run/clinit/report.json); rm /run/clinit/state")
	daemon(here)
	there.MustRun("clinit", "drain", here.Name())
	there.MustRun("clinit", "thaw", "ip")
	await(t, there, "test -e /tmp/address")
	if here.Shell("test -e /tmp/address").Status == 0 {
		t.Errorf("%s has the group's address, and so has %s", there.Name(), here.Name())
	}
	there.MustRun("clinit", "undrain", here.Name())
}
