// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/owner"
	"github.com/o2cb-go/o2cb/init/clinit/witness"
	"github.com/o2cb-go/o2cb/libo2dlm"
)

// nodes are daemons that share a simulated cluster in a directory.
func nodes(t *testing.T, mount string, count int, table string) []*rig {
	t.Helper()
	return nodesWith(t, mount, count, table, func(*Config) {})
}

func nodesWith(t *testing.T, mount string, count int, table string, set func(*Config)) []*rig {
	t.Helper()
	if err := os.MkdirAll(mount, 0o755); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { // a request for a lease that was given up may still make its file
		for os.RemoveAll(mount) != nil {
			time.Sleep(time.Millisecond)
		}
	})
	var all []*rig
	for i := range count {
		r := newRig(t, strings.ReplaceAll(table, "SHARED", filepath.Dir(mount)))
		r.config.node, r.config.pollInterval = fmt.Sprint("node", i), 100*time.Millisecond
		r.config.members = func() []string { return []string{"node0", "node1", "node2"}[:count] }
		r.config.join = func(ctx context.Context) (*libo2dlm.Domain, error) {
			return libo2dlm.Join(ctx, owner.DomainName, &libo2dlm.JoinOptions{Mount: mount, SingleNode: true})
		}
		set(&r.config)
		r.start()
		all = append(all, r)
	}
	return all
}

// where waits until one of the nodes has the group web at a level, and returns its number.
func where(t *testing.T, all []*rig, level string) int {
	t.Helper()
	at := -1
	eventually(t, "a node has the group at level "+level, func() bool {
		at = slices.IndexFunc(all, func(r *rig) bool { return r != nil && r.group("web").GroupStatus == GroupStatus{"web", level, Done} })
		return at >= 0
	})
	return at
}

// eventually waits until a condition is true.
func eventually(t *testing.T, what string, is func() bool) {
	t.Helper()
	for began := time.Now(); !is(); time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > testTimeout {
			t.Fatalf("never: %s", what)
		}
	}
}

// group returns a daemon's report of a group, or the zero value if it has no such group.
func (r *rig) group(name string) GroupReport {
	report, err := ReadReport(r.config)
	if err != nil {
		return GroupReport{}
	}
	for _, g := range report.Groups {
		if g.Name == name {
			return g
		}
	}
	return GroupReport{}
}

// TestOwned: a cluster group runs on one node, and obeys commands from any node. When its node stops, another one
// takes over.
func TestOwned(t *testing.T) {
	t.Parallel()
	// mkdir is the claim: it fails while another node has it.
	shared := t.TempDir()
	mount := filepath.Join(shared, "dlm")
	all := nodes(t, mount, 3, `web:claim:run,more:respawn:trap 'rmdir SHARED/claim; exit' INT TERM; mkdir SHARED/claim || echo $? $CLINIT_LEVEL >> SHARED/two; while :; do sleep 1; done
:::cluster:web
:::boot:web=run
`)
	first := where(t, all, "run")
	other := all[(first+1)%3]
	if err := other.client.Tell(other.context(), "web", "more"); err != nil {
		t.Fatal(err)
	}
	if got := where(t, all, "more"); got != first {
		t.Errorf("a change of the level has moved the group from %d to %d", first, got)
	}
	if state, err := other.client.Wait(other.context(), "web", "more"); state != Done || err != nil {
		t.Errorf("waiting elsewhere: %s, %v", state, err)
	}
	if state, err := all[first].client.Wait(other.context(), "web", "more"); state != Done || err != nil {
		t.Errorf("waiting on its node: %s, %v", state, err)
	}
	if err := other.client.Move(other.context(), "web"); err != nil {
		t.Error(err)
	}
	last := first
	for first == last {
		first = where(t, all, "more")
	}
	if err := other.client.Move(other.context(), "nobody"); err == nil || !strings.Contains(err.Error(), "is not a cluster group") {
		t.Errorf("moving another group: %v", err)
	}
	all[first].stop(nil)
	all[first] = nil
	second := where(t, all, "more")
	if err := all[second].client.Tell(all[second].context(), "web", "stop"); err != nil {
		t.Fatal(err)
	}
	where(t, all, "stop")
	if two, err := os.ReadFile(filepath.Join(shared, "two")); err == nil {
		t.Errorf("the group ran twice at a time: %s", two)
	}
}

