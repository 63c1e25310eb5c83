// SPDX-License-Identifier: Apache-2.0

package distributions

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestAfterInit: what "o2cb_ctl init" sets survives a reboot, and an upgrade or a purge of ocfs2-tools. The cluster also
// starts at boot after the way back to ocfs2-tools.
func TestAfterInit(t *testing.T) {
	rig.Soak(t)
	for _, root := range append(systemdRoots(), "bookworm-sysvinit") {
		t.Run(root, func(t *testing.T) { testAfterInit(t, root) })
	}
}

func testAfterInit(t *testing.T, root string) {
	c := lab.Start(t, lab.Nodes(1), lab.Userland(booted.Root(t, root)), lab.Memory("512M"), lab.Disk("data", "128M"), lab.KeepRoot("1G"),
		lab.BootLimit(booted.Patience), lab.RunLimit(booted.Patience))
	n := c.Node(0)
	_, name, _ := strings.Cut(root, "-")
	n.Push(rig.Deb(t), "/root/"+filepath.Base(rig.Deb(t)))
	n.MustShell(booted.Inits[name].Prepare + "\nsync")
	n.PowerOff()
	booted.Boot(t, n, name)
	typed := func(script string, want ...string) string {
		t.Helper()
		r := n.Shell("export DEBIAN_FRONTEND=noninteractive; exec 2>&1; set -e\n" + script)
		for _, text := range want {
			if !strings.Contains(r.Stdout, text) {
				t.Errorf("%s does not print %q:\n%s", script, text, r.Stdout)
			}
		}
		if r.Status != 0 {
			t.Fatalf("%s: status %d:\n%s", script, r.Status, r.Stdout)
		}
		return r.Stdout
	}
	const settings, sysctls = "o2cb_ctl fence; o2cb_ctl service is-enabled; o2cb_ctl export", "cat /proc/sys/kernel/panic /proc/sys/kernel/panic_on_oops"
	inForce := func(when string) {
		t.Helper()
		out := typed(settings+"; o2cb_ctl doctor || true", "Storage fencing   on", "\nenabled\n", "threshold = 21", "this node restarts if its kernel fails")
		if strings.Contains(out, "is ignored") {
			t.Errorf("%s, there is a warning about the old settings file:\n%s", when, out)
		}
	}

	// The lab starts its kernels with panic=-1, and a stock machine does not.
	typed(`apt-get -qq install ocfs2-tools /root/o2cb_*.deb
		echo quiet >/run/cmdline; mount --bind /run/cmdline /proc/cmdline; sysctl kernel.panic=0 kernel.panic_on_oops=0
		o2cb_ctl configure --no-start --heartbeat-threshold 21`)
	t.Log(typed("o2cb_ctl init web --local --disk "+c.Disk(0)+" --erase "+c.Disk(0), "set kernel.panic=30 and kernel.panic_on_oops=1", "move the settings"))
	if out := typed("umount /proc/cmdline; o2cb_ctl init --disk "+c.Disk(0)+"; "+sysctls, "\n30\n1\n"); strings.Contains(out, "Plan") {
		t.Errorf("a second run has a plan:\n%s", out)
	}
	typed("o2cb_ctl configure --no-start --storage-fencing; apt-get -qq install --reinstall ocfs2-tools; grep dpkg-reconfigure /etc/default/o2cb")
	typed("o2cb_ctl configure --no-start --reconnect-delay-ms 2500 --fence-after never")
	inForce("after an upgrade of ocfs2-tools")
	booted.Reboot(t, n, name)
	typed("findmnt /srv/data; "+sysctls, "\n-1\n1\n") // panic=-1 is the administrator's choice now
	inForce("after a reboot")

	out := typed("sed -i s/THRESHOLD=21/THRESHOLD=61/ /etc/default/o2cb; dpkg-reconfigure ocfs2-tools; o2cb_ctl doctor || true",
		"/etc/default/o2cb, which says O2CB_HEARTBEAT_THRESHOLD=61, is ignored")
	_, fix, _ := strings.Cut(out, "then type: cp")
	fix, _, _ = strings.Cut(fix, "\n")
	typed("cp" + fix + "; dpkg-reconfigure ocfs2-tools")
	inForce("after the fix")

	typed("apt-get -qq remove o2cb")
	booted.Reboot(t, n, name)
	typed("findmnt /srv/data; cat /sys/kernel/config/cluster/web/heartbeat/dead_threshold", "\n21\n")
	typed("service ocfs2 stop; service o2cb stop; dpkg --install /root/o2cb_*.deb; grep ^O2CB_FENCE_AFTER /etc/sysconfig/o2cb", "O2CB_FENCE_AFTER=never")
	typed("cat /etc/sysctl.d/20-o2cb.conf", "kernel.panic_on_oops = 1\n") // from the removal
	typed("apt-get -qq purge ocfs2-tools; grep THRESHOLD=21 /etc/sysconfig/o2cb")
}
