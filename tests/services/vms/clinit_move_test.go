// SPDX-License-Identifier: Apache-2.0

package vms

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
	"github.com/o2cb-go/o2cb/tests/harness/virt"
)

// managed is a guest that clinit runs.
type managed struct {
	*virt.Guest
	hosts *virt.Hosts
}

// manage starts clinit with a guest on all hosts. Only those in hooked keep the libvirt hook.
func manage(t *testing.T, h *virt.Hosts, hooked []*lab.Node, edits ...string) managed {
	g := managed{h.NewGuest(t, "vm1", edits...), h}
	explainFailure(t, h.Nodes())
	g.write("")
	for _, n := range h.Nodes() {
		if !slices.Contains(hooked, n) {
			n.MustRun("o2cb_ctl", "libvirt", "disable")
		}
	}
	booted.Together(t, h.Nodes(), "systemctl enable --now clinit && sync")
	return g
}

// explainFailure logs the state and the journal of clinit if the test fails.
func explainFailure(t *testing.T, nodes []*lab.Node) {
	t.Cleanup(func() {
		if !t.Failed() {
			return
		}
		for _, n := range nodes {
			if r, err := n.Launch(lab.Command{Args: []string{"sh", "-c", "clstat --why; journalctl --no-pager -n 400 -u clinit; tail /var/log/libvirt/qemu/*.log"}}); err == nil {
				<-r.Done()
				t.Logf("%s:\n%s", n.Name(), r.Stdout())
			}
		}
	})
}

func (g managed) write(options string) {
	for _, n := range g.hosts.Nodes() {
		n.WriteFile("/etc/cltab", []byte(":::guest:vm1="+options+" "+g.XML+"\n:::prefer:vm1=alpha,beta\n"), 0o644)
	}
}

// setOptions changes the guest's line on all hosts.
func (g managed) setOptions(t *testing.T, options string) {
	g.write(options)
	booted.Together(t, g.hosts.Nodes(), "clinit")
}

// on waits until a host has the guest and its group, and checks how often the guest has booted.
func (g managed) on(t *testing.T, n *lab.Node, boots int) {
	t.Helper()
	booted.Await(t, n, "grep -q 'vm1 run DONE' /run/clinit/clstat")
	g.AwaitWrites(t, n)
	if g.WantBoots(t, boots); t.Failed() {
		t.FailNow()
	}
}

// typeClinit types a command, and checks its status and its output.
func typeClinit(t *testing.T, n *lab.Node, args string, status int, text string) {
	t.Helper()
	began := time.Now()
	r := n.Shell("clinit " + args + " 2>&1")
	t.Logf("%s: clinit %s: status %d after %v\n%s", n.Name(), args, r.Status, time.Since(began).Round(100*time.Millisecond), r.Stdout)
	if r.Status != status || !strings.Contains(r.Stdout, text) {
		t.Fatalf("want status %d and %q", status, text)
	}
}

const libvirtUnits = "libvirtd.service libvirtd.socket libvirtd-ro.socket libvirtd-admin.socket"

// TestClinitMigrates moves a guest among three hosts in every way. It boots only once.
func TestClinitMigrates(t *testing.T) {
	rig.Soak(t)
	h := virt.Start(t, virt.Debian12, 3)
	alpha, beta, gamma := h.Node(0), h.Node(1), h.Node(2)
	g := manage(t, h, h.Nodes()[:2])
	typeClinit(t, alpha, "check", 0, "")
	typeClinit(t, gamma, "check", 0, "o2cb_ctl libvirt enable")
	typeClinit(t, gamma, "--wait move vm1 alpha", 0, "")
	g.on(t, alpha, 1)

	t.Log("a host without the hook")
	typeClinit(t, beta, "move vm1 gamma", 1, "o2cb_ctl libvirt enable")
	gamma.MustRun("o2cb_ctl", "libvirt", "enable")

	t.Log("a wrong word stops nothing")
	typeClinit(t, beta, "vm1 migrate", 1, "clinit move vm1")
	for _, n := range []*lab.Node{alpha, beta} {
		n.MustShell("sed -i s/guest:vm1=/guest:vm11=/ /etc/cltab")
		typeClinit(t, n, "", 1, "no setting for the guest vm1")
	}
	alpha.MustShell("systemctl restart clinit")
	g.on(t, alpha, 1)
	g.setOptions(t, "")

	t.Log("move and drain")
	typeClinit(t, beta, "--wait move vm1 gamma", 0, "")
	g.on(t, gamma, 1)
	typeClinit(t, gamma, "--wait move vm1", 0, "")
	g.on(t, alpha, 1)
	typeClinit(t, alpha, "--wait drain", 0, "")
	g.on(t, beta, 1)
	typeClinit(t, alpha, "undrain", 0, "")

	t.Log("a migration that fails, and one that takes too long")
	gamma.MustShell("systemctl stop " + libvirtUnits)
	typeClinit(t, alpha, "--wait move vm1 gamma", 4, "guest vm1 stays on beta: the migration to gamma failed: ")
	gamma.MustShell("systemctl start libvirtd")
	g.on(t, beta, 1)
	g.setOptions(t, "--migrate-timeout=6s")
	beta.MustRun("virsh", "migrate-setspeed", "vm1", "1")
	typeClinit(t, beta, "--wait move vm1 alpha", 4, "aborted after 6s")
	g.on(t, beta, 1)
	booted.Await(t, alpha, "! pgrep -f '[g]uest=vm1,'")
	beta.MustRun("virsh", "migrate-setspeed", "vm1", "1000")
	g.setOptions(t, "")

	t.Log("by hand, to the node that is least preferred")
	beta.MustRun("virsh", "migrate", "--live", "vm1", virt.URI(gamma))
	g.on(t, gamma, 1)

	t.Log("libvirtd is down for three checks, and clinit is restarted and killed")
	gamma.MustShell("systemctl stop " + libvirtUnits + " && systemctl restart clinit && systemctl kill --kill-whom=main -s KILL clinit")
	for began := time.Now(); time.Since(began) < 20*time.Second; {
		g.AwaitWrites(t, gamma)
	}
	g.on(t, gamma, 1)
	gamma.MustShell("clstat && systemctl start libvirtd")

	typeClinit(t, alpha, "--wait vm1 stop", 0, "")
	if g.Runs(gamma) || len(g.Events(virt.SwitchedOff)) != 1 {
		t.Error("the guest has not shut down")
	}

	t.Log("started by hand while it is stopped")
	beta.MustRun("virsh", "create", g.XML)
	booted.Await(t, gamma, "clstat | grep -q 'started by hand on beta'")
	typeClinit(t, gamma, "--wait vm1 stop", 4, "started by hand on beta")
	typeClinit(t, gamma, "--wait vm1 run", 0, "")
	g.on(t, beta, 2)

	migrateBeforeDependent(t, g)
	g.Verify(t, alpha)
}

