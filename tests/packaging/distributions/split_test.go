// SPDX-License-Identifier: Apache-2.0

package distributions

import (
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const (
	jobRuns   = "pgrep -fx '/bin/sleep 7777'"
	isHealthy = "o2cb_ctl status | grep ^healthy"
)

// pairWithGateway boots alpha, beta and their router, and accepts the offer of init. All other settings are the defaults.
func pairWithGateway(t *testing.T) (c *lab.Cluster, alpha, beta *lab.Node) {
	rig.Soak(t)
	c = booted.Machines(t, "bookworm-systemd-installed", 3, rig.FewGenerators+`
		for unit in nfs-blkmap nfs-server postgresql postgresql@ rpcbind nbd-server; do ln -sf /dev/null /etc/systemd/system/$unit.service; done`,
		lab.Names("alpha", "beta", "router"), lab.Disk("data", "256M"))
	alpha, beta = c.Node(0), c.Node(1)
	booted.Install(t, c.Nodes()[:2])
	booted.Together(t, c.Nodes()[:2], "ip route replace default via "+c.Node(2).Addr())
	booted.Answer(t, alpha, "o2cb_ctl init web alpha beta --disk "+c.Disk(0), "as the known connection?", "y\n"+c.Disk(0))
	return c, alpha, beta
}

// addJob starts a service without an address on a node.
func addJob(t *testing.T, n *lab.Node) {
	t.Log(n.MustShell("clinit add job --command '/bin/sleep 7777'").Stdout)
	booted.Await(t, n, isHealthy)
	n.MustShell(jobRuns + " || clinit --wait move job " + n.Name())
}

// TestFirstCable: the node with the lower number loses its cable and keeps the disk. The service continues on the other one.
func TestFirstCable(t *testing.T) {
	c, alpha, beta := pairWithGateway(t)
	const protected = "o2cb_ctl doctor | grep 'alpha survives if it reaches a known connection, and otherwise beta'"
	booted.Together(t, c.Nodes()[:2], protected+" && systemctl is-enabled clinit && "+isHealthy)

	doctor := rig.Doctor{TB: t, Node: alpha, Command: "o2cb_ctl doctor --json"}
	alpha.MustShell("systemctl disable --now clinit && o2cb_ctl configure --no-start --known-connections " + beta.Addr())
	alpha.MustShell(doctor.Advice("clinit does not run here", `^(touch .*)$`))
	alpha.MustShell(doctor.Advice("no known connection has answered", `: (o2cb_ctl .* )ADDRESS$`) + c.Node(2).Addr())
	booted.Await(t, alpha, protected)

	addJob(t, alpha)
	alpha.ExpectOff()
	c.Cut(0, 1)
	c.Cut(0, 2)
	pulled := time.Now()
	select {
	case <-alpha.Off():
		t.Logf("alpha has reset itself after %v", time.Since(pulled))
	case <-beta.Off():
		t.Fatal("the healthy node was reset")
	case <-time.After(booted.Patience):
		t.Fatal("no node was reset")
	}
	booted.Await(t, beta, jobRuns)
	t.Logf("the service runs on beta after %v", time.Since(pulled))
	// The kernel decides about its quorum 96 s after the last packet.
	select {
	case <-beta.Off():
		t.Fatal("the healthy node was reset")
	case <-time.After(2*time.Minute - time.Since(pulled)):
	}
	beta.MustShell(jobRuns + " && touch /srv/data/written && sync /srv/data/written")
}

// TestShutdownWithoutCable: the shutdown begins before the witness has acted, and hangs. The other node must survive that.
func TestShutdownWithoutCable(t *testing.T) {
	c, alpha, beta := pairWithGateway(t)
	addJob(t, beta)
	alpha.ExpectOff()
	c.Cut(0, 1)
	c.Cut(0, 2)
	booted.Await(t, alpha, "journalctl -b -u clinit | grep 'the network is silent'")
	alpha.Start(lab.Command{Args: []string{"systemctl", "poweroff"}})
	select {
	case <-alpha.Off():
	case <-beta.Off():
		t.Fatal("the healthy node was reset")
	}
	booted.Await(t, beta, "dmesg | grep 'End replay journal'")
	beta.MustShell(jobRuns + " && touch /srv/data/written && sync /srv/data/written")
}

// TestRebootRepairsSplit: clinit joins its domain while the working node is paused, and the volume is mounted as soon as
// the nodes are connected. The service does not start a second time, and the reboot that status advises repairs the cluster.
func TestRebootRepairsSplit(t *testing.T) {
	c, alpha, beta := pairWithGateway(t)
	addJob(t, alpha)
	process := alpha.MustShell(jobRuns).Stdout
	beta.MustShell("systemctl stop clinit && umount /srv/data && " + rig.HeartbeatsEnd)
	booted.Await(t, alpha, "o2cb_ctl status | grep '^beta *no heartbeat'")
	alpha.Pause()
	beta.MustShell("o2cb_ctl heartbeat start --trust-disks " + c.Disk(0) + " && systemctl start clinit")
	booted.Await(t, beta, "test -d /dlm/clinit")
	alpha.Resume()
	beta.MustShell("until ss -Ht state established dport 7777 | grep .; do sleep 0.1; done; mount /srv/data")
	beta.MustRun("o2cb_ctl", "heartbeat", "stop", c.Disk(0)) // only the mount and clinit use it now
	for _, n := range c.Nodes()[:2] {
		booted.Await(t, n, "o2cb_ctl status | grep 'fix: reboot beta'")
	}
	booted.Await(t, beta, "clstat --why | grep 'may already be running on alpha' || "+jobRuns)
	t.Log(beta.MustShell("journalctl -b -o short-precise -n 50 --no-pager -t clinit -t kernel; ! " + jobRuns).Stdout)

	booted.Reboot(t, beta, "systemd")
	booted.Await(t, alpha, isHealthy)
	booted.Await(t, beta, isHealthy)
	if now := alpha.MustShell(jobRuns).Stdout; now != process {
		t.Errorf("the process of the service is %s, and was %s", now, process)
	}
	beta.MustShell("clinit --wait move job beta && " + jobRuns)
}
