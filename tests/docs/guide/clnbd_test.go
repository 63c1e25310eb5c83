// SPDX-License-Identifier: Apache-2.0

package guide_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/docs/guide"
	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const restartServers = "clnbd stop server\nclnbd start server"

// An nbdOperator types procedures on nodes whose disks come from clnbd.
type nbdOperator struct {
	operator
	server []*lab.Node // one machine
	page   *booted.Page
}

// TestProceduresOnNetworkDisk types the procedures of docs/operate.md on disks of clnbd. A client checks its disk only when
// it reconnects, so the servers restart after each procedure.
func TestProceduresOnNetworkDisk(t *testing.T) {
	rig.Soak(t)
	if os.Getuid() != 0 {
		t.Skip("a clean Debian needs root")
	}
	o := newNBDOperator(t)
	o.follow("change a timeout", o.raiseThreshold)
	o.follow("change the configuration", func() {
		o.typeOn(o.both[:1], "clinit add job --command 'sleep infinity' --yes\necho :::prefer:job=alpha >>/etc/cltab\nclbuild --yes")
		o.block("o2cb_ctl check")
	})
	o.follow("make the disk larger", o.enlarge)
	o.follow("save and restore", o.restore) // it reboots beta, which would lose a changed address
	o.follow("change an address", o.renumber)
	o.follow("add a volume", o.addVolume)
	o.follow("upgrade and reboot", o.patch)
	o.follow("replace the disk", o.replaceDisk)
	o.follow("remove and add a node", func() {
		o.typeOn(o.both[:1], "o2cb_ctl node remove beta --yes\no2cb_ctl node add beta --yes")
	})
}

// newNBDOperator types docs/clnbd.md.
func newNBDOperator(t *testing.T) *nbdOperator {
	c := booted.Machines(t, "bookworm-systemd-installed", 3, prepareMachine, lab.Names("alpha", "beta", "gamma"))
	nodes, server := c.Nodes()[:2], c.Nodes()[2:]
	booted.Trust(t, nodes)
	places := map[string][]*lab.Node{"on alpha": nodes[:1], "on every node": nodes[:2], "on gamma": server}
	setup := booted.Read(t, "docs/clnbd.md", places, "192.0.2.1", nodes[0].Addr(), "192.0.2.2", nodes[1].Addr(), "192.0.2.9", server[0].Addr())
	for _, b := range setup.Blocks {
		setup.Type(t, b)
	}
	o := &nbdOperator{
		operator: operator{t, nodes[0], nodes[1], nodes[:2], strings.NewReplacer("/dev/sdd1", "/dev/nbd1")},
		server:   server,
		page:     booted.Read(t, "docs/operate.md", places, "-S /dev/sdc1", "-S /dev/nbd0", "/dev/sdc1", "/dev/nbd2"),
	}
	o.typeOn(o.both[:1], "echo hello >/srv/data/greeting")
	return o
}

// follow runs a procedure, and forces a reconnect. Both nodes must then write to all volumes, and be healthy.
func (o *nbdOperator) follow(name string, procedure func()) {
	began := time.Now()
	procedure()
	o.typeOn(o.server, restartServers)
	o.typeOn(o.both, `grep hello /srv/data/greeting
		for dir in $(awk '!/^#/ && $3 == "ocfs2" { print $2 }' /etc/fstab); do
			mountpoint $dir
			dd if=/etc/fstab of=$dir/$(hostname) conv=fsync status=none
		done`)
	// The report of o2cb-fence can show the restart a moment after the disk has returned.
	o.typeOn(o.both, `until clnbd status && o2cb_ctl status --check; do [ $SECONDS -lt 60 ] || exit 1; sleep 2; done`)
	o.Logf("done after %v: %s", time.Since(began).Round(time.Second), name)
}

// block types the first block of docs/operate.md that contains a text.
func (o *nbdOperator) block(text string) { o.page.Type(o.T, o.page.Blocks[o.page.Index(o.T, text)]) }

func (o *nbdOperator) enlarge() {
	lines, err := guide.Section("docs/clnbd.md", "Make the disk larger")
	if err != nil || len(lines) != 2 {
		o.Fatalf("got %q and %v, want two commands", lines, err)
	}
	for _, n := range o.both {
		booted.Await(o.T, n, "clnbd status | grep ocfs2")
	}
	o.follow("enlarge the image", func() { o.typeOn(o.server, lines[0]) })
	for i, n := range o.both {
		o.follow("attach it again on "+n.Name(), func() { o.typeOn(o.both[i:i+1], "clhalt\n"+lines[1]+"\nclform") })
	}
	o.block("tunefs.ocfs2 -S")
	o.typeOn(o.both, "test $(df -m --output=size /srv/data | tail -n 1) -gt 290")
}

