// SPDX-License-Identifier: Apache-2.0

package outside

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/docs/guide"
	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
	"github.com/o2cb-go/o2cb/tests/outside/history"
)

const (
	clientProgram   = "/usr/local/bin/outside-client"
	releasedPackage = "/root/released.deb"
)

// setup says which cluster a test wants.
type setup struct {
	size     int // two or three nodes
	debian   release
	root     string // of tests/roots, without the release
	disk     disk
	product  product
	fence    bool     // each node has a fence device
	watchdog bool     // watchdog fencing is on; for Pacemaker, sbd
	webhook  bool     // the client's machine receives the messages
	masked   string   // units that the nodes do not need
	without  []string // see history.Case
}

// release is a release of Debian.
type release struct{ number, name, postgreSQL string }

var releases = []release{{"12", "bookworm", "15"}, {"13", "trixie", "17"}}

func chosenRelease(t *testing.T) release {
	i := slices.IndexFunc(releases, func(r release) bool { return r.number == *debianFlag })
	if i < 0 {
		t.Fatalf("-debian is %q; use 12 or 13", *debianFlag)
	}
	return releases[i]
}

// has reports whether the cluster runs a client.
func (s setup) has(client string) bool { return !slices.Contains(s.without, client) }

func newSetup(d disk, p product) setup {
	s := setup{size: 3, root: "systemd-installed", disk: d, product: p, fence: *fenceFlag, watchdog: *watchdogFlag}
	if s.fence {
		s.root += "-agents"
	}
	return s
}

// boot starts the machines, and attaches the disk.
func boot(t *testing.T, s setup, random *rand.Rand) *run {
	s.debian = chosenRelease(t)
	r := &run{setup: s, t: t, random: random, began: time.Now(), keptOff: make(map[*lab.Node]bool),
		bootAt: make(map[*lab.Node]time.Time), ended: make(map[*lab.Node]int), bootedAt: make(map[*lab.Node]time.Time)}
	t.Cleanup(r.readers.Wait) // after the lab has ended the guests
	r.makeMachines()
	r.note("attach the disk")
	s.disk.attach(r)
	return r
}

// formCluster makes the cluster and its volume, as the manual says.
func (r *run) formCluster() {
	r.note("o2cb_ctl init")
	command := "o2cb_ctl init web " + strings.Join(names(r.nodes), " ") + " --yes --disk " + r.disk.device + " --erase " + r.disk.device
	if r.watchdog {
		command += " --watchdog-fencing"
		if *watchdogSecondsFlag > 0 {
			command += fmt.Sprint("=", *watchdogSecondsFlag)
		}
	}
	booted.Together(r.t, r.nodes[:1], command)
	if r.disk.fences && *commitFlag == "" {
		booted.Together(r.t, r.nodes, "o2cb_ctl fence | grep protected")
	}
	if r.fence {
		r.addFenceDevices()
	}
}

func (r *run) watchNodes() {
	for _, n := range r.nodes {
		n.ExpectOff()
		r.listen(n, "watch")
	}
}

// start sets up a cluster with the first product, as the manual says, and starts the clients. The
// second one is the last release, if a fault needs it.
func start(t *testing.T, d disk, products []product, random *rand.Rand) *run {
	s := newSetup(d, products[0])
	s.webhook = *messagesFlag
	if !*nfsFlag {
		// The package's server would run on every node, which the rules count as several owners.
		s.without, s.masked = []string{history.NFS, history.NFSNames}, "nfs-server"
	}
	if *stockFlag {
		// Each emulated machine needs a processor of the host, and PostgreSQL alone takes a minute to start.
		s.size, s.without, s.masked = 2, append(s.without, history.DB), s.masked+" postgresql postgresql@"
	}
	r := boot(t, s, random)
	if len(products) > 1 {
		for _, n := range r.nodes {
			n.Push(products[1].deb, releasedPackage)
		}
	}
	r.formCluster()
	r.addServices()
	if s.webhook {
		booted.Together(t, r.nodes, "o2cb_ctl configure --notify http://"+r.client.Addr()+"/")
	}
	r.note("save the disks")
	booted.Together(t, r.machines(), "sync")
	r.restore = r.cluster.Save()
	r.watchNodes()
	r.startClients()
	return r
}

