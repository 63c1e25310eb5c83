// SPDX-License-Identifier: Apache-2.0

package owner

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestForm: one node has a configuration. It gives that to the other one, forms the cluster, heals a
// table that has drifted, and halts the cluster, all over a real remote shell.
func TestForm(t *testing.T) {
	c := lab.Start(t, lab.Nodes(2), lab.Disk("heartbeat", "64M"), lab.BootLimit(patience), lab.RunLimit(patience))
	here, there := c.Node(0), c.Node(1)
	for _, n := range c.Nodes() {
		rig.Equip(t, n)
	}
	rig.Trust(here, there)

	here.WriteFile(rig.ConfigPath, []byte(rig.Config(c)), 0o644)
	here.WriteFile("/etc/default/o2cb", []byte("O2CB_ENABLED=true\nO2CB_BOOTCLUSTER="+rig.Name+"\nO2CB_HEARTBEAT_THRESHOLD=7\n"), 0o644)
	here.WriteFile("/etc/cltab", []byte("web:a:run:respawn:exec sleep 1000000\n:::cluster:web\n:::boot:web=run\n"), 0o644)
	here.MustShell("echo O2CB_NOTIFY=http://127.0.0.1:1/SECRET >>/etc/default/o2cb")
	for _, n := range c.Nodes() {
		n.WriteFile("/etc/ocfs2/heartbeats", []byte(c.Disk(0)+"\n"), 0o644)
	}
	there.WriteFile("/etc/default/o2cb", []byte("O2CB_ENABLED=true\n"), 0o644)
	rig.Format(c)

	if r := here.Run("clbuild"); r.Status != 1 || !strings.Contains(r.Stdout, "node1: /etc/cltab differs") || !strings.Contains(r.Stderr, "clbuild --yes") {
		t.Errorf("clbuild: %d, %s%s", r.Status, r.Stdout, r.Stderr)
	}
	here.MustRun("clbuild", "--force")
	if got := here.MustRun("clbuild").Stdout; got != "all nodes have the same configuration\n" {
		t.Errorf("clbuild says %q", got)
	}
	const private = `test "$(stat -c %a /etc/cltab)" = 600`
	for _, n := range c.Nodes() {
		n.MustShell(private + ` && ! grep SECRET /etc/default/o2cb && grep SECRET /etc/ocfs2/webhook &&
			test "$(stat -c %a /etc/ocfs2/webhook)" = 600 && o2cb_ctl configure --notify ''`)
	}
	there.MustShell(private + " && chmod 644 /etc/cltab")
	here.MustRun("clbuild", "--force") // the text is the same, but the copy is exposed
	there.MustShell(private)

	if got := here.MustRun("clform", "--all").Stdout; got != "the cluster is formed: node0, node1\n" {
		t.Errorf("clform says %q", got)
	}
	runs := func(n *lab.Node) string { return `clstat | grep -q "^web.*running on ` + n.Name() + `"` }
	const up = `clstat | grep -q "^web *run *DONE"`
	await(t, here, up+" || "+runs(there))

	there.MustShell("echo :::prefer:web=node1 >> /etc/cltab && clinit")
	await(t, here, `clstat | grep -q "node node1 differs from this one in /etc/cltab; fix: .*clbuild"`)
	here.MustRun("clbuild", "--force")
	await(t, here, "clstat") // it is healthy
	there.MustShell("clbuild --undo && grep prefer /etc/cltab && clbuild --undo && ! grep prefer /etc/cltab")

	const pid = "pgrep -f '^sleep 100000[01]$' || true"
	pids := func() string { return here.MustShell(pid).Stdout + there.MustShell(pid).Stdout }
	before := pids()
	here.MustShell("sed -i s/1000000/1000001/ /etc/cltab")
	if r := here.MustRun("clbuild", "--dry-run"); !strings.Contains(r.Stdout, "group web restarts line a") || strings.Contains(r.Stderr, "o2cb_ctl apply") {
		t.Errorf("a dry run: %s%s", r.Stdout, r.Stderr)
	}
	r := here.Shell("echo web:b:run,:ocf:heartbeat:NoSuchAgent >>/etc/cltab; clbuild --yes")
	if r.Status != 1 || !strings.Contains(r.Stderr, "node0, node1: error: /etc/cltab:4: the agent") || pids() != before {
		t.Errorf("an error: %d, %s%s", r.Status, r.Stdout, r.Stderr)
	}
	// The files are equal, and no daemon has read them.
	for _, n := range c.Nodes() {
		n.MustShell("sed -i '/NoSuchAgent/d; s/1000000/1000001/' /etc/cltab")
	}
	here.MustRun("clbuild", "--yes")
	for _, n := range c.Nodes() {
		n.MustShell("grep -q 1000001 /run/clinit/state")
	}

	here.MustRun("clform", "--noapps")
	for _, n := range c.Nodes() {
		await(t, n, "! pgrep -f '^sleep 1000001' && clstat --why web | grep -q clform")
	}
	here.MustRun("clform")
	await(t, here, up+" || "+runs(there))

	there.MustRun("clhalt")
	await(t, here, up)
	if r := there.Shell("ls /sys/kernel/config/cluster/*/node"); r.Status == 0 {
		t.Errorf("a halted node is in the cluster: %s", r.Stdout)
	}
	await(t, here, `clstat | grep -q "node node1 is not there"`)
	// The next daemon says so at once, although it waits for the other nodes again.
	here.MustShell("kill -9 " + daemonPID)
	await(t, here, `clstat --json | jq -e '.cluster.formed == false and any(.reasons[]; contains("node node1 is not there"))'`)
	await(t, here, up)
	if r := here.Run("clhalt"); r.Status != 1 || !strings.Contains(r.Stderr, "these groups would stop: web") {
		t.Errorf("halting the last node: %d, %s", r.Status, r.Stderr)
	}
	there.MustRun("clform")
	if r := here.Run("clhalt", "--all", "--force"); r.Status != 0 {
		t.Errorf("clhalt --all: %d, %s%s", r.Status, r.Stdout, r.Stderr)
	}
	for _, n := range c.Nodes() {
		if r := n.Shell("pgrep -f '^sleep 1000001' || ls /sys/kernel/config/cluster/*/node"); r.Status == 0 {
			t.Errorf("%s after clhalt --all: %s", n.Name(), r.Stdout)
		}
	}
}
