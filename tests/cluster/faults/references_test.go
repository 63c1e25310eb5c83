// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestNoReferenceStays has two cases in which the reference of a heartbeat could lose its owner.
func TestNoReferenceStays(t *testing.T) {
	t.Parallel()
	c := lab.Start(t, lab.Nodes(1), lab.Disk("data", "64M"))
	n, disk := c.Node(0), c.Disk(0)
	rig.Install(t, n, "ocfs2_hb_ctl")
	n.MustShell("mkfs.ocfs2 -q -x -N 2 -J size=4M --cluster-stack=o2cb --cluster-name=" + rig.Name + " " + disk)
	rig.OnlineWithDefaults(t, c)
	n.MustShell("mount -t ocfs2 " + disk + " /mnt")

	// The service starts, and cannot record its reference.
	n.MustShell("o2cb_ctl configure --no-start --enabled=true --cluster " + rig.Name + " && echo " + disk + ` >/etc/ocfs2/heartbeats &&
		mkdir -p /run/o2cb/heartbeats && mount -t tmpfs -o nr_inodes=1 none /run/o2cb/heartbeats`)
	if r := n.Run("o2cb_ctl", "service", "start"); r.Status == 0 {
		t.Error("the start succeeds without a free inode")
	}
	n.MustShell("ocfs2_hb_ctl -I -d " + disk + " | grep ': 1 refs'")

	// The kernel calls a script that does not use exec. That is an unmount too, so a heartbeat that a lock
	// still needs is marked as a leftover, and the service's stop can end it.
	n.WriteFile("/run/wrapper", []byte("#!/bin/sh\n"+rig.Tool(t, "ocfs2_hb_ctl")+" \"$@\"\nexit $?\n"), 0o755)
	n.MustShell("echo /run/wrapper >/proc/sys/fs/ocfs2/nm/hb_ctl_path")
	n.MustRun("o2cb_ctl", "lock", rig.Name, "job", "umount", "/mnt")
	n.MustShell(`o2cb_ctl heartbeat status --json | grep '"leftover": *true'`)
	n.MustRun("o2cb_ctl", "service", "stop")
}
