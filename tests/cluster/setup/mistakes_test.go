// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// mistake is something wrong on a machine, or in the command.
type mistake struct {
	name    string
	node    *lab.Node
	before  string // what makes it, on that node
	args    string // in place of the usual ones
	want    string // what init says
	after   string // what removes it
	options string // without --dry-run it is found while init works
}

// mistakes are those that a test makes one after the other. The first ten are in every run.
func mistakes(c *lab.Cluster) []mistake {
	alpha, beta, gamma := c.Node(0), c.Node(1), c.Node(2)
	disk, other := c.Disk(0), c.Disk(1)
	const mkfs = "mkfs.ocfs2 -qx -J size=4M --cluster-stack=o2cb --cluster-name="
	wipe := "wipefs -qa " + disk + "; dd if=/dev/zero of=" + disk + " bs=1M count=4 oflag=direct 2>/dev/null"
	conf := func(name string) string {
		return "printf 'cluster:\\n\\tname = " + name + "\\n\\tnode_count = 1\\n\\nnode:\\n\\tcluster = " + name + "\\n\\tnumber = 1\\n\\tname = gamma\\n\\tip_address = " + gamma.Addr() +
			"\\n\\tip_port = 7777\\n' >/etc/ocfs2/cluster.conf"
	}
	return []mistake{
		{"no login", beta, "mv /root/.ssh/authorized_keys /tmp", "", "beta: ssh cannot log in: root@beta: Permission denied", "mv /tmp/authorized_keys /root/.ssh", "--dry-run"},
		{"no such machine", alpha, "", "web alpha beto", "beto: ssh cannot log in", "", "--dry-run"},
		{"not installed", beta, "mv /usr/sbin/o2cb_ctl /tmp", "", "beta: o2cb is not installed", "mv /tmp/o2cb_ctl /usr/sbin", "--dry-run"},
		{"another host name", beta, "hostname db2", "", "beta: calls itself db2\n      type there: hostnamectl set-hostname beta", "hostname beta", "--dry-run"},
		{"the port is taken", beta, "o2cb_ctl metrics --listen :7777 >/dev/null 2>&1 & echo $! >/tmp/server; until ss -Hltn sport = 7777 | grep -q .; do sleep 0.1; done", "", "beta: TCP port 7777 is in use", "kill $(cat /tmp/server)", "--dry-run"},
		{"files below the mount", beta, "mkdir -p " + mountAt + " && touch " + mountAt + "/x", "", "beta: " + mountAt + " has 1 file, which the mount would hide", "rm " + mountAt + "/x", "--dry-run"},
		{"a disk that is mounted", beta, "mkfs.ext4 -q -b 4096 " + disk + " && mount -o ro " + disk + " /mnt", "", "is mounted on /mnt", "umount /mnt; wipefs -qa " + disk, "--dry-run"},
		{"a disk that another machine has mounted", gamma, "mkfs.ext4 -q -b 4096 " + disk + " && mount " + disk + " /mnt", "", "another machine has it mounted", "umount /mnt; wipefs -qa " + disk, "--dry-run"},
		{"two disks of one name", beta, "rm " + disk + " && cp -a " + other + " " + disk, "", disk + " on beta is another disk than on alpha", "rm " + disk + " && mknod " + disk + " b 98 0", ""},
		{"another cluster's volume in use", gamma, conf("shop") + " && o2cb_ctl online && mkfs.ocfs2 -qx -N 2 -L theirs --cluster-stack=o2cb --cluster-name=shop " + disk + " && o2cb_ctl heartbeat start " + disk,
			"", `has the volume "theirs" of the cluster shop, and node 1 there uses it now`, "o2cb_ctl heartbeat stop " + disk, "--dry-run"},

		{"a firewall", beta, "ip rule add sport 7777 blackhole", "", "beta: does not answer alpha on " + beta.Addr() + ":7777\n      open TCP port 7777", "ip rule del sport 7777 blackhole", "--dry-run"},
		{"a misspelt option", alpha, "", "", "--disc", "", "--dry-run --disc /dev/sdb"},
		{"a name with a slash", alpha, "", "we/b alpha beta", `"we/b" cannot be the name of a cluster`, "", "--dry-run"},
		{"a node twice", alpha, "", "web alpha ALPHA", "the node ALPHA is named twice", "", "--dry-run"},
		{"no such disk", alpha, "", "", "/dev/none does not exist", "", "--dry-run --disk /dev/none --erase /dev/none"},
		{"a file in place of a disk", alpha, "", "", "/etc/hosts is not a disk", "", "--dry-run --disk /etc/hosts --erase /etc/hosts"},
		{"a disk without its folder", alpha, "", "", "write the whole path, such as /dev/sdb1", "", "--dry-run --disk ubda --erase ubda"},
		{"the root folder", alpha, "", "", "write the whole path of a folder, such as /srv/data", "", "--dry-run --mount /"},
		{"another disk to erase", alpha, "", "", "--erase " + other + ": the disk is " + disk, "", "--dry-run --erase " + other},
		{"an unknown address", alpha, "", "web alpha beta=192.0.2.77", "beta: has no address 192.0.2.77", "", "--dry-run"},
		{"a disk that cannot be written to", beta, "blockdev --setro " + disk, "", disk + " cannot be written to", "blockdev --setrw " + disk, "--dry-run"},
		{"a program of ocfs2-tools is missing", beta, "mv $(which mkfs.ocfs2) /tmp", "", "beta: has no mkfs.ocfs2\n      install the package ocfs2-tools", "mv /tmp/mkfs.ocfs2 /usr/sbin", "--dry-run"},
		{"a kernel without OCFS2", beta, "mount -t tmpfs none /lib/modules", "", "has no modules for OCFS2", "umount /lib/modules", "--dry-run"},
		{"a clock that is wrong", beta, "date -s '+5 minutes'", "", "beta: its clock differs from the clock of alpha by 5m", "date -s '-5 minutes'", "--dry-run"},
		{"the file of another cluster", beta, conf("shop"), "", "beta: its /etc/ocfs2/cluster.conf has the cluster shop", "rm /etc/ocfs2/cluster.conf", "--dry-run"},
		{"a file with errors", beta, "echo 'clutser:' >/etc/ocfs2/cluster.conf", "", "beta: its /etc/ocfs2/cluster.conf has errors", "rm /etc/ocfs2/cluster.conf", "--dry-run"},
		{"another line in fstab", beta, "echo '/dev/sdz1 " + mountAt + " ext4 defaults 0 0' >/etc/fstab", "", "beta: /etc/fstab mounts /dev/sdz1 on " + mountAt, ": >/etc/fstab", "--dry-run"},
		{"another file system there", beta, "mount -t tmpfs mine " + mountAt, "", "beta: mine is mounted on " + mountAt, "umount " + mountAt, "--dry-run"},
		{"swap on the disk", beta, "mkswap -q " + disk + " && swapon " + disk, "", "beta: ", "swapoff " + disk + "; " + wipe, "--dry-run"},
		{"too few slots", alpha, mkfs + "web -N 1 " + disk, "", "has only 1 slot", wipe, "--dry-run"},
		{"a global heartbeat", alpha, mkfs + "web -N 4 --global-heartbeat " + disk, "", "has a volume for a global heartbeat", wipe, "--dry-run"},
		{"two copies of one volume", beta, mkfs + "web -N 4 " + disk + " && dd if=" + disk + " of=" + other + " bs=1M 2>/dev/null && rm " + disk + " && cp -a " + other + " " + disk, "",
			disk + " on beta is another disk than on alpha: it does not show the heartbeat of alpha; nothing was mounted there", "rm " + disk + " && mknod " + disk + " b 98 0", ""},
	}
}

