// SPDX-License-Identifier: Apache-2.0

package resets

import (
	"strconv"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// kind is a way in which a node ends.
type kind struct {
	name   string
	nodes  int
	victim int
	table  string // of clinit
	known  bool   // the last node is a known connection
	end    func(cluster)
	cause  string // with pstore
	bare   string // without
	seen   string // what the other nodes know while the node is off
	// race says that the node may be off before anything but pstore has the reason.
	race bool
}

// groups has one that prefers the second node and cannot be stopped.
const groups = `web:app:run:respawn:exec sleep 100000
web:stay:stop,:wait:exit 1
:::cluster:web
:::boot:web=run
:::prefer:web=node1
:::failback:web=yes
:::onstuck:web=reset
`

const silent = "silent"

func (k kind) settings(c cluster) string {
	if k.known {
		return "O2CB_KNOWN_CONNECTIONS='" + c.Node(k.nodes-1).Addr() + "'\n"
	}
	return ""
}

var kinds = []kind{
	{name: "disk lost", nodes: 2, victim: 1, end: func(c cluster) { c.replace("error") }, cause: "disk", bare: "disk", seen: "disk"},
	{name: "disk hangs", nodes: 2, victim: 1, end: func(c cluster) { c.victim.MustRun("dmsetup", "suspend", "--nolockfs", "hb") }, cause: "disk", bare: "disk", seen: "disk"},
	{name: "disk slow", nodes: 2, victim: 1, end: func(c cluster) {
		c.victim.MustRun("modprobe", "dm-delay")
		c.replace("delay " + c.Disk(0) + " 0 40000")
	}, cause: "disk", bare: "disk", seen: "disk"},
	{name: "split of two", nodes: 2, victim: 1, end: func(c cluster) { c.Cut(0, 1) }, cause: "network", bare: "network", seen: "network"},
	{name: "split of three", nodes: 3, victim: 1, end: func(c cluster) { c.Cut(0, 1); c.Cut(1, 2) }, cause: "network", bare: "network", seen: "network"},
	{name: "witness", nodes: 3, victim: 0, known: true, table: "web:app:run:respawn:exec sleep 100000\n:::cluster:web\n:::boot:web=run\n", end: func(c cluster) {
		c.await(c.victim, "the known connection answers", "clstat --json | jq -e '[.network.known[].answers] == [true]'")
		c.Cut(0, 1)
		c.Cut(0, 2)
	}, cause: "clinit", bare: "clinit", seen: silent},
	{name: "onstuck", nodes: 2, victim: 1, table: groups, end: func(c cluster) {
		c.await(c.other, "the node has joined", `clstat --json | grep -q '"node": *"`+c.victim.Name()+`"'`)
		c.other.MustRun("clinit", "drain", c.victim.Name())
	}, cause: "clinit", bare: "clinit", seen: silent},
	{name: "panic", nodes: 2, victim: 1, end: func(c cluster) { c.later("echo c > /proc/sysrq-trigger") }, cause: "panic", bare: silent, seen: silent},
	{name: "out of memory", nodes: 2, victim: 1, end: func(c cluster) {
		c.later("echo 1 > /proc/sys/vm/panic_on_oom; echo 4000000 > /proc/sys/vm/min_free_kbytes; tail /dev/zero")
	}, cause: "panic", bare: silent, seen: silent},
	{name: "power cut", nodes: 2, victim: 1, end: func(c cluster) { c.victim.PowerOff() }, cause: silent, bare: silent, seen: silent},
	{name: "paused", nodes: 2, victim: 1, end: func(c cluster) {
		c.victim.Pause()
		c.await(c.other, "the other node has given it up", "grep -q 'has evicted node 1 ' /var/log/messages")
		time.Sleep(10 * time.Second)
		c.victim.Resume()
	}, cause: "paused", bare: "paused", seen: "paused", race: true}, // it may write one more heartbeat, or o2cb-fence may reset it first
	{name: "reboot in order", nodes: 2, victim: 1, end: func(c cluster) { c.later("systemctl reboot") }, cause: "reboot", bare: "reboot", seen: "reboot"},
}

// TestResets: a node ends, and knows why when it is back. Another node knows it, too.
// CI runs one case, a network split. TestRecords covers pstore there.
func TestResets(t *testing.T) {
	tree := unpack(t)
	for _, m := range []struct {
		name    string
		store   bool
		options []lab.Option
	}{
		{"with pstore", true, []lab.Option{lab.QEMU(), lab.LastWords()}},
		{"without pstore", false, []lab.Option{lab.Memory("384M")}},
	} {
		for _, k := range kinds {
			if !rig.Soaking() && (m.store || k.name != "split of two") {
				continue
			}
			t.Run(m.name+"/"+k.name, func(t *testing.T) {
				t.Parallel()
				want := k.bare
				if m.store {
					want = k.cause
				}
				began := time.Now()
				since := func(what string) { t.Logf("%s: %v", what, time.Since(began).Round(time.Second)) }
				c := start(t, tree, k, m.options...)
				since("up")
				c.victim.ExpectOff()
				k.end(c)
				select {
				case <-c.victim.Off():
				case <-time.After(rig.Patience):
					console := rig.Console(t, c.victim)
					t.Fatalf("the node lives: %s", console[max(0, len(console)-3000):])
				}
				since("off")
				c.await(c.other, "the node is given up", `o2cb_ctl status --no-peers --json | jq -e '[.cluster.nodes[] | select(.live)] | length == `+strconv.Itoa(len(c.members())-1)+`'`)
				since("given up")
				if a := c.why(c.other, c.victim.Name(), "--no-peers", "--ssh", "false"); a.Cause != k.seen && !(k.race && a.Cause == silent) {
					t.Errorf("seen by another node: %q, want %s\n%s", a.Cause, k.seen, a.all)
				}
				c.Heal()
				c.boot()
				since("back")
				for _, n := range []*lab.Node{c.victim, c.other} {
					a := c.why(n, c.victim.Name())
					if a.Cause != want && !(k.race && (a.Cause == "fence" || !m.store && a.Cause == silent)) {
						t.Errorf("%s says %q, want %s\n%s", n.Name(), a.Cause, want, a.all)
					}
					t.Log(a.Summary)
				}
				if !m.store && k.name == "split of two" {
					c.typeRebootPage()
				}
				since("over")
			})
		}
	}
}
