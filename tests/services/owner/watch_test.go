// SPDX-License-Identifier: Apache-2.0

package owner

import (
	"fmt"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// The service keeps no file open. Its address is on the bridge front, which a guest's port keeps up without its uplink.
const (
	watchedTable = ":::service:web\nweb:server::respawn:echo >>/tmp/starts; exec sleep 1000000\n:::address:web=192.0.2.80\n"
	frontPorts   = `set -e; modprobe -a bridge 8021q veth; ip link add link %s name uplink type vlan id 7
		ip link add guest type veth peer name inside; ip link set inside up`
	frontBridge = `set -e; ip link add front address $(cat /sys/class/net/uplink/address) type bridge
		ip link set uplink master front up; ip link set guest master front up; ip link set front up; ip address add 192.0.2.$((1 + $(hostname | tr -dc 0-9)))/24 dev front`
	tryAddress = `echo '{"Addresses":["192.0.2.80"]}' | o2cb_ctl init-step try-addresses`
)

// TestVolumesAndLinks: a command that takes a volume or a link from a service fails, or the service moves. After the
// repair the cluster is healthy without a command.
func TestVolumesAndLinks(t *testing.T) {
	c := lab.Start(t, lab.Nodes(2), lab.Disk("data", "256M"), lab.Disk("claim", "1M"), lab.BootLimit(patience), lab.RunLimit(patience))
	rig.Load(t, c)
	rig.OnlineWithDefaults(t, c)
	rig.Format(c)
	rig.Heartbeat(t, c)
	for _, n := range c.Nodes() {
		n.MustShell(fmt.Sprintf(frontPorts, link(n)) + "\n" + frontBridge)
		n.MustShell("mkdir -p /srv/data && echo '" + c.Disk(0) + " /srv/data ocfs2 _netdev 0 0' >>/etc/fstab && mount /srv/data")
		install(t, c, n, watchedTable)
		await(t, c.Node(0), sleeperRuns)
	}
	here, there := c.Node(0), c.Node(1)
	healthy := func() {
		t.Helper()
		await(t, there, "clstat")
		await(t, here, `clstat && clstat --json | jq -e '.groups[0].cluster.standby | length == 1'`)
	}
	const holds = "ls -l /proc/$(jq .pid /run/clinit/report.json)/fd | grep /srv/data"
	healthy()

	t.Log("the standby finds a closed port, and a bridge without a carrier gets an address")
	endsWith(t, there, `echo '{"Addresses":["192.0.2.80"],"Ports":["192.0.2.80:81"]}' | o2cb_ctl init-step try-addresses`, 0, "192.0.2.80:81")
	here.MustShell(`set -e; ip link add empty up type bridge; ip link add unused master empty type veth
		until ip link show empty | grep NO-CARRIER; do sleep 0.1; done
		o2cb_ctl announce --take 198.51.100.80/24@empty; ip address show empty | grep 198.51.100.80`)

	t.Log("commands that fail, also with the next daemon")
	restartDaemon(here)
	await(t, here, holds)
	healthy()
	here.Push(repo.Path("init/sysv/ocfs2"), "/tmp/ocfs2")
	endsWith(t, here, "umount /srv/data", 32, "busy")
	endsWith(t, here, "sh /tmp/ocfs2 restart", 1, "clhalt")
	endsWith(t, here, "o2cb_ctl service stop", 1, "clhalt")

	t.Log("a volume that fstab no longer asks for is released")
	here.MustShell("sed -i s/_netdev/noauto/ /etc/fstab")
	await(t, here, "! "+holds)
	here.MustShell("sed -i s/noauto/_netdev/ /etc/fstab")
	await(t, here, holds)

	t.Log("the standby's link is down, and then both are")
	there.MustShell("ip link set uplink down")
	await(t, here, "clstat | grep 'no standby: the link of front is down on node1'")
	endsWith(t, here, "clinit move web node1", 1, "the link of front is down")
	endsWith(t, there, tryAddress, 0, "192.0.2.80")
	here.MustShell("ip link set front down")
	await(t, there, "clstat | grep 'the link of front is down on node0'")
	here.MustShell("ip link set front up")
	there.MustShell("ip link set uplink up")
	healthy()
	here.MustShell("test $(wc -l </tmp/starts) = 1")

	faults := []struct{ cause, says, repair string }{
		{"umount -l /srv/data", "/srv/data is not mounted", "mount /srv/data"},
		{"ip link set uplink down", "the link of front is down", "ip link set uplink up"},
		{"mount -t tmpfs none /srv/data", "another mount hides /srv/data", "umount /srv/data"},
		{"mount -t tmpfs none /srv", "another mount hides /srv/data", "umount /srv"},
		{"mount -o remount,ro /srv/data", "/srv/data is read-only", "mount -o remount,rw /srv/data"},
		{"ip link set front down", "the link of front is down", "ip link set front up"},
		{"ip link delete front", "the interface for 192.0.2.80 is missing", frontBridge},
	}
	if !rig.Soaking() {
		faults = faults[:2]
	}
	for _, f := range faults {
		here.MustShell(f.cause)
		began := time.Now()
		await(t, here, "! { "+sleeperRuns+"; }")
		stopped := time.Since(began)
		await(t, there, sleeperRuns+" && "+holds)
		t.Logf("%s: stopped after %v, runs on the other node after %v", f.cause, stopped, time.Since(began))
		await(t, there, "clstat | grep 'no standby: "+f.says+" on "+here.Name()+"'")
		await(t, here, f.repair) // the kernel may still be completing a lazy unmount
		here, there = there, here
		healthy()
		await(t, there, tryAddress+` | jq -e '.Result == null and .Error == null'`)
	}

	t.Log("force ends the hold, and so does a stop")
	here.MustShell("o2cb_ctl offline --force --grace 20s --yes && ! mountpoint /srv/data")
	await(t, there, sleeperRuns+" && "+holds)
	there.MustShell("clinit --wait web stop && umount /srv/data")
}
