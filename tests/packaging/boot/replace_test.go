// SPDX-License-Identifier: Apache-2.0

package boot

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

// typeReplacePage types step 3 of docs/replace.md on a node whose volume the C tools have mounted. It checks that
// the step changes only the lines of fstab that need it, also when it is repeated.
func typeReplacePage(t *testing.T, c *lab.Cluster, n *lab.Node) {
	const (
		untouched = "# /dev/old /srv/old ocfs2 _netdev 0 0\n" +
			"LABEL=ocfs2 /srv/ocfs2 ext4 noauto 0 0\n" +
			"LABEL=scratch /srv/scratch ocfs2 noauto,barrier=0 0 0\n" +
			"ocfs2_dlmfs /dlm ocfs2_dlmfs noauto 0 0\n"
		hasBarrier = "findmnt --options +barrier=1 " + mountAt
	)
	if n.Shell(hasBarrier).Status == 0 {
		t.Fatal("the volume has barrier=1 before the step")
	}
	before := untouched + c.Disk(0) + "\t" + mountAt + "\tocfs2\t_netdev\t0 0\n"
	n.WriteFile("/etc/fstab", []byte(before), 0o644)
	defer n.WriteFile("/etc/fstab", nil, 0o644)

	page := booted.Read(t, "docs/replace.md", nil, "/srv/data", mountAt)
	step := "set -e\n" + page.Text(page.Blocks[page.Index(t, "remount")])
	n.MustShell(step)
	n.MustShell(step)

	n.MustShell(hasBarrier)
	want := strings.Replace(before, "\t_netdev\t", "\t_netdev,barrier=1\t", 1)
	if got := string(n.Pull("/etc/fstab")); got != want {
		t.Errorf("fstab is\n%swant\n%s", got, want)
	}
}
