// SPDX-License-Identifier: Apache-2.0

package disks

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb/kernelfault"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestNamesBeyondASCII: after fsck.ocfs2, each file opens on a volume that the guide has made, or that doctor's advice
// has repaired. The volumes are for one node, so a mount waits for no heartbeat.
func TestNamesBeyondASCII(t *testing.T) {
	t.Parallel()
	c := lab.Start(t, lab.Nodes(1), lab.Disk("data", "64M"))
	n := c.Node(0)
	rig.Load(t, c)
	run := func(script string) string {
		t.Helper()
		return strings.TrimSpace(n.MustShell("set -e; disk=" + c.Disk(0) + "; " + script).Stdout)
	}
	const (
		format = "mkfs.ocfs2 -F -q -x -M local -b 4096 -J size=4M $disk </dev/null >/dev/null "
		mount  = "; mount -t ocfs2 -o barrier=1 $disk /srv"
		// The folder outgrows its inode, and so gets an index.
		fill  = `; mkdir /srv/d; for i in $(seq 150); do echo old >/srv/d/Müller-$i; echo old >/srv/d/Miller-$i; done`
		check = "; umount /srv; fsck.ocfs2 -fy $disk >/dev/null" + mount
		count = "; cat /srv/d/* 2>/dev/null | grep -c old"
		found = "has an index of folders"
	)
	doctor := rig.Doctor{TB: t, Node: n}

	guide, err := os.ReadFile(repo.Path("docs/guide.md"))
	if err != nil {
		t.Fatal(err)
	}
	features := regexp.MustCompile(`--fs-features=\S+`).Find(guide)
	if opened := run(format + string(features) + mount + fill + check + count); opened != "300" {
		t.Errorf("%s of 300 files open on the guide's volume", opened)
	}
	doctor.Gone(found)

	opened := run("umount /srv; " + format + mount + fill + check + count)
	k, err := kernelfault.Identify(run("uname -r"), run("cat /proc/version"), "")
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("with the index, %s of 300 files open on Linux %s", opened, k.Version)
	if k.FindsBothNameHashes() {
		if opened != "300" {
			t.Error("faults.tsv says that this kernel has the fix")
		}
		doctor.Gone(found)
		return
	}
	// With the fault, this makes a second file of that name.
	t.Log(run("echo new >>/srv/d/Müller-1; ls -f /srv/d | grep -c -x Müller-1"), " files have one name")
	repair := doctor.Advice(found, "type on one: (.*)")
	run("umount /srv; " + repair + mount)
	if got := run("true" + count + "; cat /srv/d/* | grep -c new; ls -f /srv/d | sort | uniq -d"); got != "300\n1" {
		t.Errorf("after the repair, the old files, the new ones and the repeated names are %q", got)
	}
	doctor.Gone(found)
	// The advice for a check begins with the repair, whether the volume needs it or not.
	run("umount /srv; " + repair)
	rig.Undamaged(t, n, c.Disk(0))

	// It also begins so for a damaged volume, here one that has lost the inode of a folder.
	run(format + mount + fill + `; mkdir /srv/e; block=$(stat -c %i /srv/e); umount /srv
		dd if=/dev/zero of=$disk bs=4096 seek=$block count=1 conv=fsync status=none
		tunefs.ocfs2 --fs-features=noindexed-dirs $disk; fsck.ocfs2 -fy $disk || test $? = 1`)
	if opened := run("true" + mount + count + "; umount /srv"); opened != "300" {
		t.Errorf("%s of 300 files open after the check of a damaged volume", opened)
	}
}
