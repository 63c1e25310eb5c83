// SPDX-License-Identifier: Apache-2.0

package fence

// These tests have two nodes with the same two volumes, which have no running heartbeat in common for some time.

import (
	"fmt"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const (
	tryDeployLock = "o2cb_ctl lock -n --grace 0 web deploy -- echo granted"
	unsharedText  = "node0 writes heartbeats to /mnt, and shares no running heartbeat with this node"
	checkHasEnded = "test ! -s /run/o2cb/join-wait && ! pgrep -f '^o2cb-join-wait'"
)

// listVolumes puts two disks into the fstab of a node, as /srv and /mnt.
func (s *site) listVolumes(n *lab.Node, first, second string) {
	s.Helper()
	s.run(n, fmt.Sprintf("printf '%%s %%s ocfs2 _netdev 0 0\\n' %s /srv %s /mnt >/etc/fstab", first, second))
}

// newUnsharedSite returns a site where node0 has mounted only /mnt, and holds a lock. node1 has mounted nothing.
func newUnsharedSite(t *testing.T, threshold int) (s *site, holder *lab.Process) {
	s = newTwoVolumeSite(t, threshold)
	for _, n := range s.both {
		s.listVolumes(n, s.lab.Disk(0), s.lab.Disk(1))
	}
	s.run(s.a, "mount /mnt")
	return s, holdDeployLock(s.a)
}

// expectJoinsWait checks that a job on node1 gives up without joining its domain, and gives this reason.
func (s *site) expectJoinsWait(reason string) {
	s.Helper()
	s.expect(s.b, 69, tryDeployLock, reason)
	s.expect(s.b, 69, "o2cb_ctl lock -w 3 web deploy -- echo granted", reason)
	s.run(s.b, "test ! -d /dlm/web")
}

// TestJoinWaitsForCommonVolume: node1 mounts the other volume first. The test then follows the advice of status.
func TestJoinWaitsForCommonVolume(t *testing.T) {
	t.Parallel()
	s, holder := newUnsharedSite(t, 0)
	s.run(s.b, "mount /srv")
	waiter := background(s.b, "o2cb_ctl lock web deploy -- echo granted")
	s.expectJoinsWait(unsharedText + "; type: mount /mnt")
	s.run(s.b, "! o2cb_ctl status | grep 'node0 has no heartbeat'")
	rig.TypeFix(t, s.b, unsharedText)
	rig.Await(t, s.b, "the join", "test -d /dlm/web && "+checkHasEnded, explain)
	s.expect(s.b, 1, tryDeployLock, "is busy")
	s.expectHandover(s.a, holder, waiter)
}

// TestJoinWaitEnds ends the wait in each of the other ways.
func TestJoinWaitEnds(t *testing.T) {
	rig.Soak(t) // CI has TestJoinWaitsForCommonVolume
	t.Parallel()
	s, holder := newUnsharedSite(t, 16)
	s.run(s.b, "mount /srv")

	s.step("clinit says why it waits, and any user can read the reason")
	s.expectJoinsWait(unsharedText)
	s.expect(s.b, 0, "setpriv --reuid 65534 --regid 65534 --clear-groups cat /run/o2cb/join-wait", "mount /mnt")
	daemon := background(s.b, `ln -sf o2cb_ctl /usr/sbin/clinit; printf ':::service:all\nall:svc::respawn:/bin/sleep 7777\n' >/etc/cltab
		echo $$ >/tmp/clinit; exec clinit -d >/tmp/clinit.log 2>&1`)
	rig.Await(t, s.b, "the reason in the log of clinit", "grep 'type: mount /mnt' /tmp/clinit.log", explain)
	s.run(s.b, "test ! -d /dlm/clinit; kill $(cat /tmp/clinit)")
	s.expectSuccess(daemon)

	s.step("o2cb-fence replaces a killed check")
	s.run(s.b, "kill -KILL $(pgrep -f '^o2cb-join-wait')")
	s.expectJoinsWait("another node may be in the lock domain") // the new check may have no result yet
	rig.Await(t, s.b, "a new check", "pgrep -f '^o2cb-join-wait'", explain)

	s.step("without that service, programs wait until the advice is followed")
	s.expectJoinsWait(unsharedText)
	s.run(s.b, "kill -KILL $(pgrep -f '^o2cb-fence') $(pgrep -f '^o2cb-join-wait')")
	s.expectJoinsWait(unsharedText)
	s.expect(s.b, 1, "mount /mnt; "+tryDeployLock, "is busy")

	s.step("node1 unmounts the common volume")
	s.run(s.b, "umount /mnt")
	s.expectRunning(s.b, s.lab.Disk(0))
	s.expectJoinsWait(unsharedText)

	s.step("node0 mounts the volume of node1 with ocfs2-tools")
	waiter := background(s.b, "o2cb_ctl lock web deploy -- echo granted")
	s.run(s.a, "/sbin/mount.ocfs2.ocfs2-tools "+s.lab.Disk(0)+" /srv")
	rig.Await(t, s.b, "the join", "test -d /dlm/web && "+checkHasEnded, explain)
	s.expect(s.b, 1, tryDeployLock, "is busy")
	s.expectHandover(s.a, holder, waiter)

	s.step("node0 stops; node1 names the volume by its UUID in the list of heartbeats")
	uuid := s.run(s.b, "tunefs.ocfs2 -Q %U "+s.lab.Disk(1))
	s.run(s.a, "umount /srv")
	s.expectRunning(s.a, s.lab.Disk(1))
	s.run(s.b, "umount /srv; sed -i /mnt/d /etc/fstab; echo "+uuid+" >/etc/ocfs2/heartbeats; mount /srv")
	s.expectJoinsWait("type: o2cb_ctl heartbeat start " + uuid)
	s.run(s.a, "umount /mnt")
	s.run(s.b, "o2cb_ctl lock -w 10 web deploy -- true")

	s.step("a domain that node1 has joined does not wait")
	s.run(s.a, "mount /mnt")
	s.run(s.b, "printf x >/run/o2cb/join-wait") // as if a check had been killed at its beginning
	rig.AwaitProblem(t, s.b, "node0 writes heartbeats to "+uuid)
	s.expect(s.b, 0, tryDeployLock, "granted")
	s.expect(s.b, 69, "o2cb_ctl lock -n other job -- true", uuid)

	s.step("node0 is paused, and then dies")
	s.a.Pause()
	s.expect(s.b, 69, "o2cb_ctl lock -w 10 other job -- true", uuid)
	s.a.PowerOff()
	s.run(s.b, "o2cb_ctl lock -w 40 other job -- true")
	rig.Await(t, s.b, "the end of the check", checkHasEnded, explain)
}

// TestJoinIgnoresOtherDisks lists disks on node1 that must not cause the wait.
func TestJoinIgnoresOtherDisks(t *testing.T) {
	rig.Soak(t) // the unit tests of joinwait have these cases
	t.Parallel()
	c := lab.Start(t, lab.Nodes(2), lab.Disk("first", "64M"), lab.Disk("second", "64M"), lab.Disk("copy", "64M"))
	s := &site{T: t, lab: c, a: c.Node(0), b: c.Node(1), both: c.Nodes(), began: time.Now(), usualTimeouts: true}
	s.install(s.both...)
	s.online(false, s.both...)
	s.run(s.a, makeVolume+c.Disk(0)+"; "+makeVolume+c.Disk(1)+"; mount -t ocfs2 "+c.Disk(1)+" /mnt")
	s.run(s.b, "dd bs=1M iflag=direct oflag=direct status=none if="+c.Disk(1)+" of="+c.Disk(2)+"; yes | tunefs.ocfs2 --cloned-volume "+c.Disk(2))
	s.run(s.b, `modprobe dm-mod; dmsetup create hung --noudevsync --table "0 131072 linear `+c.Disk(2)+` 0"`)
	s.run(s.b, "dmsetup mknodes; dmsetup suspend --noudevsync --nolockfs hung")
	s.listVolumes(s.b, c.Disk(0), c.Disk(2))
	s.run(s.b, "printf '%s /none ocfs2 noauto 0 0\\n' /dev/absent LABEL=absent /dev/mapper/hung >>/etc/fstab")
	s.run(s.b, "mount /srv")
	s.step("mounted")
	s.expect(s.b, 0, tryDeployLock, "granted")
	s.step("granted")
	s.run(s.b, "dmsetup resume --noudevsync hung")
	rig.Await(t, s.b, "the end of the check", checkHasEnded, explain)
}

// TestReturnWithoutWait has a case in which node1 does not know that it should wait, and one in which it has the last release.
// So node0 must keep the heartbeat of the volume that it unmounts, although node1 has used the other one last.
func TestReturnWithoutWait(t *testing.T) {
	rig.Soak(t) // overlap.TestTwoNodes has the rule
	t.Parallel()
	for name, prepare := range map[string]func(*site){
		"late disk":    func(s *site) { s.listVolumes(s.b, s.lab.Disk(0), "/dev/late") },
		"last release": func(s *site) { s.useRelease(s.b) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newTwoVolumeSite(t, 0)
			for _, n := range s.both {
				s.listVolumes(n, s.lab.Disk(0), s.lab.Disk(1))
			}
			s.each(s.both, "mount /srv; mount /mnt")
			s.run(s.b, "umount /srv")
			s.awaitHeartbeats(1, 1, 1)
			s.run(s.b, "umount /mnt; o2cb_ctl offline")
			holder := holdDeployLock(s.a)
			s.run(s.a, "umount /srv")
			s.expectRunning(s.a, s.lab.Disk(0), s.lab.Disk(1))

			prepare(s)
			s.online(false, s.b)
			s.run(s.b, "mount /srv")
			s.expect(s.b, 1, tryDeployLock, "is busy")
			s.expectHandover(s.a, holder, requestDeployLock(s.b))
			s.run(s.a, "mount /srv; o2cb_ctl heartbeat stop "+s.lab.Disk(0))
		})
	}
}

// TestJoinDuringNodeChange: only node0 knows a third node, so the kernel refuses the join of node1.
func TestJoinDuringNodeChange(t *testing.T) {
	rig.Soak(t) // lockdir.TestRefusedJoin has the message
	t.Parallel()
	s := newTwoVolumeSite(t, 0)
	s.each(s.both, "mount -t ocfs2 "+s.lab.Disk(0)+" /srv")
	const addNode = "o2cb_ctl -C -i -n node2 -t node -a cluster=" + rig.Name + " -a number=2 -a ip_address=192.0.2.99 -a ip_port=7777"
	s.run(s.a, addNode)
	holder := holdDeployLock(s.a)
	s.expect(s.b, 69, tryDeployLock, "different lists of nodes", "type on each node: o2cb_ctl status")
	s.run(s.b, "o2cb_ctl status")
	s.expect(s.a, 0, "o2cb_ctl status", "node1 runs a different configuration: nodes")
	s.run(s.b, addNode)
	s.expectHandover(s.a, holder, requestDeployLock(s.b))
}
