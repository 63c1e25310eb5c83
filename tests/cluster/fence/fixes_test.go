// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"fmt"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/power/device"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const wholeFix = "(.+)"

// TestFixesOfDevices follows the fixes of doctor for fence devices.
func TestFixesOfDevices(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	r := newRack(t, 2)
	r.threshold, r.usualTimeouts = 16, true
	d := rig.Doctor{TB: t, Node: r.a}
	const file = "/etc/ocfs2/fence/node1"
	rejoin := func() {
		t.Helper()
		r.reboot(r.b)
		r.device.Install(r.b)
		r.online(false, r.b)
		r.run(r.b, "mount -t ocfs2 "+r.lab.Disk(0)+" /srv")
		d.Gone("node1 was fenced")
		r.awaitReady(r.a)
	}
	breakDevice := func() {
		t.Helper()
		r.device.Set(r.b, device.FailAll)
		r.killService(r.a) // a new service checks the device at once
		r.run(r.a, "o2cb_ctl fence --start")
		r.await(r.a, "failed", func() string { return string(r.deviceOf(r.a, r.b).State) })
	}
	r.start()

	r.step("files")
	r.run(r.a, "mv "+file+" "+file+".conf")
	r.run(r.a, "mv "+file+".conf /etc/ocfs2/fence/"+d.Advice("node1.conf is ignored", `the name of its node: (\S+)$`))
	d.Gone("is ignored")
	r.run(r.a, "rm "+file)
	test := d.Advice("node1 has no fence device", `^write `+file+` on every node, then type (.+)`)
	r.device.Install(r.a)
	r.run(r.a, test)
	d.Gone("has no fence device")
	breakDevice()
	test = d.Advice("fails its test", `^check the device and `+file+`, then type (.+)`)
	r.expect(r.a, 1, test)
	r.device.Set(r.b, device.Work)
	r.run(r.a, test)
	d.Gone("the fence device of node1 fails")
	d.Gone("has failed the last check")
	r.awaitReady(r.a)

	r.step("the service")
	r.killService(r.a)
	user := rig.Doctor{TB: t, Node: r.a, Command: "setpriv --reuid=65534 --regid=65534 --clear-groups o2cb_ctl doctor --json"}
	user.Advice("which nodes have a fence device", `^(run as root)$`)
	d.Gone("which nodes have a fence device")
	d.Follow("does not switch a dead node off", wholeFix)
	r.awaitReady(r.a)
	r.run(r.b, "echo 1 >/proc/sys/net/ipv4/icmp_echo_ignore_all")
	d.Advice("answers no ping", `^(allow ICMP echo)`)
	r.run(r.b, "echo 0 >/proc/sys/net/ipv4/icmp_echo_ignore_all")
	d.Gone("answers no ping")

	r.step("settings")
	r.run(r.a, "o2cb_ctl configure --fence-after 600; mkdir -p /var/lib/dpkg/info; touch /var/lib/dpkg/info/ocfs2-tools.postinst")
	d.Follow("the next upgrade of ocfs2-tools erases", wholeFix)
	r.run(r.a, d.Advice("is not below the dead time", `type on every node: (.+) VALUE$`)+" 10")
	d.Gone("is not below the dead time")
	r.run(r.a, "o2cb_ctl configure --fence-after dry-run")
	d.Follow("is a dry run", `type on every node: (.+)`)

	r.step("the drill")
	r.run(r.a, d.Advice("has not been proven", `^type (.+), then`)+" --yes")
	r.run(r.a, d.Advice("node1 was fenced", `^(.+);`))
	r.expectCalls("on", 1)
	rejoin()
	d.Gone("has not been proven")

	r.step("a suspect")
	r.run(r.a, "o2cb_ctl configure --fence-after dry-run")
	r.await(r.a, "true", func() string {
		return r.run(r.a, `grep -q '"fence_after":"dry-run"' /run/o2cb-fence/report.json && echo true || true`)
	})
	r.b.PowerOff()
	r.run(r.a, d.Advice("writes no heartbeat and answers no ping", `^(.+) switches it off$`)+" --yes")
	d.Gone("writes no heartbeat and answers no ping")
	rejoin()

	r.step("left off")
	r.run(r.a, "o2cb_ctl configure --fence-after 3 --fence-restart")
	r.await(r.a, "true", func() string {
		return r.run(r.a, `grep -q '"fence_restart":true' /run/o2cb-fence/report.json && echo true || true`)
	})
	r.b.PowerOff()
	r.run(r.a, d.Advice("left off despite O2CB_FENCE_RESTART: not all disks are protected", `^(.+);`))
	rejoin()
	r.await(r.a, "true", func() string { return is(r.deviceOf(r.a, r.b).LeftOff == "") })

	r.step("a suspect whose device has failed")
	breakDevice()
	r.awaitHeartbeats(0, 1, 2)
	r.b.PowerOff()
	r.run(r.a, d.Advice("writes no heartbeat and answers no ping", `^if you have seen that it is off: (.+)`)+" --yes")
	d.Gone("writes no heartbeat and answers no ping")
}

// TestFixesOfStorage follows the fixes of doctor for storage fencing and for the timeouts of an iSCSI disk.
func TestFixesOfStorage(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	s := newSite(t, lab.Disk("data", "64M"), lab.Disk("plain", "64M"))
	s.usualTimeouts = true
	d := rig.Doctor{TB: t, Node: s.a}
	s.serveISCSI(1)
	s.login(0, 0, plainDisk, s.both...)
	s.online(false, s.both...)
	s.run(s.a, makeVolume+plainDisk)
	s.each(s.both, mountPlain)

	s.step("timeouts")
	s.run(s.a, "echo 90 >/sys/block/sda/device/timeout; echo 120 >/sys/class/iscsi_session/session1/recovery_tmo")
	d.Follow("the kernel waits for a lost request", `^([^,]+),`)
	d.Follow("iSCSI keeps requests", `^([^;]+);`)
	s.run(s.a, "iscsiadm -m node -o show | grep 'replacement_timeout = 30'")

	s.step("switch on")
	d.Follow("if this virtual machine is paused", `^on every node, type: (.+)`)
	s.run(s.b, d.Advice("because it has no key of node1", `type there: ([^;]+);`))
	d.Gone("is not reserved")
	s.awaitReport(s.a, plainDisk, protectedForBoth)

	s.step("the service")
	s.killService(s.a)
	d.Follow("storage fencing is on, but the service", wholeFix)
	s.run(s.a, switchOff)
	s.killService(s.a)
	d.Follow("sda is reserved, but", wholeFix)
	s.run(s.a, switchOn)

	s.step("a disk without reservations")
	s.mountUnprotected()
	d.Follow("storage fencing cannot protect", `, or type (.+)`)
	s.each(s.both, "umount /mnt; "+switchOn)
	s.awaitReport(s.a, plainDisk, protectedForBoth)

	s.step("the disk loses its keys while a node is away")
	s.run(s.b, "umount /srv; o2cb_ctl offline")
	keys, _ := s.keys(s.a, plainDisk)
	s.run(s.a, fmt.Sprintf("sg_persist -n --out --clear --param-rk=%#x %s", keys[0], plainDisk))
	d.Follow("has lost its reservation", `for a node that is down, type here: (.+)`)
	s.expectKeys(s.a, plainDisk, "reserved [0]")
}
