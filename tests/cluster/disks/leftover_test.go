// SPDX-License-Identifier: Apache-2.0

package disks

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestLeftover gives disks that carry an OCFS2 volume to something else, and then has
// every command that starts a heartbeat try the old volume. An MBR and a device-mapper
// table leave its superblock as it is, and its heartbeat area lies inside what is there
// now.
func TestLeftover(t *testing.T) {
	t.Parallel()
	c := lab.Start(t, lab.Nodes(1), lab.Disk("partitioned", "64M"), lab.Disk("mapped", "64M"), lab.Disk("global", "64M"))
	rig.Load(t, c)
	n := c.Node(0)
	partitioned, mapped, global := format(t, c, 0, ""), format(t, c, 1, ""), format(t, c, 2, "--global-heartbeat")
	// A partition from sector 2048 to the end, as every partitioning program makes it.
	n.MustShell(`set -e; modprobe -a dm-mod
		for disk in ubda ubdc; do
			{ printf '\0\0\0\0\203\0\0\0\0\10\0\0\0\370\1\0'; head -c 48 /dev/zero; printf '\125\252'; } |
				dd of=/dev/$disk bs=1 seek=446 conv=notrunc status=none
			blockdev --rereadpt /dev/$disk
		done
		dmsetup create lv --table "0 100000 linear /dev/ubdb 2048" && dmsetup mknodes
		for new in ubda1 ubdc1; do ` + mkfs + ` /dev/$new </dev/null; done
		mkfs.ext4 -q /dev/mapper/lv`)
	clean := func() {
		t.Helper()
		rig.Undamaged(t, n, "/dev/ubda1")
		rig.Undamaged(t, n, "/dev/ubdc1")
		n.MustShell("e2fsck -fn /dev/mapper/lv")
	}
	clean()

	join(t, n, "0 node0, 1 node1")
	for region, d := range map[string]struct{ disk, owner string }{partitioned: {c.Disk(0), "partition ubda1"}, mapped: {c.Disk(1), "dm-0"}} {
		refused(t, n, []string{"belongs to something else now", d.disk, d.owner},
			"o2cb_ctl heartbeat start "+d.disk, "o2cb_ctl heartbeat start "+region,
			"ocfs2_hb_ctl -S -d "+d.disk+" web", "ocfs2_hb_ctl -S -u "+region+" web", "o2cb add-heartbeat web "+d.disk)
	}
	nothing(t, n)
	n.MustRun(rig.Tool(t, "o2cb_ctl"), "offline")
	if listed := n.Run(rig.Tool(t, "o2cb_ctl"), "volume").Stdout; strings.Contains(listed, partitioned) || strings.Contains(listed, mapped) {
		t.Errorf("volume lists what is no more:\n%s", listed)
	}

	n.MustShell("PATH=" + bin(t) + ":$PATH; o2cb heartbeat-mode web global && o2cb add-heartbeat web " + global)
	refused(t, n, []string{"belongs to something else now", "partition ubdc1"}, "o2cb_ctl online web", "o2cb_ctl apply --yes")
	n.MustShell("PATH=" + bin(t) + ":$PATH; o2cb register-cluster web")
	refused(t, n, []string{"belongs to something else now", "partition ubdc1"}, "o2cb start-heartbeat web", "o2cb_ctl heartbeat start --all")
	nothing(t, n)
	clean()
}
