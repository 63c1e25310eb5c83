// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

// wild forks twice, changes its session and is deaf to polite signals.
const wild = `#!/bin/sh
trap '' INT TERM HUP
(setsid sh -c 'trap "" INT TERM HUP; echo $$ > /tmp/wild; while :; do sleep 1; done' &) &
while :; do sleep 1; done
`

// TestCgroups is a machine without systemd.
func TestCgroups(t *testing.T) {
	c := lab.Start(t, lab.Nodes(1), lab.Memory("512M"), lab.BootLimit(patience), lab.RunLimit(patience))
	n := node{c.Node(0), t}
	install(t, n.Node)
	n.WriteFile("/usr/local/bin/wild", []byte(wild), 0o755)
	n.table(`:::log:/var/log/lines.log
:::stopwait:web/wild=1
web:wild:run:respawn:wild
web:mount:run:wait:echo mounted
web:probe:check:test:exit 3
web:slow:slow:wait:sleep 3000
db:start:run:wait:sleep 3000 & echo $! > /tmp/db
db:stop:stop:wait:kill -0 $(cat /tmp/db) && echo alive > /tmp/stopped
node0:two:2:once:true
`)
	n.MustRun("/etc/init.d/clinit", "start")
	n.tell(0, "web", "run", "--wait")
	n.tell(0, "2", "--wait") // of the group named like the host
	n.await("the wild process runs", "test -s /tmp/wild")
	if got := n.tell(0, "-v"); got != "web run DONE\ndb - CONFIGURED\nnode0 2 DONE\n" {
		n.t.Errorf("clinit -v prints %q", got)
	}
	wild := n.read("/tmp/wild")
	// The daemon dies before it has written down which process it has started.
	n.MustShell("rm /run/clinit/runs/web.wild.*.pid; kill -9 $(jq .pid /run/clinit/report.json)")
	n.await("the next daemon is up", "clinit -v")
	n.tell(0, "web", "run", "--wait")
	if got := n.read("/tmp/wild"); got != wild {
		n.t.Errorf("after kill -9 the wild process is %s, not %s", got, wild)
	}
	// A second daemon, to try something, leaves the services of the first one alone.
	fullRun(n)
	n.MustShell("kill -0 " + wild)
	n.tell(4, "web", "check", "--wait")
	if r := n.Shell("kill -0 $(cat /tmp/wild)"); r.Status == 0 {
		n.t.Error("the wild process outlived the stop")
	}
	if r := n.Run("clstat"); r.Status != 2 || !strings.Contains(r.Stdout, "line probe ended with status 3") {
		n.t.Errorf("clstat: status %d: %s", r.Status, r.Stdout)
	}
	// The line that started a daemon has ended long ago; its stop line still finds it.
	n.tell(0, "db", "run", "--wait")
	n.tell(0, "db", "stop", "--wait")
	if r := n.Shell("kill -0 $(cat /tmp/db)"); r.Status == 0 || n.read("/tmp/stopped") != "alive" {
		n.t.Error("the daemon that a line had left runs on")
	}
	n.tell(5, "web", "slow", "--wait=1s")
	n.tell(1, "nobody", "run")
	if r := n.Run("setpriv", "--reuid", "65534", "--clear-groups", "clinit", "web", "run"); r.Status != 1 || !strings.Contains(r.Stderr, "root") {
		n.t.Errorf("as nobody: status %d: %s", r.Status, r.Stderr)
	}
	if r := n.Run("setpriv", "--reuid", "65534", "--clear-groups", "clstat"); r.Status != 1 {
		n.t.Errorf("clstat as nobody: status %d: %s%s", r.Status, r.Stdout, r.Stderr)
	}
	n.MustRun("/etc/init.d/clinit", "stop")
	n.tell(3, "web", "run")
	n.await("nothing is left that brings it back", "! pgrep -x clinit")
	if r := n.Run("clstat"); r.Status != 3 {
		n.t.Errorf("clstat without a daemon: status %d", r.Status)
	}
	if got := n.read("/var/log/lines.log"); got != "mounted" { // once, although the daemon was killed
		n.t.Errorf("the log has %q", got)
	}

	// An error in the table keeps the daemon from starting. A missing agent does not.
	n.MustShell("cp /etc/cltab /tmp/cltab; echo nonsense >>/etc/cltab")
	if r := n.Run("/etc/init.d/clinit", "start"); r.Status != 6 || !strings.Contains(r.Stderr, "/etc/cltab:") {
		n.t.Errorf("with a wrong table: status %d: %s", r.Status, r.Stderr)
	}
	n.MustShell("cat /tmp/cltab >/etc/cltab; echo other:a:run,:ocf:heartbeat:Absent >>/etc/cltab")
	n.MustRun("/etc/init.d/clinit", "start")
	n.tell(0, "db", "run", "--wait")
	n.MustShell("rm /tmp/stopped; echo 'new:a:1:once:touch /tmp/new' >> /etc/cltab; kill -HUP $(jq .pid /run/clinit/report.json)")
	n.await("SIGHUP has the table read", "clstat new")
	n.MustShell("kill $(jq .pid /run/clinit/report.json)")
	n.await("SIGTERM stops all groups and the daemon", "! pgrep -x clinit")
	if r := n.Shell("kill -0 $(cat /tmp/db)"); r.Status == 0 || n.read("/tmp/stopped") != "alive" {
		n.t.Error("SIGTERM to the daemon has left a process")
	}
}

