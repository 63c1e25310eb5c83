// SPDX-License-Identifier: Apache-2.0

package recovered

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestQuickReboot: a node with two volumes is back long before the dead time has passed. See fault 17 in docs/kernel-faults.md.
func TestQuickReboot(t *testing.T) {
	t.Parallel()
	c := lab.Start(t, lab.Nodes(2), lab.Disk("first", "64M"), lab.Disk("second", "64M"), lab.KeepRoot("128M"))
	survivor, victim := c.Node(0), c.Node(1)
	format(survivor, c.Disk(0), extended)
	format(survivor, c.Disk(1), extended)
	install(t, survivor)
	install(t, victim)
	victim.MustShell("cp /sbin/mount.ocfs2 /sbin/mount.ocfs2.ocfs2-tools && ln -sf /usr/sbin/o2cb_ctl /sbin/mount.ocfs2")
	rig.OnlineWithDefaults(t, c)
	mountBoth := "mount " + c.Disk(0) + " /mnt/0 && mount " + c.Disk(1) + " /mnt/1"
	rig.Together(t, c.Nodes(), mountBoth)
	victim.MustShell("echo first >/mnt/0/file; echo second >/mnt/1/file; sync")

	victim.PowerOff()
	victim.Boot()
	victim.MustRun("o2cb_ctl", "online")
	if r := victim.Shell(mountBoth); r.Status != 0 {
		t.Fatalf("the mounts after the reboot: %s\n%s", r.Stderr, victim.MustShell("dmesg | tail").Stdout)
	}
	if log := survivor.MustRun("dmesg").Stdout; strings.Count(log, "End replay journal (node 1") != 2 {
		t.Errorf("the survivor has not replayed both journals:\n%s", log)
	}
	if got := survivor.MustRun("cat", "/mnt/0/file", "/mnt/1/file").Stdout; got != "first\nsecond\n" {
		t.Errorf("the survivor reads %q", got)
	}
}
