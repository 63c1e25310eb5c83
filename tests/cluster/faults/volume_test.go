// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestVolumeHealth has a mount fail, and then damages the volume. Each command that reports health names it.
func TestVolumeHealth(t *testing.T) {
	t.Parallel()
	c := lab.Start(t, lab.Nodes(1), lab.Disk("data", "64M"))
	n, tool, disk := c.Node(0), rig.Tool(t, "o2cb_ctl"), c.Disk(0)
	script, err := os.ReadFile(repo.Path("init/sysv/ocfs2"))
	if err != nil {
		t.Fatal(err)
	}
	n.WriteFile("/tmp/ocfs2", script, 0o755)
	n.MustRun("ln", "-sf", tool, "/usr/local/sbin/o2cb_ctl")
	says := func(command string, status int, words ...string) {
		t.Helper()
		r := n.Shell(command + " 2>&1")
		t.Logf("%s: %d\n%s", command, r.Status, r.Stdout)
		if r.Status != status {
			t.Errorf("%s: status %d, want %d", command, r.Status, status)
		}
		for _, want := range words {
			if !strings.Contains(r.Stdout, want) {
				t.Errorf("%s does not say %q", command, want)
			}
		}
	}
	fstab := func(source, options string) {
		n.WriteFile("/etc/fstab", []byte(source+" /tmp/data ocfs2 "+options+" 0 0\n"), 0o644)
	}
	check, doctor := tool+" status --check", tool+" doctor"
	rig.OnlineWithDefaults(t, c)
	n.MustShell("mkdir /tmp/data && mkfs.ocfs2 -q -x -N 2 -b 4096 -J size=4M -L data --cluster-stack=o2cb --cluster-name=" + rig.Name + " " + disk)

	fstab("LABEL=other", "_netdev")
	says(doctor, 1, "/tmp/data cannot be mounted: no disk that answers has a volume with LABEL=other")
	n.MustRun(tool, "heartbeat", "start", disk) // so that no mount has to wait for it
	fstab(disk, "_netdev,datavolume")
	n.Shell("mount /tmp/data")
	says(check, 1, "WARNING: /tmp/data", "is not mounted", "the kernel logged", "datavolume")
	says(doctor, 0, "is not mounted", "datavolume")

	fstab(disk, "_netdev")
	n.MustShell("mount /tmp/data && mkdir /tmp/data/d && echo x >/tmp/data/d/f") // with the helper of ocfs2-tools
	const flush = "mount -o remount,barrier=1 /tmp/data"
	says(check, 1, "WARNING: /tmp/data is mounted without barrier=1", "fix: "+flush)
	says(doctor, 0, "fix: "+flush)
	n.MustShell(flush)
	says(check, 0, "OK")
	// status reads the disk, so the journal has to be written back first.
	writeBack := "sync; sync; "
	n.MustShell("! cat /dev/zero >/tmp/data/large")
	rig.Await(t, n, "the volume is full", writeBack+check+" | grep '^WARNING: /tmp/data is .* % full'", "df /tmp/data; "+tool+" status --json")
	n.MustShell("rm /tmp/data/large")
	rig.Await(t, n, "it has room again", writeBack+check, check)
	n.MustShell("mount -o remount,ro /tmp/data")
	fstab(disk, "_netdev,ro")
	says(check, 0, "OK")
	fstab(disk, "_netdev,barrier=1")
	says("/tmp/ocfs2 status", 0)
	n.MustShell(`set -e
		inode=$(stat -c %i /tmp/data/d/f)
		umount /tmp/data
		printf XXXXXXXX | dd of=` + disk + ` bs=4096 seek=$inode conv=notrunc,fsync status=none
		mount /tmp/data
		! cat /tmp/data/d/f`)
	says(check, 2, "CRITICAL: /tmp/data", "is read-only after an error", "OCFS2: ERROR", "fsck.ocfs2")
	says(doctor, 1, "OCFS2: ERROR", "fsck.ocfs2")
	says(tool+" metrics | grep volume", 0, `o2cb_volume_state{mountpoint="/tmp/data",state="failed"} 1`)
	says("/tmp/ocfs2 status", 150, "read-only after an error")

	n.MustShell("umount /tmp/data && mount /tmp/data")
	says(check, 0, "OK") // the error belongs to the earlier mount
}

// TestDiskSmallerThanVolume enlarges a volume on one node, while the other one still sees the old size of the disk.
func TestDiskSmallerThanVolume(t *testing.T) {
	t.Parallel()
	c := lab.Start(t, lab.Nodes(2), lab.Disk("data", "256M"))
	tool := rig.Tool(t, "o2cb_ctl")
	const disk = "/dev/mapper/data"
	table := func(mib int) string { return fmt.Sprintf("--table '0 %d linear %s 0'", mib<<11, c.Disk(0)) }
	grow := "dmsetup load data " + table(256) + " && dmsetup resume --noudevsync --nolockfs data"
	rig.OnlineWithDefaults(t, c)
	for _, n := range c.Nodes() {
		n.MustShell("modprobe dm-mod; dmsetup create --noudevsync data " + table(128) + " && dmsetup mknodes")
	}
	grown, stale := c.Node(0), c.Node(1)
	grown.MustShell("mkfs.ocfs2 -q -x -N 2 -b 4096 -J size=4M --cluster-stack=o2cb --cluster-name=" + rig.Name + " " + disk)
	for _, n := range c.Nodes() {
		n.MustShell("mkdir /tmp/data && mount -t ocfs2 -o barrier=1 " + disk + " /tmp/data")
	}
	check := tool + " status --check"
	rig.Await(t, stale, "the node is healthy", check, check)

	grown.MustShell(grow + " && tunefs.ocfs2 -S " + disk)
	const problem = "/tmp/data has 256 MiB, but its disk /dev/mapper/data has only 128 MiB"
	rig.Await(t, stale, "status reports the disk", check+" | grep '^CRITICAL: "+problem+"'", check)
	if r := stale.Run(tool, "doctor"); r.Status != 1 || !strings.Contains(r.Stdout, problem) {
		t.Errorf("doctor ends with %d:\n%s", r.Status, r.Stdout)
	}
	grown.MustShell(check)
	stale.MustShell(grow)
	stale.MustShell(check)
}
