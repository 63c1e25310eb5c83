// SPDX-License-Identifier: Apache-2.0

package global

import (
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestFirstVolume starts the service before the first region exists, as scripts for the C tools do. mkfs.ocfs2 then
// takes the cluster's name and mode from the kernel.
func TestFirstVolume(t *testing.T) {
	t.Parallel()
	c := lab.Start(t, lab.Nodes(1), lab.Disk("data", "64M"))
	n := c.Node(0)
	rig.Equip(t, n)
	rig.Configure(c)
	n.MustShell("o2cb_ctl configure --no-start --cluster web && o2cb heartbeat-mode web global")
	const registered = "test -d /sys/kernel/config/cluster/web"
	failsAndRegisters := func() {
		t.Helper()
		if r := n.Run("/etc/init.d/o2cb", "enable"); r.Status != 6 {
			t.Fatalf("a start without a region: %+v", r)
		}
		n.MustShell(registered)
	}
	for _, stop := range []string{"o2cb_ctl offline", "/etc/init.d/o2cb offline", "/etc/init.d/o2cb stop"} {
		failsAndRegisters()
		n.MustShell(stop + " && ! " + registered)
	}

	failsAndRegisters()
	n.MustShell("mkfs.ocfs2 -q -x -N 2 -J size=4M " + c.Disk(0) + " && o2cb add-heartbeat web " + c.Disk(0))
	n.MustShell("/etc/init.d/o2cb enable && mount -t ocfs2 " + c.Disk(0) + " /mnt && umount /mnt && /etc/init.d/o2cb stop")
}
