// SPDX-License-Identifier: Apache-2.0

package outside

import (
	"fmt"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/outside/history"
)

var clinit = manager{
	name:  "clinit",
	setUp: setUpClinit,
	ready: (*run).awaitFencing,
	move:  func(service, node string) string { return "clinit --wait move " + service + " " + node },
	milestones: []milestone{
		{name: "suspected", pattern: "suspects node"},
		{name: "fenced", pattern: "fenced node .* switched it off"},
		{name: "fenced by watchdog", pattern: "fenced node .* its watchdog had expired"},
		{name: "declared dead", pattern: "o2dlm has evicted node"},
		{name: "lock recovery begins", pattern: "o2dlm: Begin recovery"},
		{name: "volume's locks recovered", pattern: "o2dlm: End recovery on domain [0-9A-F]{32}", last: true},
		{name: "all locks recovered", pattern: "o2dlm: End recovery", last: true},
		replayBegins,
		replayEnds,
		{name: "group taken", pattern: "group web is this node's"},
		{name: "group started", pattern: "group web: run DONE"},
	},
}

func setUpClinit(r *run) {
	t := r.t
	r.formCluster()
	r.addWebServer()
	if len(r.running(history.NFS)) > 0 {
		r.addNFS()
		r.typeBlocks(r.page("hanfs.md"), 2, 3)
	}
	if len(r.running(history.Lock)) > 0 {
		booted.Together(t, r.nodes, counterUnit+"\nsystemctl daemon-reload\nsystemctl start counter")
	}
	booted.Together(t, r.nodes, "sync")
}

// pacemaker runs the same web server on OCFS2 with the cluster stack pcmk: Corosync has the membership,
// and dlm_controld and fs/dlm have the locks. All timeouts are those of Debian's packages.
var pacemaker = manager{
	name:  "pacemaker",
	setUp: setUpPacemaker,
	ready: awaitPacemaker,
	move: func(service, node string) string {
		return "crm_resource --move -r " + service + " -N " + node + " && crm_resource --wait && crm_resource --clear -r " + service
	},
	milestones: []milestone{
		{name: "suspected", pattern: "A processor failed"},
		{name: "declared dead", pattern: "A new membership .* was formed"},
		{name: "fence requested", pattern: "Requesting that .* perform"},
		{name: "fenced", pattern: "Operation '(reboot|off)' targeting .*: OK"},
		{name: "all locks recovered", pattern: "dlm: .* generation \\d+ done", last: true},
		replayBegins,
		replayEnds,
		{name: "group taken", pattern: "Initiating start operation address"},
		{name: "group started", pattern: "Result of start operation for server"},
	},
}

func corosyncConf(r *run) string {
	var nodes strings.Builder
	for i, n := range r.nodes {
		fmt.Fprintf(&nodes, "node {\nname: %s\nnodeid: %d\nring0_addr: %s\n}\n", n.Name(), i+1, n.Addr())
	}
	return fmt.Sprintf(`totem {
version: 2
cluster_name: web
}
logging {
to_syslog: yes
}
quorum {
provider: corosync_votequorum
two_node: %d
}
nodelist {
%s}
`, 3-len(r.nodes), &nodes)
}

// resources leaves the power to the test, as our fencing does: a device switches a node off, and not on again.
func resources(r *run) string {
	var text strings.Builder
	if r.watchdog {
		fmt.Fprintf(&text, "primitive fence stonith:fence_sbd params devices=%s op monitor interval=60m\n", r.cluster.Disk(0))
		text.WriteString("clone fences fence\n") // otherwise its start on the survivor would delay the web server
	} else {
		for _, n := range r.nodes {
			node, parameters := n.Name(), strings.Fields(r.plugs.File(n))[1:] // the first line names the agent
			fmt.Fprintf(&text, "primitive fence-%s stonith:fence_redfish params %s pcmk_host_list=%[1]s pcmk_reboot_action=off op monitor interval=60m\n", node, strings.Join(parameters, " "))
			fmt.Fprintf(&text, "location elsewhere-%s fence-%[1]s -inf: %[1]s\n", node)
		}
	}
	return text.String() + `property no-quorum-policy=freeze
rsc_defaults resource-stickiness=100
primitive dlm ocf:pacemaker:controld op monitor interval=60s timeout=60s op start timeout=90s op stop timeout=100s
primitive volume Filesystem params device=` + r.disk.device + ` directory=/srv/data fstype=ocfs2 options=barrier=1 op monitor interval=20s timeout=40s op start timeout=60s op stop timeout=60s
group storage dlm volume
clone storages storage meta interleave=true
primitive address IPaddr2 params ip=10.9.0.80 cidr_netmask=24 nic=` + r.cluster.Interface() + ` op monitor interval=10s
primitive server anything params binfile=/usr/local/bin/web-server cmdline_options=serve op monitor interval=10s
group web address server
colocation with-storage inf: web storages
order after-storage Mandatory: storages web
`
}

