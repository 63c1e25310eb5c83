// SPDX-License-Identifier: Apache-2.0

package confined

import (
	"regexp"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

// TestSocketLabel: with Debian's policy, a confined nginx on the lower node serves a page that the other node has written.
// Without the kernel's label on the cluster's socket, that crashes the node. The test also checks when libvirt gets its hook.
func TestSocketLabel(t *testing.T) {
	s := start(t, debianRoot(t), install+configure)
	s.hookFollowsPolicy(s.beta)
	s.run(s.alpha, "setenforce 1; systemctl stop o2cb")

	// The C tools set no label. The verdict knows that, but only while it matters.
	const old = "o2cb_ctl status --json | grep -q socket-label-old"
	s.run(s.alpha, "o2cb_ctl load; o2cb.ocfs2-tools register-cluster web; "+old)
	s.want(s.alpha, "setenforce 0; "+old, 1, "")
	s.run(s.alpha, "setenforce 1; o2cb_ctl offline")

	// No policy allows a socket with the label of a file.
	s.want(s.alpha, `printf system_u:object_r:etc_t:s0 >/root/label
		unshare --mount sh -c 'mount --bind /root/label /sys/fs/selinux/initial_contexts/kernel && o2cb_ctl online'`,
		0, "(?s)is online.*warning: .* the policy has refused")
	s.run(s.alpha, "o2cb_ctl doctor --json | grep -q socket-label-refused")
	s.want(s.alpha, old, 1, "")

	s.run(s.alpha, "o2cb_ctl offline; systemctl restart o2cb")
	s.want(s.alpha, "o2cb_ctl doctor --json | grep socket-label", 1, "")

	// This policy stores no labels on OCFS2. init sets none, and doctor names the mount option.
	s.run(s.alpha, "setenforce 0; "+initCluster)
	advice := s.want(s.alpha, "setenforce 1; o2cb_ctl doctor || :; setenforce 0", 0, "(?s)/srv/data has no SELinux label.*context=")
	option := regexp.MustCompile(`context=[\w:]+`).FindString(advice)
	s.runOnBoth(`sed -i '\,/srv/data,s/_netdev/&,` + option + `/' /etc/fstab; systemctl daemon-reload
		umount /srv/data; mount /srv/data; mkdir -p /srv/data/www`)
	s.want(s.alpha, "systemctl start nginx; setenforce 1; ps -o label= -C nginx", 0, ":httpd_t:")
	s.want(s.alpha, "o2cb_ctl doctor --json | grep volume-unlabeled", 1, "")
	s.wantPage(s.beta, "alpha")
}

// hookFollowsPolicy: Debian's policy lets libvirt run no hook, until the hooks get the label that docs/security.md names.
// The node is permissive, which must make no difference.
func (s *site) hookFollowsPolicy(n *lab.Node) {
	const hook = "/etc/libvirt/hooks/qemu.d/o2cb"
	s.run(n, "rm -r /etc/libvirt; o2cb_ctl after-install; test ! -e "+hook)
	s.want(n, "o2cb_ctl libvirt enable", 1, `lacks the rule "allow virtd_t virt_etc_rw_t:file { execute }"`)

	// The line is what "semanage fcontext" writes. An upgrade keeps the label, although the folder has another one.
	s.run(n, `echo '/etc/libvirt/hooks(/.*)? system_u:object_r:bin_t:s0' >>/etc/selinux/default/contexts/files/file_contexts.local
		o2cb_ctl after-install; o2cb_ctl libvirt status
		echo '# old' >>`+hook+`; o2cb_ctl after-install; if grep '# old' `+hook+`; then exit 1; fi
		ls -Z `+hook+` | grep :bin_t:`)
}
