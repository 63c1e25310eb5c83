// SPDX-License-Identifier: Apache-2.0

package boot

import (
	"fmt"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// earlyUnit starts the cluster during the boot, and stops it in the shutdown. The cluster's unit waits for it.
const earlyUnit = `[Unit]
Before=o2cb-cluster.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/etc/init.d/o2cb start
ExecStop=/etc/init.d/o2cb stop
TimeoutSec=infinity
`

// TestWaysAgree starts and stops the cluster through the init script, service, systemctl and o2cb_ctl. After each
// command, all of them report the same state.
func TestWaysAgree(t *testing.T) {
	c := lab.Start(t, lab.Nodes(1), lab.Disk("data", "64M"), lab.KeepRoot("256M"), lab.BootLimit(patience), lab.RunLimit(patience))
	n := c.Node(0)
	rig.Configure(c)
	prepare(t, n)
	install(t, n, rig.Deb(t))
	n.WriteFile("/etc/systemd/system/early.service", []byte(earlyUnit), 0o644)
	// systemd-run --wait needs D-Bus, whose user is missing if its package is only unpacked.
	n.MustShell(`grep -q ^messagebus: /etc/passwd || echo messagebus:x:65529:65534::/:/usr/sbin/nologin >>/etc/passwd
		grep -q ^messagebus: /etc/group || echo messagebus:x:65529: >>/etc/group`)
	n.MustShell("systemctl --root=/ add-wants multi-user.target early.service && sync")
	n.PowerOff()
	bootUp(t, systemd, n)

	t.Run("next boot", func(t *testing.T) { testNextBoot(t, n) })
	t.Run("from other units", func(t *testing.T) { testFromUnits(t, n) })
	t.Run("monitor", func(t *testing.T) { testMonitorOfScript(t, n) })
	t.Run("global heartbeat without a region", func(t *testing.T) { testStopWithoutRegion(t, n) })
	t.Run("verbs", func(t *testing.T) { testVerbs(t, n) })
	t.Run("only the state changes", func(t *testing.T) { testOnlyState(t, n) })
	t.Run("volumes", func(t *testing.T) { testVolumeVerbs(t, n, c.Disk(0)) })
	t.Run("mistyped cluster", func(t *testing.T) {
		const fix = "o2cb_ctl configure --cluster " + rig.Name
		says(t, n, "/etc/init.d/o2cb configure --cluster wbe", 0, fix)
		clusterIs(t, n, fix, allOnline)
	})
	t.Run("ignored settings", func(t *testing.T) { testIgnoredSettings(t, n) })
	n.MustRun("systemctl", "start", "early")
	goOff(t, n, systemd.off)
}

// The exit statuses of the commands in clusterIs.
const allOnline, allOffline = "0 0 0 0 ", "3 3 3 3 "

// clusterIs runs a script, and then asks for the state in each way.
func clusterIs(t *testing.T, n *lab.Node, script, want string) {
	t.Helper()
	r := n.Shell(script)
	if r.Status != 0 {
		t.Fatalf("%s: status %d\n%s%s", script, r.Status, r.Stdout, r.Stderr)
	}
	const ways = `'/etc/init.d/o2cb status' 'service o2cb status' 'systemctl is-active o2cb' 'o2cb_ctl status'`
	if got := n.MustShell("for way in " + ways + `; do $way >/dev/null; printf '%s ' $?; done`).Stdout; got != want {
		t.Errorf("after %s, %s end with %q, want %q\n%s%s%s", script, ways, got, want, r.Stdout, r.Stderr, n.Shell("journalctl -n 20 -u 'o2cb*'").Stdout)
	}
}

// testNextBoot: status notices that systemd would not start the cluster, and its fixes work.
func testNextBoot(t *testing.T, n *lab.Node) {
	const problem, earlyLink = "next boot", "/etc/systemd/system/multi-user.target.wants/early.service"
	rig.AwaitRepair(t, n, problem)
	n.MustShell("systemctl --no-reload disable o2cb")
	rig.AwaitRepair(t, n, problem) // early.service still starts it
	n.MustRun("rm", earlyLink)
	rig.TypeFix(t, n, problem)
	n.MustShell("systemctl --no-reload add-wants multi-user.target early && systemctl --no-reload mask o2cb")
	rig.TypeFix(t, n, problem)
}

// testFromUnits: a unit that calls the init script does not wait for itself.
func testFromUnits(t *testing.T, n *lab.Node) {
	clusterIs(t, n, "systemctl stop early", allOffline)
	clusterIs(t, n, "systemctl start early", allOnline)
	clusterIs(t, n, "systemd-run --wait -p Type=oneshot -p Requires=o2cb.service -p After=o2cb.service /etc/init.d/o2cb stop", allOffline)
	clusterIs(t, n, "systemd-run --wait -p Type=oneshot /etc/init.d/o2cb start", allOnline)
	rig.Await(t, n, "the monitor outlives the caller's unit", "systemctl is-active o2hbmonitor", "systemctl status o2hbmonitor")
	clusterIs(t, n, "export DPKG_MAINTSCRIPT_PACKAGE=other; /etc/init.d/o2cb offline && /etc/init.d/o2cb online", allOnline)

	// Our own units leave the state alone. systemctl then still does its work.
	const inOwnUnit = "systemd-run --wait --unit o2cb-cluster-test "
	clusterIs(t, n, inOwnUnit+"o2cb_ctl offline && systemctl is-active o2cb && systemctl start o2cb", allOnline)
	clusterIs(t, n, "o2cb_ctl offline && "+inOwnUnit+"o2cb_ctl online && ! systemctl is-active o2cb && systemctl stop o2cb", allOffline)
}

// testMonitorOfScript: a monitor runs while the cluster is online, even if the caller of the init script is a container that ends.
func testMonitorOfScript(t *testing.T, n *lab.Node) {
	const explain = "systemctl status o2hbmonitor; pgrep -a o2hbmonitor"
	clusterIs(t, n, "systemctl stop o2hbmonitor; systemd-run --wait env -u INVOCATION_ID /etc/init.d/o2cb start", allOnline)
	rig.Await(t, n, "the monitor outlives the caller", "systemctl is-active o2hbmonitor", explain)

	clusterIs(t, n, "systemctl stop o2hbmonitor; /etc/init.d/o2cb restart", allOnline)
	rig.Await(t, n, "the unit's monitor waits for that of the script", "test $(pgrep -cx -r S,R o2hbmonitor) = 2", explain)
	clusterIs(t, n, "systemctl stop o2cb && ! pgrep -ax -r S,R o2hbmonitor", allOffline)
}

// testStopWithoutRegion: each stop removes the cluster that a failed start has registered for mkfs.ocfs2.
func testStopWithoutRegion(t *testing.T, n *lab.Node) {
	const registered = "test -d /sys/kernel/config/cluster/" + rig.Name
	n.MustRun("o2cb", "heartbeat-mode", rig.Name, "global")
	for start, stop := range map[string]string{"/etc/init.d/o2cb start": "service o2cb stop", "systemctl start o2cb": "systemctl stop o2cb"} {
		n.MustShell("! " + start + " && " + registered + " && " + stop)
		rig.Await(t, n, "the cluster is gone after "+stop, "! "+registered, "journalctl -n 20 -u 'o2cb*'")
	}
	clusterIs(t, n, "o2cb heartbeat-mode "+rig.Name+" local; systemctl reset-failed", allOffline)
}

// testVerbs begins and ends with the cluster offline. CI types each start at a terminal, and each stop from a pipe.
func testVerbs(t *testing.T, n *lab.Node) {
	const answers = `printf 'y\n` + rig.Name + `\n\n\n\n\n\n' | `
	const fromPipe, atTerminal = answers + "sh -c '%s'", answers + "script -qec '%s' /dev/null"
	pairs := [][2]string{
		{"/etc/init.d/o2cb start", "service o2cb stop"},
		{"systemctl start o2cb", "/etc/init.d/o2cb disable"},
		{"/etc/init.d/o2cb configure", "o2cb_ctl offline"},
		{"o2cb_ctl online", "service o2cb offline"},
		{"o2cb_ctl -H -n web -t cluster -a online=yes", "o2cb unregister-cluster web"},
	}
	inputs := [][2]string{{atTerminal, fromPipe}}
	if rig.Soaking() {
		inputs = append(inputs, [2]string{fromPipe, atTerminal})
		for _, way := range []string{"/etc/init.d/o2cb ", "service o2cb ", "o2cb_ctl service "} {
			for _, verbs := range [][2]string{{"start", "stop"}, {"online", "disable"}, {"enable", "unload"}, {"restart", "force-offline"}} {
				pairs = append(pairs, [2]string{way + verbs[0], way + verbs[1]})
			}
			pairs = append(pairs, [2]string{"o2cb_ctl online && " + way + "reload && " + way + "force-reload", way + "offline && " + way + "load"})
		}
		pairs = append(pairs,
			[2]string{"o2cb_ctl configure", "systemctl stop o2cb"},
			[2]string{"o2cb_ctl configure --enabled --json", "o2cb_ctl unload --force"},
			[2]string{"systemctl restart o2cb", "o2cb_ctl -H -n web -t cluster -a online=no"},
			[2]string{"o2cb register-cluster web && systemctl try-restart o2cb", "o2cb_ctl offline && systemctl try-restart o2cb"})
	}
	for _, input := range inputs {
		for _, pair := range pairs {
			clusterIs(t, n, fmt.Sprintf(input[0], pair[0]), allOnline)
			clusterIs(t, n, fmt.Sprintf(input[1], pair[1]), allOffline)
		}
	}
}

// testOnlyState: the unit neither starts the cluster of the settings, nor unloads the driver. The file of a command
// that was killed before it called systemctl has no effect.
func testOnlyState(t *testing.T, n *lab.Node) {
	n.WriteFile("/etc/default/o2cb", []byte("O2CB_ENABLED=false\nO2CB_BOOTCLUSTER=ocfs2\n"), 0o644)
	says(t, n, "/etc/init.d/o2cb online web && systemctl is-active o2cb", 0)
	clusterIs(t, n, "/etc/init.d/o2cb offline web && mountpoint /dlm", allOffline)
	n.WriteFile("/etc/default/o2cb", []byte(settings), 0o644)
	clusterIs(t, n, "echo ALREADY=started >/run/o2cb-cluster-already && systemctl start o2cb", allOnline)
	clusterIs(t, n, "echo ALREADY=stopped >/run/o2cb-cluster-already && systemctl stop o2cb", allOffline)
}

// testVolumeVerbs uses a volume for a single node, which mounts without the wait for a heartbeat.
func testVolumeVerbs(t *testing.T, n *lab.Node, disk string) {
	n.MustShell("o2cb_ctl online && mkfs.ocfs2 -q -x -M local " + disk + " && echo " + disk + " " + mountAt + " ocfs2 _netdev 0 0 >/etc/fstab")
	for _, command := range []string{"/etc/init.d/ocfs2 stop", "/etc/init.d/ocfs2 start", "systemctl stop ocfs2", "systemctl start ocfs2", "/etc/init.d/ocfs2 stop"} {
		want := 0
		if strings.Contains(command, "stop") {
			want = 3
		}
		says(t, n, command, 0)
		says(t, n, "/etc/init.d/ocfs2 status", want)
		says(t, n, "service ocfs2 status", want)
	}
	n.MustShell(": >/etc/fstab")
	says(t, n, "systemctl show --property=StartLimitIntervalUSec o2cb-volumes-start", 0, "=0\n")
}

// testIgnoredSettings changes the threshold as Debian's guides do, and follows the fix.
func testIgnoredSettings(t *testing.T, n *lab.Node) {
	const reported = "o2cb_ctl status | grep 'is ignored'"
	n.MustShell("install -D -m 644 /etc/default/o2cb /etc/sysconfig/o2cb")
	says(t, n, "sed -i s/THRESHOLD=31/THRESHOLD=61/ /etc/default/o2cb && o2cb_ctl status", 0, "degraded", "O2CB_HEARTBEAT_THRESHOLD=61")
	n.MustShell("o2cb_ctl configure --heartbeat-threshold 61 && cp /etc/sysconfig/o2cb /etc/default/o2cb")
	says(t, n, reported, 1)
	if rig.Soaking() {
		n.MustShell("dpkg-reconfigure --frontend noninteractive ocfs2-tools")
		says(t, n, reported, 1)
		n.MustShell(`printf 'yes\nweb\n91\n30000\n2000\n2000\n' | dpkg-reconfigure --frontend teletype ocfs2-tools`)
		says(t, n, reported, 0, "O2CB_HEARTBEAT_THRESHOLD=91")
	}
}
