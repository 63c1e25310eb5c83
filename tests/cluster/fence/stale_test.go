// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"os"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/power/device"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// In these tests node0 sees a heartbeat block of node1 that never changes. But node1 is healthy, and writes
// heartbeats to a volume that node0 has not mounted. So it must keep its key.

// newPartitionedSite has node0 on sda1 only, and node1 on sda2 only. The lab's second disk is free.
func newPartitionedSite(t *testing.T) *site {
	s := newSite(t, lab.Disk("parts", "100M"), lab.Disk("snapshot", "48M"))
	s.partition(0)
	s.serveISCSI(1)
	s.login(0, 0, "/dev/sda2", s.both...)
	s.online(true, s.both...)
	s.run(s.a, makeVolume+"/dev/sda1; "+makeVolume+"/dev/sda2")
	// In this order, node1 has its key before node0 begins to watch the disk.
	s.run(s.b, "mount -t ocfs2 /dev/sda2 /srv")
	s.run(s.a, "mount -t ocfs2 /dev/sda1 /srv")
	s.awaitReport(s.a, plainDisk, protectedForBoth)
	return s
}

// expectKeyStays fails if node1 loses its key within the dead time.
func (s *site) expectKeyStays(writer *ledgerWriter) {
	s.Helper()
	s.outlastDeadTime(0)
	s.expectKeys(s.a, plainDisk, "reserved [0 1]")
	if !device.IsOn(s.b) {
		s.Fatalf("the healthy node1 is off: %s", s.awaitReset(s.b))
	}
	writer.stop()
	s.awaitReport(s.a, plainDisk, protectedForBoth)
}

// TestSnapshot mounts a snapshot of node1's volume on node0, as a backup job does.
func TestSnapshot(t *testing.T) {
	t.Parallel()
	s := newPartitionedSite(t)
	writer := s.startWriter(s.b, "/srv/ledger", "b")
	s.lab.WhilePaused(func() {
		content, err := os.ReadFile(s.lab.DiskFile(0))
		if err != nil {
			t.Fatal(err)
		}
		f, err := os.OpenFile(s.lab.DiskFile(1), os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		if _, err := f.Write(content[partitionStart+partitionSize:][:partitionSize]); err != nil {
			t.Fatal(err)
		}
	})
	s.b.ExpectOff()
	snapshot := s.lab.Disk(1)
	s.run(s.a, "blockdev --flushbufs "+snapshot+"; yes | tunefs.ocfs2 --cloned-volume "+snapshot)
	s.expect(s.a, 0, "mount -t ocfs2 "+snapshot+" /mnt; head -n 1 /mnt/ledger", "b-1")
	s.step("the snapshot is mounted")
	s.expectKeyStays(writer)
}

// TestKilledMount kills a mount of node1 while its heartbeat starts, as the OOM killer or systemd does. The kernel
// does not clear the generation after an aborted start.
func TestKilledMount(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	s := newPartitionedSite(t)
	writer := s.startWriter(s.b, "/srv/ledger", "b")
	s.b.ExpectOff()
	killer := s.b.Start(lab.Command{Args: []string{"sh", "-ec", "until [ -e /tmp/kill ]; do sleep 0.05; done; kill -KILL $(pgrep -f 'start-region[s]')"}})
	mount := s.b.Start(lab.Command{Args: []string{"mount", "-t", "ocfs2", "/dev/sda1", "/mnt"}})
	s.awaitHeartbeats(0, 1, 1)
	s.b.WriteFile("/tmp/kill", nil, 0o644)
	if killed, mounted := killer.Wait(), mount.Wait(); killed.Status != 0 || mounted.Status == 0 {
		t.Fatalf("the mount was not killed: %+v, %+v", killed, mounted)
	}
	s.expectKeyStays(writer)
	if s.block(0, 1).Generation == 0 {
		t.Error("the killed mount has left no stale heartbeat, so the test shows nothing")
	}
}
