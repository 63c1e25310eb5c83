// SPDX-License-Identifier: Apache-2.0

package distributions

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestVerbs types the verbs of systemctl on Debian 13, with our units and
// with those of its ocfs2-tools. docs/compatibility.md explains where the two tables differ.
// A typed start brings the cluster online although O2CB_ENABLED is false. An installation and a boot do not.
func TestVerbs(t *testing.T) {
	rig.Soak(t)
	c := booted.Machines(t, "trixie-systemd", 1, rig.FewGenerators+"\napt-get install ocfs2-tools", lab.Disk("data", "64M"))
	n := c.Node(0)
	rig.Configure(c)
	n.Push("testdata/verbs.sh", "/root/verbs.sh")
	n.MustShell(`set -e
		mkfs.ocfs2 -q -x -N 2 --cluster-stack=o2cb --cluster-name=` + rig.Name + " " + c.Disk(0) + `
		mkdir /srv/data; echo ` + c.Disk(0) + ` /srv/data ocfs2 _netdev 0 0 >/etc/fstab; systemctl daemon-reload`)
	const settings = `printf 'O2CB_ENABLED=false\nO2CB_BOOTCLUSTER=` + rig.Name + `\n' >/etc/default/o2cb`
	const offline = "! test -e /sys/kernel/config/cluster/" + rig.Name

	n.MustShell(settings)
	compare(t, "verbs-theirs.txt", n.MustRun("bash", "/root/verbs.sh").Stdout)

	n.MustShell(settings + "; systemctl enable o2cb")
	// The volume is not mounted, which fails the unit ocfs2.
	if r := n.MustShell("dpkg --install /root/o2cb_*.deb && systemctl reset-failed && " + offline); !strings.Contains(r.Stderr, "the next boot does not start the cluster") {
		t.Errorf("the installation does not warn that the enabled unit starts nothing:\n%s", r.Stderr)
	}
	n.MustShell("o2cb_ctl online && systemctl stop o2cb && " + offline)
	compare(t, "verbs-ours.txt", n.MustRun("bash", "/root/verbs.sh").Stdout)
	for _, says := range []string{"the next boot does not start the cluster", "name a cluster"} {
		if r := n.MustRun("journalctl", "-b", "-u", "o2cb"); !strings.Contains(r.Stdout, says) {
			t.Errorf("the journal does not say %q:\n%s", says, r.Stdout)
		}
	}

	// At boot a unit requires the cluster.
	n.MustShell(settings + `
		: >/etc/fstab
		cd /etc/systemd/system
		printf '[Unit]\nRequires=o2cb.service\nAfter=o2cb.service\n[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=true\n' >user.service
		systemctl add-wants multi-user.target user.service`)
	booted.Reboot(t, n, "systemd")
	n.MustShell("systemctl is-active user && systemctl is-system-running && " + offline)

	// A program types the start while the boot's own start still waits for the network.
	n.MustShell(`cd /etc/systemd/system
		printf '[Unit]\nAfter=o2cb-boot.service\nBefore=network-online.target\n[Service]\nType=oneshot\nExecStart=systemctl --no-block start o2cb\n' >early.service
		systemctl add-wants multi-user.target early.service`)
	booted.Reboot(t, n, "systemd")
	if r := n.Shell("systemctl is-system-running && o2cb_ctl service online-status"); r.Status != 0 {
		t.Errorf("after a start during the boot: %s%s", r.Stdout, n.Shell("systemctl --failed; journalctl -b -u o2cb -u early").Stdout)
	}
}