// addDisk serves a new image, and attaches it on both nodes. beta has its new address.
func (o *nbdOperator) addDisk(name string, index int) {
	port := 10809 + index
	o.typeOn(o.server, fmt.Sprintf("umask 077; truncate -s 200M /srv/%s.img\necho server %[1]s %d /srv/%[1]s.img --allow %[3]s,%s >>/etc/clnbd.conf\nclnbd start server %[1]s",
		name, port, o.alpha.Addr(), newAddress))
	o.typeOn(o.both, fmt.Sprintf("echo client %s /dev/nbd%d %s %d >>/etc/clnbd.conf\nclnbd attach %[1]s", name, index, o.server[0].Addr(), port))
}

func (o *nbdOperator) addVolume() {
	o.addDisk("archive", 1)
	o.typeOn(o.both[:1], o.section("Add a volume", 6)[0]+" --erase /dev/sdd1")
}

func (o *nbdOperator) raiseThreshold() {
	o.typeOn(o.both, "service ocfs2 stop\nservice o2cb stop\n"+isOffline)
	o.typeOn(o.both, o.section("Change a timeout", 1)[0])
	o.typeOn(o.both, strings.Join(o.section("Start again", 2), "\n"))
}

func (o *nbdOperator) replaceDisk() {
	o.addDisk("new", 2)
	o.typeOn(o.both[:1], "clinit --wait stop job")
	o.typeOn(o.both, "systemctl disable --now clinit; rm /etc/cltab")
	o.block("-L data2")
	o.block("umount --all-targets")
	o.typeOn(o.both, `findmnt /srv/data | grep /dev/nbd2
		sed -i s/dev-nbd0/dev-nbd2/ /etc/fstab; systemctl daemon-reload
		if o2cb_ctl heartbeat status | grep nbd0; then exit 1; fi
		clnbd detach data; sed -i '/^client data /d' /etc/clnbd.conf; clnbd start`)
}

func (o *nbdOperator) patch() {
	o.typeOn(o.both[:1], "apt-get -qq install --reinstall /root/o2cb_*.deb >/dev/null")
	booted.Await(o.T, o.alpha, "clinit drain --safe")
	booted.Reboot(o.T, o.alpha, "systemd")
	booted.Await(o.T, o.alpha, "clinit -v")
	o.typeOn(o.both[:1], "clinit undrain --back")
}

func (o *nbdOperator) renumber() {
	lines := o.addressCommands()
	o.typeOn(o.both[1:], "clhalt\nclnbd detach data\nip address del "+o.beta.Addr()+"/24 dev vec0; ip address add "+newAddress+"/24 dev vec0")
	o.typeOn(o.server, "sed -i 's/,"+o.beta.Addr()+"$/,"+newAddress+"/' /etc/clnbd.conf\n"+restartServers)
	o.typeOn(o.both, `sed 's/^`+o.beta.Addr()+`\b/`+newAddress+`/' /etc/hosts >/tmp/hosts; cat /tmp/hosts >/etc/hosts`+"\n"+lines[0])
	o.typeOn(o.both[:1], lines[1])
	o.typeOn(o.both[1:], "clnbd attach data\nclform")
}

// restore removes the package and the configuration from beta, and restores them from the archive.
func (o *nbdOperator) restore() {
	lines := o.section("Save and restore the configuration", 9)
	o.typeOn(o.both[1:], strings.Join(lines[:5], "\n"))
	o.typeOn(o.both[1:], `clhalt; clnbd stop
		apt-get -qq purge o2cb >/dev/null
		rm -rf /etc/ocfs2/* /etc/sysconfig/o2cb /etc/clnbd.* /var/lib/clnbd
		sed -i /ocfs2/d /etc/fstab
		apt-get -qq install /root/o2cb_*.deb >/dev/null
		`+strings.Join(lines[5:8], "\n"))
	booted.Reboot(o.T, o.beta, "systemd")
	booted.Await(o.T, o.beta, "mountpoint /srv/data")
}