// TestSlowExit: a group has not stopped while the kernel still writes the data of its exiting process.
func TestSlowExit(t *testing.T) {
	c := lab.Start(t, lab.Nodes(1), lab.Disk("data", "1M"), lab.BootLimit(patience), lab.RunLimit(patience))
	n := node{c.Node(0), t}
	install(t, n.Node)
	n.MustShell(`modprobe dm-mod && dmsetup create data --table "0 2048 linear ` + c.Disk(0) + ` 0" && dmsetup mknodes`)
	n.table("db:writer:run:respawn:exec 3>/dev/mapper/data; echo cached >&3; exec sleep 3000\n")
	n.MustRun("/etc/init.d/clinit", "start")
	n.tell(0, "db", "run", "--wait")
	n.await("the line has written", "pgrep -f '^sleep 3000'")
	n.MustRun("dmsetup", "suspend", "--nolockfs", "--noflush", "data") // the last close of the disk now blocks
	n.tell(5, "db", "stop", "--wait=3s")
	n.MustRun("dmsetup", "resume", "data")
	n.tell(0, "db", "stop", "--wait")
}

// fullRun starts a second daemon and fills its folder. The processes must continue, and a new one starts. Once the
// spare files are gone too, clinit and clstat must report the failure.
func fullRun(n node) {
	n.t.Helper()
	second := []string{"-c", "/tmp/second.tab", "--dir", "/tmp/second"}
	tell := func(status int, args ...string) { n.t.Helper(); n.tell(status, append(second, args...)...) }
	n.WriteFile("/tmp/second.tab", []byte("old:a:run:respawn:exec sleep 3000\nnew:a:run:respawn:exec sleep 3001\nspare:a:run:respawn:exec sleep 3002\n"), 0o644)
	n.MustShell(`mkdir /tmp/second && mount -t tmpfs -o size=1m none /tmp/second
		setsid clinit -d -c /tmp/second.tab --dir /tmp/second </dev/null >/tmp/second.log 2>&1 &`)
	n.await("the second daemon is up", "clinit -c /tmp/second.tab --dir /tmp/second --wait old run")
	server := strings.TrimSpace(n.MustShell("pgrep -f '^sleep 3000'").Stdout)
	n.Shell("cat /dev/zero >/tmp/second/full")
	tell(0, "--wait", "spare", "run")
	n.MustShell(`cd /tmp/second; daemon=$(jq .pid report.json); kill -STOP $daemon
		find . -type f -path '*.spare*' -delete; cat /dev/zero >>full; kill -CONT $daemon`)
	tell(4, "--wait", "new", "run")
	if r := n.Run("clstat", "--dir", "/tmp/second"); r.Status != 1 || !strings.Contains(r.Stdout, "df /tmp/second") {
		n.t.Errorf("clstat with a full disk: status %d, %s%s", r.Status, r.Stdout, r.Stderr)
	}
	n.MustShell("kill -0 " + server + " && rm /tmp/second/full")
	tell(0, "--wait", "new", "run")
	if r := n.Run("clstat", "--dir", "/tmp/second"); r.Status > 1 || strings.Contains(r.Stdout, "df ") { // it says that new has failed before
		n.t.Errorf("clstat with room again: status %d, %s%s", r.Status, r.Stdout, r.Stderr)
	}
	tell(0, "-k", "--wait")
}