// migrateBeforeDependent adds a guest that is after vm1, which runs on beta. Only the stop of vm1 shuts it down.
func migrateBeforeDependent(t *testing.T, g managed) {
	alpha, beta, gamma := g.hosts.Node(0), g.hosts.Node(1), g.hosts.Node(2)
	next := g.hosts.NewGuest(t, "vm2")
	booted.Together(t, g.hosts.Nodes(), "printf ':::guest:vm2="+next.XML+"\\n:::after:vm2=vm1\\n:::prefer:vm2=alpha\\n' >>/etc/cltab && clinit")
	typeClinit(t, gamma, "--wait vm2 run", 0, "")
	typeClinit(t, gamma, "--wait move vm2 gamma", 0, "")
	both := func(first, second *lab.Node) {
		t.Helper()
		g.on(t, first, 2)
		booted.Await(t, second, "grep -q 'vm2 run DONE' /run/clinit/clstat")
		next.AwaitWrites(t, second)
		next.WantBoots(t, 1)
	}

	t.Log("a guest after it keeps running on a third host, on the destination and on the source")
	for _, to := range []*lab.Node{alpha, gamma, beta} {
		typeClinit(t, alpha, "--wait move vm1 "+to.Name(), 0, "")
		both(to, gamma)
	}

	t.Log("both leave a host whose clinit stops")
	typeClinit(t, alpha, "--wait move vm2 beta", 0, "")
	beta.MustShell("systemctl stop clinit")
	both(alpha, alpha)

	typeClinit(t, alpha, "--wait vm1 stop", 0, "")
	if next.Runs(alpha) || len(next.Events(virt.SwitchedOff)) != 1 {
		t.Error("vm2 has not shut down before vm1")
	}
}

// TestClinitHostReboots shuts hosts down cleanly, with a guest that migrates and one that cannot.
func TestClinitHostReboots(t *testing.T) {
	rig.Soak(t)
	h := virt.Start(t, virt.Debian13, 2)
	alpha, beta := h.Node(0), h.Node(1)
	g := manage(t, h, h.Nodes())
	typeClinit(t, alpha, "--wait move vm1 alpha", 0, "")
	g.on(t, alpha, 1)

	t.Log("a reboot migrates it")
	booted.Reboot(t, alpha, "systemd")
	g.on(t, beta, 1)
	booted.Await(t, alpha, "clstat")

	t.Log("a shutdown from inside restarts it, and a pause does not")
	beta.MustRun("virsh", "shutdown", "vm1")
	booted.Await(t, beta, "clstat --json | grep -q '\"restarts\": *1'")
	g.on(t, beta, 2)
	beta.MustRun("virsh", "suspend", "vm1")
	typeClinit(t, beta, "--wait vm1 run", 0, "")
	beta.MustRun("virsh", "resume", "vm1")

	t.Log("without another host, a reboot shuts it down")
	typeClinit(t, alpha, "--wait drain", 0, "")
	booted.Reboot(t, beta, "systemd")
	if got := len(g.Events(virt.SwitchedOff)); got != 2 {
		t.Errorf("the guest has shut down %d times, want 2", got)
	}
	g.on(t, beta, 3)

	t.Log("a guest that ignores the power button")
	g.setOptions(t, "--stop-timeout=3s")
	beta.MustRun("virsh", "suspend", "vm1")
	typeClinit(t, alpha, "--wait vm1 stop", 0, "")
	if g.Runs(beta) {
		t.Error("the guest still runs")
	}
	g.Verify(t, alpha)
}
