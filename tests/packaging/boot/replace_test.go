// SPDX-License-Identifier: Apache-2.0

package boot

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// isProtected checks what the installation has done to a node that the C tools have started.
func isProtected(t *testing.T, n *lab.Node) {
	n.MustShell("findmnt --options +barrier=1 " + mountAt)
	doctor := rig.Doctor{TB: t, Node: n}
	doctor.Advice("a socket of the cluster has only", "^(reboot) this node")
	doctor.Gone("after a kernel oops")
	doctor.Gone("all users can enter")
}

// typeReplacePage types the line of docs/replace.md that prepares fstab for the way back. It checks that only the
// volume's line changes, and only once.
func typeReplacePage(t *testing.T, c *lab.Cluster, n *lab.Node) {
	const untouched = "# /dev/old /srv/old ocfs2 _netdev 0 0\n" +
		"LABEL=ocfs2 /srv/ocfs2 ext4 noauto 0 0\n" +
		"LABEL=scratch /srv/scratch ocfs2 noauto,barrier=0 0 0\n" +
		"ocfs2_dlmfs /dlm ocfs2_dlmfs noauto 0 0\n"
	before := untouched + c.Disk(0) + "\t" + mountAt + "\tocfs2\t_netdev\t0 0\n"
	n.WriteFile("/etc/fstab", []byte(before), 0o644)
	defer n.WriteFile("/etc/fstab", nil, 0o644)

	page := booted.Read(t, "docs/replace.md", nil, "/srv/data", mountAt)
	step, _, _ := strings.Cut(page.Text(page.Blocks[page.Index(t, "barrier=1")]), "apt remove")
	n.MustShell(step)
	n.MustShell(step)

	want := strings.Replace(before, "\t_netdev\t", "\t_netdev,barrier=1\t", 1)
	if got := string(n.Pull("/etc/fstab")); got != want {
		t.Errorf("fstab is\n%swant\n%s", got, want)
	}
}
