// SPDX-License-Identifier: Apache-2.0

package notify

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// relay is a notify command that prints its secret when it fails.
const relay = "#!/bin/sh\nif [ -e /run/relay-down ]; then echo cannot reach SECRET; exit 4; fi\ncat >>/run/relay.log\n"

// testRelay: a problem begins and ends while the relay is down. Its message follows, and the nodes become healthy by
// themselves. At the end the setting is removed.
func testRelay(t *testing.T, both []*lab.Node) {
	alpha, beta := both[0], both[1]
	awaitOnBoth := func(what, condition string) {
		t.Helper()
		for _, n := range both {
			rig.Await(t, n, what, condition, "o2cb_ctl status; cat /var/lib/clinit/told /run/relay.log; journalctl -t o2cb-notify")
		}
	}
	for _, n := range both {
		n.WriteFile("/usr/local/sbin/relay", []byte(relay), 0o700)
	}
	booted.Together(t, both, "touch /run/relay-down /run/relay.log; o2cb_ctl configure --notify /usr/local/sbin/relay")
	awaitOnBoth("the first round is over", "grep -q healthy /var/lib/clinit/told")
	alpha.MustShell("o2cb_ctl configure --if-declared-dead warn")
	awaitOnBoth("a delivery has failed", "grep -qx '/usr/local/sbin/relay: exit status 4' /run/o2cb/notify-failure")
	if r := beta.Shell("o2cb_ctl configure --notify-test"); !strings.Contains(r.Stderr, "exit status 4: cannot reach SECRET") {
		t.Errorf("the test does not show the output: %+v", r)
	}
	beta.MustShell("! { o2cb_ctl status --json; journalctl -b; cat /run/o2cb/notify-failure /var/lib/clinit/told; } | grep SECRET")

	alpha.MustShell("o2cb_ctl configure --if-declared-dead reset")
	booted.Together(t, both, "rm /run/relay-down")
	awaitHealthy(t, both)
	got := string(alpha.Pull("/run/relay.log")) + string(beta.Pull("/run/relay.log"))
	if t.Log(got); strings.Count(got, "when the cluster was degraded") != 1 || !strings.Contains(got, "O2CB_IF_DECLARED_DEAD") {
		t.Error("want one message that names the problem that has ended")
	}

	booted.Together(t, both, "sed -i /^O2CB_NOTIFY=/d /etc/sysconfig/o2cb")
	awaitOnBoth("the last message arrives", "grep -q 'sends no more messages' /run/relay.log")
}
