// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"strconv"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// The disks of newGlobalSite.
const regionDisk, dataDisk = "/dev/sda", "/dev/sdb"

// newGlobalSite has a global heartbeat on one protected disk, and a volume on another one. It also returns the
// script that starts the cluster on a node and mounts the volume.
func newGlobalSite(t *testing.T, threshold int) (s *site, start string) {
	s = newSite(t, lab.Disk("heartbeat", "64M"), lab.Disk("data", "64M"))
	s.serveISCSI(2)
	s.login(0, 0, regionDisk, s.both...)
	s.login(1, 0, dataDisk, s.both...)
	s.run(s.a, makeVolume+"--global-heartbeat "+regionDisk+"; "+makeVolume+"--global-heartbeat "+dataDisk)
	// The nodes also have the disks without iSCSI, and a region must be on only one device.
	// The heartbeat starts with the cluster, so rig.Hasten would come too late.
	start = "rm " + s.lab.Disk(0) + "; o2cb add-heartbeat " + rig.Name + " " + regionDisk + "; o2cb heartbeat-mode " + rig.Name + ` global
		o2cb_ctl configure --storage-fencing --enabled --cluster ` + rig.Name + ` --heartbeat-threshold ` + strconv.Itoa(threshold) + ` --idle-timeout-ms 5000 --keepalive-delay-ms 1000
		mount -t ocfs2 ` + dataDisk + " /srv"
	s.each(s.both, start)
	for _, disk := range []string{regionDisk, dataDisk} {
		s.awaitReport(s.a, disk, protectedForBoth)
		s.expectKeys(s.b, disk, "reserved [0 1]")
	}
	return s, start
}

// TestConfirmOffWithGlobalHeartbeat confirms that a paused node is off. Only that node has the volume mounted, so the
// command cannot remove its key there. The next mount must.
func TestConfirmOffWithGlobalHeartbeat(t *testing.T) {
	t.Parallel()
	s, _ := newGlobalSite(t, 9) // the command watches the node for five seconds, and must end before the dead time
	s.run(s.a, "umount /srv")
	thaw := s.freezeBusyWriter()
	s.expect(s.a, 0, "o2cb_ctl fence --yes --confirm-off node1", "confirmed that it is off")
	s.expectKeys(s.a, regionDisk, "reserved [0]")
	s.awaitHeartbeats(0, 0, 2) // the kernel and the service see the ended heartbeat
	s.run(s.a, "mount --bind /srv /srv; mount --make-shared /srv")
	s.mountPrefix = "unshare --pid --fork --mount-proc --propagation unchanged " // as a container does
	s.expectMountFences(1, dataDisk, thaw)
}

// TestGlobalHeartbeat fences a node on a disk that has no heartbeat.
func TestGlobalHeartbeat(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	s, start := newGlobalSite(t, 7)

	s.step("a frozen node")
	writers := s.pauseAndFence(dataDisk, "reserved [0]")
	s.expectKeys(s.a, regionDisk, "reserved [0]")

	s.step("it mounts after its boot")
	s.bootWithDisk(s.b)
	s.login(1, 0, dataDisk, s.b)
	s.run(s.b, start)
	s.expectRecords(s.b, writers...)
	for _, disk := range []string{regionDisk, dataDisk} {
		s.expectKeys(s.a, disk, "reserved [0 1]")
	}
	s.each(s.both, "umount /srv")
	s.expectClean(dataDisk)
}
