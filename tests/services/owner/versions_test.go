// SPDX-License-Identifier: Apache-2.0

package owner

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestMixedVersions has the last release on one of three nodes. The commands that change several nodes change none,
// whichever node they are typed on, and name the one to upgrade. Those that an upgrade needs still work.
func TestMixedVersions(t *testing.T) {
	release := rig.BuildRelease(t, rig.LastRelease(t)).Program
	c := lab.Start(t, lab.Nodes(3), lab.Disk("heartbeat", "64M"), lab.BootLimit(patience), lab.RunLimit(patience))
	upgraded, old, third := c.Node(0), c.Node(1), c.Node(2)
	for _, n := range c.Nodes() {
		rig.Equip(t, n)
		n.WriteFile(rig.ConfigPath, []byte(rig.Config(c)), 0o644)
		n.WriteFile("/etc/default/o2cb", []byte("O2CB_ENABLED=true\nO2CB_BOOTCLUSTER="+rig.Name+"\n"), 0o644)
		n.WriteFile("/etc/cltab", []byte("web:a:run:respawn:exec sleep 1000000\n:::cluster:web\n:::boot:web=run\n"), 0o600)
		n.WriteFile("/etc/ocfs2/heartbeats", []byte(c.Disk(0)+"\n"), 0o644)
	}
	old.MustRun("rm", "/usr/sbin/o2cb_ctl")
	old.Push(release, "/usr/sbin/o2cb_ctl")
	// Each node has one authorized key, so the two that call the others share theirs.
	for _, n := range c.Nodes() {
		rig.Trust(upgraded, n)
	}
	for _, name := range []string{"id_ed25519", "config"} {
		old.WriteFile("/root/.ssh/"+name, upgraded.Pull("/root/.ssh/"+name), 0o600)
	}
	rig.Format(c)

	upgraded.MustRun("clform", "--all")
	awaitVerdict(t, "healthy", 0, upgraded, old) // so the checksums of their settings match too
	upgraded.MustRun("clinit", "--wait", "move", "web", old.Name())
	old.MustRun("clinit", "drain", "--safe")
	old.MustRun("clinit", "undrain")

	files := func() (all string) {
		for _, n := range c.Nodes() {
			all += n.MustShell("cksum /etc/cltab /etc/default/o2cb " + rig.ConfigPath + "; ls /sys/kernel/config/cluster/*/node").Stdout
		}
		return all
	}
	const edit, undoEdit = "echo '# edited' >>/etc/cltab", "sed -i '/^# edited/d' /etc/cltab"
	before := files()
	for n, advice := range map[*lab.Node]string{upgraded: "upgrade " + old.Name() + " to ", old: "first upgrade the machine on which you have typed"} {
		commands := []string{
			edit + "; clbuild --yes; status=$?; " + undoEdit + "; exit $status",
			"o2cb_ctl node remove --yes " + third.Name(),
			"o2cb_ctl node add --yes " + third.Name(),
			"clinit add db --yes --command 'sleep 1000001'",
			"clinit remove web --yes",
		}
		if n == upgraded {
			commands = append(commands, strings.Replace(commands[0], "--yes", "--force", 1))
		}
		for _, command := range commands {
			if r := n.Shell(command); r.Status == 0 || !strings.Contains(r.Stderr, advice) {
				t.Errorf("%s: %s: status %d: %s%s", n.Name(), command, r.Status, r.Stdout, r.Stderr)
			}
		}
		if after := files(); after != before {
			t.Fatalf("the commands on %s have changed\n%s\nto\n%s", n.Name(), before, after)
		}
	}
	upgraded.MustRun("clhalt", "--all", "--force")
	old.MustShell("! ls /sys/kernel/config/cluster/*/node")

	// A node that does not answer is no reason to refuse, whatever its version.
	upgraded.MustShell(edit)
	old.MustShell("mv /root/.ssh/authorized_keys /root/keys")
	if r := upgraded.Run("clbuild", "--yes"); r.Status != 1 || !strings.Contains(r.Stderr, "not done on "+old.Name()+"; done on") {
		t.Errorf("without %s: status %d: %s%s", old.Name(), r.Status, r.Stdout, r.Stderr)
	}
	third.MustRun("grep", "edited", "/etc/cltab")

	old.MustShell("mv /root/keys /root/.ssh/authorized_keys && rm /usr/sbin/o2cb_ctl")
	rig.Install(t, old)
	upgraded.MustRun("clbuild", "--yes")
	old.MustRun("grep", "edited", "/etc/cltab")
}
