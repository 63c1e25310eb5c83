// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/power/device"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// deviceOf returns what a node reports about the fence device of another one.
func (r *rack) deviceOf(n, target *lab.Node) fence.Device {
	r.Helper()
	for _, d := range r.report(n).Devices {
		if d.Node == target.Name() {
			return d
		}
	}
	return fence.Device{}
}

// TestDroppedPings has a firewall drop the pings to a node whose disk then stalls, as in a path failover. Its
// connection has only keepalives, and they must save it.
func TestDroppedPings(t *testing.T) {
	t.Parallel()
	const disk, dropPings = "/dev/mapper/v", "/proc/sys/net/ipv4/icmp_echo_ignore_all"
	r := newRack(t, 2)
	r.each(r.both, `modprobe dm-mod; dmsetup create v --noudevsync --table "0 131072 linear `+r.lab.Disk(0)+` 0"; dmsetup mknodes`)
	r.online(false, r.both...)
	r.mount(disk, "/srv", r.both...)
	r.awaitReady(r.both...)
	r.b.ExpectOff()

	r.step("no pings, and no heartbeats")
	r.run(r.b, "echo 1 > "+dropPings+"; dmsetup suspend --nolockfs --noudevsync v")
	r.awaitHeartbeats(0, 0, 5)
	r.expectCalls("off", 0)
	r.run(r.b, "dmsetup resume --noudevsync v")
	r.awaitHeartbeats(0, 1, 1)
	r.expectUntouched(1)
	if d := r.deviceOf(r.a, r.b); !strings.Contains(d.Problem, "ping") {
		t.Errorf("after ten seconds without pings, the device is %+v", d)
	}

	r.step("the pings return")
	r.run(r.b, "echo 0 > "+dropPings)
	r.await(r.a, "true", func() string { d := r.deviceOf(r.a, r.b); return is(d.State == fence.DeviceReady && d.Problem == "") })
	r.expectCalls("off", 0)
}

// TestDrill: only a command that switches a running node off shows that its file names the right machine.
func TestDrill(t *testing.T) {
	t.Parallel()
	r := newRack(t, 3)
	third := r.lab.Node(2)
	r.start()
	pending := func(n *lab.Node) string {
		var nodes []string
		devices := r.report(n).Devices
		for _, d := range devices {
			if d.DrillPending {
				nodes = append(nodes, d.Node)
			}
		}
		return fmt.Sprint(len(devices), " devices, pending ", nodes)
	}
	expect := func(n *lab.Node, want string) {
		t.Helper()
		r.await(n, "2 devices, pending "+want, func() string { return pending(n) })
	}
	expectDoctor := func(nodes ...string) {
		t.Helper()
		said := r.a.Shell("o2cb_ctl doctor --no-peers").Stdout
		for _, n := range r.both {
			if strings.Contains(said, "type o2cb_ctl fence "+n.Name()) != slices.Contains(nodes, n.Name()) {
				t.Fatalf("doctor should ask for the drills of %v:\n%s", nodes, said)
			}
		}
	}
	expect(r.a, "[node1 node2]")
	expect(third, "[node0 node1]")
	expectDoctor("node1", "node2")

	r.step("the drill")
	r.run(r.a, "o2cb_ctl fence --yes node1")
	expect(r.a, "[node2]")
	expect(third, "[node0]")
	expectDoctor("node2")

	r.step("the services restart")
	for _, n := range []*lab.Node{r.a, third} {
		r.killService(n)
		r.run(n, "o2cb_ctl fence --start")
	}
	expect(r.a, "[node2]")
	expect(third, "[node0]")

	r.step("a command for a node that is already off")
	third.PowerOff()
	r.run(r.a, "o2cb_ctl fence --yes node2")
	r.awaitFenced(r.a, third)

	r.step("a changed plug")
	r.run(r.a, "sed -i s/^plug=.*/plug=other/ /etc/ocfs2/fence/node1")
	expect(r.a, "[node1 node2]")
}

// TestRestart switches a fenced node on again by itself, but only when that is safe.
func TestRestart(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	s := newSite(t, lab.Disk("data", "64M"), lab.Disk("plain", "64M"))
	s.threshold = 9 // the device must be quicker than the dead time
	shortDeadTime := time.Duration(s.threshold-1) * heartbeatPeriod
	r := withDevice(s)
	booted := make(chan struct{}, 4)
	r.device.Boot = func(n *lab.Node) { n.Boot(); booted <- struct{}{} }
	const enable = "o2cb_ctl configure --no-start --fence-restart"
	r.each(r.both, enable)
	r.serveISCSI(1)
	r.protectISCSI()
	r.awaitReady(r.both...)
	rejoin := func() {
		t.Helper()
		select {
		case <-booted:
		case <-time.After(stepLimit):
			t.Fatalf("node1 stays off\n%s", r.a.Shell(explain).Stdout)
		}
		r.install(r.b)
		r.device.Install(r.b)
		r.startInitiator(r.b)
		r.login(0, 0, plainDisk, r.b)
		r.run(r.b, enable)
		r.online(true, r.b)
		r.run(r.b, mountPlain)
		r.awaitReport(r.a, plainDisk, protectedForBoth)
		r.awaitReady(r.both...)
	}
	staysOff := func() {
		t.Helper()
		before := len(r.device.Calls("on"))
		r.awaitFenced(r.a, r.b)
		r.outlastDeadTime(0)
		r.awaitHeartbeats(0, 0, 2)
		r.expectCalls("on", before)
	}

	// These two cases come first, because the limit of one restart an hour would hide them.
	r.step("not after a command")
	r.run(r.a, "o2cb_ctl fence --yes node1")
	staysOff()
	r.run(r.a, "o2cb_ctl fence --on node1")
	rejoin()

	r.step("not with an unprotected disk")
	r.mountUnprotected()
	r.awaitHeartbeats(1, 1, 2)
	r.b.PowerOff()
	staysOff()
	r.run(r.a, "o2cb_ctl fence --on node1")
	rejoin()
	r.run(r.a, "umount /mnt")
	r.awaitReport(r.a, r.lab.Disk(1), "no such disk")

	r.step("after an automatic fence")
	writer := r.startWriter(r.b, "/srv/ledger", "b")
	offs, ons := len(r.device.Calls("off")), len(r.device.Calls("on"))
	r.b.PowerOff()
	rejoin()
	r.expectCalls("on", ons+1)
	waited := r.device.Calls("on")[ons].Time.Sub(r.device.Calls("off")[offs].Time)
	if t.Logf("it was off for %.1f s", waited.Seconds()); waited < shortDeadTime {
		t.Errorf("that is less than the dead time of %v", shortDeadTime)
	}
	r.expectRecords(r.b, writer)

	r.step("not twice in an hour")
	r.b.PowerOff()
	staysOff()
	if device.IsOn(r.b) {
		t.Error("node1 is on")
	}
	r.run(r.a, "umount /srv")
	r.expectClean(plainDisk)
}
