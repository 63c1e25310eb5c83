// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const (
	wholeFix   = "(.+)"
	makeVolume = "mkfs.ocfs2 -F -q -x -b 4096 -J size=4M --cluster-stack=o2cb --cluster-name=" + rig.Name
)

// installed starts machines with the product's programs in their usual places, and returns the doctor of the first.
func installed(t *testing.T, options ...lab.Option) (*lab.Cluster, rig.Doctor) {
	c := lab.Start(t, options...)
	rig.Configure(c)
	for _, n := range c.Nodes() {
		rig.Bare(n)
		rig.Install(t, n, "ocfs2_hb_ctl")
	}
	return c, rig.Doctor{TB: t, Node: c.Node(0)}
}

// TestFixesOfMachine follows the fixes of doctor that need no heartbeat.
func TestFixesOfMachine(t *testing.T) {
	t.Parallel()
	c, d := installed(t, lab.Nodes(1), lab.Disk("data", "64M"))
	n := d.Node

	const modules = "/lib/modules/$(uname -r)"
	n.MustShell("mkdir /tmp/modules && cp -rL " + modules + "/kernel/fs/ocfs2 /tmp/modules && mount --bind /tmp/modules " + modules)
	d.Follow("whether it has the driver", wholeFix)
	d.Gone("has no driver")
	n.MustShell("umount " + modules)

	n.MustShell("mkdir -p /etc/sysctl.d; printf 'kernel.%s=0\\n' panic panic_on_oops >/etc/sysctl.d/site.conf; sysctl -p /etc/sysctl.d/site.conf")
	d.Follow("does not restart after a kernel panic", wholeFix)
	d.Follow("after a kernel oops", wholeFix)
	n.MustShell("sysctl -w kernel.panic=-1; o2cb_ctl configure --no-start --enabled=false --cluster web --if-declared-dead warn")
	d.Follow("keeps running after the cluster has declared it dead", wholeFix)
	d.Follow("does not start at boot", wholeFix)

	n.MustShell("o2cb_ctl offline; o2cb_ctl load; modprobe ocfs2_stack_user; echo pcmk >/sys/fs/ocfs2/cluster_stack")
	d.Follow("set to the cluster stack pcmk", `^(o2cb_ctl load) `)
	d.Follow("no cluster is online", wholeFix)

	n.MustShell("echo /sbin/nothing >/proc/sys/fs/ocfs2/nm/hb_ctl_path")
	n.MustShell("command -v ocfs2_hb_ctl >" + d.Advice("/sbin/nothing", `write the path of ocfs2_hb_ctl to (\S+)`))
	d.Gone("to stop a heartbeat after the last umount")

	n.MustShell("sed -i /^O2CB_HEARTBEAT_THRESHOLD/d /etc/default/o2cb; echo 61 >/sys/kernel/config/cluster/web/heartbeat/dead_threshold")
	n.MustShell("echo " + d.Advice("set to 61 by hand", `^write (\S+) into the settings file`) + " >>/etc/default/o2cb")
	d.Gone("by hand")
	n.MustShell("echo O2CB_RECONNECT_DELAY_MS=2500 >>/etc/default/o2cb")
	n.MustShell(d.Advice("differs from the files", `, then (.+)`) + " --yes")
	d.Gone("differs from the files")
	n.MustShell("mkdir /sys/kernel/config/cluster/web/heartbeat/77D95EF51C0149D2823674FCC162CF8B")
	d.Follow("has no device", wholeFix)

	n.WriteFile("/etc/fstab", []byte(c.Disk(0)+" /tmp/data ocfs2 _netdev 0 2\n"), 0o644)
	n.MustShell("sed -i 's/2$/" + d.Advice("each boot runs fsck.ocfs2", `write (0) into the last field`) + "/' /etc/fstab")
	d.Gone("each boot runs fsck.ocfs2")
}

