// SPDX-License-Identifier: Apache-2.0

package confined

import (
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// lastWithoutLabels is 0.3.0. Its daemons do not work with Red Hat's policy, and it labels neither the socket nor the volume.
const lastWithoutLabels = "a765c17"

// TestUpgradeWithoutReboot: the upgrade makes clinit work, but nginx must not start beside the old socket.
func TestUpgradeWithoutReboot(t *testing.T) {
	rig.Soak(t)
	root := redHatRoot(t)
	released := rig.BuildRelease(t, lastWithoutLabels).Package(t, ".rpm")
	s := start(t, root, "sha256sum /sbin/{o2cb,o2cb_ctl,o2cb.init,ocfs2.init,ocfs2_hb_ctl,o2hbmonitor,mount.ocfs2} >/opt/c-tools")
	for _, n := range s.both {
		n.Push(released, "/opt/released.rpm")
	}
	const (
		upgrade   = "rpm --nodeps --upgrade /opt/o2cb.rpm" + relabel
		downgrade = "rpm --nodeps --upgrade --oldpackage /opt/released.rpm" + relabel
	)
	s.runOnBoth(downgrade + "systemctl daemon-reload")
	s.run(s.alpha, initCluster)
	s.run(s.beta, "cp -a /var/www/html /srv/data/www; mkdir /srv/data/other")
	s.want(s.alpha, addSite+" --prefer alpha,beta", 1, "permission denied")

	s.want(s.alpha, upgrade, 0, "reboot")
	s.await(s.alpha, "clstat --why site | grep 'no group starts until a reboot'")
	s.run(s.alpha, "o2cb_ctl status | grep 'can crash the node'; o2cb_ctl status --json | grep socket-label-old")
	s.want(s.alpha, "clinit add other --command 'sleep 1000'", 1, "can crash the node")
	s.want(s.alpha, "pgrep nginx", 1, "")

	// A repeated init labels the volume on alpha, and keeps the label that an administrator has set on beta.
	s.run(s.beta, upgrade+"chcon -t public_content_t /srv/data")
	booted.Reboot(t, s.beta, "systemd")
	s.want(s.alpha, "o2cb_ctl init web alpha beta --yes --disk $DISK", 0, "an SELinux label")
	s.runOnBoth("ls -Zd /srv/data | grep :public_content_t:; ls -Zd /srv/data/other | grep :unlabeled_t:")
	s.await(s.beta, "curl -fs 10.9.0.80")
	s.want(s.beta, "clinit --wait move site alpha", 1, "reboot")
	s.want(s.alpha, "journalctl -q -u nginx | grep Started", 1, "")

	s.run(s.alpha, "clinit --wait drain alpha")
	booted.Reboot(t, s.alpha, "systemd")
	s.await(s.alpha, "clinit undrain alpha")
	s.await(s.alpha, healthy)
	s.run(s.alpha, "clinit --wait move site alpha")
	s.wantPage(s.beta, "10.9.0.80")

	const hookWorks = `eval $(grep ^program= /etc/libvirt/hooks/qemu.d/o2cb); $program libvirt hook -- - probe`
	s.want(s.beta, "mkdir -p /etc/libvirt; o2cb_ctl libvirt enable || :; "+hookWorks, 0, "supported\n$")
	s.want(s.beta, "grep -rl libexec/o2cb /etc /run/systemd /proc/sys/fs/ocfs2 || find /etc /run /usr/sbin -lname '*libexec/o2cb*'", 0, "^$")
	s.want(s.beta, downgrade+hookWorks, 0, "supported\n$")
	s.run(s.beta, upgrade+"rpm --erase o2cb; sha256sum -c /opt/c-tools; test ! -e /usr/libexec/o2cb; umount /srv/data; mount /srv/data")
}
