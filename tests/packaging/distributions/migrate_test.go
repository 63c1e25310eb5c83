// SPDX-License-Identifier: Apache-2.0

package distributions

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/power/device"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const (
	migratePage = "docs/migrate.md"
	served      = "curl -fsm5 http://10.9.0.80/ | grep 'still here'"
	intact      = "cd /srv/data && sha256sum --quiet --check /root/sums"
)

// TestFromPacemaker types the chapter of that name on a real cluster of Pacemaker, and forgets some steps on the way.
// The files stay intact, the web server survives a power cut, and Pacemaker can take everything back.
func TestFromPacemaker(t *testing.T) {
	rig.Soak(t)
	m := startPacemaker(t)
	m.checkTables(t)
	booted.Together(t, m.nodes, `set -e; cd /srv/data; mkdir -p www $HOSTNAME; echo 'still here' >www/index.html
		for size in 1 4097 100K 20M; do head -c $size /dev/urandom >$HOSTNAME/$size; done
		sha256sum $HOSTNAME/* >sums.$HOSTNAME`)
	booted.Together(t, m.nodes, "cat /srv/data/sums.alpha /srv/data/sums.beta >/root/sums && sync")
	booted.Await(t, m.client, served)

	p := booted.Read(t, migratePage, map[string][]*lab.Node{"on every node": m.nodes, "on alpha": {m.alpha}}, m.names...)
	p.Blocks = chapter(t, migratePage, "From Pacemaker")
	next := 0
	// typeThrough types the blocks up to the one with a text, and returns how long that took.
	typeThrough := func(text string) time.Duration {
		t.Helper()
		began := time.Now()
		for last := p.Index(t, text); next <= last; next++ {
			p.Type(t, p.Blocks[next])
		}
		return time.Since(began)
	}
	typeThrough("chmod 600")
	m.client.MustShell(served)

	m.forgetBeta(t, p)
	downtime := typeThrough("clinit add")
	m.client.MustShell(served)
	t.Logf("the commands of the downtime took %v", downtime.Round(time.Second))
	typeThrough("clbuild")
	booted.Together(t, m.nodes, intact+" && findmnt --fstab --options +noatime /srv/data && findmnt --options +noatime /srv/data")
	m.forgetMask(t, p)

	typeThrough("fence --on")
	m.awaitNode(t, m.beta)
	began := time.Now()
	m.alpha.MustShell("ip address | grep 10.9.0.80/ && sync")
	m.alpha.PowerOff()
	booted.Await(t, m.client, served)
	t.Logf("the server answered %v after the power cut", time.Since(began).Round(time.Second))
	booted.Await(t, m.beta, "o2cb_ctl fence --on alpha")
	m.awaitNode(t, m.alpha)

	typeThrough("systemctl unmask")
	booted.Await(t, m.client, served)
	booted.Together(t, m.nodes, "until findmnt --options cluster_stack=pcmk /srv/data; do sleep 1; done; "+intact)
	if next != len(p.Blocks) {
		t.Errorf("only %d of %d blocks were typed", next, len(p.Blocks))
	}
	booted.Together(t, m.nodes, "systemctl stop pacemaker")
	rig.Undamaged(t, m.alpha, m.disk)
}

// forgetBeta stops Pacemaker only on alpha. Both commands of the conversion refuse the volume that beta still uses.
func (m *migration) forgetBeta(t *testing.T, p *booted.Page) {
	t.Helper()
	booted.Together(t, m.nodes[:1], p.Text(p.Blocks[p.Index(t, "stop pacemaker")]))
	convert, initialize, _ := strings.Cut(p.Text(p.Blocks[p.Index(t, "o2cb_ctl init")]), "\n")
	for command, want := range map[string]string{convert: "dirty journals", initialize: "has a volume of Pacemaker"} {
		if r := m.alpha.Shell(command); r.Status != 1 || !strings.Contains(r.Stdout+r.Stderr, want) {
			t.Fatalf("%s: status %d, want 1 and %q:\n%s%s", command, r.Status, want, r.Stdout, r.Stderr)
		}
	}
	m.alpha.MustShell("mounted.ocfs2 -f " + m.disk + " | grep 'pcmk .* 2$'")
	booted.Await(t, m.client, served)
}

// forgetMask leaves Pacemaker enabled on beta. "clinit add" warns of that node until its advice is followed.
func (m *migration) forgetMask(t *testing.T, p *booted.Page) {
	t.Helper()
	add := p.Text(p.Blocks[p.Index(t, "clinit add")])
	m.beta.MustRun("systemctl", "unmask", "pacemaker")
	out := m.alpha.MustShell(add).Stdout
	if strings.Count(out, "Pacemaker runs") != 1 || !strings.Contains(out, "beta: Pacemaker runs") {
		t.Fatalf("want one warning, about beta:\n%s", out)
	}
	for _, advice := range regexp.MustCompile(`systemctl .*`).FindAllString(out, -1) {
		m.beta.MustShell(advice)
	}
	if out := m.alpha.MustShell(add).Stdout; strings.Contains(out, "Pacemaker") {
		t.Fatalf("after the advice was followed:\n%s", out)
	}
}