// TestAskedAtOnce: a request for a cluster group waits while the daemon joins. If the daemon cannot join, the error
// gives the reason.
func TestAskedAtOnce(t *testing.T) {
	t.Parallel()
	for _, want := range []string{"", "no heartbeat"} {
		mount, asked := t.TempDir(), make(chan struct{})
		r := nodesWith(t, mount, 1, "web:one:run:respawn:exec sleep 1000\n:::cluster:web\n", func(c *Config) {
			join := c.join
			c.join = func(ctx context.Context) (*libo2dlm.Domain, error) {
				<-asked
				time.Sleep(100 * time.Millisecond)
				if want != "" {
					return nil, errors.New(want)
				}
				return join(ctx)
			}
		})[0]
		close(asked)
		err := r.client.Tell(r.context(), "web", "run")
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("asked for a level, with %q: %v", want, err)
		}
	}
}

// TestForm: a group waits for its preferred node until the cluster is declared formed. In a halted cluster it runs
// nowhere.
func TestForm(t *testing.T) {
	t.Parallel()
	all := nodesWith(t, filepath.Join(t.TempDir(), "dlm"), 2, "web:a:run:once:true\n:::cluster:web\n:::boot:web=run\n:::prefer:web=node2\n", func(c *Config) {
		c.members = func() []string { return []string{"node0", "node1", "node2"} }
		c.pollInterval = 500 * time.Millisecond // it waits for sixty of them
	})
	client, ctx := &all[0].client, all[0].context()
	eventually(t, "it waits for the third node", func() bool {
		return strings.Contains(all[0].group("web").Waits, "waits for its preferred node node2 until")
	})
	do(t, client.Form(ctx))
	if where(t, all, "run") != 0 {
		t.Error("a node that still waits has it")
	}
	r, err := ReadReport(all[0].config)
	if health, why := r.Health(); err != nil || health != Degraded || !strings.Contains(strings.Join(why, "\n"), "node node2 is not there") {
		t.Errorf("%v, %q, %v", health, why, err)
	}
	do(t, all[1].client.Halt(ctx))
	eventually(t, "halted it runs nowhere", func() bool {
		g := all[0].group("web")
		return g.State == Configured && g.Cluster != nil && g.Cluster.Node == "" && g.Cluster.NotHere == "the cluster is halted; to start its groups again, type: clform"
	})
	do(t, client.Form(ctx))
	where(t, all, "run")
}

// TestDrift: the report names a node whose table differs, other than in comments, and a node that is absent.
func TestDrift(t *testing.T) {
	t.Parallel()
	const table = "web:a:run:once:true\n:::cluster:web\n:::boot:web=run\n"
	all, _ := servers(t, 2, table)
	says := func(what string) func() bool {
		return func() bool {
			report, err := ReadReport(all[0].config)
			health, reasons := report.Health()
			return err == nil && len(report.Nodes) == 1 && (health != Healthy) == (what != "") &&
				(what == "" || slices.ContainsFunc(reasons, func(r string) bool { return strings.Contains(r, what) }))
		}
	}
	edit := func(text string) {
		t.Helper()
		all[1].write(text)
		do(t, all[1].client.Reread(all[1].context()))
	}
	eventually(t, "all is well", says(""))
	edit(table + ":::prefer:web=node1\n")
	eventually(t, "the difference is named", says("node node1 differs from this one in /etc/cltab"))
	edit("# mine\n" + table)
	eventually(t, "a comment makes none", says(""))
	edit(table + ":::prefer:web=node1\n")
	eventually(t, "the difference is named again", says("differs"))
	all[1].stop(nil)
	eventually(t, "the other node is missed", says("node node1 is not there"))
	// No command could end that problem: only a running daemon says what its files are.
	eventually(t, "its last table is not compared", func() bool { return !says("differs")() })
}

// TestRemoved: the report no longer mentions a node that was removed from the cluster.
func TestRemoved(t *testing.T) {
	t.Parallel()
	var removed atomic.Bool
	all, _ := servers(t, 2, "web:a:run,:once:true\n:::cluster:web\n:::boot:web=run\n", func(c *Config) {
		c.members = func() []string {
			if removed.Load() {
				return []string{"node0"}
			}
			return []string{"node0", "node1"}
		}
	})
	all[1].write("web:a:run,:once:true\n:::cluster:web\n")
	do(t, all[1].client.Reread(all[1].context()))
	says := func(is bool) func() bool {
		return func() bool {
			report, err := ReadReport(all[0].config)
			_, reasons := report.Health()
			return err == nil && strings.Contains(strings.Join(reasons, "\n"), "node1") == is
		}
	}
	eventually(t, "its table differs", says(true))
	all[1].stop(nil)
	removed.Store(true)
	eventually(t, "it is forgotten", says(false))
}

