// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestJoinWithThreeNodes: node0 joins while other nodes are paused, dead or stalled. The disk is protected, and the
// timeouts are the defaults.
func TestJoinWithThreeNodes(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	c := lab.Start(t, lab.Nodes(4), lab.Names("node0", "node1", "target", "node2"), lab.Disk("data", "64M"))
	third := c.Node(3)
	s := &site{T: t, lab: c, a: c.Node(0), b: c.Node(1), server: c.Node(2), began: time.Now(), usualTimeouts: true}
	s.both = []*lab.Node{s.a, s.b, third}
	s.install(s.both...)
	s.serveISCSI(1)
	s.login(0, 0, plainDisk, s.both...)
	s.online(true, s.both...)
	s.run(s.a, makeVolume+"-N 3 "+plainDisk)
	s.each(s.both, mountPlain)
	s.awaitReport(s.a, plainDisk, "protected")
	leave := func() {
		s.run(s.a, "umount /srv")
		s.awaitHeartbeats(0, 1, 3)
	}
	leave()
	steady, interrupted := s.startWriter(s.b, "/srv/1", "one"), s.startWriter(third, "/srv/2", "two")

	for _, moment := range []string{"before", "after"} {
		s.step("node2 is paused " + moment + " the first heartbeat of node0")
		holder := holdDeployLock(third)
		if moment == "before" {
			third.Pause()
		}
		mount, job := background(s.a, mountPlain), requestDeployLock(s.a)
		if moment == "after" {
			s.awaitHeartbeats(0, 0, 1)
			third.Pause()
		}
		s.expectWaiting(mount)
		third.Resume()
		s.expectSuccess(mount)
		s.awaitHeartbeats(0, 0, 2)
		s.expect(s.a, 1, replayed)
		s.expectHandover(third, holder, job)
		leave()
	}

	s.step("node2 dies at the first heartbeat of node0")
	holdDeployLock(third)
	mount, job := background(s.a, mountPlain), requestDeployLock(s.a)
	s.awaitHeartbeats(0, 0, 1)
	third.PowerOff()
	s.expectSuccess(mount)
	s.expectSuccess(job)
	steady.progress()
	s.expectRecords(s.a, interrupted)
	s.bootWithDisk(third)
	s.online(true, third)
	s.run(third, mountPlain)
	restarted := s.startWriter(third, "/srv/3", "three")
	holdDeployLock(third)
	leave()

	s.step("the disks of both working nodes hang")
	s.b.ExpectOff()
	third.ExpectOff()
	c.Cut(1, 2)
	c.Cut(3, 2)
	mount, job = background(s.a, mountPlain), requestDeployLock(s.a)
	s.expectSuccess(job)
	s.expectOff(s.b, third)
	s.expectSuccess(mount)
	s.expectRecords(s.a, steady, interrupted, restarted)
	s.run(s.a, "umount /srv")
	s.expectClean(plainDisk)
}
