// SPDX-License-Identifier: Apache-2.0

package boot

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// systemd is Debian's own init.
var systemd = initSystem{
	name:     "systemd",
	program:  []string{"/lib/systemd/systemd"},
	install:  func(*testing.T, *lab.Node) {},
	booted:   rig.SystemdBooted,
	check:    checkUnits,
	disable:  "systemctl disable ",
	noGroups: "systemctl --root=/ disable clinit",
	again:    changePackage,
	explain: `systemctl --failed; systemctl status --no-pager 'o2cb-*' srv.mount remote-fs-pre.target
		journalctl --no-pager -b`,
	reboot: []string{"systemctl", "reboot"},
	off:    []string{"systemctl", "poweroff"},
}

// units are those of the table in init/systemd/README.md.
var units = []string{"o2cb-cluster.service", "o2cb-volumes.service", "o2hbmonitor.service", fenceUnit}

// checkActive sees to it that all units are up.
func checkActive(t *testing.T, n *lab.Node) {
	t.Helper()
	for _, unit := range []string{"o2cb.service", "o2hbmonitor.service", "ocfs2.service", "srv.mount", "o2cb-cluster-stop.service", fenceUnit} {
		if r := n.Run("systemctl", "is-active", unit); r.Stdout != "active\n" {
			t.Errorf("%s is %q: %s", unit, strings.TrimSpace(r.Stdout), n.Run("systemctl", "status", unit).Stdout)
		}
	}
}

// checkUnits looks at where the units come from, what they could not do, and at how
// they are written.
func checkUnits(t *testing.T, n *lab.Node) {
	checkActive(t, n)
	r := n.MustRun("systemctl", "show", "--property=FragmentPath", "--value", "o2cb.service")
	if !strings.HasSuffix(r.Stdout, "/lib/systemd/system/o2cb-cluster.service\n") {
		t.Errorf("o2cb.service comes from %q, not from the package: the init script has won", r.Stdout)
	}
	r = n.MustRun("systemctl", "show", "--property=FragmentPath", "--value", "srv.mount")
	if r.Stdout != "/run/systemd/generator/srv.mount\n" {
		t.Errorf("srv.mount comes from %q: systemd has not mounted what fstab lists", r.Stdout)
	}
	// A disk that comes late is mounted after the cluster's start, and unmounted before its stop.
	r = n.MustShell(`cp /etc/fstab /etc/fstab.old
		printf '%s\n' '/dev/late /srv/it\040is\040late ocfs2 _netdev,noauto,x-systemd.wanted-by=dev-late.device 0 0' >>/etc/fstab
		systemctl daemon-reload && systemctl show --property=After --value 'srv-it\x20is\x20late.mount'
		mv /etc/fstab.old /etc/fstab`) // the next daemon-reload is below
	if !strings.Contains(r.Stdout, "o2cb-cluster.service") {
		t.Errorf("the mount of a late disk waits only for %s", r.Stdout)
	}
	// A missing capability or system call of a unit says so, of whatever the kernel refused.
	r = n.MustRun("journalctl", "--no-pager", "-b", "-u", "o2cb", "-u", "ocfs2", "-u", "o2hbmonitor", "-u", "srv.mount", "-u", fenceUnit)
	if strings.Contains(r.Stdout, "not permitted") {
		t.Errorf("a unit lacks a right:\n%s", r.Stdout)
	}
	// The kernel's log says why the other nodes refuse this one, and Debian's kernels guard it.
	if r := n.Shell(`sysctl -qw kernel.dmesg_restrict=1
		{
			printf '[Service]\nType=oneshot\nExecStart=/usr/bin/head -n 1 /dev/kmsg\n'
			systemctl show --property=CapabilityBoundingSet o2cb-cluster.service
		} >/run/systemd/system/reader.service
		systemctl daemon-reload && systemctl start reader`); r.Status != 0 {
		t.Errorf("the unit of the cluster may not read the kernel's log: %s", r.Stderr)
	}
	r = n.MustShell("for way in journal stdout; do journalctl -b -o cat _SYSTEMD_UNIT=o2hbmonitor.service _TRANSPORT=$way | sort -u | wc -l; done")
	if by := strings.Fields(r.Stdout); by[0] == "0" || by[1] != "0" {
		t.Errorf("the journal has %s lines that the monitor wrote itself and %s from its output: want some, and none a second time", by[0], by[1])
	}
	if r := n.Run("systemd-analyze", append([]string{"verify"}, units...)...); r.Status != 0 || r.Stderr+r.Stdout != "" {
		t.Errorf("systemd-analyze verify ends with %d: %s%s", r.Status, r.Stdout, r.Stderr)
	}
	// The module forgets it with each boot, and comes with the name of the C program.
	if r := n.MustRun("cat", "/proc/sys/fs/ocfs2/nm/hb_ctl_path"); r.Stdout != "/usr/sbin/ocfs2_hb_ctl\n" {
		t.Errorf("at an unmount the kernel runs %q", r.Stdout)
	}
	checkExposure(t, n)
	checkFenceUnit(t, n)
	t.Run("whatever systemd believes", func(t *testing.T) { checkBelief(t, n) })
	t.Run("control device", func(t *testing.T) {
		// Without Debian's rule, which says the same.
		r := n.MustShell(`rm -f /lib/udev/rules.d/51-ocfs2.rules && udevadm control --reload
			modprobe ocfs2_stack_user && udevadm settle
			stat -c %a /dev/ocfs2_control && readlink -f /dev/misc/ocfs2_control
			modprobe -r ocfs2_stack_user`)
		if want := "660\n/dev/ocfs2_control\n"; r.Stdout != want {
			t.Errorf("got %q, want %q", r.Stdout, want)
		}
	})
}

