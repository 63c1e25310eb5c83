// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestUmountOfSharedVolume: node0 holds a lock, and also mounts a volume that node1 does not use. There is no debugfs.
func TestUmountOfSharedVolume(t *testing.T) {
	t.Parallel()
	s := newTwoVolumeSite(t, 0)
	s.expect(s.a, 1, "test -d /sys/kernel/debug/o2hb")
	s.unmountUnderLock()
}

// TestUmountWithDebugfs is the same on Debian's kernel.
func TestUmountWithDebugfs(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	s := newTwoVolumeSite(t, 0, lab.QEMU())
	s.each(s.both, mountDebugfs)
	s.unmountUnderLock()
}

func (s *site) unmountUnderLock() {
	first, second := s.lab.Disk(0), s.lab.Disk(1)
	mountFirst, mountSecond := "mount -t ocfs2 "+first+" /srv", "mount -t ocfs2 "+second+" /mnt"
	unmount := func(folder string, running ...string) {
		s.Helper()
		s.step("umount " + folder)
		s.run(s.a, "umount "+folder)
		s.expectRunning(s.a, running...)
		s.step("unmounted")
	}
	// A heartbeat that has stayed still counts its former mount as a user.
	remountFirst := mountFirst + "; o2cb_ctl heartbeat stop " + first

	private := background(s.a, mountSecond)
	s.each(s.both, mountFirst)
	s.expectSuccess(private)
	holder, waiter := holdDeployLock(s.a), requestDeployLock(s.b)
	unmount("/srv", first, second)
	s.expect(s.a, 1, "o2cb_ctl heartbeat stop --dry-run "+first, "lock deploy")
	s.expect(s.a, 1, "o2cb_ctl heartbeat stop "+first, "shared with node1", "lock deploy")
	s.expectHandover(s.a, holder, waiter)

	s.step("both volumes are shared")
	holder = holdDeployLock(s.a)
	s.run(s.a, remountFirst)
	s.run(s.b, mountSecond)
	unmount("/mnt", first)

	s.step("node1 is off, and has used the first volume last")
	s.run(s.a, mountSecond)
	s.run(s.b, "umount /mnt")
	s.awaitHeartbeats(0, 1, 1)
	s.run(s.b, "umount /srv")
	s.b.PowerOff()
	unmount("/srv", first, second)
	s.expectKept(first)
	s.step("the kept heartbeat ends with the lock")
	s.run(s.a, "touch /tmp/release")
	s.expectSuccess(holder)
	s.awaitOnly(s.a)
	rig.Await(s, s.a, "the end of the retries", "! pgrep -f '^o2cb-kept'", explain)
	s.abandonMount(first)
	s.expectRunning(s.a, second)

	s.step("the other volume has left the mount table but not its lock domain, as in a slow parallel unmount")
	s.run(s.a, mountFirst+"; cd /mnt; setsid sleep 999 >/dev/null 2>&1 </dev/null & echo $! >/tmp/busy; cd /; umount -l /mnt")
	unmount("/srv", second)
	s.run(s.a, "kill $(cat /tmp/busy)")
	if rig.Soaking() {
		rig.Await(s, s.a, "the end of the unmount", `test -z "$(`+listHeartbeats+`)"`, explain)
		s.run(s.a, mountFirst)
		holder = holdDeployLock(s.a)
		unmount("/srv", first)
		s.step("a snapshot has a copy of the last heartbeat of node1")
		s.run(s.a, s.copyFirstDisk()+"; yes | tunefs.ocfs2 --cloned-volume "+second+"; "+mountSecond+"; "+remountFirst)
		unmount("/srv", first, second)
		unmount("/mnt", first)
		s.step("node1 returns")
		s.reboot(s.b)
		s.online(false, s.b)
		s.run(s.b, mountFirst)
		waiter = requestDeployLock(s.b)
		s.awaitHeartbeats(0, 1, 3)
		s.expectHandover(s.a, holder, waiter)
		s.expect(s.a, 0, mountSecond+"; o2cb_ctl heartbeat stop "+first, "stopped")
	}
}

// copyFirstDisk returns a command that makes the second disk a snapshot of the first.
func (s *site) copyFirstDisk() string {
	return "dd bs=1M iflag=direct oflag=direct status=none if=" + s.lab.Disk(0) + " of=" + s.lab.Disk(1)
}

// TestThresholdRefused: node0 gets a shorter dead time while node1 works. The test then follows the advice of the refusal.
func TestThresholdRefused(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"global", "local"} {
		if mode == "local" && !rig.Soaking() {
			continue
		}
		t.Run(mode, func(t *testing.T) {
			s := newPlainSite(t)
			disk := s.lab.Disk(0)
			if mode == "global" {
				s.run(s.a, makeVolume+"--global-heartbeat "+disk)
				s.each(s.both, "o2cb add-heartbeat "+rig.Name+" "+disk+"; o2cb heartbeat-mode "+rig.Name+" global")
			} else {
				s.run(s.a, makeVolume+disk)
			}
			mount := "mount -t ocfs2 " + disk + " /srv"
			start := "o2cb_ctl online " + rig.Name + "; " + mount
			s.run(s.b, start)
			refusal := s.expect(s.a, 1, "o2cb_ctl configure --no-start --heartbeat-threshold 7; "+start, "is 31 on node1 and 7 here")
			if s.block(0, 0).Valid {
				t.Error("node0 has written a heartbeat")
			}
			s.run(s.a, "dmesg | grep 'no heartbeat can start.*is 31 on node1 and 7 here'")
			if mode == "local" {
				s.expect(s.a, 1, "o2cb_ctl heartbeat check "+disk, "is 31 on node1 and 7 here")
				s.run(s.a, "echo "+disk+" /srv ocfs2 _netdev 0 0 >>/etc/fstab; o2cb_ctl doctor | tr -s ' \\n' ' ' | grep 'is 31 on node1 and 7 here'")
			}
			s.run(s.b, "o2cb_ctl lock new-domain deploy -- true")
			_, advice, _ := strings.Cut(refusal, "type: ")
			advice, _, _ = strings.Cut(advice, ";")
			s.run(s.a, advice)
			s.run(s.a, mount)
			if rig.Soaking() {
				s.step("a change on all nodes, as in the manual")
				s.each(s.both, "umount /srv; o2cb_ctl offline; o2cb_ctl configure --no-start --heartbeat-threshold 61")
				s.run(s.a, start)
				s.run(s.b, start)
			}
		})
	}
}