// awaitNode waits until a node that was switched on is a standby with intact files, and without Pacemaker.
func (m *migration) awaitNode(t *testing.T, n *lab.Node) {
	t.Helper()
	booted.Await(t, n, "o2cb_ctl status | grep '^site  *running .* "+n.Name()+"'")
	n.MustShell(intact + " && ! pgrep 'corosync|pacemakerd'")
	booted.Await(t, n, "o2cb_ctl fence | grep ready")
	booted.Together(t, m.nodes, "o2cb_ctl fence --test")
}

// checkTables checks that the page's tables have each keyword that the two shells print for this cluster.
func (m *migration) checkTables(t *testing.T) {
	t.Helper()
	page, err := os.ReadFile(repo.Path(migratePage))
	if err != nil {
		t.Fatal(err)
	}
	_, tables, _ := strings.Cut(strings.ToLower(string(page)), "\n## pacemaker's configuration\n")
	tables, _, _ = strings.Cut(tables, "\n## ")
	// These are the example's own names, and the parameters of its agents, which are copied as they are.
	own := strings.Fields("alpha beta rack cpu id value ip cidr_netmask configfile device directory options username password ssl_insecure systems_uri")
	for command, pattern := range map[string]string{
		"crm configure show": `(?m)^\s*([a-z_]+) |([\w-]+)=`,
		"pcs config":         `(?m)^\s*([A-Za-z][A-Za-z -]*):|([\w-]+)=|\((\w+):`,
	} {
		out := m.alpha.MustShell(command).Stdout
		t.Logf("%s:\n%s", command, out)
		var words []string
		for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(out, -1) {
			words = append(words, strings.ToLower(strings.Join(match[1:], "")))
		}
		slices.Sort(words)
		if words = slices.Compact(words); len(words) < 40 {
			t.Errorf("%s has only the keywords %q", command, words)
		}
		for _, word := range words {
			if !slices.Contains(own, word) && !regexp.MustCompile(`[^\w-]`+word+`[^\w-]`).MatchString(tables) {
				t.Errorf("%s prints %q, and the tables of %s lack it", command, word, migratePage)
			}
		}
	}
}

// migration is a cluster of two nodes, and a client that also has their fence device.
type migration struct {
	alpha, beta, client *lab.Node
	nodes               []*lab.Node
	disk                string
	names               []string // pairs: a word of the page, and the lab's word
}

const corosyncConf = `totem {
	version: 2
	cluster_name: web
	token: 30000
}
logging {
	to_syslog: yes
}
quorum {
	provider: corosync_votequorum
	two_node: 1
}
nodelist {
	node {
		name: alpha
		nodeid: 1
		ring0_addr: %s
	}
	node {
		name: beta
		nodeid: 2
		ring0_addr: %s
	}
}
`

// startPacemaker builds the cluster of testdata/migrate.crm. Its timeouts are long, because the host may be busy.
func startPacemaker(t *testing.T) *migration {
	t.Helper()
	c := booted.Machines(t, "bookworm-systemd-pcs", 3, rig.FewGenerators+`
		systemctl --quiet disable corosync pacemaker dlm pcsd nginx
		sed -i 's|/var/www/html|/srv/data/www|' /etc/nginx/sites-available/default`,
		lab.Names("alpha", "beta", "client"), lab.Disk("data", "512M"), lab.Memory("768M"))
	m := &migration{alpha: c.Node(0), beta: c.Node(1), client: c.Node(2), nodes: c.Nodes()[:2], disk: c.Disk(0)}
	m.names = []string{"/dev/sdb1", m.disk, "192.0.2.200", m.client.Addr(), "192.0.2.", "10.9.0.",
		"username=fence", "username=" + device.User, "password=secret", "password=" + device.Password}
	device.NewRedfish(t, m.client, m.nodes...).Boot = func(n *lab.Node) { n.BootInit(booted.Inits["systemd"].Program) }
	booted.Trust(t, m.nodes)
	for _, n := range m.nodes {
		n.WriteFile("/etc/corosync/corosync.conf", fmt.Appendf(nil, corosyncConf, m.alpha.Addr(), m.beta.Addr()), 0o644)
	}
	booted.Together(t, m.nodes, "mkdir /srv/data && systemctl enable --now corosync pacemaker")
	text, err := os.ReadFile("testdata/migrate.crm")
	if err != nil {
		t.Fatal(err)
	}
	m.alpha.WriteFile("/root/migrate.crm", []byte(strings.NewReplacer(m.names...).Replace(string(text))), 0o600)
	booted.Together(t, m.nodes[:1], `set -e
		echo y | mkfs.ocfs2 -q -F -N 2 --cluster-stack=pcmk --cluster-name=web `+m.disk+`
		until crm_mon -1 | grep 'Online:.*alpha.*beta'; do sleep 1; done
		crm --force configure load update /root/migrate.crm`)
	booted.Together(t, m.nodes, "until mountpoint -q /srv/data; do sleep 1; done; crm_resource --wait && sync")
	return m
}