// machines returns the nodes, and the server of the disk if there is one.
func (r *run) machines() []*lab.Node {
	if r.store == nil {
		return r.nodes
	}
	return append(slices.Clone(r.nodes), r.store)
}

// lighten masks units that came with the root's packages. It also removes apt's lists, because reading them takes
// most of each call, and everything is installed.
const lighten = `cd /etc/systemd/system && for unit in nfs-blkmap rpc-statd-notify e2scrub_reap; do ln -sf /dev/null $unit.service; done
rm -f /var/lib/apt/lists/*_* /var/cache/apt/*.bin`

func (r *run) makeMachines() {
	t, hosts := r.t, append([]string{"alpha", "beta", "gamma"}[:r.size], "delta")
	if r.disk.serve != nil {
		hosts = append(hosts, "store")
	}
	options := []lab.Option{lab.Nodes(len(hosts)), lab.Names(hosts...), lab.Userland(booted.Root(t, r.debian.name+"-"+r.root)),
		lab.Memory(guestMemory()), lab.Disk("data", diskSize), lab.WriteCache(), lab.KeepRoot("768M"), lab.NoPanicReboot(),
		lab.BootLimit(booted.Patience), lab.RunLimit(booted.Patience)}
	if *stockFlag {
		options = append(options, lab.QEMU(), lab.Processors(2), booted.Kernel(t, r.debian.name))
	}
	r.cluster = lab.Start(t, options...)
	all := r.cluster.Nodes()
	r.nodes, r.client = all[:r.size:r.size], all[r.size]
	if r.disk.serve != nil {
		r.store = all[r.size+1]
	}
	program := buildClient(t)
	booted.Trust(t, all)
	for _, n := range all {
		n.Push(program, clientProgram)
		if r.product.deb != "" {
			n.Push(r.product.deb, "/root/"+filepath.Base(r.product.deb))
		}
	}
	booted.Together(t, all, "set -e\n"+booted.Inits["systemd"].Prepare+"\n"+rig.FewGenerators+"\n"+lighten)
	booted.Together(t, r.nodes, "for unit in "+r.masked+"; do ln -sf /dev/null /etc/systemd/system/$unit.service; done")
	r.disk.prepare(r)
	booted.Together(t, all, "sync")
	r.note("boot")
	for _, n := range r.machines() {
		n.PowerOff()
	}
	r.bootStore()
	for _, n := range r.nodes {
		booted.PowerOn(t, n, "systemd")
	}
	booted.Together(t, r.nodes, rig.SystemdBooted)
}

func (r *run) bootStore() {
	if r.store != nil {
		r.disk.serve(r)
	}
}

// page reads a guide of the version under test. names are replaced before the usual ones.
func (r *run) page(name string, names ...string) *booted.Page {
	places := map[string][]*lab.Node{"on every node": r.nodes, "on alpha": r.nodes[:1], "on gamma": {r.store}, "on delta": {r.client}}
	return booted.Read(r.t, filepath.Join(r.product.docs, name), places, append(names,
		"192.0.2.81", "10.9.0.81", "192.0.2.8", "10.9.0.100", "192.0.2.0/24", "10.9.0.0/24", "eth0", r.cluster.Interface())...)
}

// typeBlocks types the blocks of a guide from one up to another, which is not typed.
func (r *run) typeBlocks(p *booted.Page, from, to int) {
	r.note("type %s", filepath.Base(p.Name))
	for _, b := range p.Blocks[from:to] {
		if p.Type(r.t, b); r.t.Failed() && r.restore == nil {
			r.t.FailNow()
		}
	}
}

// hasAdd reports whether the guides of the version under test use "clinit add".
func (r *run) hasAdd() bool {
	return slices.ContainsFunc(r.page("web-server.md").Blocks, func(b guide.Block) bool { return strings.Contains(b.Text, "clinit add") })
}

