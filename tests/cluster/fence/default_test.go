// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestDefault replaces ocfs2-tools node by node, and changes no setting. The disk refuses the writes of a resumed
// node. After the removal of the package, a node can write with ocfs2-tools again.
func TestDefault(t *testing.T) {
	t.Parallel()
	c := lab.Start(t, lab.Nodes(3), lab.Disk("data", "64M"))
	s := &site{T: t, lab: c, a: c.Node(0), b: c.Node(1), server: c.Node(2), both: c.Nodes()[:2], began: time.Now()}
	const (
		registerWithC = `modprobe -a configfs ocfs2_stackglue ocfs2_stack_o2cb ocfs2_dlmfs
			mountpoint -q /sys/kernel/config || mount -t configfs none /sys/kernel/config
			o2cb register-cluster ` + rig.Name
		online  = "o2cb_ctl online " + rig.Name
		write   = "; echo text >/srv/file; sync /srv/file"
		healthy = "o2cb_ctl status --json | grep -c '\"reservation-' | grep -x 0"
	)
	removal := "rm -f /usr/sbin/policy-rc.d; sh " + repo.Path("vendor-scripts/fence-service") + " stop"
	start := func(n *lab.Node, script string) {
		s.run(n, script)
		rig.Hasten(n)
	}

	s.step("one node has only ocfs2-tools")
	s.install(s.a)
	s.prepare(s.b)
	s.serveISCSI(1)
	s.login(0, 0, plainDisk, s.both...)
	start(s.a, online)
	start(s.b, registerWithC)
	s.run(s.a, makeVolume+plainDisk)
	s.each(s.both, mountPlain+write)
	s.awaitReport(s.a, plainDisk, "waiting keys=node0 missing=node1 losses=0 problem=.")
	s.run(s.a, healthy)

	s.step("it gets this version")
	s.install(s.b)
	s.run(s.b, "o2cb_ctl fence --start")
	for _, n := range s.both {
		s.awaitReport(n, plainDisk, protectedForBoth)
	}
	s.expect(s.a, 1, "o2cb_ctl fence --clear "+plainDisk, "storage fencing is on")

	s.step("a frozen node")
	s.beforeThaw = func() {
		s.expect(s.a, 0, removal, "was fenced on sda and has not come back", lockoutWarning)
		s.expectKeys(s.a, plainDisk, "reserved [0]")
	}
	writers := s.pauseAndFence(plainDisk, "reserved [0]")
	s.run(s.a, "o2cb_ctl fence --start")
	s.bootWithDisk(s.b)
	start(s.b, online)
	s.run(s.b, mountPlain)
	s.expectRecords(s.b, writers...)

	s.step("back to ocfs2-tools")
	s.expect(s.b, 0, removal+"; umount /srv", "storage fencing has ended on "+plainDisk)
	s.awaitReport(s.a, plainDisk, "waiting keys=node0 missing=node1 losses=0 problem=.")
	s.b.Reboot()
	s.prepare(s.b)
	s.startInitiator(s.b)
	s.login(0, 0, plainDisk, s.b)
	start(s.b, registerWithC)
	s.run(s.b, mountPlain+write)
	s.expectKeys(s.a, plainDisk, "open [0]")
	s.run(s.a, healthy)
	s.each(s.both, "umount /srv")
	s.step("done")
}
