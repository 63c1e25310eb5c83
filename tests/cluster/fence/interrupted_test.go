// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestKilledWhileWaiting kills mounts that wait for a dead node. The dead time is so long that no wait ends by itself.
func TestKilledWhileWaiting(t *testing.T) {
	t.Parallel()
	s := newTwoVolumeSite(t, 1000)
	mount := "mount -t ocfs2 " + s.lab.Disk(0) + " /srv"
	const regions = "ls -d /sys/kernel/config/cluster/*/heartbeat/*/"
	// start runs a mount in its own process group, whose ID it writes to a file.
	start := func(name string) {
		s.run(s.a, "setsid "+mount+" >/tmp/"+name+".log 2>&1 </dev/null & echo $! >/tmp/"+name)
	}
	await := func(script string) {
		t.Helper()
		s.await(s.a, "true", func() string { return is(s.a.Shell(script).Status == 0) })
	}
	s.expect(s.a, 1, mount+"/none", "mkdir -p /srv/none")
	s.run(s.b, mount)

	s.step("node1 dies while the heartbeat of the first mount starts")
	start("first")
	s.awaitHeartbeats(0, 0, 1)
	s.b.PowerOff()
	await("grep 'for node1' /tmp/first.log")
	s.run(s.a, regions)

	s.step("a second mount must not rely on that heartbeat")
	start("second")
	await("test $(pgrep -cf 'start-region[s]') = 2")
	s.run(s.a, "kill -KILL -$(cat /tmp/first)")
	await("grep 'for node1' /tmp/second.log && ! " + regions)

	s.step("only mount(8) is killed")
	s.run(s.a, "kill -KILL $(cat /tmp/second)")
	await("! pgrep -f 'start-region[s]|mount[.]ocfs2'")
	s.run(s.a, "! mountpoint /srv && ! "+regions+" && o2cb_ctl offline")
}

// TestJoinDomainAfterCrash joins a lock domain while the kernel still counts a crashed node as live.
func TestJoinDomainAfterCrash(t *testing.T) {
	t.Parallel()
	s := newTwoVolumeSite(t, 11)
	s.each(s.both, "mount -t ocfs2 "+s.lab.Disk(0)+" /srv")
	holdDeployLock(s.b)
	s.b.PowerOff()
	s.run(s.a, "o2cb_ctl lock web deploy true")
	if log := s.run(s.a, "dmesg | grep dlm_request_join || true"); !strings.Contains(log, "Error -112") {
		t.Errorf("no join has failed with EHOSTDOWN, so the test shows nothing: %s", log)
	}
}

// abandonMount mounts a disk of node0 for a caller that gives up and closes its pipes. The volume is not mounted afterwards.
// The original program is paused, so that the signal of our helper reaches it before it can exit.
func (s *site) abandonMount(disk string) {
	s.Helper()
	s.step("a caller gives up on mount")
	s.run(s.a, `{ mount -t ocfs2 `+disk+` /srv 2>&1 & echo $! >/tmp/mount; } | true
		until pkill -STOP -f '^mount.ocfs2 -o' || ! kill -0 $(cat /tmp/mount); do sleep 0.05; done
		kill -KILL $(cat /tmp/mount) || true
		sleep 1
		pkill -CONT -f '^mount.ocfs2 -o' || true`)
	rig.Await(s, s.a, "the end of the helper", "! pgrep -f '^[^ ]*mount[.]ocfs2|^o2cb_ctl start-regions'", explain)
	s.run(s.a, "! mountpoint -q /srv || umount /srv")
}
