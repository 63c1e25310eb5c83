// SPDX-License-Identifier: Apache-2.0

package overlaps

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestMountAll: mount -a starts the heartbeats of its lines together, and leaves only those of its mounts.
func TestMountAll(t *testing.T) {
	t.Parallel()
	c := lab.Start(t, lab.Nodes(1), lab.Disk("outer", "32M"), lab.Disk("failing", "32M"), lab.Disk("skipped", "32M"), lab.Disk("inner", "32M"))
	n := c.Node(0)
	outer, failing, skipped, inner := c.Disk(0), c.Disk(1), c.Disk(2), c.Disk(3)
	rig.Configure(c)
	n.MustShell(fmt.Sprintf(`set -e
		mv /sbin/mount.ocfs2 /sbin/mount.ocfs2.ocfs2-tools
		for name in o2cb_ctl ocfs2_hb_ctl mount.ocfs2; do ln -sf %s /usr/sbin/$name; done
		for disk in %s %s %s %s; do mkfs.ocfs2 -F -q -x -N 2 -J size=4M --cluster-stack=o2cb --cluster-name=%s $disk </dev/null; done
		mkdir -p /outer/lost+found /failing /skipped
		o2cb_ctl online`, rig.Tool(t, "o2cb_ctl"), outer, failing, skipped, inner, rig.Name))
	n.WriteFile("/etc/fstab", []byte(outer+" /outer ocfs2 _netdev 0 0\n"+
		failing+" /failing ocfs2 _netdev,unknown-option 0 0\n"+
		skipped+" /missing ocfs2 _netdev 0 0\n"+
		skipped+" /skipped ocfs2 noauto 0 0\n"+
		skipped+" /skipped ocfs2 _netdev, ro 0 0\n"+
		inner+" /outer/lost+found ocfs2 _netdev 0 0\n"), 0o644)

	const regions = "/sys/kernel/config/cluster/" + rig.Name + "/heartbeat"
	const disks, count = "cat " + regions + "/*/dev 2>/dev/null | sort | xargs", "ls -d " + regions + "/*/ 2>/dev/null | wc -l"
	const noJob = "! pgrep -f '^o2cb_ctl start-'"
	mountAll := func() *lab.Process {
		p := n.Start(lab.Command{Args: []string{"mount", "-a"}})
		rig.Await(t, n, "three heartbeats start before the first mount", "test $("+count+") = 3 && ! mountpoint -q /outer", disks)
		return p
	}

	interrupted := mountAll()
	interrupted.Kill(syscall.SIGINT)
	interrupted.Wait()
	rig.Await(t, n, "Ctrl-C leaves no heartbeat", "test $("+count+") = 0 && "+noJob, disks+"; ps ax")

	if r := mountAll().Wait(); r.Status == 0 || !strings.Contains(r.Stderr, "/missing is not mounted") {
		t.Errorf("mount -a does not report the missing folder: %+v", r)
	}
	if got := n.MustShell("umount /outer/lost+found && " + disks).Stdout; strings.Contains(got, filepath.Base(inner)) {
		t.Errorf("after the unmount of %s, these disks have a heartbeat: %s", inner, got)
	}
	rig.Await(t, n, "only the mounted volume has a heartbeat", `test "$(`+disks+`)" = `+filepath.Base(outer)+" && "+noJob, disks+"; ps ax")
	n.MustShell("umount /outer && test $(" + count + ") = 0")
}
