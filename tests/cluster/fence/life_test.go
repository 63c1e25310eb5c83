// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"fmt"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const (
	plainDisk  = "/dev/sda"
	mountPlain = "mount -t ocfs2 " + plainDisk + " /srv"
	switchOn   = "o2cb_ctl configure --storage-fencing"
	switchOff  = "o2cb_ctl configure --storage-fencing=false"
)

// TestStorageFencing switches storage fencing on in a running cluster, fences a node twice, repairs the
// volume, and switches it off again.
func TestStorageFencing(t *testing.T) {
	t.Parallel()
	s := newSite(t, lab.Disk("data", "64M"))
	s.serveISCSI(1)
	s.login(0, 0, plainDisk, s.both...)
	s.online(false, s.both...)
	s.run(s.a, makeVolume+plainDisk)
	s.each(s.both, mountPlain)

	writers := []*ledgerWriter{s.startWriter(s.a, "/srv/a", "a"), s.startWriter(s.b, "/srv/b", "b")}
	s.switchOnNodeByNode()
	s.loseKeys()
	for _, w := range writers {
		w.stop()
	}

	s.step("a frozen node")
	writers = append(writers, s.pauseAndFence(plainDisk, "reserved [0]")...)
	s.awaitReport(s.a, plainDisk, "protected keys=node0 missing=node1")
	s.expect(s.a, 1, switchOff+"; o2cb_ctl fence --clear "+plainDisk, "node node1 was fenced on sda and has not come back")
	s.run(s.a, switchOn+"; umount /srv")

	s.step("it mounts after its boot")
	s.bootWithDisk(s.b)
	s.online(true, s.b)
	s.run(s.b, mountPlain)
	s.expectKeys(s.b, plainDisk, "reserved [0 1]")
	s.expectRecords(s.b, writers...)

	s.freezeOnlyUser()
	s.repairWithoutCluster()
	s.switchOffAndReserve()
	s.step("done")
}

// protectISCSI mounts a new volume on both nodes, on the first disk of the server, and waits for the reservation.
func (s *site) protectISCSI() {
	s.Helper()
	s.login(0, 0, plainDisk, s.both...)
	s.online(true, s.both...)
	s.run(s.a, makeVolume+plainDisk)
	s.each(s.both, mountPlain)
	for _, n := range s.both {
		s.awaitReport(n, plainDisk, protectedForBoth)
	}
}

// rejoin boots a node, and mounts the volume of protectISCSI there.
func (s *site) rejoin(n *lab.Node) {
	s.Helper()
	s.bootWithDisk(n)
	s.online(true, n)
	s.run(n, mountPlain)
	for _, n := range s.both {
		s.awaitReport(n, plainDisk, protectedForBoth)
	}
}

func (s *site) bootWithDisk(n *lab.Node) {
	s.Helper()
	s.reboot(n)
	s.startInitiator(n)
	s.login(0, 0, plainDisk, n)
}

func (s *site) switchOnNodeByNode() {
	s.step("switch on")
	s.awaitReport(s.a, plainDisk, "off keys= ")
	s.expectKeys(s.a, plainDisk, "open []")
	s.switchOnByGuide(s.a)
	s.awaitReport(s.a, plainDisk, "waiting keys=node0 missing=node1")
	s.expect(s.a, 1, "o2cb_ctl fence --reserve "+plainDisk, "node node1 uses a volume on sda and has no key")
	s.expectKeys(s.b, plainDisk, "open [0]")
	s.switchOnByGuide(s.b)
	for _, n := range s.both {
		s.awaitReport(n, plainDisk, protectedForBoth)
	}
	s.expectKeys(s.b, plainDisk, "reserved [0 1]")
	s.expect(s.a, 1, "o2cb_ctl fence --clear "+plainDisk, "storage fencing is on")
}

func (s *site) loseKeys() {
	s.step("the target loses its keys")
	keys, _ := s.keys(s.a, plainDisk)
	s.run(s.a, fmt.Sprintf("sg_persist -n --out --clear --param-rk=%#x %s", keys[0], plainDisk))
	for _, n := range s.both {
		s.awaitReport(n, plainDisk, "protected keys=node0,node1 missing= losses=1 problem=.")
	}
	s.expectKeys(s.b, plainDisk, "reserved [0 1]")
}

// freezeOnlyUser has no working service on either node: the mount must fence, and only the disk stops the writes.
func (s *site) freezeOnlyUser() {
	s.step("the only node with a mount is frozen")
	victim := s.startWriter(s.b, "/srv/ledger", "alone")
	rig.Armed(s, s.b)
	s.run(s.a, "kill -STOP "+servicePID) // the mount would start a killed one again, and either could fence
	s.killService(s.b)
	s.b.ExpectOff()
	thaw := s.b.Freeze()
	s.expect(s.a, 0, mountPlain, "fenced node node1")
	s.expectKeys(s.a, plainDisk, "reserved [0]")
	s.run(s.a, "kill -CONT "+servicePID)
	s.expectRecords(s.a, victim)
	s.run(s.a, "echo later >> /srv/ledger; umount /srv")
	before := s.checksum(0)
	thaw()
	s.awaitReset(s.b)
	if s.checksum(0) != before {
		s.Error("the fenced node has changed the disk")
	}
	s.expectClean(plainDisk)
}

func (s *site) repairWithoutCluster() {
	s.step("fsck on a machine without a cluster")
	s.bootWithDisk(s.b)
	s.expect(s.b, 1, writeInPlace, "Invalid exchange")
	s.expect(s.b, 0, "o2cb_ctl fence --disk "+plainDisk, "protected")
	s.expect(s.b, 0, "o2cb_ctl fence --add-key "+plainDisk, "can write")
	s.expect(s.b, 0, "o2cb_ctl fence --add-key "+plainDisk, "nothing changed")
	s.expectKeys(s.a, plainDisk, "reserved [0 255]")
	s.expect(s.b, 0, "echo y | fsck.ocfs2 -F -fy "+plainDisk, "All passes succeeded")
	s.expect(s.a, 0, "o2cb_ctl fence --remove-key "+plainDisk, "nothing changed")
	s.expect(s.b, 0, "o2cb_ctl fence --remove-key "+plainDisk, "Removed")
	s.expectKeys(s.a, plainDisk, "reserved [0]")
	s.expect(s.b, 1, writeInPlace, "Invalid exchange")
}

func (s *site) switchOffAndReserve() {
	s.step("the way back")
	s.run(s.a, switchOff)
	s.expect(s.a, 1, "o2cb_ctl fence --clear "+plainDisk, "has not come back") // it has booted, but not mounted
	s.expect(s.a, 0, "o2cb_ctl fence --force --clear "+plainDisk, "has no reservation and no keys")
	s.expectKeys(s.b, plainDisk, "open []")

	s.step("reserve while a node is away")
	s.run(s.a, switchOn+"; "+mountPlain)
	s.awaitKeys(s.a, plainDisk, "open [0]")
	s.expect(s.a, 0, "o2cb_ctl fence --reserve "+plainDisk, "is reserved")
	s.expectKeys(s.b, plainDisk, "reserved [0]")
	s.expect(s.b, 1, switchOff+"; o2cb_ctl fence --clear "+plainDisk, "node 0 uses a volume") // it is outside the cluster
}
