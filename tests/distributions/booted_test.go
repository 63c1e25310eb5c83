// SPDX-License-Identifier: Apache-2.0

package distributions

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/guide"
	"github.com/o2cb-go/o2cb/tests/holder"
	"github.com/o2cb-go/o2cb/tests/lab"
	"github.com/o2cb-go/o2cb/tests/rig"
)

func TestMain(m *testing.M) { lab.Main(m, holder.Roles()) }

// quieten makes a clean root boot without what a cluster node has no use for, and apt
// ask no questions.
const quieten = `cd /etc/systemd/system && ln -sf /lib/systemd/system/multi-user.target default.target
for unit in getty.target systemd-logind.service systemd-user-sessions.service dbus.socket dbus.service systemd-networkd.service \
	apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer e2scrub_all.timer fstrim.timer systemd-random-seed.service; do
	ln -sf /dev/null $unit
done
echo 'APT::Get::Assume-Yes "true"; APT::Install-Recommends "false";' >/etc/apt/apt.conf.d/99test
echo 'Binary::apt::APT::Keep-Downloaded-Packages "true";' >>/etc/apt/apt.conf.d/99test # for --reinstall
echo force-unsafe-io >/etc/dpkg/dpkg.cfg.d/test
: >/etc/fstab`

// inits are the programs that are process 1, and the shell scripts that wait until a boot
// is over, and that begin another one.
var inits = map[string]struct{ program, prepare, booted, reboot string }{
	"systemd": {
		program: "/lib/systemd/systemd",
		prepare: quieten,
		booted:  rig.SystemdBooted,
		reboot:  "systemctl reboot",
	},
	"sysvinit": {
		program: "/sbin/init",
		prepare: `grep -v getty /usr/share/sysvinit/inittab >/etc/inittab
			printf '#!/bin/sh\ntouch /run/booted\n' >/etc/rc.local && chmod +x /etc/rc.local
			echo 'APT::Get::Assume-Yes "true"; APT::Install-Recommends "false";' >/etc/apt/apt.conf.d/99test
			: >/etc/fstab`,
		booted: `mkdir -p /run/sendsigs.omit.d && echo $PPID >/run/sendsigs.omit.d/lab
			until [ -e /run/booted ]; do sleep 0.5; done`,
		reboot: "shutdown -r now",
	},
}

// boot starts a node with an init, and waits until that is through.
func boot(t *testing.T, n *lab.Node, name string) {
	t.Helper()
	began := time.Now()
	bootInit(t, n, name)
	n.MustShell(inits[name].booted)
	t.Logf("up after %v", time.Since(began).Round(time.Second))
}

// reboot has the init of a node start it again.
func reboot(t *testing.T, n *lab.Node, name string) {
	t.Helper()
	n.ExpectOff()
	n.Start(lab.Command{Args: []string{"sh", "-c", inits[name].reboot}})
	select {
	case <-n.Off():
	case <-time.After(patience):
		t.Fatalf("still on; its console: %s", n.Console())
	}
	boot(t, n, name)
}

// bootInit starts a node with an init.
func bootInit(t *testing.T, n *lab.Node, name string) {
	t.Helper()
	for {
		before := len(console(t, n))
		n.BootInit(inits[name].program)
		if name != "systemd" || !frozen(t, n, before) {
			return
		}
		n.PowerOff()
	}
}

// frozen reports whether systemd gave up before it started anything. That of Debian 13
// does so now and then under User Mode Linux: "Failed to fork off sandboxing environment
// for executing generators: Protocol error". before is how long the console was.
func frozen(t *testing.T, n *lab.Node, before int) bool {
	t.Helper()
	for {
		if r := n.Shell("test -S /run/systemd/private"); r.Status == 0 {
			return false
		}
		if strings.Contains(console(t, n)[before:], "Freezing execution") {
			t.Log("systemd froze; once more")
			return true
		}
		time.Sleep(time.Second)
	}
}

