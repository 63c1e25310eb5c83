// SPDX-License-Identifier: Apache-2.0

package boot

import (
	"fmt"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/docs/guide"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestClinitReleasesUnderSystemd types "Remove a volume" of docs/operate.md. It then stops clinit after the other unmounts.
func TestClinitReleasesUnderSystemd(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	steps, err := guide.Section("docs/operate.md", "Remove a volume")
	if err != nil {
		t.Fatal(err)
	}
	w := &twin{ours: true}
	w.start(t, 2, 3)
	both := []*lab.Node{w.a, w.b}
	w.do(w.a, "for i in 0 1 2; do format ${D[$i]}; done")
	inParallel(both, func(n *lab.Node) {
		w.do(n, `set -e; fstab 0 1; mkdir -p /srv/archive; echo "${D[2]} /srv/archive ocfs2 _netdev 0 0" >>/etc/fstab
			printf ':::service:all\nall:svc::respawn:/bin/sleep 7777\n' >/etc/cltab; systemctl --root=/ enable clinit`)
		w.cut(n)
	})
	w.boot(both...)
	const explain = "o2cb_ctl heartbeat status; pgrep -a o2cb; journalctl -b --no-pager -u clinit -u clinit-end; dmesg | tail"
	const count = "$(o2cb_ctl heartbeat status | grep -Ec '^[0-9A-F]{32} .*%s$')"
	awaitUsed := func(n *lab.Node, regions int) {
		t.Helper()
		rig.Await(t, n, "clinit uses the heartbeats", fmt.Sprintf("test "+count+" = %d", " 2", regions), explain)
	}
	check := func(n *lab.Node, what, script string) {
		t.Helper()
		if r := n.Shell(script); r.Status != 0 {
			t.Errorf("%s: %s: %s%s\n%s", what, script, r.Stdout, r.Stderr, n.Shell(explain).Stdout)
		}
		t.Log("checked:", what)
	}

	for _, n := range both {
		awaitUsed(n, 3)
	}
	for _, n := range both {
		w.do(n, "set -e\n"+strings.Join(steps, "\n"))
		check(n, "the volume is removed", fmt.Sprintf("test "+count+" = 2 && ! findmnt --fstab /srv/archive", ""))
		awaitUsed(n, 2)
	}

	// beta keeps writing heartbeats without a mount, so a plain stop of the first region would take 12 seconds on alpha.
	w.do(w.a, "clinit --wait all stop") // a running group keeps the volumes busy
	inParallel(both, func(n *lab.Node) { w.do(n, "umount /v0 /v1") })
	check(w.a, "the stop of clinit ends all heartbeats", fmt.Sprintf("systemctl stop clinit && ! systemctl is-failed clinit && test "+count+" = 0", ""))

	w.do(w.b, "systemd-run --unit=holder o2cb_ctl lock web deploy -- sh -c 'touch /run/held; exec sleep 9999'")
	rig.Await(t, w.b, "the lock is held", "test -e /run/held", explain)
	const retries = "pgrep -f '^o2cb-kept'"
	check(w.b, "the retry outlives clinit.service", "systemctl stop clinit && "+retries)
	w.do(w.b, "systemctl start clinit")
	rig.Await(t, w.b, "clinit uses the kept heartbeat", "o2cb_ctl heartbeat status | grep ' 2$'", explain)
	check(w.b, "the retry outlives the next start", retries)

	// After SIGUSR1 the daemon leaves its groups and heartbeats to clinit-end.service.
	w.do(w.b, "kill $("+retries+"); kill -USR1 $(systemctl show --property=MainPID --value clinit)")
	rig.Await(t, w.b, "the daemon has exited", "! "+retries+" && systemctl is-active clinit | grep -x inactive", explain)
	check(w.b, "the retry outlives clinit-end.service", "systemctl stop clinit clinit-end && "+retries)
	w.do(w.b, "systemctl stop holder && /etc/init.d/o2cb stop")
}
