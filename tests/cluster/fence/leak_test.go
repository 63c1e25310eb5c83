// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestClinitReleasesHeartbeats stops clinit after the unmounts, while the other node writes heartbeats without a mount.
func TestClinitReleasesHeartbeats(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	s := newTwoVolumeSite(t, 0)
	s.each(s.both, "mount -t ocfs2 "+s.lab.Disk(0)+" /srv & mount -t ocfs2 "+s.lab.Disk(1)+` /mnt; wait $!
		ln -sf o2cb_ctl /usr/sbin/clinit
		printf ':::service:all\nall:svc::respawn:/bin/sleep 7777\n' >/etc/cltab
		setsid clinit -d >/tmp/clinit.log 2>&1 </dev/null & echo $! >/tmp/clinit`)
	for _, n := range s.both {
		rig.Await(t, n, "clinit uses both heartbeats", "test $(o2cb_ctl heartbeat status | grep -c ' 2$') = 2", explain)
	}
	s.run(s.a, "clinit --wait all stop") // a running group keeps the volumes busy
	s.each(s.both, "umount -a -t ocfs2")
	const stop = "kill $(cat /tmp/clinit); while [ -e /proc/$(cat /tmp/clinit)/exe ]; do sleep 0.5; done"

	s.step("a lock refuses the release")
	holder := holdDeployLock(s.a)
	s.run(s.a, stop)
	waiter := requestDeployLock(s.b)
	s.awaitOnly(s.a) // the retry has stopped the region that another one replaces
	s.expectHandover(s.a, holder, waiter)

	s.step("no lock is in use")
	s.run(s.b, stop)
	s.expectRunning(s.b)
	s.run(s.a, "o2cb_ctl service stop")
	s.expectRunning(s.a)
}

// TestMountWithUnreadableCluster: a mount that cannot read the cluster must not skip fencing, or leave its heartbeat.
func TestMountWithUnreadableCluster(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	s := newTwoVolumeSite(t, 0)
	s.expect(s.a, 1, "echo x >/tmp/x; unshare -m sh -c 'mount --bind /tmp/x /sys/kernel/config/cluster/web/idle_timeout_ms; "+
		"mount -t ocfs2 "+s.lab.Disk(0)+" /srv'", "cannot read the running cluster")
	s.expectRunning(s.a)
}
