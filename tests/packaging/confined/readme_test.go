// SPDX-License-Identifier: Apache-2.0

package confined

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestFirstBlocks follows the beginning of the README with Red Hat's policy, and mounts the volume by hand and at boot.
func TestFirstBlocks(t *testing.T) {
	rig.Soak(t)
	s := start(t, redHatRoot(t), "")
	s.runOnBoth(install + relabel + `[ $(getenforce) = Enforcing ]
		o2cb_ctl -C -n web -t cluster
		o2cb_ctl -C -n alpha -t node -a cluster=web -a number=1 -a ip_address=10.9.0.1 -a ip_port=7777
		o2cb_ctl -C -n beta -t node -a cluster=web -a number=2 -a ip_address=10.9.0.2 -a ip_port=7777
		o2cb_ctl check
		/etc/init.d/o2cb load
		/etc/init.d/o2cb online web
		printf 'y\n\nweb\n\n\n\n\n' | /etc/init.d/o2cb configure`)
	s.run(s.alpha, "mkfs.ocfs2 -q -x -N 2 -L data $DISK")
	s.runOnBoth(`mkdir /srv/data; echo "$DISK /srv/data ocfs2 _netdev,barrier=1 0 0" >>/etc/fstab
		udevadm trigger --settle $DISK; systemctl daemon-reload; /sbin/ocfs2.init start`)
	s.runOnBoth("o2cb_ctl doctor | grep 'on this node: restorecon /srv/data'; restorecon /srv/data")
	s.want(s.beta, "o2cb_ctl doctor | grep SELinux", 1, "")
	s.want(s.alpha, "cp -a /var/www/html /srv/data/www; systemctl enable --now nginx; ps -o label= -C nginx", 0, ":httpd_t:")
	s.wantPage(s.beta, "alpha")

	s.run(s.alpha, "groupadd -r shop; echo O2CB_LOCK_GROUP=shop >>/etc/sysconfig/o2cb")
	booted.Reboot(t, s.alpha, "systemd")
	s.run(s.alpha, "mountpoint /srv/data; systemctl reload o2cb ocfs2; systemctl start ocfs2; systemctl is-active o2hbmonitor")
	s.wantPage(s.beta, "alpha")

	s.pushProgram(s.alpha, "libo2dlm/examples/counter")
	s.run(s.alpha, `systemd-run -u counter --service-type=oneshot -p DynamicUser=yes -p SupplementaryGroups=shop \
		-p 'ReadWritePaths=/dlm /run/o2cb/dlm' /usr/local/bin/counter -n 10`)
	s.await(s.alpha, "journalctl -u counter | grep 'the count is 10'")

	// Podman chooses container_t, and spc_t with --security-opt label=disable.
	const container = `cp /usr/local/bin/counter /opt; : >/opt/out; chcon -t container_file_t /opt/counter /opt/out
		trap 'cat /opt/out' EXIT; runcon system_u:system_r:TYPE /opt/counter -n 10 >>/opt/out 2>&1`
	if out := s.want(s.alpha, strings.Replace(container, "TYPE", "container_t:s0:c1,c2", 1), 1, "label=disable"); strings.Contains(out, "LOCK_GROUP") {
		t.Error("root is told to use a group")
	}
	s.want(s.alpha, strings.Replace(container, "TYPE", "spc_t:s0", 1), 0, "the count is")
}

// TestWebFailover types the README's three commands with Red Hat's policy, and cuts the power of each node in turn.
func TestWebFailover(t *testing.T) {
	rig.Soak(t)
	s := start(t, redHatRoot(t), install)
	s.run(s.alpha, initCluster+"; cp -a /var/www/html /srv/data/www; systemctl start nginx")
	s.runOnBoth("ls -Zd /srv/data | grep :var_t:")

	// With the label of a library, no daemon works. Each says so, and the service keeps running.
	s.run(s.alpha, "chcon -t lib_t /usr/sbin/o2cb_ctl; systemctl restart o2cb-fence")
	_, fix, _ := strings.Cut(s.want(s.alpha, addSite, 1, "SELinux would keep clinit from joining"), "type there: ")
	s.want(s.alpha, "systemctl is-active nginx; journalctl -u o2cb-fence | grep -i 'SELinux runs this process as init_t'", 0, "")
	fix, _, _ = strings.Cut(fix, "\n")
	s.run(s.alpha, fix)

	s.run(s.alpha, addSite+"; clinit --wait move site alpha")
	s.await(s.alpha, healthy)
	s.wantPage(s.beta, "10.9.0.80")
	for _, pair := range [][2]*lab.Node{{s.alpha, s.beta}, {s.beta, s.alpha}} {
		victim, survivor := pair[0], pair[1]
		s.run(victim, "echo last words >/srv/data/www/$HOSTNAME.html; sync")
		victim.PowerOff()
		s.await(survivor, "curl -s -m 5 10.9.0.80/"+victim.Name()+".html | grep 'last words'")
		s.want(survivor, "ps -o label= -C nginx", 0, ":httpd_t:")
		s.boot(victim)
		s.await(survivor, healthy)
		s.wantPage(victim, "10.9.0.80")
	}
}

// TestPermissiveFailover types the README's three commands with Debian's policy, which stores no labels on OCFS2.
// It then cuts the power of the node that has the service.
func TestPermissiveFailover(t *testing.T) {
	rig.Soak(t)
	s := start(t, debianRoot(t), install)
	s.runOnBoth("[ $(getenforce) = Permissive ]")
	s.run(s.alpha, "o2cb_ctl init web alpha --yes --disk $DISK --erase $DISK")
	s.run(s.alpha, "o2cb_ctl node add beta --yes")
	s.run(s.alpha, "o2cb_ctl init web alpha beta --yes --disk $DISK")
	s.runOnBoth("ls -Zd /srv/data | grep :unlabeled_t:")

	s.run(s.alpha, "cp -a /var/www/html /srv/data/www; systemctl start nginx")
	s.run(s.alpha, addSite+"; clinit --wait move site alpha")
	s.await(s.alpha, healthy)
	s.wantPage(s.beta, "10.9.0.80")
	s.run(s.alpha, "echo last words >/srv/data/www/alpha.html; sync")
	s.alpha.PowerOff()
	s.await(s.beta, "curl -s -m 5 10.9.0.80/alpha.html | grep 'last words'")
}
