// SPDX-License-Identifier: Apache-2.0

package disks

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestFsckReport shows that the tests' check of a volume finds damage, and what docs/reboot.md says of fsck.ocfs2.
func TestFsckReport(t *testing.T) {
	t.Parallel()
	c := lab.Start(t, lab.Nodes(1), lab.Disk("data", "64M"))
	n, disk := c.Node(0), c.Disk(0)
	if rig.Damage(n, disk) == "" {
		t.Error("a disk without a volume counts as undamaged")
	}

	n.MustRun("mkfs.ocfs2", "-q", "-x", "-M", "local", "-N", "4", "-b", "1K", "-J", "size=4M", disk)
	if report := n.MustRun("fsck.ocfs2", "-fn", disk).Stdout; !strings.Contains(report, "[DX_TREE_MISSING]") {
		t.Errorf("the system directory of a new volume has an index:\n%s", report)
	}
	rig.Undamaged(t, n, disk)

	// The link count is at byte 42 of an inode.
	n.MustShell(`set -e
		root=$(debugfs.ocfs2 -R stats ` + disk + ` | sed -n 's/.*Root Blknum: \([0-9]*\).*/\1/p')
		printf '\011' | dd of=` + disk + ` bs=1 seek=$((root * 1024 + 42)) conv=fsync`)
	if r := n.Run("fsck.ocfs2", "-fn", disk); r.Status != 0 {
		t.Errorf("fsck.ocfs2 now exits with %d for a damaged volume; update docs/reboot.md", r.Status)
	}
	if problems := rig.Damage(n, disk); !strings.Contains(problems, "[INODE_COUNT]") {
		t.Errorf("the wrong link count is not reported: %q", problems)
	}
}
