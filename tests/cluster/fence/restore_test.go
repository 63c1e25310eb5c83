// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/docs/guide"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const (
	writeInPlace = "dd if=" + plainDisk + " of=" + plainDisk + " count=1 iflag=direct oflag=direct conv=notrunc"
	stopNode     = "umount /srv; o2cb_ctl offline " + rig.Name
)

// TestRestore: after a clean stop, a machine without the product restores the volume with a plain dd. After a crash, the disk
// stays reserved until the command of the manual is typed. The setting is true, as after init.
func TestRestore(t *testing.T) {
	t.Parallel()
	advice, err := guide.Section("docs/fencing.md", "When a reservation ends")
	if err != nil || len(advice) != 1 {
		t.Fatalf("got %q and %v, want one command", advice, err)
	}
	endReservation := strings.Replace(advice[0], "/dev/sdb", plainDisk, 1)

	s := newSite(t, lab.Disk("data", "48M"))
	stranger := s.server
	s.serveISCSI(1)
	s.prepare(stranger)
	s.startInitiator(stranger)
	s.login(0, 0, plainDisk, stranger)
	s.protectISCSI()

	s.step("a backup of the mounted volume")
	s.run(s.a, "echo monday >/srv/book; sync")
	s.run(stranger, "dd if="+plainDisk+" of=/tmp/backup bs=1M iflag=direct conv=sparse")
	s.run(s.a, "echo wednesday >/srv/book")
	s.expect(stranger, 1, writeInPlace, "Invalid exchange")
	s.expect(s.a, 1, endReservation, "this node uses the disk")

	s.step("the restore")
	s.each(s.both, stopNode)
	s.awaitKeys(stranger, plainDisk, "open [0 1]")
	s.run(stranger, "dd if=/tmp/backup of="+plainDisk+" bs=1M; sync")
	s.online(true, s.both...)
	s.each(s.both, mountPlain+"; grep -x monday /srv/book")
	for _, n := range s.both {
		s.awaitReport(n, plainDisk, protectedForBoth)
	}

	s.step("a crash")
	s.b.PowerOff()
	s.awaitKeys(stranger, plainDisk, "reserved [0]")
	s.run(s.a, stopNode+"; while [ -e /run/o2cb-fence/report.json ]; do sleep 0.1; done")
	s.expect(s.a, 0, "o2cb_ctl fence --disk "+plainDisk, "protected")
	s.expect(s.a, 1, endReservation, "--force")
	s.expect(s.a, 0, endReservation+" --force", "has no reservation and no keys")
	s.run(stranger, writeInPlace)
}

// TestReleaseBesideLastRelease: a node with the last release reserves a released disk at its mount, and does not reset.
func TestReleaseBesideLastRelease(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	s := newSite(t, lab.Disk("data", "64M"))
	s.useRelease(s.b)
	s.serveISCSI(1)
	s.protectISCSI()
	s.run(s.b, "umount /srv")
	s.run(s.a, "umount /srv")
	s.awaitKeys(s.a, plainDisk, "open [0 1]")
	s.run(s.b, mountPlain)
	s.expectKeys(s.a, plainDisk, "reserved [0 1]")
	s.run(s.a, mountPlain+"; umount /srv")
	s.expectStay(s.b)
	s.awaitReport(s.b, plainDisk, protectedForBoth)
}