func console(t *testing.T, n *lab.Node) string {
	t.Helper()
	text, err := os.ReadFile(n.Console())
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// machines boots Debian's systemd on nodes that have our package and those of ocfs2-tools and NFS in
// apt's reach. prepare is a shell script that runs on each before.
func machines(t *testing.T, root string, count int, prepare string, options ...lab.Option) *lab.Cluster {
	t.Helper()
	began := time.Now()
	c := lab.Start(t, append([]lab.Option{lab.Nodes(count), lab.Userland(rootOf(t, root)), lab.Memory("512M"), lab.KeepRoot("1G"),
		lab.BootLimit(patience), lab.RunLimit(patience)}, options...)...)
	deb := ourDeb(t)
	for _, n := range c.Nodes() {
		n.Push(deb, "/root/"+filepath.Base(deb))
	}
	together(t, c.Nodes(), "set -e\nexport DEBIAN_FRONTEND=noninteractive\n"+inits["systemd"].prepare+"\n"+prepare+"\nsync")
	for _, n := range c.Nodes() {
		n.PowerOff()
		bootInit(t, n, "systemd")
	}
	together(t, c.Nodes(), inits["systemd"].booted)
	t.Logf("%d machines with %s are up after %v", count, root, time.Since(began).Round(time.Second))
	return c
}

// together runs a script on nodes side by side.
func together(t *testing.T, nodes []*lab.Node, script string) {
	t.Helper()
	runs := make([]*lab.Process, len(nodes))
	for i, n := range nodes {
		// timeout(1) ends before the lab does, which could not say what went on.
		runs[i] = n.Start(lab.Command{Args: []string{"timeout", fmt.Sprint((patience - time.Minute).Seconds()), "bash", "-c", script}, Limit: patience})
	}
	for i, p := range runs {
		if r := p.Wait(); r.Status != 0 {
			t.Fatalf("%s: %s: status %d: %s%s\n%s", nodes[i].Name(), script, r.Status, r.Stdout, r.Stderr,
				nodes[i].Shell("ps axf; systemctl list-jobs; systemctl --failed; journalctl --no-pager -b -n 60; dmesg | tail -n 20").Stdout)
		}
	}
}

// await waits until a script ends with 0.
func await(t *testing.T, n *lab.Node, script string) {
	t.Helper()
	rig.Await(t, n, "what the test waits for", script, "clstat --why; systemctl --failed; journalctl --no-pager -b -n 60; dmesg | tail -n 20")
}

// page is a guide of docs/ that is typed on machines.
type page struct {
	name   string
	blocks []guide.Block
	names  *strings.Replacer      // what the page calls them, to what they are called here
	places map[string][]*lab.Node // by the words of guide.Block.Where
}

// read reads a page.
func read(t *testing.T, name string, places map[string][]*lab.Node, names ...string) *page {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(repository, name))
	if err != nil {
		t.Fatal(err)
	}
	blocks, err := guide.Blocks(string(text))
	if err != nil || len(blocks) == 0 {
		t.Fatalf("%s: %d blocks, %v", name, len(blocks), err)
	}
	return &page{name, blocks, strings.NewReplacer(names...), places}
}

// typed types a block on all its machines at once, as a person has it in a root's shell. Every command has to end with 0.
func (p *page) typed(t *testing.T, b guide.Block) {
	t.Helper()
	t.Logf("%s:%d, %s", p.name, b.Line, b.Where)
	const failed = `trap 'echo "$BASH_COMMAND: status $?" >>/root/failed' ERR` + "\n"
	together(t, p.places[b.Where], "export DEBIAN_FRONTEND=noninteractive; cd /root; : >failed\n"+
		"bash -c "+quote(failed+p.names.Replace(b.Text))+" >typed 2>&1 </dev/null || { cat typed; exit 1; }")
	for _, n := range p.places[b.Where] {
		if r := n.MustRun("cat", "/root/failed"); r.Stdout != "" {
			t.Errorf("%s:%d: on %s failed: %s%s", p.name, b.Line, n.Name(), r.Stdout, n.MustRun("cat", "/root/typed").Stdout)
		}
	}
}
