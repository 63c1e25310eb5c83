// SPDX-License-Identifier: Apache-2.0

package distributions

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const (
	webAddress = "10.9.0.80"
	dbAddress  = "10.9.0.81"
)

// prepared is typed on both nodes: Debian's web server and database with files on the shared volume.
const prepared = `set -e
apt-get install nginx-light postgresql curl >/dev/null
systemctl disable --now nginx
systemctl stop postgresql@15-main
echo manual >/etc/postgresql/15/main/start.conf
pg_conftool 15 main set data_directory /srv/data/postgresql
pg_conftool 15 main set listen_addresses '*'
echo 'host all all 10.9.0.0/24 trust' >>/etc/postgresql/15/main/pg_hba.conf`

const shared = `set -e
cp -a /var/lib/postgresql/15/main /srv/data/postgresql
mkdir /srv/data/www && echo 'still here' >/srv/data/www/index.html
printf 'pid /run/nginx.pid;\nerror_log /var/log/nginx/error.log;\nevents {}\nhttp { server { listen 80; root /srv/data/www; } }\n' >/srv/data/nginx.conf`

// managers run the two services, each with its own address. Both look every ten seconds whether a service
// answers, give it five seconds, and act when it does not once. A server that hangs has 20 seconds to stop.
// fix is what an administrator types when a service does not come back by itself: without a fencing
// device Pacemaker cannot get rid of a server that does not stop. back ends with 0 when a node that has lost
// its power can take the services again.
var managers = map[string]struct{ every, first, fix, back string }{
	"clinit": {every: `cat >/etc/cltab <<'END'
web:disk:test:test:mountpoint -q /srv/data
web:nginx:run,:respawn:nginx -c /srv/data/nginx.conf -g 'daemon off;'
db:disk:test:test:mountpoint -q /srv/data
db:server:run,:respawn:unit:postgresql@15-main.service
:::check:web=--interval=10s --timeout=5s --retries=1 http://127.0.0.1/
:::check:db=--interval=10s --timeout=5s --retries=1 /usr/lib/postgresql/15/bin/pg_isready -q
:::restarts:web=50/10m
:::restarts:db=50/10m
:::stopwait:db/server=20
:::cluster:web,db
:::boot:web=run
:::boot:db=run
:::prefer:web=node0
:::prefer:db=node0
:::address:web=` + webAddress + `/24@vec0
:::address:db=` + dbAddress + `/24@vec0
END
clinit check && systemctl daemon-reload && systemctl enable --now clinit`, first: "true",
		back: "mountpoint /srv/data && test $(clstat | grep -c 'on node') = 2"},

	"Pacemaker": {every: `set -e
apt-get install pacemaker corosync crmsh resource-agents >/dev/null
cat >/etc/corosync/corosync.conf <<'END'
totem {
	version: 2
	cluster_name: web
	transport: udpu
}
nodelist {
	node {
		ring0_addr: 10.9.0.1
		name: node0
		nodeid: 1
	}
	node {
		ring0_addr: 10.9.0.2
		name: node1
		nodeid: 2
	}
}
quorum {
	provider: corosync_votequorum
	two_node: 1
	wait_for_all: 0
}
END
systemctl enable corosync pacemaker
systemctl restart corosync pacemaker`, first: `until [ "$(crm_mon -1 | grep -c 'Online:.*node0.*node1')" = 1 ]; do sleep 1; done
cat >/root/services.crm <<'END'
property stonith-enabled=false
rsc_defaults resource-stickiness=100
primitive web-address IPaddr2 params ip=` + webAddress + ` cidr_netmask=24 nic=vec0 op monitor interval=10s
primitive web-server ocf:heartbeat:nginx params configfile=/srv/data/nginx.conf status10url=http://127.0.0.1/ status10regex=still op monitor interval=10s timeout=5s OCF_CHECK_LEVEL=10 op stop timeout=20s
primitive db-address IPaddr2 params ip=` + dbAddress + ` cidr_netmask=24 nic=vec0 op monitor interval=10s
primitive db-server pgsql params pgctl=/usr/lib/postgresql/15/bin/pg_ctl psql=/usr/lib/postgresql/15/bin/psql pgdata=/srv/data/postgresql config=/etc/postgresql/15/main/postgresql.conf socketdir=/var/run/postgresql stop_escalate=10 op monitor interval=10s timeout=5s op start timeout=60s op stop timeout=60s
group web web-address web-server
group db db-address db-server
colocation together inf: db web
END
crm configure load replace /root/services.crm`, fix: "pkill -KILL -x nginx; pkill -KILL -x postgres; crm resource cleanup",
		back: "mountpoint /srv/data && crm_mon -1 | grep 'Online:.*node0.*node1'"},
}

