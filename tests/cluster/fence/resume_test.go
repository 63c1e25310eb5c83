// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// These tests resume a node that the cluster has declared dead.

// TestNotice resumes a node whose iSCSI session the target has closed. A new login takes two seconds, so only the
// survivor's notice can reset the node at once. make soak also boots the node again, and lets it only warn.
func TestNotice(t *testing.T) {
	t.Parallel()
	const keyRemoved = "has removed its key from sda" // all disks are protected, so the reason must not call for a repair
	const acl = "/sys/kernel/config/target/iscsi/" + iqn + ":disk0/tpgt_1/acls/" + iqn + ":node1"
	s := newSite(t, lab.Disk("data", "64M"))
	s.threshold = 7
	if rig.Soaking() { // with a hung disk, status takes eight seconds, and must end before the kernel resets the node
		s.threshold = 16
	}
	s.serveISCSI(1)
	// By default the target closes a silent session after 45 s, which is also less than the dead time.
	s.run(s.server, "cd "+acl+"/attrib; echo 3 > nopin_timeout; echo 5 > nopin_response_timeout")
	s.protectISCSI()
	freeze := func() (thaw func()) {
		rig.Armed(s, s.b)
		s.run(s.a, "dmesg -C")
		s.b.ExpectOff()
		thaw = s.b.Freeze()
		s.awaitReplay(time.Now(), 1, 1, s.a)
		s.expectKeys(s.a, plainDisk, "reserved [0]")
		s.await(s.server, "No active iSCSI Session", func() string { return s.run(s.server, "cat "+acl+"/info") })
		return thaw
	}

	s.step("a frozen node")
	writer := s.startWriter(s.b, "/srv/ledger", "victim")
	thaw := freeze()
	if !rig.Soaking() { // the time has no limit then, so a login must not succeed at all
		s.lab.Cut(1, 2)
	}
	if why := s.expectQuickReset(s.b, thaw); !strings.Contains(why, keyRemoved) {
		t.Errorf("it was reset with %q", why)
	}
	s.expectRecords(s.a, writer)
	if !rig.Soaking() {
		return
	}

	s.step("the notice does not apply to its next boot")
	s.rejoin(s.b)
	s.startWriter(s.b, "/srv/ledger", "next").stop()
	if evidence := s.report(s.b).DeclaredDead; evidence != "" {
		t.Errorf("the next boot reports %q", evidence)
	}

	s.step("it only warns")
	s.run(s.b, "o2cb_ctl configure --if-declared-dead=warn")
	thaw = freeze()
	s.lab.Cut(1, 2) // so it cannot learn anything from the disk
	thaw()
	s.await(s.b, "true", func() string { return is(strings.Contains(s.report(s.b).DeclaredDead, keyRemoved)) })
	if r := s.b.Shell("o2cb_ctl status"); !strings.Contains(r.Stdout, keyRemoved) {
		t.Errorf("status does not report it:\n%s", r.Stdout)
	}
	// Without heartbeats, the kernel resets it in the end.
	if why := s.awaitReset(s.b); !strings.Contains(why, "fencing this system") {
		t.Errorf("it was reset with %q", why)
	}
}

// TestRestoredImage restores an old memory image of node1 after that node has booted and mounted again. The third
// machine plays that boot. The slot map has the node's number again, so only its journal shows the recovery.
func TestRestoredImage(t *testing.T) {
	t.Parallel()
	s := newSite(t, lab.Disk("data", "64M"))
	mount, again := "mount -t ocfs2 "+s.lab.Disk(0)+" /srv", s.server
	s.online(false, s.both...)
	s.run(s.a, makeVolume+s.lab.Disk(0))
	s.each(s.both, mount)
	s.startWriter(s.b, "/srv/ledger", "old")
	rig.Armed(s, s.b)
	s.b.ExpectOff()
	thaw := s.b.Freeze()
	s.lab.Cut(0, 1) // a notice would wait for the frozen machine, but an image has no later packets
	s.awaitReplay(time.Now(), 1, 1, s.a)

	s.step("node1 boots again")
	s.run(again, "hostname node1; ip address del "+again.Addr()+"/24 dev "+s.lab.Interface()+"; ip address add "+s.b.Addr()+"/24 dev "+s.lab.Interface())
	s.install(again)
	s.online(false, again)
	s.run(s.a, "ip neigh flush all")
	s.run(again, mount)

	s.step("the image is restored")
	// No other node is left that could recover it once more, or send it a notice.
	s.a.PowerOff()
	again.PowerOff()
	if why := s.expectQuickReset(s.b, thaw); !strings.Contains(why, "journal") {
		t.Errorf("it was reset with %q", why)
	}
}

// TestUnprotectedSecondDisk pauses a node that has one volume on a reserved disk, and one on a plain disk.
func TestUnprotectedSecondDisk(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	s := newSite(t, lab.Disk("data", "64M"), lab.Disk("plain", "64M"))
	s.serveISCSI(1)
	s.protectISCSI()
	s.mountUnprotected()
	if r := s.a.Shell("o2cb_ctl status"); !strings.Contains(r.Stdout, "degraded") {
		t.Errorf("status does not report the plain disk:\n%s", r.Stdout)
	}
	writer := s.startWriter(s.b, "/srv/ledger", "victim")
	writer.stop() // a refused write could panic the kernel before the service acts
	rig.Armed(s, s.b)
	s.b.ExpectOff()
	thaw := s.b.Freeze()
	s.awaitReplay(time.Now(), 1, 2, s.a)
	s.expectKeys(s.a, plainDisk, "reserved [0]")
	s.expectRecords(s.a, writer)
	s.run(s.a, "umount /srv /mnt")
	before := s.checksum(0)
	s.expectQuickReset(s.b, thaw)
	if s.checksum(0) != before {
		t.Error("the resumed node has changed the protected disk")
	}
	s.expectClean(plainDisk)
}

// mountUnprotected mounts a new volume at /mnt on both nodes, on the lab's second disk, which has no reservations.
func (s *site) mountUnprotected() {
	s.Helper()
	s.run(s.a, makeVolume+s.lab.Disk(1))
	s.each(s.both, "mount -t ocfs2 "+s.lab.Disk(1)+" /mnt")
	s.awaitReport(s.a, s.lab.Disk(1), "unsupported")
}
