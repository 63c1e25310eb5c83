// SPDX-License-Identifier: Apache-2.0

package boot

import (
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/o2cb-go/o2cb/tests/docs/guide"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const volumeAt = "/srv/data"

// TestInit: one command takes two machines that have only the packages to a shared volume, which is there again after a
// reboot. Then a third machine joins and leaves, and the disk is replaced.
func TestInit(t *testing.T) {
	c := lab.Start(t, lab.Nodes(3), lab.Names("alpha", "beta", "gamma"), lab.Disk("data", "256M"), lab.Disk("new", "128M"),
		lab.KeepRoot("256M"), lab.BootLimit(patience), lab.RunLimit(patience))
	alpha, beta, gamma := c.Node(0), c.Node(1), c.Node(2)
	inParallel(c.Nodes(), func(n *lab.Node) {
		prepare(t, n)
		n.MustRun("rm", "/etc/default/o2cb")
		install(t, n, rig.Deb(t))
		n.MustRun("sync")
		n.PowerOff()
		bootUp(t, systemd, n)
		rig.RemoteShell(n)
	})
	rig.Trust(alpha, beta)
	rig.Trust(alpha, gamma)
	words, err := guide.Shown("docs/guide.md", "o2cb_ctl init", "/dev/sdb1", c.Disk(0))
	if err != nil {
		t.Fatal(err)
	}
	command := strings.Join(words, " ")

	testRefusals(t, c, command)
	testFirstVolume(t, c, command)
	testNodeAdd(t, c)
	inParallel(c.Nodes(), func(n *lab.Node) {
		goOff(t, n, systemd.reboot)
	})
	inParallel(c.Nodes(), func(n *lab.Node) {
		bootUp(t, systemd, n)
		prints(t, n, "cat "+volumeAt+"/alpha "+volumeAt+"/beta", "from alpha\nfrom beta\n")
		rig.RemoteShell(n)
	})
	hasInherited(t, gamma)
	testReplaceDisk(t, c)
}

// prints compares the output of a script.
func prints(t *testing.T, n *lab.Node, script, want string) {
	t.Helper()
	if r := n.Shell(script); r.Stdout != want {
		t.Errorf("%s on %s prints %q (%s), want %q", script, n.Name(), r.Stdout, r.Stderr, want)
	}
}

// refuses runs a command that has to fail with a message.
func refuses(t *testing.T, n *lab.Node, command, want string) {
	t.Helper()
	if r := n.Shell(command); r.Status != 1 || !strings.Contains(r.Stdout+r.Stderr, want) {
		t.Errorf("%s: %d, %s%s\nwant %s", command, r.Status, r.Stdout, r.Stderr, want)
	}
}

// testRefusals: init changes nothing without consent, and nothing that would spoil the next boot.
func testRefusals(t *testing.T, c *lab.Cluster, command string) {
	alpha, beta, disk := c.Node(0), c.Node(1), c.Disk(0)
	// With smaller blocks, sector 6 has random bytes. The lab's kernel can take them for a partition table of ADFS, whose checksum has 8 bits.
	beta.MustShell("mkfs.ext4 -q -b 4096 " + disk + ` && echo "UUID=$(blkid -p -s UUID -o value ` + disk + `) /old ext4 defaults 0 2" >/etc/fstab`)
	alpha.MustShell("echo '" + disk + " " + volumeAt + " ocfs2 noauto' >/etc/fstab")
	r := alpha.Shell(command + " --dry-run")
	for _, want := range []string{"on /old, and that is " + disk, "alpha: /etc/fstab has noauto for " + volumeAt} {
		if r.Status != 1 || !strings.Contains(r.Stderr, want) {
			t.Errorf("with old lines in fstab: %d, %s%s\nwant %s", r.Status, r.Stdout, r.Stderr, want)
		}
	}
	inParallel([]*lab.Node{alpha, beta}, func(n *lab.Node) { n.WriteFile("/etc/fstab", nil, 0o644) })
	refuses(t, alpha, command+" --dry-run --mount '/srv/a\nb'", "has a line break")

	// With a second signature, blkid reports nothing.
	beta.MustShell("printf SWAPSPACE2 | dd of=" + disk + " bs=1 seek=4086 conv=fsync && printf '\\1\\0\\0\\0' | dd of=" + disk + " bs=1 seek=1024 conv=fsync")
	r = alpha.Shell(command)
	if r.Status != 1 || !strings.Contains(r.Stderr, "--erase "+disk) || !strings.Contains(r.Stdout, "ext4") || !strings.Contains(r.Stdout, "swap") {
		t.Errorf("with two signatures, and without consent: %d, %s%s", r.Status, r.Stdout, r.Stderr)
	}
	for _, n := range []*lab.Node{alpha, beta} {
		prints(t, n, "ls /etc/ocfs2/cluster.conf; wipefs -i -O TYPE "+disk+" | sort", "ext4\nswap\n")
	}
}

// testFirstVolume: init replaces the volume of another cluster. On beta the mount point is a symbolic link.
func testFirstVolume(t *testing.T, c *lab.Cluster, command string) {
	alpha, beta, disk := c.Node(0), c.Node(1), c.Disk(0)
	alpha.MustShell("wipefs -qa " + disk + " && mkfs.ocfs2 -qx -N 2 -J size=4M --cluster-stack=o2cb --cluster-name=shop " + disk)
	beta.MustShell("mkdir -p /srv /mnt/data && ln -s /mnt/data " + volumeAt)
	command += " --erase " + disk
	// Each line with the seconds until it came.
	r := alpha.Run("bash", "-c", "set -o pipefail; "+command+` | while IFS= read -r line; do echo "$SECONDS s  $line"; done`)
	if r.Status != 0 {
		t.Fatalf("init: %d, %s%s", r.Status, r.Stdout, r.Stderr)
	}
	t.Log("\n" + r.Stdout)
	for _, n := range []*lab.Node{alpha, beta} {
		n.MustShell("echo from " + n.Name() + " >" + volumeAt + "/" + n.Name())
	}
	prints(t, alpha, "cat "+volumeAt+"/beta", "from beta\n")
	prints(t, beta, "cat "+volumeAt+"/alpha", "from alpha\n")

	// The same line, from the shell's history.
	if r := alpha.Shell(command); r.Status != 0 || strings.Contains(r.Stdout, "Plan") {
		t.Errorf("the same once more: %d, %s%s", r.Status, r.Stdout, r.Stderr)
	}

	// A dry run neither triggers an idle automount nor takes it for another file system.
	alpha.MustShell("umount /srv/data && sed -i s/_netdev/_netdev,x-systemd.automount/ /etc/fstab && systemctl daemon-reload && systemctl start srv-data.automount")
	alpha.MustShell(command + " --dry-run")
	prints(t, alpha, "findmnt -rno TARGET -t ocfs2", "")
	alpha.MustShell(command)
	prints(t, alpha, "findmnt -rno TARGET -t ocfs2; cat /srv/data/beta", "/srv/data\nfrom beta\n")
	alpha.MustShell("sed -i s/,x-systemd.automount// /etc/fstab && systemctl stop srv-data.automount && systemctl daemon-reload && systemctl start srv-data.mount")
}

// testNodeAdd: a new node gets the mount options, the bind mounts and the table of the member, and nothing else.
func testNodeAdd(t *testing.T, c *lab.Cluster) {
	alpha, gamma := c.Node(0), c.Node(2)
	const server = "#!/bin/sh\nexec sleep 100000\n"
	alpha.WriteFile("/etc/cltab", []byte("web:server:run,:respawn:PASSWORD=secret server\n:::cluster:web\n"), 0o600)
	alpha.MustShell(`set -e
		mkdir -p /srv/data/www /srv/html /srv/by-hand
		touch /srv/data/www/index.html
		sed -i s/_netdev/_netdev,nosuid,nodev,noatime/ /etc/fstab
		echo '/srv/data/www /srv/html none bind,ro,_netdev 0 0' >>/etc/fstab
		mount /srv/html
		mount --bind /srv/data/www /srv/by-hand`)
	alpha.WriteFile("/usr/bin/server", []byte(server), 0o755)
	alpha.MustRun("systemctl", "enable", "--now", "clinit")
	if out := alpha.MustRun("o2cb_ctl", "node", "add", "gamma").Stdout; !strings.Contains(out, "/etc/cltab needs: /etc/cltab:1: server is missing") {
		t.Errorf("node add does not name the missing program:\n%s", out)
	}
	prints(t, gamma, "systemctl is-active clinit; systemctl is-enabled clinit", "inactive\ndisabled\n")
	gamma.WriteFile("/usr/bin/server", []byte(server), 0o755)
	r := alpha.MustRun("o2cb_ctl", "node", "add", "gamma")
	t.Log("\n" + r.Stdout)
	if !strings.Contains(r.Stdout, "gamma: /srv/by-hand is not copied") {
		t.Error("node add does not name the mount that fstab lacks")
	}
	hasInherited(t, gamma)
}

func hasInherited(t *testing.T, n *lab.Node) {
	t.Helper()
	prints(t, n, "ls /srv/html /srv/by-hand", "/srv/html:\nindex.html\n")
	prints(t, n, "findmnt -no VFS-OPTIONS /srv/data; findmnt -no VFS-OPTIONS /srv/html | cut -d, -f1", "rw,nosuid,nodev,noatime\nro\n")
	prints(t, n, "stat -c %a /etc/cltab; grep -c secret /etc/cltab; systemctl is-active clinit", "600\n1\nactive\n")
}

// testReplaceDisk removes gamma, and types the section of the manual into the nodes that init has set up.
func testReplaceDisk(t *testing.T, c *lab.Cluster) {
	alpha, gamma, pair := c.Node(0), c.Node(2), c.Nodes()[:2]
	rig.Trust(alpha, c.Node(1))
	rig.Trust(alpha, gamma)
	t.Log("\n" + alpha.MustRun("o2cb_ctl", "node", "remove", "gamma").Stdout)
	prints(t, gamma, "cat /etc/fstab; findmnt -t ocfs2", "")

	page, err := os.ReadFile(repo.Path("docs/operate.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "## Replace the disk")
	section, _, _ = strings.Cut(section, "\n## ")
	blocks, err := guide.Blocks(strings.NewReplacer("/dev/sdb1", c.Disk(0), "/dev/sdc1", c.Disk(1), "-N 8", "-N 2 -J size=4M").Replace(section))
	if err != nil || len(blocks) != 2 {
		t.Fatalf("%d blocks, %v", len(blocks), err)
	}
	alpha.MustShell("set -e; systemctl stop clinit\n" + blocks[0].Text)
	inParallel(pair, func(n *lab.Node) {
		if out := n.MustShell("set -e\n" + blocks[1].Text).Stdout; !strings.Contains(out, c.Disk(1)) {
			t.Errorf("on %s the block ends with %q, want %s", n.Name(), out, c.Disk(1))
		}
		prints(t, n, "findmnt -no SOURCE "+volumeAt+"; cat "+volumeAt+"/beta", c.Disk(1)+"\nfrom beta\n")
		prints(t, n, "findmnt --fstab --evaluate -no SOURCE -t ocfs2", c.Disk(1)+"\n")
	})
}

func inParallel(nodes []*lab.Node, do func(*lab.Node)) {
	var wait sync.WaitGroup
	for _, n := range nodes {
		wait.Go(func() { do(n) })
	}
	wait.Wait()
}