// TestFixesOfVolume follows the fixes of doctor for a volume.
func TestFixesOfVolume(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	c, d := installed(t, lab.Nodes(2), lab.Disk("data", "64M"), lab.Disk("other", "64M"))
	n, disk := d.Node, c.Disk(0)
	rig.OnlineWithDefaults(t, c)
	n.MustShell(makeVolume + " -N 1 " + disk + "; " + makeVolume + " -N 2 " + c.Disk(1))
	n.WriteFile("/etc/fstab", []byte(disk+" /tmp/data ocfs2 _netdev,barrier=1 0 0\n"), 0o644)

	d.Advice("is not the program of o2cb", `^(install the package o2cb again)`)
	n.MustShell("cd /usr/sbin; mv mount.ocfs2 /tmp/original; ln -s o2cb_ctl mount.ocfs2")
	d.Gone("is not the program of o2cb")
	d.Advice("the mount.ocfs2 of ocfs2-tools is missing", `^(install ocfs2-tools)$`)
	n.MustShell("mv /tmp/original /usr/sbin/mount.ocfs2.ocfs2-tools")
	d.Gone("the mount.ocfs2 of ocfs2-tools is missing")

	user := rig.Doctor{TB: t, Node: n, Command: "setpriv --reuid=65534 --regid=65534 --clear-groups o2cb_ctl doctor --json"}
	user.Advice("is not checked", `^(run as root)$`)
	d.Gone("is not checked")

	d.Follow("has slots for only 1 of the 2 nodes", `then type: (.+)`)
	n.MustShell("o2cb_ctl heartbeat start " + disk) // so that no mount has to wait for it
	n.MustShell("o2cb_ctl status | grep 'fix: mount .*o2cb_ctl doctor looks for the cause'")
	d.Follow("its mount point does not exist", wholeFix)
	d.Gone("is not mounted")
	n.MustShell("umount /tmp/data")
	d.Follow("is not mounted", wholeFix)
	n.MustShell(`mkdir -p /run/udev/data # the guest has no udev, which tells the two volumes apart
		for d in ` + disk + " " + c.Disk(1) + `; do blkid -o udev $d | sed s/^/E:/ >/run/udev/data/b$(cat /sys/class/block/${d#/dev/}/dev); done`)
	n.MustShell("umount /tmp/data; mount -t ocfs2 " + c.Disk(1) + " /tmp/data")
	d.Follow("another volume", `or type: (.+)`)
	d.Gone("is not mounted")
	n.MustShell("mount -o remount,ro /tmp/data")
	d.Follow("fstab asks for a writable volume", wholeFix)

	n.MustShell("mount -o remount,ro /tmp/data && blockdev --setro " + disk)
	d.Advice("its disk is write-protected", `^(make the disk writable, then unmount the volume and mount it again)$`)
	n.MustShell("blockdev --setrw " + disk + " && umount /tmp/data && mount /tmp/data && touch /tmp/data/new")
	d.Gone("read-only")

	n.MustShell("pkill -x o2cb-fence")
	d.Follow("would not notice that the cluster has declared it dead", wholeFix)

	n.MustShell(`set -e
		mkdir /tmp/data/d; echo x >/tmp/data/d/f; inode=$(stat -c %i /tmp/data/d/f)
		umount /tmp/data
		printf XXXXXXXX | dd of=` + disk + ` bs=4096 seek=$inode conv=notrunc,fsync status=none
		mount /tmp/data
		! cat /tmp/data/d/f`)
	check := d.Advice("is read-only after an error", `unmount the volume on all nodes, then (.+)`)
	n.MustShell("umount /tmp/data && { " + check + " -y; [ $? -le 1 ]; } && mount /tmp/data && ls -lR /tmp/data && touch /tmp/data/d/f")
	d.Gone("error")

	d.Advice("storage fencing is not possible", `^(unmount the volumes and type o2cb_ctl offline)`)
	n.MustShell("umount /tmp/data && o2cb_ctl heartbeat stop " + disk + " && o2cb_ctl offline")
	d.Gone("storage fencing is not possible")
}

