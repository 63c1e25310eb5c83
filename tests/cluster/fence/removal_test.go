// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/docs/guide"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const lockoutWarning = "may be unable to write to the shared disks after its next boot"

// TestRemoval: the packages warn when they are removed from a node with a reserved disk, and name the commands of the
// manual. After these commands the removal is silent, and a node boots and writes with Debian's ocfs2-tools.
func TestRemoval(t *testing.T) {
	t.Parallel()
	const (
		install = "dpkg --force-depends --install /opt/o2cb.deb"
		remove  = "dpkg --remove o2cb"
		rpm     = "rpm --dbpath /opt/rpm --nodeps "
	)
	advice, err := guide.Section("docs/fencing.md", "Switch it off")
	if err != nil || len(advice) != 2 {
		t.Fatalf("got %q and %v, want two commands", advice, err)
	}
	everyNode, oneNode := advice[0], strings.Replace(advice[1], "/dev/sdb", plainDisk, 1)

	c := lab.Start(t, lab.Nodes(3), lab.Disk("data", "64M"), lab.KeepRoot("256M"))
	s := &site{T: t, lab: c, a: c.Node(0), b: c.Node(1), server: c.Node(2), both: c.Nodes()[:2], began: time.Now(), usualTimeouts: true}
	for _, n := range s.both {
		rig.Alone(n)
		n.Push(rig.DebianDeb(t, "ocfs2-tools"), "/opt/ocfs2-tools.deb")
		n.Push(rig.Deb(t), "/opt/o2cb.deb")
	}
	s.each(s.both, "export DEBIAN_FRONTEND=noninteractive; dpkg --force-depends --install /opt/ocfs2-tools.deb; "+install)
	s.prepare(s.both...)
	s.each(s.both, "o2cb_ctl configure --no-start --enabled=true --storage-fencing --cluster "+rig.Name)

	s.step("the setting alone reserves no disk")
	if said := s.run(s.b, remove); strings.Contains(said, lockoutWarning) {
		t.Errorf("the removal warns before the first mount:\n%s", said)
	}
	s.run(s.b, install)

	s.step("a reserved disk")
	s.serveISCSI(1)
	s.login(0, 0, plainDisk, s.both...)
	s.online(true, s.both...)
	s.run(s.a, makeVolume+plainDisk)
	s.each(s.both, mountPlain)
	for _, n := range s.both {
		s.awaitReport(n, plainDisk, protectedForBoth)
	}
	s.expect(s.b, 0, remove, lockoutWarning, everyNode, oneNode)

	t.Run("rpm", func(t *testing.T) {
		rig.NeedsRPM(t)
		sub := *s
		sub.T = t
		s.b.Push(rig.RPM(t), "/opt/o2cb.rpm")
		// The setting alone does not end the reservation, and the warning needs no service.
		sub.run(s.b, rpm+"--install /opt/o2cb.rpm; "+everyNode)
		sub.killService(s.b)
		sub.expect(s.b, 0, rpm+"--erase o2cb", lockoutWarning, everyNode, oneNode)
	})
	s.expectKeys(s.a, plainDisk, "reserved [0 1]")

	s.step("the advice, on the node that still has the package")
	s.run(s.a, everyNode)
	s.expect(s.a, 0, oneNode, "has no reservation and no keys")
	if said := s.run(s.a, remove); strings.Contains(said, lockoutWarning) {
		t.Errorf("the removal warns although the disk is not reserved:\n%s", said)
	}

	s.step("a boot with ocfs2-tools")
	s.run(s.b, "echo before >/srv/greeting; umount /srv; /etc/init.d/o2cb stop; sync")
	s.b.Reboot()
	s.startInitiator(s.b)
	s.login(0, 0, plainDisk, s.b)
	s.expect(s.b, 0, "sg_persist --in --read-reservation "+plainDisk, "NO reservation held")
	s.run(s.b, "if grep -l o2cb-go /sbin/o2cb_ctl /sbin/mount.ocfs2; then exit 1; fi; /etc/init.d/o2cb start")
	s.run(s.b, mountPlain+"; echo after >>/srv/greeting; sync /srv/greeting")
	s.expect(s.a, 0, "cat /srv/greeting", "before\nafter\n")
	s.each(s.both, "umount /srv")
	rig.Undamaged(t, s.a, plainDisk)
	s.step("done")
}
