// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"fmt"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const (
	listHeartbeats = "cat /sys/kernel/config/cluster/*/heartbeat/*/dev 2>/dev/null | sed s,^,/dev/, | sort"
	mountDebugfs   = "mountpoint -q /sys/kernel/debug || mount -t debugfs none /sys/kernel/debug"
	// retryHeartbeats is how many heartbeats outlast one retry of a stop.
	retryHeartbeats = 10
)

func (s *site) expectRunning(n *lab.Node, disks ...string) {
	s.Helper()
	if got := s.run(n, listHeartbeats); got != strings.Join(disks, "\n") {
		s.Fatalf("heartbeats run on %q, want %q\n%s", got, disks, s.run(n, "dmesg | tail"))
	}
}

// awaitOnly waits until a node has one heartbeat, and returns its disk.
func (s *site) awaitOnly(n *lab.Node) string {
	s.Helper()
	rig.Await(s, n, "one heartbeat", "[ $("+listHeartbeats+" | wc -l) = 1 ]", "o2cb_ctl heartbeat status; pgrep -a o2cb; dmesg | tail")
	return s.run(n, listHeartbeats)
}

// expectKept checks that the kernel's log, status and doctor warn of a disk of node0.
func (s *site) expectKept(disk string) {
	s.Helper()
	for _, command := range []string{"dmesg", "o2cb_ctl status", "o2cb_ctl doctor --no-peers"} {
		s.expect(s.a, 0, command+" | grep detach", "do not detach or reuse "+disk)
	}
}

// TestUmountOnBothNodes unmounts on two nodes at once, while one holds a lock and the other waits for it.
func TestUmountOnBothNodes(t *testing.T) {
	rounds := max(4, rig.Soak(t))
	t.Parallel()
	s := newTwoVolumeSite(t, 0, lab.QEMU())
	s.each(s.both, mountDebugfs+fmt.Sprintf("; mkdir -p /tmp/v0 /tmp/v1; printf '%%s /tmp/v%%d ocfs2 _netdev 0 0\\n' %s 0 %s 1 >/etc/fstab", s.lab.Disk(0), s.lab.Disk(1)))
	const mountBoth = "i=$(hostname | tr -dc 0-9); for v in $i $((1-i)); do mountpoint -q /tmp/v$v || mount /tmp/v$v; done"
	s.each(s.both, mountBoth)
	holder, waiter := holdDeployLock(s.a), requestDeployLock(s.b)
	rig.Await(t, s.b, "the waiter", "test -d /dlm/web", explain)
	expectCommon := func() {
		t.Helper()
		a, b := s.run(s.a, listHeartbeats), s.run(s.b, listHeartbeats)
		s.step(fmt.Sprintf("heartbeats: %q and %q", a, b))
		if a == "" || b == "" || !strings.Contains(a, b) && !strings.Contains(b, a) || waiter.Stdout() != "" {
			t.Fatalf("no common heartbeat; the waiter says %q", waiter.Stdout())
		}
	}
	stop := "sh " + repo.Path("init/sysv/ocfs2") + " stop"
	for round := range rounds {
		unmount := []string{stop, "umount /tmp/v$(hostname | tr -dc 0-9)", "umount -a -t ocfs2"}[round%3]
		s.step(fmt.Sprintf("round %d: %s", round+1, unmount))
		s.each(s.both, mountBoth)
		s.each(s.both, unmount)
		expectCommon()
		if round%6 == 0 { // in the other rounds, the retries meet the next mounts and unmounts
			s.awaitOnly(s.a)
			s.awaitOnly(s.b)
			expectCommon()
		}
	}

	s.step("heartbeat stop without a mount")
	s.each(s.both, fmt.Sprintf("for d in %s %s; do o2cb_ctl heartbeat start $d; done; umount -a -t ocfs2", s.lab.Disk(0), s.lab.Disk(1)))
	stops := []*lab.Process{}
	for i, n := range s.both {
		stops = append(stops, background(n, "while o2cb_ctl heartbeat stop "+s.lab.Disk(i)+"; do :; done"))
	}
	for _, p := range stops {
		s.expectSuccess(p)
	}
	s.expectRunning(s.a, s.lab.Disk(1))
	expectCommon()
	s.step("node1 stops the same heartbeat second, as the manual says")
	s.run(s.b, "while o2cb_ctl heartbeat stop "+s.lab.Disk(0)+"; do :; done")
	s.expectRunning(s.b, s.lab.Disk(1))
	s.expectHandover(s.a, holder, waiter)
}