// TestIsolated: a group leaves a node that reaches no known connection, for a node that reaches some.
func TestIsolated(t *testing.T) {
	t.Parallel()
	tell := make(map[string]func(witness.Report))
	all, _ := servers(t, 2, server+":::onisolated:web=move\n", func(c *Config) {
		node := c.node
		c.networkWatcher = func(to func(witness.Report)) { tell[node] = to }
	})
	first := where(t, all, "run")
	for _, r := range all {
		tell[r.config.node](witness.Report{Known: []witness.Heard{{Name: "router", Answers: true}}})
	}
	other := all[1-first]
	eventually(t, "the other node is known to have a connection", func() bool {
		r, err := ReadReport(all[first].config)
		return err == nil && len(r.Nodes) == 1 && r.Nodes[0].Connections == "1/1"
	})
	tell[all[first].config.node](witness.Report{Known: []witness.Heard{{Name: "router", Since: time.Now()}}})
	eventually(t, "the group has moved", other.runsAt("run"))
	tell[all[first].config.node](witness.Report{Known: []witness.Heard{{Name: "router", Answers: true}}})
	do(t, other.client.MoveTo(other.context(), "web", all[first].config.node))
	eventually(t, "it is back, and stays", all[first].runsAt("run"))
}

const together = ordered + ":::cluster:web,db\n:::with:web=db\n"

// both waits until a node runs web and db.
func both(t *testing.T, r *rig) {
	t.Helper()
	eventually(t, r.config.node+" runs both groups", func() bool {
		return r.runsAt("run")() && r.group("db").GroupStatus == GroupStatus{"db", "run", Done}
	})
}

// TestWith: a group follows the one that it runs with, whatever it prefers.
func TestWith(t *testing.T) {
	t.Parallel()
	all, shared := servers(t, 2, together+":::prefer:web=node1\n:::only:db=node0,node1\n", patient)
	at := where(t, all, "run")
	from, to := all[at], all[1-at]
	both(t, from)
	did(t, shared, "+db +web")
	if err := to.client.Move(to.context(), "web"); err == nil || !strings.Contains(err.Error(), "clinit move db") {
		t.Errorf("moving it alone: %v", err)
	}
	do(t, from.client.MoveTo(from.context(), "db", to.config.node))
	if node, state, err := from.client.Moved(from.context(), "db", from.config.node); node != to.config.node || state != Done || err != nil {
		t.Errorf("moving both: %s on %s, %v", state, node, err)
	}
	if g := to.group("web"); g.State != Done {
		t.Errorf("after the wait web is %s", g.State)
	}
	did(t, shared, "-web -db +db +web")
	to.tell("db", "stop", Done)
	do(t, to.client.Drain(to.context(), ""))
	eventually(t, "a stopped group leaves a drained node, so that the other one can follow", func() bool { return from.group("web").Node == from.config.node })
}

// TestOnly: a group leaves a node that the table excludes, but not because of a misspelt name.
func TestOnly(t *testing.T) {
	t.Parallel()
	all, shared := servers(t, 2, server+":::only:web=NODE1\n")
	if where(t, all, "run") != 1 {
		t.Fatal("an excluded node runs the group")
	}
	for _, node := range []string{"node0", ""} {
		if err := all[0].client.MoveTo(all[0].context(), "web", node); err == nil || !strings.Contains(err.Error(), "may only run on") {
			t.Errorf("moving it to %q: %v", node, err)
		}
	}
	edit := func(nodes string) {
		for _, r := range all {
			r.write(strings.ReplaceAll(server, "SHARED", shared) + ":::only:web=" + nodes + "\n")
			do(t, r.client.Reread(r.context()))
		}
	}
	edit("nod1")
	if g := all[1].group("web"); g.State != Done || g.Cluster.State != "running" {
		t.Errorf("with a misspelt node it is %+v", g.Cluster)
	}
	edit("node0")
	eventually(t, "it has moved", all[0].runsAt("run"))
}
