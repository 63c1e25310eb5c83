// SPDX-License-Identifier: Apache-2.0

package distributions

import (
	"context"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// spoil runs a script with this machine's own root below a layer that is thrown away:
// spoil FOLDER COMMAND….
const spoil = `set -e
mount --make-rprivate /
mount -t tmpfs none "$0"
mkdir "$0/upper" "$0/work" "$0/root"
mount -t overlay overlay -o "lowerdir=/,upperdir=$0/upper,workdir=$0/work" "$0/root"
mount --bind /dev "$0/root/dev"
mount -t proc proc "$0/root/proc"
mount -t tmpfs none "$0/root/run"
exec chroot "$0/root" "$@"`

// TestRPM installs our rpm beside an ocfs2-tools with the file list of a distribution's,
// in either order, upgrades and removes each, and compares with the table in testdata.
func TestRPM(t *testing.T) {
	rpm := rig.RPM(t)
	vendors := []string{"fedora"}
	if rig.Soaking() {
		vendors = append(vendors, "suse", "oracle")
	}
	for _, vendor := range vendors {
		t.Run(vendor, func(t *testing.T) { compare(t, "rpm-"+vendor+".txt", spoiling(t, "rpm.sh", vendor, rpm)) })
	}
}

// TestRPMUpgrade: on a booted machine, an upgrade from the last release restarts the daemons
// and leaves the cluster and the volumes alone.
func TestRPMUpgrade(t *testing.T) {
	released := rig.BuildRelease(t, rig.LastRelease(t)).Package(t, ".rpm")
	n := lab.Start(t, lab.Nodes(1), lab.Memory("512M"), lab.KeepRoot("512M"), lab.BootLimit(booted.Patience), lab.RunLimit(booted.Patience)).Node(0)
	rig.Alone(n)
	n.Push(released, "/opt/o2cb.rpm")
	// This machine is a Debian, so rpm knows none of its packages.
	const install = "rpm --dbpath /opt/rpm --nodeps --upgrade --force /opt/o2cb.rpm"
	n.MustShell(`set -e
		rm -f /etc/init.d/* /etc/default/o2cb /etc/ocfs2/cluster.conf
		` + install + `
		mkdir -p /etc/ocfs2
		o2cb add-cluster web
		o2cb add-node --ip ` + n.Addr() + ` web ` + n.Name() + `
		o2cb_ctl configure --no-start --enabled=true --cluster web
		touch /etc/cltab /etc/clnbd.conf
		sync`)
	n.PowerOff()
	booted.Boot(t, n, "systemd")
	restarts := map[string]bool{"o2hbmonitor": true, "clinit": true, "clnbd": true, "o2cb-fence": true, "o2cb-cluster": false, "o2cb-volumes": false}
	invocation := func(unit string) string {
		t.Helper()
		booted.Await(t, n, "systemctl is-active "+unit)
		return n.MustRun("systemctl", "show", "--property=InvocationID", "--value", unit).Stdout
	}
	n.MustShell("systemctl start o2cb-cluster o2cb-volumes && systemctl start o2hbmonitor clinit clnbd")
	before := map[string]string{}
	for unit := range restarts {
		before[unit] = invocation(unit)
	}
	n.Push(rig.RPM(t), "/opt/o2cb.rpm")
	n.MustShell(install)
	for unit, want := range restarts {
		if got := invocation(unit) != before[unit]; got != want {
			t.Errorf("%s: restarted is %t, want %t", unit, got, want)
		}
	}
	checkOldSystemd(t, n)
}

// checkOldSystemd removes two keys that systemd 239 ignores, so that the daemons always get SIGTERM. A group and a
// server must survive a restart and a slow start, and must still end at a stop.
func checkOldSystemd(t *testing.T, n *lab.Node) {
	n.MustShell(`set -e
		systemctl stop clinit clinit-end clnbd
		for unit in clinit.service clnbd.service; do
			grep -v -e ^RestartKillSignal= -e ^TimeoutStartFailureMode= /usr/lib/systemd/system/$unit >/etc/systemd/system/$unit
		done
		printf '%s\n' 'keep:a:run,:respawn:exec sleep 77777' :::boot:keep=run >/etc/cltab
		truncate -s 1M /opt/data.img
		chmod 600 /opt/data.img
		echo 'server data 10809 /opt/data.img --allow 127.0.0.1' >/etc/clnbd.conf
		systemctl daemon-reload
		systemctl start clinit clnbd`)
	const group, server = "pgrep -xf 'sleep 77777'", "ss -Hltnp 'sport = 10809' | grep -o 'pid=[0-9]*' | grep -m1 ."
	processes := func() string {
		booted.Await(t, n, group+" && "+server)
		return n.MustShell(group + " && " + server).Stdout
	}
	survive := func(what, script string) {
		before := processes()
		n.MustShell(script)
		if after := processes(); after != before {
			t.Errorf("%s has replaced the processes %q with %q", what, before, after)
		}
	}
	survive("the restart of an upgrade", "systemctl try-restart clinit clnbd")
	survive("a slow start", `set -e
		cd /etc/systemd/system
		# systemd never learns that the daemons are ready.
		sed -i.saved 's|^TimeoutStopSec=.*|&\nTimeoutStartSec=3\nEnvironment=NOTIFY_SOCKET=/nowhere\nRestart=no|' clinit.service clnbd.service
		systemctl daemon-reload
		if systemctl restart clinit clnbd; then exit 1; fi
		for unit in clinit.service clnbd.service; do mv $unit.saved $unit; done
		systemctl daemon-reload
		systemctl start clinit clnbd`)
	n.MustShell("systemctl stop clinit clnbd")
	booted.Await(t, n, "! "+group+" && ! "+server)
}

// TestFstab: the init script asks mount(8) for what it and systemd would mount.
func TestFstab(t *testing.T) {
	script := repo.Path("init/sysv/ocfs2")
	compare(t, "fstab.txt", spoiling(t, "fstab.sh", script, repo.Path("bin/o2cb_ctl")))
}

// spoiling runs a script of testdata that may spoil the system, and returns what it prints.
func spoiling(t *testing.T, name string, args ...string) string {
	t.Helper()
	script, err := filepath.Abs(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), booted.Patience)
	defer cancel()
	out, err := exec.CommandContext(ctx, "unshare", append([]string{"--mount", "sh", "-c", spoil, t.TempDir(), "bash", script}, args...)...).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return string(out)
}
