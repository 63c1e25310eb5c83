// SPDX-License-Identifier: Apache-2.0

package boot

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestPurgeKeepsSettings: a node still starts its cluster after ocfs2-tools was purged and installed again.
func TestPurgeKeepsSettings(t *testing.T) {
	c := lab.Start(t, lab.Nodes(1), lab.BootLimit(patience), lab.RunLimit(patience))
	n := c.Node(0)
	prepare(t, n)
	install(t, n, rig.Deb(t))
	rig.Configure(c)

	dpkg(n, "--purge", "ocfs2-tools")
	if got := string(n.Pull("/etc/default/o2cb")); got != settings {
		t.Errorf("after the purge, the settings are:\n%s", got)
	}
	n.MustShell("echo O2CB_FENCE_AFTER=never >>/etc/default/o2cb")
	install(t, n, rig.DebianDeb(t, "ocfs2-tools"))
	n.MustShell("o2cb_ctl service is-enabled")
	n.MustShell("test $(grep -cx -e O2CB_BOOTCLUSTER=" + rig.Name + " -e O2CB_FENCE_AFTER=never /etc/default/o2cb) = 2")
}

// keepsSettings reinstalls and reconfigures ocfs2-tools, whose postinst rewrites /etc/default/o2cb. Our lines return to
// that file, and are in effect while they are missing.
func keepsSettings(t *testing.T, n *lab.Node) {
	const (
		line  = "O2CB_FENCE_AFTER=never"
		probe = "/etc/dpkg/dpkg.cfg.d/a-probe" // it runs before our hook
	)
	n.WriteFile("/etc/default/o2cb", []byte(settings+line+"\n"), 0o644)
	n.WriteFile(probe, []byte("post-invoke=grep -q FENCE_AFTER /etc/default/o2cb || o2cb_ctl fence --json\n"), 0o644)
	kept := func(how string, r lab.Result) {
		t.Helper()
		if !strings.Contains(r.Stdout, `"never"`) {
			t.Errorf("%s: the setting is not in effect before dpkg ends:\n%s%s", how, r.Stdout, r.Stderr)
		}
		n.MustShell("test $(grep -cx " + line + " /etc/default/o2cb) = 1 && test ! -e /etc/sysconfig/o2cb")
	}
	deb := rig.DebianDeb(t, "ocfs2-tools")
	kept("in one run", install(t, n, deb))
	dpkg(n, "--force-depends", "--unpack", filepath.Join(debFolder, filepath.Base(deb)))
	kept("in two runs, as by apt", dpkg(n, "--force-depends", "--configure", "ocfs2-tools"))
	n.MustRun("rm", probe)

	// dpkg-reconfigure runs no hook. Its answers take effect, and a line that was just added by hand stays.
	n.MustShell(`echo O2CB_STORAGE_FENCING=false >>/etc/default/o2cb
		printf 'yes\nweb\n91\n30000\n2000\n2000\n' | dpkg-reconfigure --frontend teletype ocfs2-tools`)
	n.MustShell("test $(grep -cx -e " + line + " -e O2CB_STORAGE_FENCING=false -e O2CB_HEARTBEAT_THRESHOLD=91 /etc/default/o2cb) = 3")
	n.WriteFile("/etc/default/o2cb", []byte(settings+line+"\n"), 0o644)

	// A fatal error of dpkg skips the hook, and so leaves the copy.
	n.MustShell("! dpkg --install /missing.deb && sed -i /" + line + "/d /etc/default/o2cb && test -f /etc/o2cb/settings-before-dpkg")
	if r := n.Shell("o2cb_ctl fence --json; dpkg --configure --pending; cat /etc/default/o2cb"); strings.Contains(r.Stdout, "never") {
		t.Errorf("a line that was removed is back:\n%s", r.Stdout)
	}
}
