// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// systemdPair boots two nodes with systemd and a heartbeat. prepare runs on each before that boot.
func systemdPair(t *testing.T, prepare func(node)) (a, b node) {
	t.Helper()
	c := lab.Start(t, lab.Nodes(2), lab.Memory("768M"), lab.KeepRoot("1G"), lab.Disk("heartbeat", "64M"), lab.BootLimit(patience), lab.RunLimit(patience))
	a, b = node{c.Node(0), t}, node{c.Node(1), t}
	for _, n := range []node{a, b} {
		install(t, n.Node)
		rig.Alone(n.Node)
		prepare(n)
		n.MustShell("sync")
		n.PowerOff()
		n.BootInit("/lib/systemd/systemd")
	}
	a.MustShell(rig.SystemdBooted)
	b.MustShell(rig.SystemdBooted)
	rig.Load(t, c)
	rig.OnlineWithDefaults(t, c)
	rig.Format(c)
	rig.Heartbeat(t, c)
	return a, b
}

// TestUnitOnOneNode: a unit of a cluster group is stopped on the node that does not have the group, whether
// its package has started it, an administrator, or a daemon whose record is lost.
func TestUnitOnOneNode(t *testing.T) {
	a, b := systemdPair(t, func(n node) {
		n.units(map[string]string{"db.service": sleeper, "shop.target": "[Unit]\nWants=front.service\n", "front.service": sleeper})
	})
	const (
		up   = `clstat db | grep "^db *run *DONE" && systemctl is-active db && systemctl is-active front`
		down = "test $(systemctl is-active db front | grep -cx inactive) = 2"
	)
	join := func(n node) {
		n.table("db:server:run,:respawn:unit:db.service\ndb:shop:run,:respawn:unit:shop.target\n:::cluster:db\n:::boot:db=run\n:::prefer:db=" + a.Name() + "\n")
		n.MustShell("systemctl daemon-reload && systemctl start clinit")
	}
	b.MustRun("systemctl", "start", "db", "shop.target")
	join(a)
	join(b)
	b.await("the group runs", `clstat db | grep "running on"`)
	b.tell(0, "--wait", "drain")
	b.await("the units that ran before clinit are stopped", down)
	a.await("the group runs here", up)

	b.tell(0, "freeze", "db")
	b.await("the group is frozen", "clstat --why db | grep frozen")
	b.MustRun("systemctl", "start", "front") // it has no condition
	b.await("clstat names the target", "clstat --why db | grep 'shop.target is active on this node'")
	b.active("front", "active")
	b.tell(0, "thaw", "db")
	b.await("the service of the target is stopped", down)
	b.tell(0, "undrain")

	a.MustShell("kill $(systemctl show -P MainPID db)")
	a.await("clstat says that the unit was stopped", `clstat db | grep "systemctl start db.service"`)
	a.tell(4, "--wait", "db", "run")
	a.MustRun("systemctl", "start", "db")
	a.await("it runs again", up+" && clstat db")

	b.tell(0, "freeze", "--node", a.Name())
	server := a.MustShell("systemctl show -P MainPID db").Stdout
	a.MustShell("systemctl stop clinit")
	a.await("the next shutdown would stop the frozen group", "systemctl is-active clinit-end && ! systemctl list-jobs | grep clinit")
	a.MustShell("systemctl start clinit")
	a.await("the next daemon has the group", `clstat --json db | grep -q '"state": *"held"' && `+up)
	if now := a.MustShell("systemctl show -P MainPID db").Stdout; now != server {
		t.Errorf("the frozen server was %s, and is %s", server, now)
	}
	a.MustShell("p=$(systemctl show -P MainPID clinit); kill -STOP $p; rm /run/clinit/state; kill -9 $p")
	a.await("the next daemon leaves the frozen group alone", `clstat --json db | grep -q '"state": *"held"' && clstat db | grep "stays while the group is frozen"`)
	a.active("db", "active")
	a.tell(0, "drain")
	a.tell(0, "thaw", "db")
	b.await("the group runs here", "systemctl is-active db")
	a.MustShell(down)
	b.await("all of it runs", up)
}
