// SPDX-License-Identifier: Apache-2.0

package distributions

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/docs/guide"
	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestGuide types docs/install.md, docs/guide.md without ssh, and docs/security.md on a clean
// system. After a reboot the volume is mounted again, and an ordinary user gets a lock.
func TestGuide(t *testing.T) {
	rig.Soak(t)
	for _, root := range []string{"trixie-systemd", "bookworm-systemd", "trixie-sysvinit", "bookworm-sysvinit"} {
		t.Run(root, func(t *testing.T) { typeGuide(t, root) })
	}
}

func typeGuide(t *testing.T, root string) {
	c := lab.Start(t, lab.Nodes(1), lab.Userland(booted.Root(t, root)), lab.Memory("512M"), lab.Disk("data", "128M"), lab.KeepRoot("1G"),
		lab.BootLimit(booted.Patience), lab.RunLimit(booted.Patience))
	n := c.Node(0)
	_, name, _ := strings.Cut(root, "-")
	init := booted.Inits[name]
	n.MustShell(init.Prepare)
	deb := rig.Deb(t)
	n.Push(deb, "/root/"+filepath.Base(deb))
	n.MustRun("sync")
	n.PowerOff()
	booted.Boot(t, n, name)
	names := strings.NewReplacer("alpha", n.Name(), "beta", "node1", "192.0.2.1", n.Addr(), "192.0.2.2", "10.9.0.2", "/dev/sdb1", c.Disk(0))
	typed := func(page string, b guide.Block) {
		t.Helper()
		if r := n.Shell("export DEBIAN_FRONTEND=noninteractive; cd /root; set -e\n" + names.Replace(b.Text)); r.Status != 0 {
			t.Fatalf("%s:%d: status %d\n%s\n%s%s", page, b.Line, r.Status, b.Text, r.Stdout, r.Stderr)
		}
	}
	for _, b := range booted.Read(t, "docs/install.md", nil).Blocks {
		if name == "sysvinit" || !strings.Contains(b.Text, "update-rc.d") {
			typed("docs/install.md", b)
		}
	}
	setup, err := guide.ReadSetup()
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range setup.StepsWithoutSSH() {
		if b.Where != "on beta" && !strings.Contains(b.Text, "o2cb_ctl doctor") { // both need the second node
			typed(guide.SetupPage, b)
		}
	}
	mounted := func(when string) {
		t.Helper()
		if r := n.Shell("findmnt --types ocfs2 /srv/data && cat /srv/data/greeting"); r.Status != 0 || !strings.HasSuffix(r.Stdout, "hello\n") {
			t.Fatalf("%s: no volume: %s%s\n%s", when, r.Stdout, r.Stderr,
				n.Shell("ls /etc/rc2.d; systemctl --failed; journalctl --no-pager -b -u 'o2cb*' -u srv-data.mount; dmesg | tail -n 30").Stdout)
		}
	}
	mounted("after the guide")
	if name == "systemd" {
		for _, b := range chapters(t, "docs/security.md", "## What is trusted") {
			typed("docs/security.md", b)
		}
	}
	booted.Reboot(t, n, name)
	mounted("after a reboot")
	if name == "systemd" {
		n.MustShell("systemctl is-system-running --wait; runuser -u shop -- /usr/sbin/o2cb_ctl lock shop test true")
	}
	for _, command := range []string{"dpkg -i /root/o2cb_*.deb", "apt-get install --reinstall ocfs2-tools", "dpkg -r o2cb", "dpkg -i /root/o2cb_*.deb"} {
		n.MustShell("export DEBIAN_FRONTEND=noninteractive; " + command)
		mounted("after " + command)
	}
}

// chapters returns the blocks of a page before a heading.
func chapters(t *testing.T, page, heading string) []guide.Block {
	t.Helper()
	text, err := os.ReadFile(repo.Path(page))
	if err != nil {
		t.Fatal(err)
	}
	before, _, found := strings.Cut(string(text), "\n"+heading)
	blocks, err := guide.Blocks(before)
	if err != nil || !found || len(blocks) == 0 {
		t.Fatalf("%s: %d blocks before %q, %v", page, len(blocks), heading, err)
	}
	return blocks
}
