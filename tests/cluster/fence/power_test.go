// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/volume"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/power/device"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestPowerCut has a node die that uses one volume more than the node that fences it.
func TestPowerCut(t *testing.T) {
	t.Parallel()
	r := newRack(t, 3)
	third := r.lab.Node(2)
	r.start()
	r.mount(r.lab.Disk(1), "/mnt", r.b, third)

	r.step("no proof, no write")
	r.expect(r.a, 0, "o2cb_ctl fence --test", "node1: fence_lab reports that it is on")
	r.expect(r.a, 1, "o2cb_ctl fence node1 < /dev/null", "o2cb_ctl fence --yes node1")
	r.expect(r.a, 1, "o2cb_ctl fence --yes node0", "is this node")
	r.expect(r.a, 1, "o2cb_ctl fence --yes --confirm-off node1", "the node is running")
	r.expectCalls("off", 0)
	r.device.Set(r.b, device.Lie)
	r.expect(r.a, 1, "o2cb_ctl fence --yes node1", "the node is running", "/etc/ocfs2/fence/node1")
	r.device.Set(r.b, device.Work)
	r.expectUntouched(1)

	r.step("the cut")
	r.run(r.b, "echo kept | dd of=/srv/file conv=fsync status=none")
	r.b.PowerOff()
	cut, last := time.Now(), r.block(0, 1)
	r.awaitFenced(third, r.b)
	r.awaitReplay(cut, 1, 2, r.a, third)
	for disk := range 2 {
		if b := r.block(disk, 1); b.Generation != 0 || !b.Valid || b.Fence.Cause != volume.Silence {
			t.Errorf("disk %d: %+v", disk, b)
		}
	}
	if b := r.block(0, 1); b.Sequence != last.Sequence || b.Fence.Generation != last.Generation {
		t.Errorf("the block was %+v, and is %+v", last, b)
	}
	r.expect(r.a, 0, "cat /srv/file", "kept")
	r.expect(r.a, 0, "o2cb_ctl fence", "fenced node node1: node", "switched it off because it was silent")

	r.step("it stays off for the dead time")
	r.expect(r.a, 124, "timeout 5 o2cb_ctl fence --on node1 || exit 124")
	if time.Since(cut) < deadTime {
		r.expectCalls("on", 0)
	}
	r.each([]*lab.Node{r.a, third}, "umount -a -t ocfs2")
	r.expectClean(r.lab.Disk(0))

	r.step("the test has a line for each node")
	r.expect(r.a, 1, "cd /etc/ocfs2/fence; mv node2 node2.conf; chmod 644 *; o2cb_ctl fence --test",
		"node2: no fence device", "\nnode0: /etc/ocfs2/fence/node0 has mode", "\nnode1: /etc/ocfs2/fence/node1 has mode", "failed for node0, node1")
}

// TestLyingDevice declares a node dead that is only paused. It has no volume mounted, so only the heartbeat can tell it.
func TestLyingDevice(t *testing.T) {
	t.Parallel()
	r := newRack(t, 2)
	r.online(false, r.both...)
	r.run(r.a, makeVolume+r.lab.Disk(0))
	r.each(r.both, "o2cb_ctl heartbeat start "+r.lab.Disk(0))
	r.awaitReady(r.both...)

	r.step("a device that fails")
	r.device.Set(r.b, device.Fail)
	thaw := r.b.Freeze()
	rig.Until(t, "the agent is called", func() bool { return len(r.device.Calls("off")) > 0 })
	r.awaitSuspect(r.a, r.b)
	r.expectUntouched(1)

	r.step("a device that lies")
	r.lab.Cut(0, 1) // the survivor's notice would come first
	r.device.Set(r.b, device.Lie)
	r.awaitFenced(r.a, r.b)
	r.b.ExpectOff()
	thaw()
	if why := r.awaitReset(r.b); !strings.Contains(why, "another node has ended its heartbeat") {
		t.Errorf("it was reset with %q", why)
	}
}

