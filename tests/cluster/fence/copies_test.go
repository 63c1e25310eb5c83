// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

// TestPathsAreNoCopies: the paths to an iSCSI disk do not refuse a mount by label, but a copy on the same target does.
// The cluster is offline, so a mount that passes the search for copies fails at once for that reason.
func TestPathsAreNoCopies(t *testing.T) {
	t.Parallel()
	s := newSite(t, lab.Disk("data", "64M"), lab.Disk("copy", "64M"))
	s.install(s.server)
	s.serveISCSI(2)
	s.startInitiator(s.server)
	// In the lab, each node also has the disks of the target. A device on top takes them out of use.
	s.run(s.a, `modprobe -a dm-multipath dm-round-robin dm-service-time
		for disk in ubda ubdb; do dmsetup create hide-$disk --noudevsync --table "0 8 linear /dev/$disk 0"; done`)
	s.login(0, 0, "/dev/sda", s.a, s.server)
	s.login(0, 1, "/dev/sdb", s.a)
	s.run(s.a, makeVolume+"-L data /dev/sda </dev/null")
	s.each([]*lab.Node{s.a, s.server}, "o2cb_ctl load; mkdir -p /dev/disk/by-label; echo 'LABEL=data /srv ocfs2 _netdev 0 0' >/etc/fstab")
	mount := func(device string) string {
		return "ln -sfn " + device + " /dev/disk/by-label/data; mount /srv || true"
	}
	passes := func(n *lab.Node, devices ...string) {
		t.Helper()
		for _, device := range devices {
			s.expect(n, 0, mount(device), "no cluster is online")
		}
		s.expect(n, 1, "o2cb_ctl status --json | grep volume-ambiguous")
	}

	s.step("the target uses its own disk")
	passes(s.server, "/dev/sda")

	s.step("two paths without multipathd")
	passes(s.a, "/dev/sda", "/dev/sdb")

	s.step("with multipathd")
	s.run(s.a, "/lib/systemd/systemd-udevd --daemon 2> /tmp/udev.log; udevadm trigger --settle /dev/sda /dev/sdb\n"+
		configureMultipath("", "")+"setsid multipathd -d > /tmp/multipathd.log 2>&1 < /dev/null &")
	s.awaitPaths(s.a, "sda active sdb active")
	s.run(s.a, "udevadm settle")
	passes(s.a, mapDevice)

	s.step("a path is not in the map")
	s.run(s.a, "multipathd del path sdb; udevadm settle; test -z \"$(ls /sys/block/sdb/holders)\"")
	passes(s.a, mapDevice)

	s.step("a copy")
	s.run(s.server, "dd status=none bs=1M iflag=direct oflag=direct if=/dev/ubda of=/dev/ubdb")
	s.login(1, 0, "/dev/sdc", s.a)
	s.run(s.a, "udevadm settle")
	s.expect(s.a, 0, mount(mapDevice), "nothing shows which is the copy")
}
