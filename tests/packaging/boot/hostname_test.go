// SPDX-License-Identifier: Apache-2.0

package boot

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// nameHook sets the host name before the network is online, as the hook of a DHCP client does.
const nameHook = `cat >/etc/systemd/system/name-hook.service <<END
[Unit]
Before=network-online.target
[Service]
Type=oneshot
ExecStart=/bin/hostname $HOSTNAME
END
systemctl --root=/ add-wants network-online.target name-hook.service
apt-get install ocfs2-tools /root/o2cb_*.deb
o2cb add-cluster web; o2cb add-node --ip 10.9.0.1 web $HOSTNAME
o2cb_ctl configure --no-start --enabled=true --cluster web`

// TestHostNameFromHook: a name in /etc/hostname is no problem if the boot replaces it before the cluster starts.
func TestHostNameFromHook(t *testing.T) {
	rig.Soak(t)
	n := booted.Machines(t, "bookworm-systemd", 1, nameHook+"\nrm /etc/hostname").Node(0)
	expect := func(when, script string, fails bool) {
		t.Helper()
		out := n.MustShell("set -e; " + script + "; systemctl is-active o2cb-cluster; o2cb_ctl status || :").Stdout
		if t.Logf("%s:\n%s", when, out); strings.Contains(out, "would fail at the next boot") != fails {
			t.Errorf("%s: want a report: %t", when, fails)
		}
	}
	expect("without a stored name", "test ! -e /etc/hostname", false)
	expect("with a new stored name", "echo debian >/etc/hostname", true)
	booted.Reboot(t, n, "systemd")
	expect("after a boot with that name", "grep -x debian /etc/hostname", false)

	// Without the hook the boot does fail. A repair by hand does not hide that.
	n.MustRun("rm", "/etc/systemd/system/network-online.target.wants/name-hook.service")
	booted.Reboot(t, n, "systemd")
	expect("after a repair by hand", "systemctl is-failed o2cb-cluster; hostname "+n.Name()+"; systemctl start o2cb", true)
	expect("after the printed fix", "o2cb_ctl configure --no-start --node "+n.Name(), false)
}
