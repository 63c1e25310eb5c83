// SPDX-License-Identifier: Apache-2.0

package boot

import (
	"fmt"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// overloadTable has only default timeouts.
const overloadTable = `web:site:run,:respawn:unit:site.service
web:job:run,:respawn:exec sleep 4711
:::cluster:web
:::boot:web=run
:::check:web=--timeout=2s http://127.0.0.1:8080/
slow:gate:run,:wait:until test -e /run/open; do sleep 1; done
:::cluster:slow
:::boot:slow=stop
`

// The server has a low priority, so that its check is certain to be slow under load.
const overloadUnit = "[Service]\nExecStart=/usr/bin/busybox httpd -f -p 8080 -h /opt/www\nNice=10\nOOMPolicy=continue\n"

// watchdogGaps records when systemd has last heard from the daemon. A slow reading can only make a gap seem longer.
const watchdogGaps = `systemd-run -q -u gaps -p Nice=-20 -p CPUWeight=10000 -p OOMScoreAdjust=-1000 sh -c \
	'while sleep 1; do systemctl show -P WatchdogTimestampMonotonic clinit; done >/run/gaps'`

const longestGap = `systemctl stop gaps; awk 'last && $1-last > most { most = $1-last } { last = $1 } END { printf "%.1f s", most/1e6 }' /run/gaps`

// blockedJournal has the daemon log about 6000 warnings, which is more than the socket and its own queue hold.
const blockedJournal = `set -e
	journald=$(systemctl show -P MainPID systemd-journald); end=$(($(date +%s) + 120))
	cp /etc/cltab /run/cltab; kill -STOP $journald
	for i in $(seq 60); do
		{ cat /run/cltab; seq -f ":::unknown$i-%g:x" 100; } >/etc/cltab
		clinit
	done
	cp /run/cltab /etc/cltab; clinit
	while [ $(date +%s) -lt $end ]; do clinit -v >/dev/null; sleep 1; done
	grep -q 'T (stopped)' /proc/$journald/status; kill -CONT $journald`

// pressure fills the memory but for 20 MB, and runs 50 busy processes in the cgroup of unit, if one is named. They
// read programs, so the page cache thrashes. It uses no further program until the end.
func pressure(seconds int, unit string) string {
	return fmt.Sprintf("export seconds=%d unit=%s\n", seconds, unit) + `set -e
	mkdir /run/full; mount -t tmpfs -o size=100% none /run/full; mkfifo /run/never
	dd if=/dev/zero of=/run/full/file bs=1k count=$(awk '/MemAvailable/ { print $2 - 20000 }' /proc/meminfo) 2>/dev/null
	for i in $(seq 50); do
		([ -z "$unit" ] || echo 0 >/sys/fs/cgroup/system.slice/$unit/cgroup.procs
		while [ ! -e /run/calm ]; do [ $i -gt 2 ] || cat /usr/sbin/o2cb_ctl /usr/lib/systemd/systemd-* >/dev/null || :; done) &
	done
	bash -c 'read -t $seconds <>/run/never; read load </proc/loadavg; : >/run/calm; echo "load $load"'
	grep -E 'MemAvailable|^Cached' /proc/meminfo; grep -E 'oom_kill|refault_file' /proc/vmstat
	wait; umount /run/full`
}

// TestOverload: neither a blocked journal, nor a lack of memory and processor time, nor an error of systemctl stops or
// moves a service. A wait survives the restart of the daemon.
func TestOverload(t *testing.T) {
	rig.Soak(t)
	c := lab.Start(t, lab.Nodes(2), lab.Names("alpha", "beta"), lab.Disk("data", "256M"),
		lab.KeepRoot("256M"), lab.BootLimit(patience), lab.RunLimit(patience))
	n, other := c.Node(0), c.Node(1)
	inParallel(c.Nodes(), func(n *lab.Node) {
		prepare(t, n)
		n.MustRun("rm", "/etc/default/o2cb")
		install(t, n, rig.Deb(t))
		n.WriteFile("/etc/systemd/system/site.service", []byte(overloadUnit), 0o644)
		// On a busy host, systemd would otherwise replace the stopped journald too early.
		n.MustShell(`cd /etc/systemd/system; mkdir -p systemd-journald.service.d
			printf '[Service]\nWatchdogSec=0\n' >systemd-journald.service.d/test.conf`)
		n.MustShell(rig.FewGenerators + "\nmkdir -p /opt/www; echo up >/opt/www/index.html; sync")
		n.PowerOff()
		bootUp(t, systemd, n)
		rig.RemoteShell(n)
	})
	rig.Trust(n, other)
	rig.Trust(other, n)
	n.MustShell("o2cb_ctl init web alpha beta --disk " + c.Disk(0) + " --erase " + c.Disk(0))
	inParallel(c.Nodes(), func(n *lab.Node) {
		n.WriteFile("/etc/cltab", []byte(overloadTable), 0o644)
		n.MustShell("systemctl daemon-reload && systemctl restart clinit")
	})
	says(t, n, "clinit --wait web run", 0)
	if len(runsOn("site", n)) == 0 {
		n, other = other, n
	}
	const services, daemon = "systemctl show -P MainPID site; pgrep -fx 'sleep 4711'", "systemctl show -P MainPID clinit"
	before := n.MustShell(services).Stdout
	unharmed := func(what string) {
		t.Helper()
		says(t, n, "clinit --wait web run", 0)
		if now := n.Shell(services).Stdout; now != before || len(runsOn("site", other)) > 0 {
			t.Fatalf("%s: the processes were %q and are %q\n%s", what, before, now, n.Shell("journalctl --no-pager -n 60").Stdout)
		}
	}

	for _, fault := range [][2]string{{"blocked journal", blockedJournal}, {"memory pressure and load", pressure(120, "site.service")}} {
		n.MustShell(watchdogGaps)
		out := n.MustShell(fault[1]).Stdout
		t.Logf("%s: longest gap between watchdog messages: %s\n%s", fault[0], n.MustShell(longestGap).Stdout, out)
		unharmed(fault[0])
	}
	// The kernel may kill the daemon, which is the largest process here. The watchdog must not.
	says(t, n, "journalctl --no-pager -u clinit | grep -i 'watchdog'", 1)
	says(t, n, "journalctl --no-pager -u clinit | grep overloaded", 0) // otherwise the load has proved nothing

	// Only the wait survives the daemon, and not the request before it. A group can start before that request
	// is answered, so its state does not prove that the wait has begun.
	n.MustShell("clinit slow run")
	n.MustShell("(clinit --wait slow run; echo $? >/run/waited) >/run/wait.log 2>&1 & echo $! >/run/waiter")
	rig.Await(t, n, "the wait has begun", `clstat | grep ^slow | grep -qi starting &&
		[ "$(ps -o etimes= -p "$(cat /run/waiter)")" -ge 10 ]`, "clstat; ps axf")
	// clinit end cannot run systemctl until it has failed for some seconds.
	n.MustShell("pid=$(" + daemon + "); chmod -x /usr/bin/systemctl; kill -ABRT $pid")
	rig.Await(t, n, "clinit end retries", `[ "$(ps -o etimes= -p "$(pgrep -fx '/usr/sbin/clinit end')")" -ge 3 ]`, "ps axf")
	n.MustShell("chmod +x /usr/bin/systemctl")
	rig.Await(t, n, "the next daemon runs", "systemctl is-active clinit && clinit -v", "systemctl status clinit clinit-end")
	inParallel(c.Nodes(), func(n *lab.Node) { n.MustRun("touch", "/run/open") })
	rig.Await(t, n, "the wait has ended", "test -s /run/waited", "clstat --why")
	if out := n.MustRun("cat", "/run/waited", "/run/wait.log").Stdout; !strings.HasPrefix(out, "0\n") {
		t.Errorf("the wait ended with %s", out)
	}
	unharmed("an error of systemctl")
}
