// SPDX-License-Identifier: Apache-2.0

package boot

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const (
	mountAt   = "/srv"
	hbCtl     = "/sbin/ocfs2_hb_ctl"
	debFolder = "/opt/debs" // where a guest has the packages
)

// settings is a settings file that starts the cluster at boot. The timeouts are the
// kernel's own: nobody is to die here, on a busy machine neither.
const settings = `# Kept by every package.
O2CB_ENABLED=true
O2CB_BOOTCLUSTER=` + rig.Name + `
O2CB_HEARTBEAT_THRESHOLD=31
O2CB_IDLE_TIMEOUT_MS=30000
O2CB_KEEPALIVE_DELAY_MS=2000
O2CB_RECONNECT_DELAY_MS=2000
`

// prepare makes a guest a machine of its own, with Debian's ocfs2-tools as dpkg
// installs them, whatever this host runs and starts.
func prepare(t *testing.T, n *lab.Node) {
	t.Helper()
	rig.Alone(n)
	n.MustShell(`find /etc/init.d -type f ! -name o2cb ! -name ocfs2 -delete
		systemctl --root=/ preset remote-fs.target`)
	install(t, n, rig.DebianDeb(t, "ocfs2-tools"))
	n.WriteFile("/etc/default/o2cb", []byte(settings), 0o644)
}

// install has dpkg install a package of the host. What it depends on is there, in
// whatever way, which dpkg may not know.
func install(t *testing.T, n *lab.Node, deb string) lab.Result {
	t.Helper()
	at := filepath.Join(debFolder, filepath.Base(deb))
	n.Push(deb, at)
	return dpkg(n, "--force-depends", "--install", at)
}

func dpkg(n *lab.Node, args ...string) lab.Result {
	return n.MustRunCommand(lab.Command{
		Args: append([]string{"dpkg"}, args...),
		Env:  []string{"DEBIAN_FRONTEND=noninteractive"},
	})
}

// ours reports whether the names that scripts and the kernel call are this project's.
func ours(t *testing.T, n *lab.Node, want bool) {
	t.Helper()
	for _, name := range []string{"/sbin/o2cb_ctl", "/sbin/o2cb", hbCtl, "/usr/sbin/o2hbmonitor", "/sbin/mount.ocfs2"} {
		// The C programs are no Go programs.
		r := n.Run("grep", "-q", "github.com/o2cb-go/o2cb", name)
		if got := r.Status == 0; got != want || r.Status > 1 {
			t.Errorf("%s on %s: ours is %v (%s), want %v", name, n.Name(), got, r.Stderr, want)
		}
	}
	for _, name := range []string{"/etc/init.d/o2cb", "/etc/init.d/ocfs2"} {
		if r := n.Run("grep", "-q", "SPDX-License-Identifier: Apache-2.0", name); (r.Status == 0) != want {
			t.Errorf("%s on %s: ours is %v, want %v", name, n.Name(), r.Status == 0, want)
		}
	}
}

// state prints all that packages may put into the places of both, for comparison.
func state(n *lab.Node) string {
	return n.MustShell(`cd / && find usr/sbin etc/init.d etc/rc?.d etc/o2cb usr/share/man/man[578] -maxdepth 1 \
			\( -name '*o2*' -o -name '*ocfs2*' \) -printf '%p %y %l\n' -type f -exec md5sum {} + 2>/dev/null | sort
		dpkg --verify ocfs2-tools
		dpkg-divert --list '*o2cb*'
		dpkg-divert --list '*dpkg-reconfigure*'
		md5sum etc/default/o2cb usr/sbin/dpkg-reconfigure*`).Stdout
}

// fstab lists the volume of the first disk.
func fstab(c *lab.Cluster, n *lab.Node) {
	n.WriteFile("/etc/fstab", fmt.Appendf(nil, "%s %s ocfs2 _netdev 0 0\n", c.Disk(0), mountAt), 0o644)
}
