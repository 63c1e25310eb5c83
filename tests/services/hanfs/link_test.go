// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"fmt"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestLostCarrier: clinit moves a package whose link has no carrier, although its server still answers the monitor.
func TestLostCarrier(t *testing.T) {
	rig.Soak(t)
	c := lab.Start(t, lab.Nodes(2), lab.Disk("data", "256M"), lab.BootLimit(patience), lab.RunLimit(patience))
	first, second, tool := c.Node(0), c.Node(1), rig.Tool(t, "o2cb_ctl")
	for i, n := range c.Nodes() {
		n.WriteFile(rig.ConfigPath, []byte(rig.ConfigOf(c.Nodes(), 0)), 0o644)
		install(t, n, settings)
		n.MustShell(fmt.Sprintf(`set -e; ln -sf %s /usr/sbin/clinit; ln -sf %[1]s /usr/sbin/clstat
			modprobe veth; ip link add front up type veth peer name cable; ip link set cable up; ip address add 192.0.2.%d/24 dev front
			sed -i 's/^ADDRESS=.*/ADDRESS=192.0.2.80/' /etc/hanfs/nfs.conf`, tool, i+1))
		n.MustRun(tool, "online", rig.Name)
	}
	rig.Format(c)
	rig.Together(t, c.Nodes(), tool+" heartbeat start "+c.Disk(0)+" && mount -t ocfs2 -o sync,commit=1,barrier=1 "+c.Disk(0)+" /srv/data")
	first.MustRun("mkdir", "/srv/data/home")
	const serves = "test -e /run/hanfs/nfs/served"
	for _, n := range c.Nodes() {
		n.MustShell("o2cb_ctl hanfs sample --table >/etc/cltab; setsid clinit -d >/tmp/clinit.log 2>&1 </dev/null &")
		await(t, first, serves)
	}
	first.MustShell("ip link set cable down")
	await(t, second, serves+" && clstat | grep 'the link of front is down on node0'")
	first.MustShell("! " + serves + " && ip link set cable up")
	await(t, second, "clstat")
}
