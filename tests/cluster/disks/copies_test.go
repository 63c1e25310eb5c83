// SPDX-License-Identifier: Apache-2.0

package disks

import (
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/volume"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// mountByLabel gives a node our mount.ocfs2, and a line of fstab for the label "data".
func mountByLabel(t *testing.T, n *lab.Node) {
	t.Helper()
	n.MustShell("set -e; cd /usr/sbin; mv mount.ocfs2 mount.ocfs2.ocfs2-tools; for name in o2cb_ctl ocfs2_hb_ctl mount.ocfs2 clnbd; do ln -sf " +
		rig.Tool(t, "o2cb_ctl") + ` $name; done
		mkdir -p /dev/disk/by-label /srv/data; echo 'LABEL=data /srv/data ocfs2 _netdev 0 0' >/etc/fstab`)
}

// linkTo returns a command that does what udev does. These nodes have none, so the test chooses the disk.
func linkTo(device string) string { return "ln -sfn " + device + " /dev/disk/by-label/data; " }

const reportsCopy = "o2cb_ctl status --json | grep -q volume-ambiguous"

// TestCopy: a block copy of the volume is visible to both nodes.
func TestCopy(t *testing.T) {
	t.Parallel()
	c := lab.Start(t, lab.Nodes(2), lab.Disk("data", "64M"), lab.Disk("copy", "64M"))
	a, b := c.Node(0), c.Node(1)
	original, backup := c.Disk(0), c.Disk(1)
	rig.OnlineWithDefaults(t, c)
	format(t, c, 0, "-L data")
	mountByLabel(t, a)
	mountByLabel(t, b)
	a.MustShell("dd status=none bs=1M iflag=direct oflag=direct if=" + original + " of=" + backup)

	// Without a live node, nothing tells the two apart. systemd passes the link.
	refused(t, a, []string{original, backup, "nothing shows", "/etc/fstab", "--cloned-volume"},
		linkTo(original)+"mount /srv/data", "mount -t ocfs2 /dev/disk/by-label/data /srv/data")
	a.MustShell("mount " + original + " /srv/data && echo tuesday >/srv/data/book && sync")
	status := strings.Join(strings.Fields(a.Shell("o2cb_ctl status").Stdout), " ")
	if !strings.Contains(status, "the next boot may not mount /srv/data") || !strings.Contains(status, "has mounted "+original) {
		t.Errorf("status does not report the copy and the mounted disk:\n%s", status)
	}

	refused(t, b, []string{"leads to " + backup, "the cluster uses " + original}, linkTo(backup)+"mount /srv/data")
	nothing(t, b)
	b.MustShell(linkTo(original) + "mount /srv/data && grep tuesday /srv/data/book && umount /srv/data")

	// Each way out ends the problem. The udev of the second node does not notice the new label.
	b.MustShell("cp /etc/fstab /tmp; sed -i 's|LABEL=data|" + original + "|' /etc/fstab; ! " + reportsCopy + " && cp /tmp/fstab /etc && " + reportsCopy)
	a.MustShell("yes | tunefs.ocfs2 --cloned-volume " + backup + " && ! " + reportsCopy)
	refused(t, b, []string{"udevadm trigger --settle " + backup + " " + original}, linkTo(backup)+"mount /srv/data")
	a.MustShell("umount /srv/data")
}

// TestNoCopy: a second device for the same disk does not refuse a mount. fence.TestPathsAreNoCopies has iSCSI and multipath.
//
// The cluster is offline, so a mount that passes the search for copies fails at once for that reason.
func TestNoCopy(t *testing.T) {
	t.Parallel()
	c := lab.Start(t, lab.Nodes(1), lab.Disk("data", "64M"), lab.Disk("other", "64M"))
	n := c.Node(0)
	rig.Load(t, c)
	rig.Configure(c)
	mountByLabel(t, n)
	n.WriteFile("/tmp/drbd.conf", []byte(`global { usage-count no; }
		resource r0 {
			device /dev/drbd0; disk /dev/ubda; meta-disk internal;
			on node0 { address 10.9.0.1:7788; }
			on node1 { address 10.9.0.2:7788; }
		}`), 0o644)
	manage(t, n, "modprobe -a drbd md-mod raid1 loop nbd dm-mod dm-delay; mkdir -p /var/lib/drbd /var/lock /run/lock /run/drbd")
	passes := func(devices ...string) {
		t.Helper()
		for _, device := range devices {
			refused(t, n, []string{"no cluster is online"}, linkTo(device)+"mount /srv/data")
		}
		n.MustShell("! " + reportsCopy)
	}
	const makeVolume = "; " + mkfs + "-L data "
	const erase = "; dd status=none if=/dev/zero of=/dev/ubda bs=1M count=64 oflag=direct"

	t.Log("DRBD's backing disk")
	manage(t, n, drbdCreate+makeVolume+"/dev/drbd0 </dev/null")
	passes("/dev/drbd0")
	manage(t, n, drbd+"down r0"+erase)

	t.Log("the members of a mirror, and one that has left it")
	manage(t, n, "mdadm --create /dev/md0 --run --assume-clean --level=1 --raid-devices=2 --metadata=1.0 /dev/ubda /dev/ubdb"+makeVolume+"/dev/md0 </dev/null")
	passes("/dev/md0")
	manage(t, n, "mdadm /dev/md0 --fail /dev/ubdb; until mdadm /dev/md0 --remove /dev/ubdb; do sleep 0.2; done")
	passes("/dev/md0")
	manage(t, n, "mdadm --stop /dev/md0"+erase+strings.Replace(erase, "ubda", "ubdb", 1))

	t.Log("a loop device on the disk")
	manage(t, n, "true"+makeVolume+"/dev/ubda </dev/null; losetup --direct-io=on /dev/loop0 /dev/ubda")
	passes("/dev/ubda", "/dev/loop0")

	t.Log("the node also serves the disk") // clnbd attaches its own disks only for reading
	n.MustShell("losetup -d /dev/loop0; printf '%s\\n' 'server data 10809 /dev/ubda --allow " + n.Addr() + "' 'client data /dev/nbd0 " + n.Addr() +
		" 10809 -r' >/etc/clnbd.conf; setsid clnbd -d >/tmp/clnbd.log 2>&1 </dev/null &")
	rig.Await(t, n, "the disk is attached", "clnbd status && test $(cat /sys/block/nbd0/size) != 0", "clnbd status; cat /tmp/clnbd.log")
	passes("/dev/nbd0", "/dev/ubda")

	t.Log("a copy beside the served disk")
	n.MustShell("dd status=none bs=1M iflag=direct oflag=direct if=/dev/ubda of=/dev/ubdb")
	refused(t, n, []string{"leads to /dev/ubdb"}, linkTo("/dev/ubdb")+"mount /srv/data")
	refused(t, n, []string{"leads to /dev/nbd0", "on /dev/ubdb"}, linkTo("/dev/nbd0")+"mount /srv/data")

	t.Log("another disk hangs")
	n.MustShell(`dmsetup create hung --noudevsync --table "0 $(blockdev --getsz /dev/ubdb) delay /dev/ubdb 0 600000" && dmsetup mknodes`)
	began := time.Now()
	refused(t, n, []string{"no cluster is online"}, "mount /srv/data")
	if took := time.Since(began); took >= volume.Patience { // it takes less than 2 s on an idle host
		t.Errorf("the mount ends after %v", took)
	}
	passes()
	passes()
	// The mount and the first status still wait for the disk. The second status has added no read.
	if reads := strings.Fields(n.MustShell("dmsetup status hung").Stdout)[3]; reads != "2" {
		t.Errorf("%s reads wait for the disk, want 2", reads)
	}
}