// answers are scripts that end with 0 when a service works, asked from anywhere. The first command of each says
// within half a second that no machine has the address: a connection that began before is lost for seconds.
var answers = map[string]string{
	"web": "timeout 0.5 bash -c '</dev/tcp/" + webAddress + "/80' && curl -m 5 -fs http://" + webAddress + "/ | grep -q 'still here'",
	"db":  "timeout 0.5 bash -c '</dev/tcp/" + dbAddress + "/5432' && timeout 5 /usr/lib/postgresql/15/bin/psql -h " + dbAddress + " -U postgres -c 'select 1'",
}

// An outage is a way to lose both services on a node.
type outage struct {
	name  string
	every int // one of so many faults is of this kind
	fault string
}

var outages = []outage{
	{"power cut", 6, ""},
	{"hang", 5, "pkill -STOP -x nginx; pkill -STOP -x postgres; true"},
	{"crash", 1, "pkill -KILL -x nginx; pkill -KILL -x postgres; true"},
}

// TestOutages measures how long a web server and a database are away after crashes, hangs and power cuts,
// under clinit and under Pacemaker: the table in tests/compat/bench/README.md.
func TestOutages(t *testing.T) {
	rig.Soak(t)
	for name, m := range managers {
		t.Run(name, func(t *testing.T) {
			c := booted.Machines(t, "bookworm-systemd-pacemaker", 2, "", lab.Disk("data", "512M"), lab.KeepRoot("2G"))
			withVolume(t, c, c.Nodes())
			booted.Together(t, c.Nodes(), prepared)
			c.Node(0).MustShell(shared)
			booted.Together(t, c.Nodes(), m.every)
			c.Node(0).MustShell(m.first)
			booted.Together(t, c.Nodes(), "sync") // the power is cut soon
			for service, ask := range answers {
				booted.Await(t, c.Node(1), ask)
				t.Logf("%s runs under %s", service, name)
			}
			took := make(map[string][]time.Duration)
			for i := 1; i <= rig.Rounds(13); i++ {
				kind := outages[slices.IndexFunc(outages, func(o outage) bool { return i%o.every == 0 })]
				for service, d := range strike(t, c, kind, m.fix, m.back) {
					took[kind.name+", "+service] = append(took[kind.name+", "+service], d)
				}
			}
			for what, all := range took {
				slices.Sort(all)
				t.Logf("%s: %s: %d times, median %.1f s, longest %.1f s", name, what, len(all), all[len(all)/2].Seconds(), all[len(all)-1].Seconds())
			}
		})
	}
}

// never is the time of a service that an administrator had to fix.
const never = time.Hour

