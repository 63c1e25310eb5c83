// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// refuses runs a command that has to fail with a message.
func refuses(t *testing.T, n *lab.Node, command, want string) {
	t.Helper()
	if r := n.Shell(command); r.Status != 1 || !strings.Contains(r.Stderr, want) {
		t.Errorf("%s: %d, %s%s\nwant %s", command, r.Status, r.Stdout, r.Stderr, want)
	}
}

// mapDevice returns a script that makes a device of the device mapper. There is no udev to make its node.
func mapDevice(name, uuid, table string) string {
	return fmt.Sprintf("dmsetup create --noudevsync %s --uuid %s --table '%s' && dmsetup mknodes", name, uuid, table)
}

// TestDevices: init and node add on disks that have several names, or that are part of another device.
func TestDevices(t *testing.T) {
	c := start(t, "alpha", "beta", "gamma")
	alpha, beta, gamma := c.Node(0), c.Node(1), c.Node(2)
	rig.Trust(alpha, gamma)
	testRAID(t, alpha, c.Disk(1))

	// The multipath device has another name on each node, and gamma uses the disk directly. alpha and beta share a link,
	// as in /dev/disk/by-id.
	const link = "/dev/shared"
	for _, n := range []*lab.Node{alpha, beta} {
		n.MustShell("modprobe -a dm-multipath dm-round-robin && " +
			mapDevice("of-"+n.Name(), "mpath-3600a", "0 393216 multipath 0 0 1 1 round-robin 0 1 1 "+c.Disk(0)+" 1") +
			" && ln -s mapper/of-" + n.Name() + " " + link)
	}
	command := func(disk string) string {
		return fmt.Sprintf("o2cb_ctl init web alpha beta --disk %s --erase %[1]s --mount %s --slots 4", disk, mountAt)
	}
	refuses(t, alpha, command(c.Disk(0)), "is on one path of the multipath device /dev/mapper/of-alpha")
	refuses(t, alpha, command("/dev/mapper/of-alpha"), "beta: /dev/mapper/of-alpha does not exist")
	t.Log(alpha.MustShell(command(link)).Stdout)
	beta.MustShell("echo hello >" + mountAt + "/greeting")
	for _, n := range []*lab.Node{alpha, beta} {
		if got := n.MustShell("findmnt -no SOURCE " + mountAt + "; findmnt --fstab --evaluate -no SOURCE " + mountAt).Stdout; got != strings.Repeat("/dev/mapper/of-"+n.Name()+"\n", 2) {
			t.Errorf("%s has mounted, and will mount at boot:\n%s", n.Name(), got)
		}
	}

	alpha.MustShell("sed -i 's|^UUID=[^ ]*|/dev/mapper/of-alpha|; s/_netdev/_netdev,nofail,nosuid/' /etc/fstab")
	t.Log(alpha.MustRun("o2cb_ctl", "node", "add", "gamma").Stdout)
	if got := gamma.MustShell("cut -c -5 /etc/fstab; cut -d ' ' -f 4 /etc/fstab; cat " + mountAt + "/greeting").Stdout; got != "UUID=\n_netdev,nofail,nosuid,barrier=1\nhello\n" {
		t.Errorf("gamma has\n%s", got)
	}
	testUnknownWriter(t, c, command(link))
}

// testRAID: a member is refused, also when the array is stopped and the member looks like a volume of the cluster.
func testRAID(t *testing.T, n *lab.Node, disk string) {
	tools, err := filepath.EvalSymlinks(repo.Path(".cache/managers"))
	if err != nil {
		t.Fatalf("%v: make packages", err)
	}
	mdadm := fmt.Sprintf("LD_LIBRARY_PATH='%s/usr/lib/x86_64-linux-gnu' '%[1]s/usr/sbin/mdadm' ", tools)
	command := fmt.Sprintf("o2cb_ctl init web --local --disk %s --erase %[1]s --dry-run", disk)
	n.MustRun("modprobe", "-a", "md-mod", "raid1")
	for _, metadata := range []string{"0.90", "1.0", "1.2"} {
		n.MustShell(mdadm + "--create /dev/md0 --run --level=1 --raid-devices=2 --metadata=" + metadata + " " + disk + " missing" +
			" && mkfs.ocfs2 -qx -N 2 -J size=4M --cluster-stack=o2cb --cluster-name=web /dev/md0")
		refuses(t, n, command, disk+" is used by md0")
		n.MustShell(mdadm + "--stop /dev/md0")
		refuses(t, n, command, disk+" is part of a RAID")
		n.MustRun("wipefs", "-qa", disk)
	}
}

// testUnknownWriter: gamma leaves, and comes back with a node number that the cluster does not have.
func testUnknownWriter(t *testing.T, c *lab.Cluster, command string) {
	alpha, beta, gamma := c.Node(0), c.Node(1), c.Node(2)
	alpha.MustRun("o2cb_ctl", "node", "remove", "gamma")
	uuid := beta.MustShell("tunefs.ocfs2 -Q %U /dev/shared && umount " + mountAt + " && : >/etc/fstab").Stdout
	gamma.MustShell("rm /etc/ocfs2/cluster.conf && o2cb_ctl -C -n web -t cluster && o2cb_ctl -C -n gamma -t node -a cluster=web -a number=9 -a ip_port=7777 -a ip_address=" + gamma.Addr() +
		" && o2cb_ctl online && o2cb_ctl heartbeat start --trust-disks " + c.Disk(0))
	refuses(t, alpha, command, "node 9 there uses it now")
	refuses(t, alpha, "o2cb_ctl node add beta", "an unknown node writes heartbeats")
	// The machine may start after the command has looked at the disk. Then the mount itself has to refuse.
	reply := beta.MustShell(fmt.Sprintf(`echo '{"Disk": "/dev/shared", "UUID": %q, "Path": %q}' | o2cb_ctl init-step mount`, uuid, mountAt)).Stdout
	if !strings.Contains(reply, "was not mounted") || !strings.Contains(reply, "node 9") {
		t.Errorf("the step answers %s", reply)
	}
	if r := beta.Shell("findmnt -t ocfs2; cat /etc/fstab"); r.Stdout != "" {
		t.Errorf("beta has %s", r.Stdout)
	}
}

// TestLargeDisk: a disk of more than 16 TiB needs a journal with 64-bit block numbers. mkfs.ocfs2 checks that before it
// writes. The whole run would take minutes, so the test ends when it has cleared the first and the last MiB.
func TestLargeDisk(t *testing.T) {
	c := lab.Start(t, lab.Nodes(1), lab.Names("alpha"), lab.Memory("768M"), lab.BootLimit(rig.Patience), lab.RunLimit(rig.Patience))
	n := c.Node(0)
	rig.Bare(n)
	rig.Equip(t, n)
	n.MustShell("modprobe loop && mount -t tmpfs -o size=8M none /mnt && truncate -s 17T /mnt/disk && losetup /dev/loop0 /mnt/disk")
	r := n.Shell(`(o2cb_ctl init web --local --disk /dev/loop0 --erase /dev/loop0 >/tmp/out 2>&1; : >/tmp/ended) &
		until [ "$(du -k /mnt/disk | cut -f 1)" -ge 2048 ]; do
			[ ! -e /tmp/ended ] || { cat /tmp/out; exit 1; }
			sleep 0.2
		done`)
	if r.Status != 0 {
		t.Errorf("mkfs.ocfs2 has not begun to write:\n%s%s", r.Stdout, r.Stderr)
	}
	n.PowerOff()
}
