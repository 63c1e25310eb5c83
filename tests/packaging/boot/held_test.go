// SPDX-License-Identifier: Apache-2.0

package boot

import (
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestHeldVolume: systemd cannot take the volume from a service that keeps no file open. Maintenance, clhalt and a
// shutdown still unmount it.
func TestHeldVolume(t *testing.T) {
	rig.Soak(t)
	c := lab.Start(t, lab.Nodes(2), lab.Names("alpha", "beta"), lab.Disk("data", "256M"), lab.KeepRoot("256M"), lab.BootLimit(patience), lab.RunLimit(patience))
	alpha, beta := c.Node(0), c.Node(1)
	inParallel(c.Nodes(), func(n *lab.Node) {
		prepare(t, n)
		n.MustRun("rm", "/etc/default/o2cb")
		install(t, n, rig.Deb(t))
		n.MustShell(rig.FewGenerators + "\nsync")
		n.PowerOff()
		bootUp(t, systemd, n)
		rig.RemoteShell(n)
		installUnit(n, siteUnit, "")
	})
	rig.Trust(alpha, beta)
	alpha.MustShell("o2cb_ctl init web alpha beta --disk " + c.Disk(0) + " --erase " + c.Disk(0))
	if out := alpha.MustShell("clinit add site --unit site --address 10.9.0.80 && clinit --wait move site alpha").Stdout; strings.Contains(out, "cannot reach") {
		t.Errorf("add warns of an address that answers:\n%s", out)
	}
	for _, command := range []string{"systemctl stop srv-data.mount", "systemctl restart ocfs2", "systemctl stop ocfs2"} {
		says(t, alpha, command+"; mountpoint /srv/data && systemctl is-active site", 0)
	}
	says(t, alpha, "/etc/init.d/ocfs2 restart", 1, "clhalt")
	says(t, alpha, "/etc/init.d/o2cb stop", 1, "clhalt")

	says(t, alpha, "clinit freeze site && umount /srv/data", 32, "busy")
	alpha.MustShell("systemctl stop site")
	rig.Await(t, alpha, "the stopped unit releases the volume", "umount /srv/data", "clstat --why")
	alpha.MustShell("mount /srv/data && systemctl start site && clinit thaw site")
	rig.Await(t, alpha, "it is healthy", "clstat && systemctl is-active site", "clstat --why")

	says(t, alpha, "clhalt && ! mountpoint /srv/data && clform", 0)
	rig.Await(t, beta, "it has taken over", "clstat && systemctl is-active site", "clstat --why")
	rig.ShutDown(t, beta, 3*time.Minute, systemd.off...)
	if console := rig.Console(t, beta); strings.Contains(console, "Failed unmounting") || !strings.Contains(console, "ocfs2: Unmounting device") {
		t.Errorf("the shutdown has not unmounted the volume:\n%s", console)
	}
	rig.Await(t, alpha, "it has taken over", "systemctl is-active site", "clstat --why")

	// The loop does not use the volume, so force leaves it alone.
	alpha.MustShell(`systemd-run --unit eager sh -c 'while :; do (cd /srv/data && exec sleep 1000); done'`)
	says(t, alpha, "o2cb_ctl offline --force --yes", 1, "systemctl stop eager.service")
	says(t, alpha, "systemctl stop eager.service && o2cb_ctl offline --force --yes", 0)
}