// strike has both services fail on their node, and returns how long each was away.
func strike(t *testing.T, c *lab.Cluster, o outage, fix, back string) map[string]time.Duration {
	t.Helper()
	here, there := c.Node(0), c.Node(1)
	rig.Until(t, "both services are on one node", func() bool {
		here, there = there, here
		return here.Shell("ip -o address | grep -q "+webAddress+"/ && ip -o address | grep -q "+dbAddress+"/").Status == 0
	})
	// The checks begin when a unit has started. One that hangs before has the time of its TimeoutStartSec.
	booted.Await(t, here, `test "$(systemctl is-active postgresql@15-main)" != activating`)
	const limit = 100 * time.Second
	struck := time.Now()
	if o.fault == "" {
		here.PowerOff()
	} else {
		here.MustShell(o.fault)
	}
	asked, took := make(map[string]*lab.Process), make(map[string]time.Duration)
	for service, ask := range answers {
		asked[service] = there.Start(lab.Command{Args: []string{"timeout", strconv.Itoa(int(limit.Seconds())), "sh", "-c", "until { " + ask + "; } >/dev/null 2>&1; do sleep 0.1; done; cat /proc/uptime"},
			Limit: 2 * rig.Patience})
	}
	var began float64
	if _, err := fmt.Sscan(there.MustRun("cat", "/proc/uptime").Stdout, &began); err != nil {
		t.Fatal(err)
	}
	began -= time.Since(struck).Seconds()
	var told []string
	for service, p := range asked {
		var works float64
		r := p.Wait()
		if r.Status != 0 && fix != "" {
			took[service] = never
			told = append(told, fmt.Sprintf("%s until an administrator fixes it after %v", service, limit))
			if o.fault == "" {
				there.Shell(fix) // the other node is off
			} else {
				here.Shell(fix)
			}
			booted.Await(t, there, answers[service])
			continue
		}
		if r.Status != 0 {
			for _, n := range c.Nodes() {
				if n != here || o.fault != "" { // it is on
					t.Logf("%s:\n%s", n.Name(), n.Shell("clstat --why; ps axf | tail -n 50; journalctl --no-pager -b -n 100").Stdout)
				}
			}
			t.Fatalf("%s of %s: %s does not answer again", o.name, here.Name(), service)
		}
		if _, err := fmt.Sscan(r.Stdout, &works); err != nil {
			t.Fatal(err)
		}
		took[service] = time.Duration((works - began) * float64(time.Second))
		told = append(told, fmt.Sprintf("%s %.1f s", service, works-began))
	}
	t.Logf("%s of %s: away: %s", o.name, here.Name(), strings.Join(told, ", "))
	if o.fault == "" {
		// The log shows which part of the time is the kernel's.
		t.Logf("the power was cut at %.1f:\n%s", began, there.Shell(fmt.Sprintf(
			"journalctl -q -b -o short-monotonic --since=-%.0fs _TRANSPORT=kernel + SYSLOG_IDENTIFIER=clinit", time.Since(struck).Seconds())).Stdout)
		booted.Boot(t, here, "systemd")
		booted.Await(t, here, back)
	}
	return took
}

// withVolume gives the nodes a volume on /srv/data, with a short dead time and without ssh.
func withVolume(t *testing.T, c *lab.Cluster, nodes []*lab.Node) {
	t.Helper()
	began := time.Now()
	rig.Configure(c)
	booted.Together(t, nodes, `set -e
		export DEBIAN_FRONTEND=noninteractive
		apt install ocfs2-tools /root/o2cb_*.deb
		o2cb_ctl configure --no-start --enabled=true --cluster `+rig.Name+` --heartbeat-threshold 5
		service o2cb start`)
	nodes[0].MustRun("mkfs.ocfs2", "-q", "-x", "-N", "4", "--cluster-stack=o2cb", "--cluster-name="+rig.Name, c.Disk(0))
	// cloud-init writes such options. At the next boot clinit must not start before the volume is there.
	booted.Together(t, nodes, `set -e
		mkdir -p /srv/data
		echo '`+c.Disk(0)+` /srv/data ocfs2 defaults,nofail,_netdev,comment=cloudconfig 0 2' >>/etc/fstab
		service ocfs2 start
		mountpoint /srv/data
		sed -i s/nofail,// /etc/fstab`)
	t.Logf("the volume is mounted after %v", time.Since(began).Round(time.Second))
}
