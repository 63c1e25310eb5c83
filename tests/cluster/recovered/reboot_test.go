// SPDX-License-Identifier: Apache-2.0

package recovered

import (
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// This file tests fault 17 in docs/kernel-faults.md: a node with two volumes is back long before the dead time has passed.

const mountBoth = "mount /mnt/0 && mount /mnt/1"

// twoVolumes starts two nodes with the default timeouts. Both mount two volumes with the given option in fstab, and the victim writes to them.
func twoVolumes(t *testing.T, option string) (survivor, victim *lab.Node) {
	t.Parallel()
	c := lab.Start(t, lab.Nodes(2), lab.Disk("first", "64M"), lab.Disk("second", "64M"), lab.KeepRoot("128M"))
	survivor, victim = c.Node(0), c.Node(1)
	format(survivor, c.Disk(0), extended)
	format(survivor, c.Disk(1), classic)
	for _, n := range c.Nodes() {
		install(t, n)
		n.MustShell("cp /sbin/mount.ocfs2 /sbin/mount.ocfs2.ocfs2-tools && ln -sf /usr/sbin/o2cb_ctl /sbin/mount.ocfs2")
		n.MustShell("printf '%s /mnt/%s ocfs2 " + option + " 0 0\\n' " + c.Disk(0) + " 0 " + c.Disk(1) + " 1 >/etc/fstab")
	}
	rig.OnlineWithDefaults(t, c)
	rig.Together(t, c.Nodes(), mountBoth+" && sync")
	victim.MustShell("echo first >/mnt/0/file; echo second >/mnt/1/file; sync")
	return survivor, victim
}

func crash(nodes ...*lab.Node) {
	for _, n := range nodes {
		n.PowerOff()
	}
	for _, n := range nodes {
		n.Boot()
		n.MustRun("o2cb_ctl", "online")
	}
}

func startMounts(n *lab.Node) *lab.Process {
	return n.Start(lab.Command{Args: []string{"sh", "-c", mountBoth}})
}

func wantBothVolumes(t *testing.T, mounts *lab.Process, survivor, victim *lab.Node) {
	t.Helper()
	if r := mounts.Wait(); r.Status != 0 {
		t.Fatalf("the mounts after the reboot: %s%s", r.Stderr, victim.MustShell("dmesg | tail").Stdout)
	}
	if got := survivor.MustRun("cat", "/mnt/0/file", "/mnt/1/file").Stdout; got != "first\nsecond\n" {
		t.Errorf("the survivor reads %q", got)
	}
}

// TestQuickReboot: the boot does not mount the volumes, so only a scan finds the second.
func TestQuickReboot(t *testing.T) {
	survivor, victim := twoVolumes(t, "noauto")
	crash(victim)
	wantBothVolumes(t, startMounts(victim), survivor, victim)
}

// TestQuickRebootTogether: the mounts run concurrently, as in a boot, and free the survivor before the dead time is over.
// The survivor runs the service of the last release.
func TestQuickRebootTogether(t *testing.T) {
	rig.Soak(t)
	release := rig.BuildRelease(t, rig.LastRelease(t)).Program
	survivor, victim := twoVolumes(t, "_netdev")
	survivor.Push(release, "/root/o2cb_ctl")
	survivor.MustShell("pkill -x o2cb-fence; while pgrep -x o2cb-fence; do sleep 0.2; done; /root/o2cb_ctl fence --start")
	crash(victim)
	mounts := victim.Start(lab.Command{Args: []string{"sh", "-c", "mount /mnt/0 & mount /mnt/1 && wait $!"}})
	survivor.MustRun("timeout", "45", "cat", "/mnt/0/file")
	wantBothVolumes(t, mounts, survivor, victim)
}

// TestQuickRebootWithMountAll: mount -a frees the survivor before the dead time is over too.
func TestQuickRebootWithMountAll(t *testing.T) {
	rig.Soak(t)
	survivor, victim := twoVolumes(t, "_netdev")
	crash(victim)
	mounts := victim.Start(lab.Command{Args: []string{"mount", "-a"}})
	survivor.MustRun("timeout", "45", "cat", "/mnt/0/file")
	wantBothVolumes(t, mounts, survivor, victim)
}

// TestQuickRebootAfterUnmount: the first volume shows no crash. A pause delays the survivor's verdict.
func TestQuickRebootAfterUnmount(t *testing.T) {
	rig.Soak(t)
	survivor, victim := twoVolumes(t, "_netdev")
	victim.MustRun("umount", "/mnt/0")
	crash(victim)
	mounts := startMounts(victim)
	rig.Await(t, victim, "the mount says why it waits", "dmesg | grep 'until the other nodes have recovered this node after its crash'", "dmesg")
	rig.Await(t, victim, "status does not advise a second mount", "o2cb_ctl status | grep '/mnt/0 .*a mount is in progress'", "o2cb_ctl status")
	resume := survivor.Freeze()
	time.Sleep(20 * time.Second)
	resume()
	wantBothVolumes(t, mounts, survivor, victim)
}

// TestQuickRebootWithoutMount: the victim holds a lock and is in no slot map.
func TestQuickRebootWithoutMount(t *testing.T) {
	survivor, victim := twoVolumes(t, "noauto")
	const heartbeats = "cut -d' ' -f1 /etc/fstab | xargs -n1 o2cb_ctl heartbeat start"
	victim.MustShell(heartbeats + " && umount /mnt/0 /mnt/1 && sync")
	for name, n := range map[string]*lab.Node{"other": survivor, "deploy": victim} {
		n.Start(lab.Command{Args: []string{"o2cb_ctl", "lock", "web", name, "--", "sh", "-c", "echo held; sleep 999"}}).WaitLine("held")
	}
	crash(victim)
	survivor.Start(lab.Command{Args: []string{"o2cb_ctl", "lock", "web", "deploy", "--", "touch", "/tmp/acquired"}})
	if r := victim.Start(lab.Command{Args: []string{"sh", "-c", heartbeats}}).Wait(); r.Status != 0 {
		t.Fatalf("the heartbeats after the reboot: %s", r.Stderr)
	}
	rig.Await(t, survivor, "the survivor acquires the lock", "test -e /tmp/acquired", "dmesg")
}

// TestQuickRebootWithLateDisk: the nodes use only locks. The victim starts two heartbeats at once, and cannot see its third disk yet.
func TestQuickRebootWithLateDisk(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	c := lab.Start(t, lab.Nodes(2), lab.Disk("first", "64M"), lab.Disk("second", "64M"), lab.Disk("third", "64M"), lab.KeepRoot("128M"))
	survivor, victim := c.Node(0), c.Node(1)
	disks := []string{c.Disk(0), c.Disk(1), c.Disk(2)}
	for _, disk := range disks {
		format(survivor, disk, extended)
	}
	for _, n := range c.Nodes() {
		install(t, n)
	}
	rig.OnlineWithDefaults(t, c)
	start := func(disks []string) string {
		return "echo " + strings.Join(disks, " ") + " | xargs -n1 -P3 o2cb_ctl heartbeat start"
	}
	rig.Together(t, c.Nodes(), start(disks)+" && sync")
	for name, n := range map[string]*lab.Node{"other": survivor, "deploy": victim} {
		n.Start(lab.Command{Args: []string{"o2cb_ctl", "lock", "web", name, "--", "sh", "-c", "echo held; sleep 999"}}).WaitLine("held")
	}
	crash(victim)
	victim.MustRun("rm", disks[2])
	survivor.Start(lab.Command{Args: []string{"o2cb_ctl", "lock", "web", "deploy", "--", "touch", "/tmp/acquired"}})
	if r := victim.Start(lab.Command{Args: []string{"sh", "-c", start(disks[:2])}}).Wait(); r.Status != 0 {
		t.Fatalf("the heartbeats after the reboot: %s", r.Stderr)
	}
	rig.Await(t, survivor, "the survivor acquires the lock", "test -e /tmp/acquired", "dmesg")
}

// TestQuickRebootOfAll: the node that comes second does not wait for the dead time.
func TestQuickRebootOfAll(t *testing.T) {
	rig.Soak(t)
	first, second := twoVolumes(t, "_netdev")
	crash(first, second)
	mounts := startMounts(first)
	rig.Await(t, first, "a heartbeat starts", "grep -qs '^o2hb-' /proc/[0-9]*/comm", "dmesg")
	begin := time.Now()
	wantBothVolumes(t, startMounts(second), second, second)
	if took := time.Since(begin); took > 50*time.Second {
		t.Errorf("the second node has mounted after %v", took)
	}
	wantBothVolumes(t, mounts, first, first)
}

// TestMissedDeath: the mount of ocfs2-tools does not wait. The survivor's status names the result, and its fix helps.
func TestMissedDeath(t *testing.T) {
	rig.Soak(t)
	survivor, victim := twoVolumes(t, "_netdev")
	victim.MustShell("umount /mnt/0 && cp --remove-destination /sbin/mount.ocfs2.ocfs2-tools /sbin/mount.ocfs2 && sync")
	crash(victim)
	time.Sleep(5 * time.Second) // a guest can boot between two heartbeats, which looks like a mount before the crash
	victim.MustRun("mount", "/mnt/0")
	const problem = "node1 has rebooted, and this node has missed its death"
	if fix := rig.AwaitProblem(t, survivor, problem); !strings.HasPrefix(fix, "unmount all OCFS2 volumes on node1") {
		t.Fatalf("the fix is %q", fix)
	}
	victim.MustRun("umount", "-a", "-t", "ocfs2")
	wantBothVolumes(t, startMounts(victim), survivor, victim)
	rig.AwaitRepair(t, survivor, problem)
}