// TestPowerFaults has the cases that take minutes.
func TestPowerFaults(t *testing.T) {
	rig.Soak(t)
	for name, test := range map[string]func(*testing.T){
		"split": longSplit, "hang": hangingDevice, "miswired": miswiredDevice, "halfway": survivorDies,
		"sectors": largeSectors, "clnbd": fenceOnNBD, "ctools": besideCTools, "settings": slowerAndOff, "global": globalHeartbeat,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}

// longSplit lasts until the kernel resets the node with the higher number. Only then may a node be fenced.
func longSplit(t *testing.T) {
	r := newRack(t, 2)
	r.start()
	r.b.ExpectOff()
	r.lab.Cut(0, 1)
	r.awaitReset(r.b)
	reset := time.Now()
	r.awaitFenced(r.a, r.b)
	for _, call := range r.device.Calls("off") {
		if call.Plug != r.b.Name() || call.Time.Before(reset.Add(-time.Second)) {
			t.Errorf("%+v, but the reset was at %v", call, reset)
		}
	}
	r.awaitReplay(reset, 1, 1, r.a)
	r.run(r.a, "touch /srv/after")
}

// hangingDevice leaves the recovery to the kernel's timeout.
func hangingDevice(t *testing.T) {
	r := newRack(t, 2)
	r.start()
	r.device.Set(r.b, device.Hang)
	r.b.PowerOff()
	cut := time.Now()
	r.awaitSuspect(r.a, r.b)
	if took := r.awaitReplay(cut, 1, 1, r.a); took < deadTime-4*time.Second || r.block(0, 1).Generation == 0 {
		t.Errorf("recovered after %v; the block is %+v", took, r.block(0, 1))
	}
}

// miswiredDevice switches a healthy node off in the drill.
func miswiredDevice(t *testing.T) {
	r := newRack(t, 3)
	third := r.lab.Node(2)
	r.start()
	r.device.Miswire(r.b, third)
	r.expect(r.a, 1, "o2cb_ctl fence --yes node1", "the node is running", "may have switched another machine off")
	r.awaitFenced(r.a, third)
	r.expectUntouched(1)
	r.expect(r.a, 1, "o2cb_ctl fence --test node1", "reports that node1 is off, but it is running")
	r.run(r.a, "cp /etc/ocfs2/fence/node2 /etc/ocfs2/fence/node1")
	r.expect(r.a, 1, "o2cb_ctl fence --yes node1", "name the same machine")
	r.run(r.b, "touch /srv/after")
}

// survivorDies cuts the power of the fencing node while its agent works. The last node fences both.
func survivorDies(t *testing.T) {
	r := newRack(t, 3)
	third := r.lab.Node(2)
	r.start()
	r.device.Delay(r.b, time.Second)
	r.b.PowerOff()
	cut := time.Now()
	for len(r.device.Calls("off")) == 0 && time.Since(cut) < deadTime {
		time.Sleep(20 * time.Millisecond)
	}
	r.a.PowerOff()
	r.awaitFenced(third, r.a)
	r.awaitFenced(third, r.b)
	r.awaitReplay(cut, 0, 1, third)
	r.awaitReplay(cut, 1, 1, third)
	r.run(third, "touch /srv/after; umount /srv")
	rig.Undamaged(r, third, r.lab.Disk(0))
}

// largeSectors is the drill on a disk with sectors of 4 KiB, and the way back.
func largeSectors(t *testing.T) {
	const disk = "/dev/loop0"
	r := newRack(t, 2)
	attach := "modprobe loop; [ -e " + disk + " ] || mknod " + disk + " b 7 0; losetup --sector-size 4096 --direct-io=on " + disk + " " + r.lab.Disk(0)
	r.each(r.both, attach)
	r.online(false, r.both...)
	r.mount(disk, "/srv", r.both...)
	r.await(r.a, "[{node1 fence_lab ready", func() string { return fmt.Sprint(r.report(r.a).Devices) })
	r.expect(r.a, 0, "o2cb_ctl fence --yes node1", "on an administrator's command", "o2cb_ctl fence --on node1")
	off := time.Now()
	if b := r.blockOfSize(0, 1, 4096); !b.Valid || b.Fence.Generation == 0 {
		t.Fatalf("the block is %+v", b)
	}
	if took := r.awaitReplay(off, 1, 1, r.a); took > deadTime/2 {
		t.Errorf("recovered after %v", took)
	}
	r.expect(r.a, 0, "o2cb_ctl fence --on node1", "waiting", "node1 is on")
	if on := r.device.Calls("on"); len(on) != 1 || on[0].Time.Sub(off) < deadTime-5*time.Second {
		t.Errorf("%v, but it went off at %v", on, off)
	}
	r.install(r.b)
	r.run(r.b, attach)
	r.online(false, r.b)
	r.run(r.b, "mount -t ocfs2 "+disk+" /srv; touch /srv/back")
	r.await(r.a, "true", func() string { return map[bool]string{true: "true"}[len(r.report(r.a).Fenced) == 0] })
}

// fenceOnNBD sits out a stall of the disk. Then a device lies, and storage fencing saves the volume.
func fenceOnNBD(t *testing.T) {
	s := newSite(t, lab.Disk("data", "64M"))
	s.usualTimeouts, s.keyFile = true, "/var/lib/clnbd/data.reservation"
	r := withDevice(s)
	r.startClnbd(r.serverLine(), r.server)
	r.protectNBD(r.server.Addr())
	r.awaitReady(r.both...)

	r.step("the disk stalls for both nodes, and the network is cut for a part of that time")
	r.server.Pause()
	time.Sleep(25 * time.Second)
	r.lab.Cut(0, 1)
	time.Sleep(15 * time.Second)
	r.server.Resume()
	time.Sleep(5 * time.Second)
	r.lab.Heal()
	r.each(r.both, "touch /srv/after")
	r.expectCalls("off", 0)
	time.Sleep(40 * time.Second) // the nodes judge no other one for as long as their trouble has lasted

	r.step("a device that lies")
	r.device.Set(r.b, device.Lie)
	writer := r.startWriter(r.b, "/srv/ledger", "b")
	r.b.ExpectOff()
	thaw := r.b.Freeze()
	frozen := time.Now()
	r.awaitFenced(r.a, r.b)
	r.expectKeys(r.a, nbdDisk, "reserved [0]")
	r.awaitReplay(frozen, 1, 1, r.a)
	thaw()
	r.awaitReset(r.b)
	r.expectRecords(r.a, writer)
	r.run(r.a, "umount /srv")
	r.expectClean(nbdDisk)
}

// besideCTools has only one node of three run this package, and that one has the highest number.
func besideCTools(t *testing.T) {
	c := lab.Start(t, lab.Nodes(3), lab.Disk("one", "64M"))
	r := withDevice(&site{T: t, lab: c, a: c.Node(0), b: c.Node(1), both: c.Nodes(), began: time.Now(), usualTimeouts: true})
	ours := c.Node(2)
	r.install(ours)
	r.online(false, ours)
	rig.Configure(c)
	r.each(r.both[:2], rig.Tool(t, "o2cb_ctl")+" load; o2cb register-cluster "+rig.Name)
	r.mount(c.Disk(0), "/srv", r.both...)
	r.run(r.a, "! test -e /run/o2cb-fence/report.json")
	r.awaitReady(ours)
	r.b.PowerOff()
	cut := time.Now()
	r.awaitFenced(ours, r.b)
	if took := r.awaitReplay(cut, 1, 1, r.a, ours); took > deadTime-10*time.Second {
		t.Errorf("recovered after %v", took)
	}
	r.run(r.a, "touch /srv/after")
}

// slowerAndOff goes through the values of O2CB_FENCE_AFTER, and ends with --confirm-off.
func slowerAndOff(t *testing.T) {
	r := newRack(t, 2)
	r.start()
	set := func(value string) {
		r.run(r.a, "echo O2CB_FENCE_AFTER="+value+" >> /etc/default/o2cb")
		time.Sleep(7 * time.Second) // the service reads the settings every five seconds
	}
	for _, value := range []string{"15", "never", "dry-run"} {
		r.step(value)
		set(value)
		r.b.Pause()
		time.Sleep(10 * time.Second)
		if suspects := r.report(r.a).Suspects; (len(suspects) > 0) != (value == "dry-run") {
			t.Errorf("%s: the suspects are %v", value, suspects)
		}
		r.b.Resume()
		r.expectCalls("off", 0)
	}
	r.b.PowerOff()
	cut := time.Now()
	r.expect(r.a, 0, "o2cb_ctl fence --yes --confirm-off node1", "an administrator on node0 confirmed that it is off")
	if took := r.awaitReplay(cut, 1, 1, r.a); took > deadTime-10*time.Second {
		t.Errorf("recovered after %v", took)
	}
	r.expectCalls("off", 0)
	r.run(r.a, "umount /srv")
	r.awaitReport(r.a, r.lab.Disk(0), "no such disk") // until then, the service still knows when the node went off
	r.expect(r.a, 124, "timeout 5 o2cb_ctl fence --on node1 || exit 124", "waiting the dead time of 60 s")
}