// TestFixesOfPeer follows the fixes of doctor for a node that is off, cut off, or without its disk.
func TestFixesOfPeer(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	c, d := installed(t, lab.Nodes(2), lab.Disk("data", "64M"))
	n, peer := d.Node, c.Node(1)
	other := rig.Doctor{TB: t, Node: peer}
	const disk = "/dev/mapper/v"
	c.Cut(0, 1)
	d.Advice("node1 does not answer on", `(allow TCP port 7777)`)
	c.Heal()
	d.Gone("node1 does not answer on")

	for _, each := range c.Nodes() {
		each.MustShell(`modprobe dm-mod; dmsetup create v --noudevsync --table "0 131072 linear ` + c.Disk(0) + ` 0"; dmsetup mknodes
			mkdir /tmp/data; echo ` + disk + ` /tmp/data ocfs2 _netdev,barrier=1 0 0 >/etc/fstab`)
	}
	n.MustShell("o2cb_ctl online && " + makeVolume + " -N 2 " + disk + " && mount /tmp/data")
	other.Command = d.Advice("node1 has no heartbeat", `if it is running, type there: (.+)`) + " --json --no-peers"
	other.Follow("no cluster is online", wholeFix)
	other.Follow("is not mounted", wholeFix)
	d.Gone("node1")

	peer.MustShell("dmsetup suspend --nolockfs --noudevsync v")
	d.Advice("has stopped writing heartbeats", `if it is running, type there: (o2cb_ctl doctor)$`)
	rig.Await(t, peer, "the node reports its disk", "o2cb_ctl status --check | grep -E 'CRITICAL.*(no heartbeat to|has not answered)'", "o2cb_ctl status --check")
	peer.MustShell("dmsetup resume --noudevsync v")
	d.Gone("node1")
	other.Gone("resets itself")

	c.Cut(0, 1)
	d.Advice("does not answer on the network", `^(check the network between the nodes)`)
	c.Heal()
	d.Gone("node1")

	peer.PowerOff()
	n.MustShell("o2cb_ctl fence --yes --confirm-off node1")
	d.Advice("node1 was fenced", `^(start node1 again; if it is running, start its cluster and mount its volumes)$`)
	peer.Boot()
	peer.WriteFile(rig.ConfigPath, []byte(rig.Config(c)), 0o644)
	peer.MustShell(rig.Tool(t, "o2cb_ctl") + " online && mount -t ocfs2 " + c.Disk(0) + " /mnt")
	d.Gone("node1")
}

// TestFixOfLastWords needs a machine with a pstore.
func TestFixOfLastWords(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	_, d := installed(t, lab.Nodes(1), lab.QEMU(), lab.LastWords())
	d.Node.MustShell("! mountpoint -q /sys/fs/pstore || umount /sys/fs/pstore")
	d.Follow("/sys/fs/pstore is not mounted", wholeFix)
}

// TestOtherSectors has a node with larger sectors write heartbeats to a volume that is mounted on the other one.
func TestOtherSectors(t *testing.T) {
	t.Parallel()
	c, d := installed(t, lab.Nodes(2), lab.Disk("data", "64M"))
	n, peer, disk := d.Node, c.Node(1), c.Disk(0)
	rig.OnlineWithDefaults(t, c)
	n.MustShell(makeVolume + " -N 2 " + disk)
	peer.MustShell("date -s '-1 hour'") // the time stamps of its heartbeats look like those of a dead node
	peer.MustShell("modprobe loop; [ -e /dev/loop0 ] || mknod /dev/loop0 b 7 0; losetup --sector-size 4096 --direct-io=on /dev/loop0 " + disk)
	starting := peer.Start(lab.Command{Args: []string{"o2cb_ctl", "heartbeat", "start", "--trust-disks", "/dev/loop0"}})
	n.MustShell("mount -t ocfs2 -o barrier=1 " + disk + " /mnt") // the program of ocfs2-tools makes no checks
	if r := starting.Wait(); r.Status != 0 {
		t.Fatalf("heartbeat start: %s", r.Stderr)
	}
	const found = "node1 writes heartbeats in sectors of 4096 bytes"
	const fix = `^unmount the volume on all nodes now, give them disks with the same sector size \((.+)\)`
	sectors := d.Advice(found, fix)
	rig.Doctor{TB: t, Node: peer}.Advice("node0 writes heartbeats in sectors of 512 bytes", fix)
	rig.Await(t, n, "status names the cause", "o2cb_ctl status --check | grep '^CRITICAL.*"+found+"'", "o2cb_ctl status --check")
	if said := n.Shell("o2cb_ctl doctor --no-peers").Stdout; strings.Contains(said, "has no heartbeat") {
		t.Errorf("doctor says that node1 is down:\n%s", said)
	}

	peer.MustShell("test $(" + sectors + " /dev/loop0) = 4096 && o2cb_ctl heartbeat stop /dev/loop0 && losetup -d /dev/loop0")
	d.Gone(found)
	if rig.Soaking() {
		n.MustShell("umount /mnt && fsck.ocfs2 -f -y " + disk + " && mount -t ocfs2 -o barrier=1 " + disk + " /mnt")
		peer.MustShell("mount -t ocfs2 -o barrier=1 " + disk + " /mnt")
		d.Gone("node1")
	}
}
