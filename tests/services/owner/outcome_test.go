// SPDX-License-Identifier: Apache-2.0

package owner

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// startWithDefaults is start with the default timeouts, for two nodes.
func startWithDefaults(t *testing.T, table string) (c *lab.Cluster, node0, node1 *lab.Node) {
	t.Helper()
	c = lab.Start(t, lab.Nodes(2), lab.Disk("heartbeat", "64M"), lab.Disk("claim", "1M"), lab.BootLimit(patience), lab.RunLimit(patience))
	rig.Load(t, c)
	rig.OnlineWithDefaults(t, c)
	rig.Format(c)
	rig.Heartbeat(t, c)
	for _, n := range c.Nodes() {
		install(t, c, n, table)
	}
	return c, c.Node(0), c.Node(1)
}

// endsWith runs a command that has to end with a status, and to print a text.
func endsWith(t *testing.T, n *lab.Node, command string, status int, text string) {
	t.Helper()
	if r := n.Shell(command); r.Status != status || !strings.Contains(r.Stdout+r.Stderr, text) {
		t.Errorf("%s: %s: status %d, want %d and %q:\n%s%s\n%s", n.Name(), command, r.Status, status, text, r.Stdout, r.Stderr, n.Shell("clstat --why").Stdout)
	}
}

// TestOutcomes: --wait and clstat say what has happened, on the node that has a group and on the other one.
func TestOutcomes(t *testing.T) {
	_, a, b := startWithDefaults(t, `shop:up:run,:wait:touch /tmp/containers
shop:down:stop,:wait:test ! -e /tmp/busy && rm -f /tmp/containers
crash:a:run,:respawn:exit 1
mount:disk:run,:wait:false
mount:server:run,:respawn:touch /tmp/server; exec sleep 1000003
fork:up:run,:wait:sleep 1000004 &
db:a:run,:respawn:exec sleep 1000001
web:a:run,:respawn:exec sleep 1000000
web:down:stop,:wait:test ! -e /tmp/busy
:::after:web=db
:::with:web=db
:::cluster:shop,crash,mount,fork,web,db
:::only:shop=node0
:::only:crash=node0
:::only:mount=node0
:::only:fork=node0
`)
	await(t, b, `clstat --json | jq -e '.cluster.here | length == 2'`)

	t.Log("a stop line fails")
	b.MustShell("clinit --wait shop run")
	a.MustShell("touch /tmp/busy")
	for _, n := range []*lab.Node{b, a} {
		endsWith(t, n, "clinit --wait shop stop", 4, "the stop line down ended with status 1")
		endsWith(t, n, "clstat shop", 2, "failed on node0")
	}
	endsWith(t, b, "clinit --wait drain node0", 4, "clinit clear shop")
	a.MustShell("rm /tmp/busy && clinit clear shop && clinit --wait drain && ! test -e /tmp/containers && clinit undrain")

	t.Log("a server cannot start, and a mount fails")
	for _, group := range []string{"crash", "mount"} {
		if r := b.Shell("clinit --wait " + group + " run"); r.Status == 0 {
			t.Errorf("group %s is said to run: %s", group, r.Stderr)
		}
		b.MustRun("clinit", group, "stop")
	}
	endsWith(t, a, "test -e /tmp/server", 1, "")

	t.Log("a daemon dies in the background")
	b.MustShell("clinit --wait fork run")
	a.MustShell("pkill -f '^sleep 1000004'")
	endsWith(t, a, "clinit --wait fork run", 4, "the background process of line up has ended")
	await(t, b, "clstat fork | grep -q 'background process'")

	t.Log("two groups move together")
	a.MustShell("clinit web run && clinit --wait db run && clinit --wait web run")
	for _, n := range []*lab.Node{b, a} {
		a.MustShell("clinit --wait move db " + n.Name())
		n.MustShell("pgrep -f '^sleep 1000000' && pgrep -f '^sleep 1000001'")
	}

	t.Log("the daemon ends although a group is stuck")
	a.MustShell("touch /tmp/busy")
	endsWith(t, a, "clinit -k --wait", 4, "web: the stop line down")
	endsWith(t, a, "pgrep -f '^sleep 1000001'", 1, "")
}

// TestHungStop: a server hangs, and its stop script waits for it. The group is STUCK when the limit of the stop is
// over. The soak waits for the default limit, while another group leaves and the table is applied again.
func TestHungStop(t *testing.T) {
	table := `db:start:run,:wait:sleep 1000001 & echo $! > /tmp/db.pid
db:stop:stop,:wait:test -e /tmp/db.pid || exit 0; while kill $(cat /tmp/db.pid); do sleep 1; done
:::check:db=--interval=1s ! grep -q 'State:.T' /proc/$(cat /tmp/db.pid)/status
web:a:run,:respawn:exec sleep 1000000
web:down:stop,:wait:sleep 1
:::cluster:db,web
`
	if !rig.Soaking() {
		table += ":::timeout:db/stop=60\n"
	}
	_, a, _ := startWithDefaults(t, table)
	a.MustShell("clinit db run && clinit web run && clinit --wait db run && clinit --wait web run && clinit --wait move db node0 && clinit --wait move web node0")
	a.MustShell("kill -STOP $(cat /tmp/db.pid)")
	await(t, a, "grep -q ' db stop STARTING' /run/clinit/clstat")
	endsWith(t, a, "clinit --wait drain", 4, "db is STUCK")
}

// TestLeavesDuringRestart: a group leaves at the moment at which its line is started again. The log blames the line,
// names the file with its message, and has no error about the start that was canceled.
func TestLeavesDuringRestart(t *testing.T) {
	c := start(t, 2, `:::log:/var/log/lines.log
web:a:run,:respawn:sleep 1.1; echo no database; exit 1
:::cluster:web
:::restarts:web=1/1h
`)
	c.Node(0).MustRun("clinit", "web", "run")
	for _, n := range c.Nodes() {
		await(t, n, "grep 'web leaves this node.*line a ended with status 1: see /run/clinit/private/web.line' /tmp/clinit.log")
		n.MustRun("grep", "no database", "/run/clinit/private/web.line")
	}
	for _, n := range c.Nodes() {
		endsWith(t, n, "grep -E 'could not be started|status 126' /tmp/clinit.log", 1, "")
	}
}