// changePackage upgrades our package under a running systemd. Nothing of the cluster is stopped, the group
// stays as it is, and in the end the units are up. make soak also removes the package and installs it again.
func changePackage(t *testing.T, n *lab.Node) {
	running := "grep " + mountAt + " /proc/self/mountinfo; ls -id /sys/kernel/config/cluster/" + rig.Name
	before := n.MustShell(running).Stdout
	group := n.MustRun("pgrep", "-fx", server).Stdout
	restartsFence(t, n, func() { install(t, n, rig.Deb(t)) })
	if now := n.MustRun("pgrep", "-fx", server).Stdout; now != group {
		t.Errorf("after an upgrade the server is process %q, not %q", now, group)
	}
	if rig.Soaking() {
		dpkg(n, "--remove", "o2cb")
		install(t, n, rig.Deb(t))
		n.MustRun("systemctl", "start", "clinit")
	}
	if after := n.MustShell(running).Stdout; after != before {
		t.Errorf("the package has changed\n%s\nto\n%s", before, after)
	}
	checkActive(t, n)
}

// checkExposure compares what init/systemd/README.md says of each unit's exposure with what
// systemd says.
func checkExposure(t *testing.T, n *lab.Node) {
	text, err := os.ReadFile(repo.Path("init/systemd/README.md"))
	if err != nil {
		t.Fatal(err)
	}
	r := n.MustRun("systemd-analyze", append([]string{"security", "--no-pager"}, units...)...)
	for _, unit := range units {
		told := regexp.MustCompile("`" + regexp.QuoteMeta(unit) + "`[^|]* \\| ([0-9.]+)").FindSubmatch(text)
		is := regexp.MustCompile("level for " + regexp.QuoteMeta(unit) + ": ([0-9.]+)").FindStringSubmatch(r.Stdout)
		if told == nil || is == nil || string(told[1]) != is[1] {
			t.Errorf("exposure of %s: init/systemd/README.md says %q, systemd %q", unit, told, is)
		}
	}
}

// checkBelief sees to it that start starts and stop stops, also when a unit is in another
// state than what it stands for, and that a refused stop names the users, leaves the
// monitor alone and can be tried again.
func checkBelief(t *testing.T, n *lab.Node) {
	online := func(want string) {
		t.Helper()
		if r := n.Run("o2cb_ctl", "service", "online-status"); r.Stdout != want+"\n" {
			t.Errorf("the cluster is %q, want %s\n%s", r.Stdout, want, n.Run("journalctl", "--no-pager", "-b", "-u", "o2cb-*").Stdout)
		}
	}
	n.MustRun("systemctl", "stop", "o2cb.service") // the volume is mounted
	online("online")
	if r := n.Run("systemctl", "status", "--no-pager", "--full", "o2cb.service"); r.Status != 3 || !strings.Contains(r.Stdout, mountAt) {
		t.Errorf("status of the unit, whose stop was refused, ends with %d and does not name %s:\n%s", r.Status, mountAt, r.Stdout)
	}
	if r := n.Run("systemctl", "is-active", "o2hbmonitor.service"); r.Stdout != "active\n" {
		t.Errorf("after a refused stop the monitor is %q", r.Stdout)
	}
	n.MustRun("umount", mountAt)
	n.MustRun("systemctl", "stop", "o2cb.service") // whose unit is failed
	online("offline")
	fenceEnds(t, n)
	if r := n.Run("systemctl", "is-failed", fenceUnit); r.Status == 0 {
		t.Errorf("%s has failed when the cluster went offline", fenceUnit)
	}
	n.MustRun("o2cb_ctl", "online", rig.Name)
	fenceProcess(t, n)
	n.MustRun("systemctl", "stop", "o2cb.service")
	online("offline")
	n.MustRun("systemctl", "start", "o2cb.service")
	online("online")
	made := func() string { return n.MustRun("ls", "-id", "/sys/kernel/config/cluster/"+rig.Name).Stdout }
	before := made()
	n.MustRun("/etc/init.d/o2cb", "try-restart")
	if made() == before {
		t.Error("try-restart of a cluster that is online did not restart it")
	}
	n.MustRun("o2cb_ctl", "offline", rig.Name)
	n.MustRun("/etc/init.d/o2cb", "condrestart") // of one that is not
	online("offline")
	n.MustRun("systemctl", "start", "o2cb.service")
	online("online")
	n.MustRun("systemctl", "start", "ocfs2.service") // active all the while
	n.MustRun("mountpoint", mountAt)
	n.MustRun("systemctl", "start", "o2hbmonitor.service")
	checkActive(t, n)
}