// checksum reads a disk on the host, where that takes a tenth of a guest's time.
func checksum(t *testing.T, file string) string {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	sum := crc32.NewIEEE()
	if _, err := io.Copy(sum, f); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("disk %08x\n", sum.Sum32())
}

// TestMistakes: what is wrong is said before anything is changed, with what to do.
func TestMistakes(t *testing.T) {
	c := start(t, "alpha", "beta", "gamma")
	alpha, beta, gamma := c.Node(0), c.Node(1), c.Node(2)
	disk := c.Disk(0)
	const files = "ls /etc/ocfs2 /etc/default/o2cb /etc/sysconfig /etc/sysctl.d"
	untouched := func() string {
		alpha.MustRun("blockdev", "--flushbufs", disk)
		return checksum(t, c.DiskFile(0)) + alpha.Shell(files).Stdout + beta.Shell(files).Stdout
	}
	all := mistakes(c)
	if !rig.Soaking() {
		all = all[:10]
	}
	for _, m := range all {
		if m.before != "" {
			m.node.MustShell(m.before)
		}
		was := untouched()
		args := m.args
		if args == "" {
			args = "web alpha beta"
		}
		began := time.Now()
		r := alpha.Shell(fmt.Sprintf("o2cb_ctl init %s --disk %s --erase %[2]s --mount %s %s", args, disk, mountAt, m.options))
		t.Logf("%s: after %v: %s", m.name, time.Since(began).Round(time.Second/10), r.Stderr)
		if r.Status != 1 || !strings.Contains(r.Stderr, m.want) {
			t.Errorf("%s: %d, %s%s\nwant %s", m.name, r.Status, r.Stdout, r.Stderr, m.want)
		}
		// That two disks have the same volume shows only when the heartbeat starts.
		if now := untouched(); now != was && m.node != gamma && !strings.Contains(m.want, "nothing was mounted there") {
			t.Errorf("%s: something was changed:\n%s\nwas\n%s", m.name, now, was)
		}
		if m.after != "" {
			m.node.MustShell(m.after)
		}
	}
}
