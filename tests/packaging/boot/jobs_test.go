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
