// SPDX-License-Identifier: Apache-2.0

package disks

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestSomebodyElseBeats has a node with another cluster's file, and one with this
// node's number, meet a volume that is mounted.
func TestSomebodyElseBeats(t *testing.T) {
	t.Parallel()
	c := lab.Start(t, lab.Nodes(2), lab.Disk("data", "64M"))
	rig.Load(t, c)
	region := format(t, c, 0, "")
	a, b := c.Node(0), c.Node(1)
	join(t, a, "0 node0, 1 node1")
	a.MustShell("mkdir -p /m && mount -t ocfs2 " + c.Disk(0) + " /m && cp /etc/services /m")

	starts := []string{
		"o2cb_ctl heartbeat start " + c.Disk(0), "o2cb_ctl heartbeat start " + region, "cd /dev && o2cb_ctl heartbeat start ubda",
		"ocfs2_hb_ctl -S -d " + c.Disk(0) + " web", "ocfs2_hb_ctl -S -u " + region + " web",
	}
	join(t, b, "5 node1")
	refused(t, b, []string{"node 0 writes to " + c.Disk(0), "cluster web has no node of that number"}, starts...)
	// The boot mounts what fstab lists, and asks first.
	b.MustShell("ln -s " + bin(t) + "/o2cb_ctl /usr/local/sbin/o2cb_ctl; mkdir -p /m; echo '" + c.Disk(0) + " /m ocfs2 _netdev 0 0' >/etc/fstab")
	if r := b.Shell("sh " + repo.Path("init/sysv/ocfs2") + " start"); r.Status != 1 || !strings.Contains(r.Stderr, "node 0 writes to") {
		t.Errorf("service ocfs2 start: %+v", r)
	}
	nothing(t, b)
	b.MustRun(rig.Tool(t, "o2cb_ctl"), "offline")

	join(t, b, "0 node1")
	refused(t, b, []string{"number 0, which is node node1 here", c.Disk(0)}, starts...)
	nothing(t, b)
	// A mount that does not ask us gets what the C programs give: an error.
	if r := b.Shell("mkdir -p /m && mount -t ocfs2 " + c.Disk(0) + " /m"); r.Status == 0 {
		t.Errorf("a second node 0 has mounted the volume: %s", r.Stdout)
	}
	b.MustShell("! ls -d " + regions + "/*/ 2>/dev/null") // mount.ocfs2 leaves its semaphores
	b.MustRun(rig.Tool(t, "o2cb_ctl"), "offline")

	a.MustShell("cmp /etc/services /m/services && umount /m")
	rig.Undamaged(t, a, c.Disk(0))
}
