// SPDX-License-Identifier: Apache-2.0

package ansible

import (
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestLsblkProfile: a play adds the rule that keeps lsblk from crashing a node, once, and not with --check.
func TestLsblkProfile(t *testing.T) {
	rig.Soak(t)
	s := newSiteWithRoot(t, "trixie", "trixie-systemd-ubuntu", []string{"alpha", "beta"}, lab.AppArmor(), lab.Memory("768M"))
	booted.Together(t, s.Nodes(), `printf 'abi <abi/4.0>,\nprofile lsblk /usr/bin/lsblk {\n file,\n include if exists <local/lsblk>\n}\n' >/etc/apparmor.d/lsblk &&
		apparmor_parser -r /etc/apparmor.d/lsblk && NEEDRESTART_SUSPEND=1 `+installPackages)
	s.play("--check", 0, "/etc/apparmor.d/local/lsblk")
	booted.Together(t, s.Nodes(), "test ! -e /etc/apparmor.d/local/lsblk")
	s.play("", 0, "/etc/apparmor.d/local/lsblk")
	s.Node(0).MustShell("head -c 30M /dev/zero >/srv/data/large && sync")
	s.Node(1).MustShell("lsblk -f | grep '% /srv/data' && ! dmesg | grep 'sendmsg returned'")
	s.unchanged(s.play("", 0))
}
