// SPDX-License-Identifier: Apache-2.0

package owner

import (
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const standbyTable = "web:server:run,:respawn:exec /opt/server\n:::cluster:web\n:::boot:web=run\n:::prefer:web=node0,node1,node2\n:::failback:web=yes\n"

// TestStandby: all nodes name what a standby lacks, until the fix is typed. After a power cut the group goes to the
// ready node, although the other one is preferred.
func TestStandby(t *testing.T) {
	c := lab.Start(t, lab.Nodes(3), lab.Disk("data", "256M"), lab.Disk("claim", "1M"), lab.BootLimit(patience), lab.RunLimit(patience))
	rig.Load(t, c)
	rig.Online(t, c)
	rig.Format(c)
	rig.Heartbeat(t, c)
	first, second, third := c.Node(0), c.Node(1), c.Node(2)
	fstab := "echo '" + c.Disk(0) + " /srv/data ocfs2 _netdev,barrier=1 0 0' >> /etc/fstab"
	const server = `mkdir -p /opt && printf '#!/bin/sh\necho >> /tmp/starts\nexec sleep 1000000\n' > /opt/server && chmod +x /opt/server`
	for _, n := range c.Nodes() {
		n.MustShell("mkdir -p /srv/data && " + server)
		if n != second {
			n.MustShell(fstab + " && mount /srv/data")
		}
		install(t, c, n, standbyTable)
	}
	allSay := func(text string, nodes ...*lab.Node) {
		t.Helper()
		for _, n := range nodes {
			await(t, n, `clstat --json | jq -e --arg text '`+text+`' '.reasons | join("\n") == $text'`)
		}
	}

	t.Log("a volume that is not in the standby's fstab, and one that is only unmounted")
	const unmounted = "node1 cannot take over web: /srv/data is not mounted on node1; fix: on node1, put it into /etc/fstab if it is not there, and type mount /srv/data"
	await(t, first, sleeperRuns+" || { clinit --wait move web node0; false; }")
	allSay(unmounted, c.Nodes()...)
	second.MustShell(fstab + " && mount /srv/data")
	allSay("", c.Nodes()...)
	second.MustShell("umount /srv/data")
	allSay(unmounted, c.Nodes()...)
	second.MustShell("mount /srv/data")
	allSay("", c.Nodes()...)
	await(t, first, `clstat --json | jq -e '[.nodes[].volumes] == [["/srv/data"], ["/srv/data"]]'`)

	t.Log("a missing program")
	const missing = "/opt/server is missing on node1; fix: on node1, install what the line web:server needs"
	second.MustShell("rm /opt/server && clinit")
	allSay("node1 cannot take over web: "+missing, c.Nodes()...)

	second.MustShell(": > /tmp/clinit.log")
	first.PowerOff()
	await(t, third, sleeperRuns)
	for _, n := range []*lab.Node{second, third} {
		await(t, n, `clstat --json | jq -e '.groups[0].cluster.failover.from == "node0"' && clstat | grep -F 'web has no standby: `+missing+`'`)
	}
	if log := second.MustShell("cat /tmp/clinit.log").Stdout; second.Shell(`grep -q "web is this node's" /tmp/clinit.log`).Status == 0 {
		t.Errorf("the node without the program has taken the group:\n%s", log)
	}

	for _, n := range []*lab.Node{second, third} { // probes that met in the kernel while node0 was dying would still sleep
		await(t, n, `! grep -q '^State:.D' /proc/$(pgrep -x libo2dlm-agent)/task/*/status`)
	}

	t.Log("the repair is noticed without a command")
	second.MustShell(server)
	await(t, third, `clstat --json | jq -e '.groups[0].cluster.standby == ["node1"] or .groups[0].cluster.node == "node1"'`)
}
