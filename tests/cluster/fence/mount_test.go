// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// These tests have a mount find a silent node that no running service has watched.

// TestClockStep has a node boot with a clock that is an hour ahead, as with a hardware clock in local time. After the
// correction, the time in its key is later than its last heartbeat.
func TestClockStep(t *testing.T) {
	t.Parallel()
	s := newSite(t, lab.Disk("data", "64M"))
	s.serveISCSI(1)
	s.run(s.b, "date -s '+1 hour'")
	s.protectISCSI()
	s.run(s.b, "date -s '-1 hour'")
	s.run(s.a, "umount /srv")
	s.expectMountFences(0, plainDisk, s.freezeBusyWriter())
}

// TestBusySurvivor fences the node that the Linux target regards as the holder of the reservation, while the survivor
// has commands in progress. "Preempt and abort" would hang its connection (docs/kernel-faults.md, fault 19).
func TestBusySurvivor(t *testing.T) {
	t.Parallel()
	s := newSite(t, lab.Disk("data", "64M"))
	s.readDelay = 20 * time.Millisecond
	s.serveISCSI(1)
	s.protectISCSI()
	s.run(s.a, "umount /srv") // node b becomes the holder
	thaw := s.freezeBusyWriter()
	for range 3 {
		s.a.Start(lab.Command{Args: []string{"sh", "-c", "while :; do dd if=" + plainDisk + " of=/dev/null bs=4k iflag=direct status=none; done"}})
	}
	s.expectMountFences(0, plainDisk, thaw)
}

// startBusyWriter has node b overwrite a file in place, as a database does. Such a write needs neither a lock nor
// the journal, so the node continues with it after a pause or a stall.
func (s *site) startBusyWriter() {
	s.Helper()
	s.b.Start(lab.Command{Args: []string{"sh", "-ec", `yes victim | head -c 1048576 | tee /tmp/new > /srv/ledger; sync
		while :; do dd if=/tmp/new of=/srv/ledger bs=4k oflag=direct conv=notrunc status=none; echo written; done`}}).WaitLine("written")
	rig.Armed(s, s.b)
	s.b.ExpectOff()
}

func (s *site) freezeBusyWriter() (thaw func()) {
	s.Helper()
	s.startBusyWriter()
	s.step("node1 is frozen")
	return s.b.Freeze()
}

// expectMountFences mounts the volume of startBusyWriter on node a, and rewrites the file. The thawed node must
// not change the disk.
func (s *site) expectMountFences(disk int, device string, thaw func()) {
	s.Helper()
	began := time.Now()
	s.step("node0 has mounted\n" + s.run(s.a, s.mountPrefix+"mount -t ocfs2 "+device+" /srv"))
	if keys := s.owners(s.a, device); keys != "reserved [0]" {
		s.Errorf("after the mount, %s is %s: node1 still has its key", device, keys)
	}
	s.awaitReplay(began, 1, 1, s.a)
	s.run(s.a, "yes survivor | dd of=/srv/ledger bs=64k count=16 iflag=fullblock conv=notrunc,fsync status=none; umount /srv")
	before := s.checksum(disk)
	thaw()
	s.awaitReset(s.b)
	if s.checksum(disk) != before {
		s.Error("the resumed node has changed the disk")
	}
	s.expectClean(device)
}

// TestBlackout cuts the power of both nodes. One returns and mounts. Then the other one, which has no key, runs fsck.
func TestBlackout(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	s := newSite(t, lab.Disk("data", "64M"))
	s.threshold = 9 // the first heartbeat of fsck is refused
	s.serveISCSI(1)
	s.protectISCSI()
	writer := s.startWriter(s.b, "/srv/b", "b")
	s.b.PowerOff()
	s.a.PowerOff()

	s.step("node0 returns")
	s.bootWithDisk(s.a)
	s.online(true, s.a)
	s.run(s.a, mountPlain)
	s.expectKeys(s.a, plainDisk, "reserved [0]")
	s.expectRecords(s.a, writer)
	s.run(s.a, "umount /srv")

	s.step("node1 returns")
	s.bootWithDisk(s.b)
	s.online(true, s.b)
	s.expect(s.b, 0, "fsck.ocfs2 -fy "+plainDisk, "All passes succeeded")
	s.run(s.b, mountPlain)
	s.expectKeys(s.a, plainDisk, "reserved [0 1]")
	s.expectRecords(s.b, writer)
	s.run(s.b, "umount /srv")
	s.expectClean(plainDisk)
}