// addWebServer sets up a server that writes files, as docs/web-server.md does with nginx.
func (r *run) addWebServer() {
	t, alpha := r.t, r.nodes[:1]
	r.note("add the web server")
	booted.Together(t, alpha, "mkdir /srv/data/www && touch /srv/data/counter")
	booted.Together(t, r.nodes, "ln -s "+clientProgram+" /usr/local/bin/web-server")
	if r.hasAdd() {
		booted.Together(t, alpha, "clinit add web --command '/usr/local/bin/web-server serve' --address 10.9.0.80 --check http://10.9.0.80/")
		return
	}
	booted.Together(t, r.nodes, `set -e
cat >>/etc/cltab <<'END'
web:disk:test:test:mountpoint -q /srv/data
web:server:run,:respawn:/usr/local/bin/web-server serve
:::cluster:web
:::boot:web=run
:::address:web=10.9.0.80/24@`+r.cluster.Interface()+`
:::check:web=http://10.9.0.80/
END
systemctl enable --now clinit`)
	booted.Together(t, alpha, "clinit --wait web run")
}

const counterUnit = `set -e
cat >/etc/systemd/system/counter.service <<'END'
[Unit]
After=o2cb.service
RequiresMountsFor=/srv/data
[Service]
ExecStart=` + clientProgram + ` count
Restart=always
RestartSec=5
[Install]
WantedBy=srv-data.mount
END
systemctl --no-reload enable counter`

const makeRecords = "dd if=/dev/zero of=/srv/data/home/records bs=1M count=4 && chmod 666 /srv/data/home/records"

func (r *run) addServices() {
	t, alpha := r.t, r.nodes[:1]
	booted.Together(t, r.nodes, counterUnit)
	r.addWebServer()
	if r.has(history.DB) {
		p := r.page("postgresql.md", "17", r.debian.postgreSQL)
		r.typeBlocks(p, 0, p.Index(t, "psql"))
	}
	if r.has(history.NFS) {
		r.addNFS()
	}
	if !r.hasAdd() {
		booted.Together(t, r.nodes, "systemctl daemon-reload && clinit")
	}
	if r.has(history.DB) {
		booted.Together(t, alpha, `set -e
			clinit --wait move db alpha
			runuser -u postgres -- psql -c "alter user postgres password 'outside'" -c 'create table ledger (number bigint)'`)
	}
	booted.Together(t, r.nodes, "systemctl start counter")
}

func (r *run) addNFS() {
	t, alpha := r.t, r.nodes[:1]
	nfs := r.page("hanfs.md")
	r.typeBlocks(nfs, 0, 1)
	if !r.hasAdd() {
		// The guides of earlier versions lack these commands.
		booted.Together(t, r.nodes, "clinit")
		booted.Together(t, alpha, "clinit --wait nfs run && clinit --wait move nfs alpha")
	}
	r.typeBlocks(nfs, 1, 2)
	booted.Together(t, alpha, "clinit --wait move nfs alpha && "+makeRecords)
}

// startClients forgets all earlier writes, and has the clients start with the number 1.
func (r *run) startClients() {
	r.earlier, r.unchecked = make(map[string][]string), make(map[string]int)
	if r.has(history.NFS) {
		r.typeBlocks(r.page("hanfs.md"), 2, 3)
		r.listen(r.client, "files")
	}
	if r.webhook {
		r.listen(r.client, "messages")
	}
	r.listen(r.client, "write")
	var err error
	if r.active, err = r.gather(); err != nil {
		r.t.Fatalf("the new cluster does not become healthy: %v\n%s", err, r.describe())
	}
}

// bootRestored starts all machines after restore.
func (r *run) bootRestored() {
	r.readers.Wait()
	r.events = nil
	r.cluster.Heal()
	r.client.Boot()
	if r.fence {
		r.startFenceDevice()
	}
	r.bootStore()
	r.powerOn(r.nodes...)
	if !r.wait(booted.Patience, func() bool { return r.owner(r.slowest()) != nil }) {
		r.t.Fatalf("the services do not start from the saved disks:\n%s", r.describe())
	}
	r.startClients()
}
