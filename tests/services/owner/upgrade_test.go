// SPDX-License-Identifier: Apache-2.0

package owner

import (
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// upgradeTable has groups that log each start and stop.
const upgradeTable = `web:claim:run,more:respawn:echo web >> /tmp/starts; O2CB_LAB_ROLE=claim exec /usr/sbin/claim DISK NODE
web:down:stop,:wait:echo stop web >> /tmp/starts
db:up:run,:wait:echo db >> /tmp/starts; sleep 1000001 &
db:down:stop,:wait:echo stop db >> /tmp/starts
idle:a:run,:respawn:echo idle >> /tmp/starts; exec sleep 1000002
cold:a:run,:respawn:echo cold >> /tmp/starts; exec sleep 1000003
own:a:run,:respawn:echo own >> /tmp/starts; exec sleep 1000004
:::cluster:web,db,idle,cold
:::address:web=192.0.2.80/24@LINK
:::check:web=true
:::boot:web=run
:::boot:db=run
:::boot:idle=run
:::boot:cold=run
:::boot:own=run
`

// TestUpgrade: the daemons of a release are replaced one by one while groups run, and then go back. Nothing restarts.
func TestUpgrade(t *testing.T) {
	for _, commit := range rig.Releases(t) {
		t.Run(commit, func(t *testing.T) { upgrade(t, rig.BuildRelease(t, commit).Program, rig.Tool(t, "o2cb_ctl")) })
	}
}

// replaceDaemon ends the daemon alone, and starts another binary.
func replaceDaemon(n *lab.Node, binary string) {
	n.MustShell("p=$(jq .pid /run/clinit/report.json) && kill -USR1 $p && while kill -0 $p 2>/dev/null; do sleep 0.1; done; rm /usr/sbin/o2cb_ctl")
	n.Push(binary, "/usr/sbin/o2cb_ctl")
	daemon(n)
}

func upgrade(t *testing.T, old, today string) {
	c, a, b := startWithDefaults(t, "")
	for _, n := range c.Nodes() {
		replaceDaemon(n, old)
		n.WriteFile("/etc/cltab", []byte(strings.NewReplacer("DISK", c.Disk(1), "NODE", n.Name(), "LINK", link(n)).Replace(upgradeTable)), 0o644)
		await(t, n, "clinit own run")
	}
	const settled = `clstat --json | jq -e '[.groups[] | select(.name != "own") | .state + .cluster.there | test("DONE")] | length == 4 and all'`
	move := func(from *lab.Node, group string, to *lab.Node) {
		t.Helper()
		await(t, from, "clinit move "+group+" "+to.Name()) // it is refused until that daemon has joined
		await(t, to, `grep -q " `+group+` run DONE" /run/clinit/clstat`)
	}
	await(t, a, settled)
	move(a, "web", a)
	move(a, "db", b)
	move(a, "cold", b)
	a.MustShell("clinit --wait idle stop && clinit freeze cold")
	look := func() string {
		const facts = "cat /tmp/starts; pgrep -af '^(/usr/sbin/claim|sleep 1000)'; ip -o -4 address | grep -c 192.0.2.80"
		await(t, a, settled)
		await(t, b, settled)
		return a.Shell(facts).Stdout + "--\n" + b.Shell(facts).Stdout
	}
	step := func(n *lab.Node, binary, what string) {
		t.Helper()
		was := look()
		replaceDaemon(n, binary)
		await(t, n, settled)
		time.Sleep(3 * time.Second) // nothing is to happen, so there is no event to wait for
		if now := look(); now != was {
			t.Errorf("%s %s:\n%s\nbecame\n%s", n.Name(), what, was, now)
		}
	}
	step(a, today, "is upgraded")
	move(b, "web", b)
	move(a, "web", a)
	step(b, today, "is upgraded")
	step(a, old, "goes back")
	step(b, old, "goes back")
	move(a, "web", b)
	single(t, c, a, 0)
	a.MustShell("clinit -k --wait")
}
