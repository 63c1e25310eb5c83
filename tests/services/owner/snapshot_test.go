// SPDX-License-Identifier: Apache-2.0

package owner

import (
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestPrivateVolume: the heartbeat of a volume that only one node has mounted, as for a backup, stops after its umount.
// The heartbeat of the common volume stays, and so does the group.
func TestPrivateVolume(t *testing.T) {
	rig.Soak(t) // only the slow stock kernel has debugfs
	c := lab.Start(t, lab.Nodes(2), lab.Disk("heartbeat", "64M"), lab.Disk("claim", "1M"), lab.Disk("snapshot", "64M"),
		lab.QEMU(), lab.BootLimit(patience), lab.RunLimit(patience))
	rig.Load(t, c)
	rig.OnlineWithDefaults(t, c)
	rig.Format(c)
	here, there := c.Node(0), c.Node(1)
	here.MustRun("mkfs.ocfs2", "-q", "-x", "--cluster-stack=o2cb", "--cluster-name="+rig.Name, c.Disk(2))
	mountCommon := "mkdir -p /mnt/common /mnt/backup && mount -t ocfs2 " + c.Disk(0) + " /mnt/common"
	mountPrivate := "mount -t ocfs2 " + c.Disk(2) + " /mnt/backup"
	const regions = "test $(ls /sys/kernel/config/cluster/*/heartbeat/*/dev | wc -l) = "
	table := claimLine("web", 0) + ":::cluster:web\n:::boot:web=run\n"

	t.Log("while the other node is absent, either volume could be the common one")
	here.MustShell(mountCommon + " && " + mountPrivate)
	install(t, c, here, table)
	await(t, here, `clstat web | grep -q "^web *run *DONE"`)
	claim := here.MustRun("pgrep", "-x", "claim").Stdout
	here.MustShell("umount /mnt/backup /mnt/common && " + regions + "2")

	t.Log("the other node joins")
	there.MustShell(mountCommon)
	install(t, c, there, table)
	await(t, here, regions+"1")

	t.Log("a backup while all nodes are present")
	here.MustShell(mountPrivate + " && umount /mnt/backup")
	await(t, here, regions+"1")
	if now := here.MustRun("pgrep", "-x", "claim").Stdout; now != claim {
		t.Errorf("the group's process is %s, want %s", now, claim)
	}
	single(t, c, there, 0)
}
