// SPDX-License-Identifier: Apache-2.0

package disks

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestLabFindsStray: the check at the end of each case names a heartbeat that an unmount has left. It accepts one that
// was started explicitly, and those of a node for which the test has called LeavesHeartbeats.
func TestLabFindsStray(t *testing.T) {
	var out strings.Builder
	r := lab.NewReporter(t.Name(), &out)
	passed := r.Run(func() {
		c := lab.Start(r, lab.Nodes(2), lab.Disk("started", "64M"), lab.Disk("left", "64M"))
		rig.OnlineWithDefaults(r, c)
		rig.Format(c)
		c.Node(0).MustShell(mkfs + " " + c.Disk(1) + " </dev/null")
		c.Node(1).LeavesHeartbeats("its unmount runs no helper")
		script := "mount -t ocfs2 " + c.Disk(1) + " /srv && echo /bin/true >/proc/sys/fs/ocfs2/nm/hb_ctl_path && umount /srv"
		var mounts []*lab.Process
		for _, n := range c.Nodes() {
			mounts = append(mounts, n.Start(lab.Command{Args: []string{"sh", "-c", script}}))
		}
		rig.Heartbeat(r, c)
		for _, mount := range mounts {
			if result := mount.Wait(); result.Status != 0 {
				r.Fatalf("%s", result.Stderr)
			}
		}
	})
	const found = " has a heartbeat without a mount, a lock or an explicit start on "
	if passed || !strings.Contains(out.String(), "node0"+found+"ubdb;") || strings.Contains(out.String(), "node1"+found) {
		t.Errorf("the lab says:\n%s", out.String())
	}
}