// setUpSBD gives sbd a disk, because sbd without one is not safe on two nodes. It uses the space before diskOffset.
func setUpSBD(r *run) {
	r.note("set up sbd")
	booted.Together(r.t, r.nodes[:1], "sbd -d "+r.cluster.Disk(0)+" create")
	booted.Together(r.t, r.nodes, `set -e
		echo softdog >/etc/modules-load.d/softdog.conf
		modprobe softdog
		echo SBD_DEVICE=`+r.cluster.Disk(0)+` >>/etc/default/sbd
		sed -i "s|^SBD_WATCHDOG_DEV=.*|SBD_WATCHDOG_DEV=/dev/$(ls /sys/class/watchdog)|" /etc/default/sbd # in User Mode Linux, /dev/watchdog is another driver
		systemctl enable sbd`)
	r.t.Log(r.nodes[0].MustShell("dpkg-query -W sbd pacemaker corosync; grep '^SBD' /etc/default/sbd; sbd -d " + r.cluster.Disk(0) + " dump").Stdout)
}

func setUpPacemaker(r *run) {
	t, alpha := r.t, r.nodes[:1]
	if r.watchdog {
		setUpSBD(r)
	} else {
		booted.Together(t, r.nodes, "systemctl disable sbd")
		r.startFenceDevice()
	}
	r.note("start Corosync and Pacemaker")
	for _, n := range r.nodes {
		n.WriteFile("/etc/corosync/corosync.conf", []byte(corosyncConf(r)), 0o644)
	}
	booted.Together(t, r.nodes, `set -e
		ln -s `+clientProgram+` /usr/local/bin/web-server
		mkdir -p /srv/data
		systemctl unmask corosync pacemaker
		systemctl start corosync pacemaker`)
	r.note("mkfs.ocfs2")
	booted.Together(t, alpha, "echo y | mkfs.ocfs2 -q -F -N 4 --cluster-stack=pcmk --cluster-name=web "+r.disk.device)
	r.note("crm configure")
	r.nodes[0].WriteFile("/root/resources.crm", []byte(resources(r)), 0o600)
	askPacemaker(r, r.nodes[0], "until crm_mon -1 | grep 'partition with quorum'; do sleep 1; done")
	askPacemaker(r, r.nodes[0], "crm --force configure load update /root/resources.crm")
	r.note("wait for the volume")
	awaitPacemaker(r)
	booted.Together(t, alpha, "mkdir /srv/data/www")
	booted.Together(t, r.nodes, "sync")
}

// awaitPacemaker waits until all nodes have the volume, and Pacemaker has nothing more to do.
func awaitPacemaker(r *run) {
	for i, n := range r.nodes {
		script := "until grep -q ' /srv/data ' /proc/mounts; do sleep 0.5; done"
		if i == len(r.nodes)-1 {
			script += "; crm_resource --wait"
		}
		askPacemaker(r, n, script)
	}
}

// askPacemaker runs a script that has to succeed, and shows Pacemaker's state if it does not.
func askPacemaker(r *run, n *lab.Node, script string) {
	if _, err := r.try(n, 5*time.Minute, script); err != nil {
		out, _ := r.try(n, time.Minute, "set +e; crm_mon -1rf; journalctl --no-pager -b -n 150")
		r.t.Fatalf("%s: %s: %v\n%s", n.Name(), script, err, out)
	}
}
