// SPDX-License-Identifier: Apache-2.0

package disks

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestLabFindsStray: the check at the end of each case names a heartbeat that an unmount has left, and not the one that
// was started explicitly.
func TestLabFindsStray(t *testing.T) {
	var out strings.Builder
	r := lab.NewReporter(t.Name(), &out)
	passed := r.Run(func() {
		c := lab.Start(r, lab.Nodes(1), lab.Disk("started", "64M"), lab.Disk("left", "64M"))
		rig.OnlineWithDefaults(r, c)
		rig.Format(c)
		n := c.Node(0)
		n.MustShell(mkfs + " " + c.Disk(1) + " </dev/null")
		mount := n.Start(lab.Command{Args: []string{"sh", "-c", "mount -t ocfs2 " + c.Disk(1) + " /srv && echo /bin/true >/proc/sys/fs/ocfs2/nm/hb_ctl_path && umount /srv"}})
		rig.Heartbeat(r, c)
		if result := mount.Wait(); result.Status != 0 {
			r.Fatalf("%s", result.Stderr)
		}
	})
	if passed || !strings.Contains(out.String(), "node0 has a heartbeat without a mount, a lock or an explicit start on ubdb;") {
		t.Errorf("the lab says:\n%s", out.String())
	}
}