// TestKeptBesidePrivateVolume: a program restarts while only a kept heartbeat connects its node with the other.
func TestKeptBesidePrivateVolume(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	s := newTwoVolumeSite(t, 0)
	first, second := s.lab.Disk(0), s.lab.Disk(1)
	s.each(s.both, "mount -t ocfs2 "+first+" /srv")
	s.run(s.a, "mount -t ocfs2 "+second+" /mnt")
	const verdict = "o2cb_ctl status | sed -n 1p || true"
	before := s.run(s.a, verdict)
	s.run(s.a, "o2cb_ctl lock web job -- umount /srv")
	s.expect(s.a, 0, verdict, before)
	holder := holdDeployLock(s.b)
	s.awaitHeartbeats(1, 0, 2*retryHeartbeats)
	s.expectRunning(s.a, first, second)
	waiter := requestDeployLock(s.a)
	s.awaitHeartbeats(1, 0, 3)
	s.expectHandover(s.b, holder, waiter)

	s.step("the reason ends, but the heartbeat has a new user")
	s.run(s.a, "o2cb_ctl heartbeat start "+first)
	s.run(s.b, "umount /srv")
	s.awaitHeartbeats(1, 0, retryHeartbeats)
	s.expectRunning(s.a, first, second)
	s.run(s.a, "o2cb_ctl heartbeat stop "+first)
	s.awaitOnly(s.a)

	s.step("locks on one node only: the other node does not know of them")
	s.each(s.both, "mount -t ocfs2 "+first+" /srv")
	s.run(s.b, "mount -t ocfs2 "+second+" /mnt")
	holder = holdDeployLock(s.a)
	s.each(s.both, "umount -a -t ocfs2")
	s.expectRunning(s.b)
	s.run(s.b, "mount -t ocfs2 "+first+" /srv; mount -t ocfs2 "+second+" /mnt")
	waiter = requestDeployLock(s.b)
	s.awaitHeartbeats(1, 1, 3)
	s.expectHandover(s.a, holder, waiter)
}

// TestKeptBesideLastingProgram: a program never leaves its domain, and node1 is off. The main volume is itself a clone.
func TestKeptBesideLastingProgram(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	s := newTwoVolumeSite(t, 0)
	first, second := s.lab.Disk(0), s.lab.Disk(1)
	mountFirst, mountSecond := "mount -t ocfs2 "+first+" /srv", "mount -t ocfs2 "+second+" /mnt"
	const renew = "yes | tunefs.ocfs2 --cloned-volume "
	s.run(s.a, renew+first)
	s.each(s.both, mountFirst+"; "+mountSecond)
	s.run(s.b, "umount /srv; umount /mnt")
	holder := holdDeployLock(s.a)

	s.step("a volume is given up")
	s.run(s.a, "umount /mnt")
	s.awaitHeartbeats(0, 0, retryHeartbeats)
	s.expectKept(second)
	s.run(s.b, mountFirst)
	s.awaitOnly(s.a)
	s.run(s.b, "umount /srv")

	s.step("a backup mounts a snapshot, twice")
	s.run(s.a, s.copyFirstDisk()+"; "+renew+second)
	for range 2 {
		s.run(s.a, mountSecond+"; umount /mnt")
		s.expectRunning(s.a, first)
	}
	s.run(s.a, "touch /tmp/release")
	s.expectSuccess(holder)
	s.run(s.a, "o2cb_ctl lock web backup -- sh -ec '"+mountSecond+"; umount /mnt'")
	s.expectRunning(s.a, first)

	s.step("a disk is overwritten under its heartbeat")
	s.run(s.a, "o2cb_ctl heartbeat start "+second+"; dd if=/dev/zero bs=64k count=1 oflag=direct of="+second)
	s.expect(s.a, 0, "o2cb_ctl heartbeat stop --dry-run "+second, "stop heartbeat region")
	s.expect(s.a, 0, "o2cb_ctl heartbeat stop "+second, "stopped")
	s.expectRunning(s.a, first)
	s.run(s.a, s.copyFirstDisk()+"; "+renew+second+"; o2cb_ctl heartbeat start "+second+"; "+s.copyFirstDisk())
	s.expect(s.a, 0, "o2cb_ctl heartbeat stop "+second, "stopped")
	s.expectRunning(s.a, first)

	s.step("a script under a lock kills its mount of the volume that node1 has used")
	s.run(s.a, "dd if=/dev/zero bs=64k count=1 oflag=direct of="+second+"; "+makeVolume+second+"; "+mountSecond+"; umount /srv")
	s.run(s.a, "o2cb_ctl lock web job -- sh -c 'dmesg -C; "+mountFirst+` &
		until [ $(`+listHeartbeats+` | wc -w) = 2 ]; do sleep 0.1; done; kill -KILL $!
		until dmesg | grep detach; do sleep 1; done' >/dev/null`)
	s.awaitOnly(s.a)

	s.step("the service stops the last heartbeat, which a lock has kept")
	s.run(s.a, "o2cb_ctl lock web job -- umount /mnt")
	s.expectRunning(s.a, second)
	s.run(s.a, "o2cb_ctl service stop")
	s.expectRunning(s.a)
}
