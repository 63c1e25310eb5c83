// SPDX-License-Identifier: Apache-2.0

package booted

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// quieten makes a clean root boot without what a cluster node has no use for, and apt
// ask no questions.
const quieten = `cd /etc/systemd/system && ln -sf /lib/systemd/system/multi-user.target default.target
for unit in getty.target systemd-logind.service systemd-user-sessions.service dbus.socket dbus.service systemd-networkd.service \
	apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer e2scrub_all.timer fstrim.timer systemd-random-seed.service; do
	ln -sf /dev/null $unit
done
mkdir -p systemd-udev-trigger.service.d
printf '[Service]\nExecStart=\nExecStart=-udevadm trigger --type=all --action=add --prioritized-subsystem=module,block,net --subsystem-nomatch=tty\n' >systemd-udev-trigger.service.d/no-terminals.conf
echo 'APT::Get::Assume-Yes "true"; APT::Install-Recommends "false";' >/etc/apt/apt.conf.d/99test
echo 'Binary::apt::APT::Keep-Downloaded-Packages "true";' >>/etc/apt/apt.conf.d/99test # for --reinstall
echo force-unsafe-io >/etc/dpkg/dpkg.cfg.d/test
: >/etc/fstab`

// Inits are the programs that are process 1, and the shell scripts that wait until a boot
// is over, and that begin another one.
var Inits = map[string]struct{ Program, Prepare, Booted, Reboot string }{
	"systemd": {
		Program: "/lib/systemd/systemd",
		Prepare: quieten,
		Booted:  rig.SystemdBooted,
		Reboot:  "systemctl reboot",
	},
	"sysvinit": {
		Program: "/sbin/init",
		Prepare: `grep -v getty /usr/share/sysvinit/inittab >/etc/inittab
			printf '#!/bin/sh\ntouch /run/booted\n' >/etc/rc.local && chmod +x /etc/rc.local
			echo 'APT::Get::Assume-Yes "true"; APT::Install-Recommends "false";' >/etc/apt/apt.conf.d/99test
			: >/etc/fstab`,
		Booted: `mkdir -p /run/sendsigs.omit.d && echo $PPID >/run/sendsigs.omit.d/lab
			until [ -e /run/booted ]; do sleep 0.5; done`,
		Reboot: "shutdown -r now",
	},
}

// Boot starts a node with an init, and waits until that is through.
func Boot(t *testing.T, n *lab.Node, name string) {
	t.Helper()
	began := time.Now()
	PowerOn(t, n, name)
	n.MustShell(Inits[name].Booted)
	t.Logf("up after %v", time.Since(began).Round(time.Second))
}

// Reboot has the init of a node start it again.
func Reboot(t *testing.T, n *lab.Node, name string) {
	t.Helper()
	ShutDown(t, n, name)
	Boot(t, n, name)
}

// ShutDown is the first half of Reboot: it returns when the node is off.
func ShutDown(t *testing.T, n *lab.Node, name string) {
	t.Helper()
	rig.ShutDown(t, n, Patience, "sh", "-c", Inits[name].Reboot)
}

// PowerOn starts a node with an init.
func PowerOn(t *testing.T, n *lab.Node, name string) {
	t.Helper()
	for {
		before := len(rig.Console(t, n))
		n.BootInit(Inits[name].Program)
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
		if strings.Contains(rig.Console(t, n)[before:], "Freezing execution") {
			t.Log("systemd froze; once more")
			return true
		}
		time.Sleep(time.Second)
	}
}

// Machines boots Debian's systemd on nodes that have our package and those of ocfs2-tools and NFS in
// apt's reach. prepare is a shell script that runs on each before.
func Machines(t *testing.T, root string, count int, prepare string, options ...lab.Option) *lab.Cluster {
	t.Helper()
	began := time.Now()
	c := lab.Start(t, append([]lab.Option{lab.Nodes(count), lab.Userland(Root(t, root)), lab.Memory("512M"), lab.KeepRoot("1G"),
		lab.BootLimit(Patience), lab.RunLimit(Patience)}, options...)...)
	deb := rig.Deb(t)
	for _, n := range c.Nodes() {
		n.Push(deb, "/root/"+filepath.Base(deb))
	}
	Together(t, c.Nodes(), "set -e\nexport DEBIAN_FRONTEND=noninteractive\n"+Inits["systemd"].Prepare+"\n"+prepare+"\nsync")
	for _, n := range c.Nodes() {
		n.PowerOff()
		PowerOn(t, n, "systemd")
	}
	Together(t, c.Nodes(), Inits["systemd"].Booted)
	t.Logf("%d machines with %s are up after %v", count, root, time.Since(began).Round(time.Second))
	return c
}

// Together runs a script on nodes side by side.
func Together(t *testing.T, nodes []*lab.Node, script string) {
	t.Helper()
	runs := make([]*lab.Process, len(nodes))
	for i, n := range nodes {
		// timeout(1) ends before the lab does, which could not say what went on.
		runs[i] = n.Start(lab.Command{Args: []string{"timeout", fmt.Sprint((Patience - time.Minute).Seconds()), "bash", "-c", script}, Limit: Patience})
	}
	for i, p := range runs {
		if r := p.Wait(); r.Status != 0 {
			t.Fatalf("%s: %s: status %d: %s%s\n%s", nodes[i].Name(), script, r.Status, r.Stdout, r.Stderr,
				nodes[i].Shell("ps axf; systemctl list-jobs; systemctl --failed; journalctl --no-pager -b -n 60; dmesg | tail -n 20").Stdout)
		}
	}
}

// Await waits until a script ends with 0.
func Await(t *testing.T, n *lab.Node, script string) {
	t.Helper()
	rig.Await(t, n, "what the test waits for", script, "clstat --why; systemctl --failed; journalctl --no-pager -b -n 60; dmesg | tail -n 20")
}
