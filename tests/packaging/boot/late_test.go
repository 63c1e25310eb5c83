// SPDX-License-Identifier: Apache-2.0

package boot

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// lateMounts lists the processes that wait to mount a volume.
const lateMounts = "pgrep -af 'ocfs2-step [w]ait'"

// TestLateMount boots a node that cannot reach its neighbour, and that lacks two more disks. Each volume is
// mounted when its cause is gone, but not after an unmount or a stop.
func TestLateMount(t *testing.T) {
	for _, system := range []initSystem{systemd, sysvinit} {
		t.Run(system.name, func(t *testing.T) {
			t.Parallel()
			c, n, neighbour := installedIn(t, system)
			n.Boot()
			n.MustShell(`set -e
				mkdir -p /late /stopped /www
				for name in late stopped; do
					truncate -s 32M /$name.img
					mkfs.ocfs2 -q -x -F -M local -b 4096 -J size=4M -L $name /$name.img
				done
				cat >>/etc/fstab <<END
LABEL=late /late ocfs2 _netdev,x-systemd.device-timeout=2s 0 0
LABEL=stopped /stopped ocfs2 _netdev,nofail,x-systemd.device-timeout=2s 0 0
` + mountAt + `/www /www none bind,_netdev 0 0
END
				sync`)
			n.PowerOff()
			neighbour.MustShell("mkdir " + mountAt + "/www && touch " + mountAt + "/www/index")
			await := func(what, script string) {
				t.Helper()
				rig.Await(t, n, what, script, "o2cb_ctl status; "+lateMounts+"; "+system.explain)
			}

			c.Cut(0, 1)
			bootUp(t, system, n)
			await("status names the neighbour", "o2cb_ctl status | grep '"+mountAt+" .* will be mounted when "+neighbour.Name()+" answers on TCP port 7777'")
			await("status names the disk", "o2cb_ctl status | grep '/late .* will be mounted when its disk arrives'")
			unmounted(t, n)

			n.MustShell("modprobe loop; losetup --find /late.img")
			await("the late disk is mounted", "findmnt --raw /late | grep barrier=1")
			c.Heal()
			await("the volume and its bind mount are mounted", "test -e /www/index")
			serves(t, system, n, neighbour)

			n.MustRun("umount", "/late")
			await("only the absent disk is waited for", "test \"$("+lateMounts+" | sed 's/.* //')\" = /stopped")
			n.MustShell("service ocfs2 stop")
			await("the stop has ended the wait", "! "+lateMounts)
			// Nor does a failed start begin to wait again.
			n.Shell("sed -i '\\|" + mountAt + "|d' /etc/fstab; systemctl daemon-reload; losetup --detach-all; service ocfs2 start")
			noLateMount(t, n)
			unmounted(t, n)
			if log := console(t, neighbour); strings.Contains(log, "Begin replay") || strings.Contains(log, "fencing") {
				t.Errorf("the neighbour has not stayed out of it; its console: %s", neighbour.Console())
			}
			neighbour.MustRun("umount", mountAt)
			rig.Undamaged(t, neighbour, c.Disk(0))
		})
	}
}

// noLateMount fails the test if a volume could still be mounted in the background.
func noLateMount(t *testing.T, n *lab.Node) {
	t.Helper()
	if left := n.Shell("systemctl list-units --no-legend 'o2cb-mount@*'; " + lateMounts).Stdout; left != "" {
		t.Errorf("a late mount waits: %s", left)
	}
}
