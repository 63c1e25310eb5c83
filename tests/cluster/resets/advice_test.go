// SPDX-License-Identifier: Apache-2.0

package resets

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// A mistake makes a command fail, with a message of the kernel for which why has advice.
type mistake struct {
	name    string
	prepare string // a script that makes the mistake
	fails   string // the command; it succeeds after the repair
	advice  string // a part of the fix
	repair  string // what the fix says
}

const (
	mountVolume = "mount -t ocfs2 $DISK /srv"
	timeouts    = "/sys/kernel/config/cluster/" + rig.Name
)

// adviceCluster returns two nodes that are online with a volume that has one slot.
func adviceCluster(t *testing.T) (c *lab.Cluster, run func(n *lab.Node, script string) lab.Result) {
	rig.Soak(t)
	t.Parallel()
	c = lab.Start(t, lab.Nodes(2), lab.Disk("data", "128M"), lab.Disk("empty", "8M"))
	rig.Configure(c)
	for _, n := range c.Nodes() {
		rig.Equip(t, n)
		n.MustShell("ln -sf o2cb_ctl /usr/sbin/ocfs2_hb_ctl; o2cb_ctl configure --enabled --cluster " + rig.Name)
	}
	c.Node(0).MustRun("mkfs.ocfs2", "-q", "-x", "-N", "1", "-J", "size=8M", c.Disk(0))
	return c, func(n *lab.Node, script string) lab.Result {
		return n.Shell("set -e; DISK=" + c.Disk(0) + "\n" + script)
	}
}

// follow makes a mistake on a node, asks why about the kernel's log, and does what it says.
func (m mistake) follow(t *testing.T, n *lab.Node, run func(*lab.Node, string) lab.Result) {
	t.Helper()
	must := func(script string) string {
		t.Helper()
		r := run(n, script)
		if r.Status != 0 {
			t.Fatalf("%s: status %d\n%s%s%s", script, r.Status, r.Stdout, r.Stderr, n.Run("dmesg").Stdout)
		}
		return r.Stdout
	}
	defer n.Run("umount", "/srv")
	must(m.prepare + "\ndmesg -c >/dev/null")
	if run(n, m.fails).Status == 0 {
		t.Fatalf("%s has succeeded", m.fails)
	}
	answer := must("dmesg | o2cb_ctl why --log -")
	if _, fix, _ := strings.Cut(answer, "\nfix: "); !strings.Contains(fix, m.advice) {
		t.Errorf("the fix lacks %q:\n%s\n%s", m.advice, answer, must("dmesg"))
	}
	must(m.repair + "\n" + m.fails)
}

// TestAdvice follows the advice of why for the mistakes that one node can make.
func TestAdvice(t *testing.T) {
	c, run := adviceCluster(t)
	for _, m := range []mistake{
		{"a mount option", "echo 'data=orderd' >/tmp/options", mountVolume + " -o $(cat /tmp/options)", "Check the options", "echo data=ordered >/tmp/options"},
		{"no mount.ocfs2", "echo '-i -o heartbeat=local' >/tmp/options", mountVolume + " $(cat /tmp/options)", "check that mount.ocfs2 is installed", "o2cb_ctl online; : >/tmp/options"},
		{"a read-only device", "blockdev --setro $DISK; echo heartbeat=local >/tmp/options", "mount -i -t ocfs2 -o ro,$(cat /tmp/options) $DISK /srv", "ro,heartbeat=none", "echo heartbeat=none >/tmp/options"},
		{"another device", "blockdev --setrw $DISK; echo " + c.Disk(1) + " >/tmp/device", "mount -i -t ocfs2 -o heartbeat=local $(cat /tmp/device) /srv", "o2cb_ctl volume",
			"o2cb_ctl volume | grep -o $DISK | head -n 1 >/tmp/device; o2cb_ctl heartbeat start $DISK"},
		{"damage", mountVolume + `; mkdir /srv/d; block=$(stat -c %i /srv/d); size=$(stat -f -c %S /srv); umount /srv
			dd if=/dev/zero of=$DISK bs=$size seek=$block count=1 conv=fsync`, mountVolume + "; ls -l /srv || { umount /srv; false; }", "fsck.ocfs2 -f",
			"fsck.ocfs2 -f -y $DISK || test $? = 1"},
		{"a keepalive delay", "echo 40000 >/tmp/delay", "cat /tmp/delay >" + timeouts + "/keepalive_delay_ms", "o2cb_ctl configure",
			"o2cb_ctl configure --no-start --idle-timeout-ms 60000 --keepalive-delay-ms 40000; /etc/init.d/o2cb restart"},
	} {
		t.Run(m.name, func(t *testing.T) { m.follow(t, c.Node(0), run) })
	}
	// The commands and files that other advice names.
	if r := run(c.Node(0), `test -x $(cat /proc/sys/fs/ocfs2/nm/hb_ctl_path); blockdev --getss $DISK; tunefs.ocfs2 -S $DISK
		o2cb_ctl fence; o2cb_ctl configure --storage-fencing`); r.Status != 0 {
		t.Errorf("%s%s", r.Stdout, r.Stderr)
	}
}

// TestAdviceForTwo follows the advice of why for a node that cannot mount beside another one.
func TestAdviceForTwo(t *testing.T) {
	c, run := adviceCluster(t)
	first, second := c.Node(0), c.Node(1)
	rig.Trust(second, first)
	there := func(script string) string { return "ssh " + first.Name() + " \"" + script + "\"\n" }
	configure := func(options string) string {
		return "o2cb_ctl configure --no-start " + options + "; /etc/init.d/o2cb restart"
	}
	for _, m := range []mistake{
		{"no free slot", there(mountVolume), mountVolume, "unmount it on all nodes and add slots with tunefs.ocfs2 -N",
			"if tunefs.ocfs2 -N 2 $DISK; then exit 1; fi\n" + there("umount /srv") + "tunefs.ocfs2 -N 2 $DISK\n" + there(mountVolume)},
		{"another idle timeout", configure("--idle-timeout-ms 20000"), mountVolume, "Set the same timeouts", configure("--idle-timeout-ms 30000")},
		{"another threshold", configure("--heartbeat-threshold 41"), mountVolume, "Set the same O2CB_HEARTBEAT_THRESHOLD", configure("--heartbeat-threshold 31")},
		{"a timeout while connected", mountVolume, "echo 40000 >" + timeouts + "/idle_timeout_ms", "Take the cluster offline on all nodes",
			"umount /srv\n" + there("umount /srv; o2cb_ctl offline") + "o2cb_ctl offline; o2cb_ctl online"},
	} {
		t.Run(m.name, func(t *testing.T) { m.follow(t, second, run) })
	}
}
