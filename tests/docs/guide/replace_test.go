// SPDX-License-Identifier: Apache-2.0

package guide_test

import (
	"os"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const replacePage = "docs/replace.md"

// TestReplace follows docs/replace.md on two machines with systemd that run Debian's ocfs2-tools. It changes one node
// after the other, with the reboot. Then the first node goes back, and boots once more.
func TestReplace(t *testing.T) {
	rig.Soak(t) // TestPages types the same blocks in CI, and boot.TestLiveUpgrade starts from ocfs2-tools
	if os.Getuid() != 0 {
		t.Skip("a clean Debian needs root")
	}
	c := booted.Machines(t, "bookworm-systemd-installed", 2, prepareMachine, lab.Names("alpha", "beta"), lab.Disk("data", "192M"),
		lab.NoPanicReboot())
	startWithCTools(t, c)
	places := map[string][]*lab.Node{}
	page := booted.Read(t, replacePage, places)
	reboot, removal := page.Index(t, "o2cb_ctl status"), page.Index(t, "apt remove")

	for _, n := range c.Nodes() {
		places["on alpha"] = []*lab.Node{n}
		typeBlocks := func(from, to int) {
			for _, b := range page.Blocks[from:to] {
				page.Type(t, b)
				t.Logf("%s# %s%s", n.Name(), b.Text, n.Pull("/root/typed"))
			}
		}
		typeBlocks(0, reboot)
		n.MustRun("pgrep", "--exact", "o2cb-fence")
		doctor := rig.Doctor{TB: t, Node: n, Command: "o2cb_ctl doctor --json"}
		doctor.Advice("a full send buffer can crash this node", "^(reboot) this node")
		booted.Await(t, n, "o2cb_ctl doctor | tail -n 2 | grep -x 'status: healthy'")

		booted.Reboot(t, n, "systemd")
		booted.Await(t, n, "o2cb_ctl status | head -n 1 | grep ^healthy")
		typeBlocks(reboot, removal)
		for _, warning := range []string{"after a kernel panic", "after a kernel oops", "send buffer", "all users can enter", "barrier=1"} {
			doctor.Gone(warning)
		}
		booted.Together(t, c.Nodes(), readsGreeting)
	}

	alpha := c.Node(0)
	places["on alpha"] = []*lab.Node{alpha}
	for _, b := range page.Blocks[removal:] {
		page.Type(t, b)
	}
	alpha.MustShell("! grep -l o2cb-go /sbin/o2cb_ctl /sbin/mount.ocfs2 && " + readsGreeting)
	booted.Reboot(t, alpha, "systemd")
	booted.Await(t, alpha, "findmnt --options +barrier=1 /srv/data && "+readsGreeting)
	alpha.MustShell("grep -x 'kernel.panic_on_oops = 1' /etc/sysctl.d/20-o2cb.conf")
	booted.Together(t, c.Nodes(), "umount /srv/data")
	rig.Undamaged(t, alpha, c.Disk(0))
}

const readsGreeting = "grep -x hello /srv/data/greeting"

// startWithCTools builds a cluster that starts at boot, with nothing but ocfs2-tools.
func startWithCTools(t *testing.T, c *lab.Cluster) {
	t.Helper()
	rig.Configure(c)
	rig.Format(c)
	booted.Together(t, c.Nodes(), `set -e
		printf 'O2CB_ENABLED=true\nO2CB_STACK=o2cb\nO2CB_BOOTCLUSTER=`+rig.Name+`\n' >/etc/default/o2cb
		systemctl restart o2cb
		mkdir -p /srv/data
		echo '`+c.Disk(0)+` /srv/data ocfs2 _netdev 0 0' >>/etc/fstab
		systemctl daemon-reload
		mount /srv/data`)
	c.Node(0).MustShell("echo hello >/srv/data/greeting")
}
