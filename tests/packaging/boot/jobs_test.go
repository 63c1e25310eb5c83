// SPDX-License-Identifier: Apache-2.0

package boot

import (
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestMountJobs boots with lines that have nofail, so that the service ocfs2 starts while systemd has jobs for them.
// Only /v0 needs a heartbeat, which keeps its job running for some seconds.
func TestMountJobs(t *testing.T) {
	t.Parallel()
	w := &twin{ours: true}
	w.start(t, 1, 5)
	n := w.a
	w.do(n, `set -e
		format ${D[0]}; for i in 1 2 3 4; do format -M local ${D[$i]}; done
		line() { echo "${D[$1]} $2 ocfs2 _netdev,nofail$3 0 0"; }
		{
			line 0 /v0
			line 1 '/v0/in\040side'
			line 2 /v2 ,x-systemd.requires=ready.service
			line 3 /v3 ,x-systemd.requires=ocfs2.service
			line 4 /v4 ,x-systemd.requires=flaky.service
		} >/etc/fstab
		oneshot() { printf '[Unit]\n%s\n[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/sh -c "%s"\n' "$3" "$2" >/etc/systemd/system/$1.service; }
		oneshot ready 'until test -e /run/ready; do sleep 1; done'
		oneshot flaky '! mkdir /run/failed-once' After=ready.service
		oneshot app 'mountpoint /v0 && mountpoint /v0/in*' After=ocfs2.service
		systemctl --root=/ add-wants multi-user.target app.service`)
	w.cut(n)
	n.BootInit(systemd.program[0])
	await := func(what, script string) {
		t.Helper()
		rig.Await(t, n, what, script, "systemctl list-jobs; "+systemd.explain)
	}
	await("the boot does not wait for ready.service", "systemctl is-active multi-user.target")
	prints(t, n, "systemctl is-active ocfs2 app v2.mount v4.mount | xargs", "active active inactive inactive\n")
	w.do(n, "! journalctl -b -t ocfs2 | grep Mounting")
	await("the line after ocfs2.service is mounted", "mountpoint /v3")
	await("the late mount waits for the job", "o2cb_ctl status | grep '/v2 .* when systemd has started'")
	w.do(n, "touch /run/ready")
	await("systemd mounts /v2, and the late mount /v4", "mountpoint /v2 && mountpoint /v4 && ! "+lateMounts)
	w.do(n, "journalctl -b -u v4.mount | grep 'Dependency failed'")

	// The stop copes with nested, bound and stacked mounts, and leaves a file system of another type below them.
	w.do(n, "mkdir /v2/{a,b} && mount --bind /v2/a /v2/b && mount -t tmpfs none /v9 && mount --bind /v3 /v9 && mount --bind /v4 /v9")
	w.do(n, "/etc/init.d/ocfs2 stop && ! grep ' ocfs2 ' /proc/mounts && mountpoint /v9 && o2cb_ctl offline")
}

// TestDeviceUnknownToUdev: systemd waits in vain for a device file that mknod has made.
// /v2 has an ordinary device, but requires a unit that fails during the boot.
func TestDeviceUnknownToUdev(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	w := &twin{ours: true}
	w.start(t, 1, 3)
	n := w.a
	w.do(n, `set -e
		for i in 0 1 2; do format -M local ${D[$i]}; done
		line() { echo "/dev/shared-$1 /v$1 ocfs2 _netdev,nofail,x-systemd.device-timeout=10$2 0 0"; }
		{ line 0; line 1 ,x-systemd.requires=ready.service; } >/etc/fstab
		echo "${D[2]} /v2 ocfs2 _netdev,nofail,x-systemd.requires=ready.service 0 0" >>/etc/fstab
		mkdir /etc/systemd/system/ready.service.d
		printf '[Unit]\nBefore=o2cb-volumes.service\n' >/etc/systemd/system/ready.service.d/order.conf
		printf '[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/test -e /run/ready\n' >/etc/systemd/system/ready.service`)
	w.cut(n)
	n.BootInit(systemd.program[0])
	explain := "systemctl list-jobs; journalctl -b --no-pager -t o2cb-mount; " + systemd.explain
	// The files come late, so that the service ocfs2 cannot mount them however slow the boot is.
	rig.Await(t, n, "both late mounts wait", "test $(journalctl -b -t o2cb-mount | grep -c 'its disk arrives') = 2", explain)
	if r := n.Shell("! mountpoint /v2 && journalctl -b -t ocfs2 | grep '/v2 requires ready.service'"); r.Status != 0 {
		t.Errorf("the service ocfs2 has ignored the failed unit: %s%s", r.Stdout, n.Shell("journalctl -b -t ocfs2").Stdout)
	}
	w.do(n, "for i in 0 1; do mknod /dev/shared-$i b $(stat -c '%Hr %Lr' ${D[$i]}); done")
	t.Log("the device files exist")
	rig.Await(t, n, "the late mount of /v0", "mountpoint /v0", explain)
	t.Log("/v0 is mounted")
	rig.Await(t, n, "a failed attempt for /v1", "journalctl -b -t o2cb-mount | grep '/v1 is not mounted'", explain)
	w.do(n, "! mountpoint /v1 && touch /run/ready && systemctl start ready")
	rig.Await(t, n, "the late mounts of /v1 and /v2", "mountpoint /v1 && mountpoint /v2", explain)
}
