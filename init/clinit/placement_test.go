// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/internal/board"
	"github.com/o2cb-go/o2cb/libo2dlm"
)

// do fails the test with an error of a request.
func do(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// server writes the file "two" if it runs on two nodes at once.
const server = `web:claim:run,:respawn:trap 'rmdir SHARED/claim; exit' INT TERM; mkdir SHARED/claim || echo $? >> SHARED/two; while :; do sleep 1; done
:::cluster:web
:::boot:web=run
`

// servers starts nodes with a table, and checks at the end that the server never ran twice.
func servers(t *testing.T, count int, table string, set ...func(*Config)) (all []*rig, shared string) {
	t.Helper()
	shared = t.TempDir()
	t.Cleanup(func() {
		if two, err := os.ReadFile(filepath.Join(shared, "two")); err == nil {
			t.Errorf("the group ran twice at a time: %s", two)
		}
	})
	return nodesWith(t, filepath.Join(shared, "dlm"), count, table, func(c *Config) {
		for _, do := range set {
			do(c)
		}
	}), shared
}

// patient gives the target of a move ten seconds to take the group, because a busy machine is slow.
func patient(c *Config) { c.pollInterval = 500 * time.Millisecond }

// TestStopFails: a group whose stop line fails stays on its node, and is reported until it is cleared. With onstuck
// its node resets itself.
func TestStopFails(t *testing.T) {
	t.Parallel()
	all, shared := servers(t, 2, server+"web:address:stop,:wait:test ! -e SHARED/address\n")
	first := where(t, all, "run")
	touch(t, shared, "address")
	do(t, all[first].client.Move(all[first].context(), "web"))
	eventually(t, "the group is stuck", func() bool {
		g := all[first].group("web")
		return g.State == Stuck && strings.Contains(g.Waits, "address ended with status 1") && g.Health() == Down
	})
	if _, state, err := all[1-first].client.Moved(all[first].context(), "web", all[first].config.node); state != Stuck || err != nil {
		t.Errorf("waiting for the move: %s, %v", state, err)
	}
	if g := all[1-first].group("web"); g.Node != all[first].config.node || g.State != Configured {
		t.Errorf("the other node says %+v", g)
	}
	all[first].tell("web", "run", Stuck)
	var notice string
	other := Client{Config: all[1-first].client.Config, Notice: func(text string) { notice = text }}
	if do(t, other.Clear(all[first].context(), "web")); !strings.Contains(notice, "STUCK on "+all[first].config.node) {
		t.Errorf("cleared on the other node: %q", notice)
	}
	do(t, os.Remove(filepath.Join(shared, "address")))
	do(t, all[first].client.Clear(all[first].context(), "web"))
	if where(t, all, "run") == first {
		t.Error("cleared, it is where it was")
	}
}

// TestWaits: a wait for a move or a drain ends when the goal is reached, or can no longer be reached.
func TestWaits(t *testing.T) {
	t.Parallel()
	all, shared := servers(t, 2, server+"web:slow:stop,:wait:while test -e SHARED/slow; do sleep 0.05; done\n:::prefer:web=node0,node1\n:::failback:web=yes\n")
	client, ctx := &all[0].client, all[0].context()
	settled := func(from, to string) {
		t.Helper()
		if node, state, err := client.Moved(ctx, "web", from); node != to || state != Done || err != nil {
			t.Errorf("moved from %q: %s on %q, %v", from, state, node, err)
		}
	}
	where(t, all, "run") // on a busy machine, the wait could give up before the group has been started
	settled("node1", "node0")
	do(t, client.Move(ctx, "web"))
	settled("node0", "node1")
	touch(t, shared, "slow")
	do(t, client.Drain(ctx, "node1"))
	short, cancel := context.WithTimeout(ctx, 20*all[0].config.pollInterval)
	defer cancel()
	if err := client.Drained(short, "node1"); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("waiting for a group that stops slowly: %v", err)
	}
	do(t, os.Remove(filepath.Join(shared, "slow")))
	do(t, client.Drained(ctx, "node1"))
	if at := where(t, all, "run"); at != 0 {
		t.Errorf("node %d has the group", at)
	}
}

// TestWaitsWithoutTarget: a wait ends with the reason if no node can take the group.
func TestWaitsWithoutTarget(t *testing.T) {
	t.Parallel()
	all, _ := servers(t, 2, server)
	first := where(t, all, "run")
	drained, last := all[first], all[1-first]
	client, ctx := &last.client, last.context()
	do(t, client.Drain(ctx, drained.config.node))
	do(t, client.Drained(ctx, drained.config.node))
	eventually(t, "the other node has the group", last.serves("web"))
	eventually(t, "it works", func() bool { return last.group("web").State == Done })
	if err := client.Move(ctx, "web"); err == nil || !strings.Contains(err.Error(), "clinit undrain "+drained.config.node) {
		t.Errorf("a move without a target: %v", err)
	}
	if _, _, err := client.Moved(ctx, "web", last.config.node); err == nil || !strings.Contains(err.Error(), "no other node has taken it: "+drained.config.node+" is drained") {
		t.Errorf("moving to no other node: %v", err)
	}
	do(t, client.Freeze(ctx, "web"))
	do(t, client.Drain(ctx, ""))
	if err := client.Drained(ctx, ""); err == nil || !strings.Contains(err.Error(), "clinit thaw web") {
		t.Errorf("draining a node with a frozen group: %v", err)
	}
	do(t, client.Thaw(ctx, "web"))
	do(t, client.Drained(ctx, ""))
	if _, _, err := client.Moved(ctx, "web", last.config.node); err == nil || !strings.Contains(err.Error(), "no node has taken group web") {
		t.Errorf("waiting while both nodes are drained: %v", err)
	}
}

func touch(t *testing.T, dir, name string) {
	t.Helper()
	do(t, os.WriteFile(filepath.Join(dir, name), nil, 0o644))
}

// TestReset: a node resets itself for a stuck group only when another node can take it, and not while
// the cluster stalls.
func TestReset(t *testing.T) {
	t.Parallel()
	var resets atomic.Int32
	stalls := make(chan func(string), 2)
	all, shared := servers(t, 2, "web:a:run,:once:true\nweb:b:stop,:wait:test -e SHARED/repaired\n:::cluster:web\n:::boot:web=run\n:::onstuck:web=reset\n", func(c *Config) {
		c.reset = func(string) { resets.Add(1) }
		c.stallWatcher = func(_ context.Context, tell func(string)) { stalls <- tell }
	})
	at := where(t, all, "run")
	owner, other := all[at], all[1-at]
	stall := []func(string){<-stalls, <-stalls}
	waits := func(what string, here int) {
		t.Helper()
		eventually(t, what, func() bool {
			r, err := owner.client.Report(owner.context())
			return err == nil && len(r.Cluster.Here) == here && strings.Contains(r.Groups[0].Cluster.Why, "as soon as another one can take")
		})
		if resets.Load() != 0 {
			t.Fatalf("%s, and it has reset itself", what)
		}
	}
	other.stop(nil)
	eventually(t, "the other node is missed", func() bool { r, _ := ReadReport(owner.config); return len(r.Cluster.Here) == 1 })
	do(t, owner.client.Drain(owner.context(), ""))
	waits("it is the last node", 1)
	for _, tell := range stall {
		tell("a node is recovered")
	}
	other.start()
	waits("the cluster stalls", 2)
	do(t, other.client.Drain(other.context(), ""))
	eventually(t, "the drain is known", func() bool { r, _ := ReadReport(owner.config); return len(r.Cluster.Drained) == 2 })
	for _, tell := range stall {
		tell("")
	}
	eventually(t, "the stall is over", func() bool { r, _ := ReadReport(owner.config); return r.Stall == "" })
	waits("the other node is drained", 2)
	do(t, other.client.Undrain(other.context(), ""))
	eventually(t, "the node resets itself", func() bool { return resets.Load() == 1 })
	touch(t, shared, "repaired")
	do(t, owner.client.Clear(owner.context(), "web"))
	eventually(t, "the group has left", other.runsAt("run"))
}

// TestPrefer: a group moves to its preferred node, to the target of a move, and off a drained node.
func TestPrefer(t *testing.T) {
	t.Parallel()
	all, _ := servers(t, 3, server+":::prefer:web=node2,node1\n:::failback:web=yes\n", patient)
	at := func(node int) func() bool {
		return func() bool { return all[node].group("web").GroupStatus == GroupStatus{"web", "run", Done} }
	}
	eventually(t, "the preferred node has it", at(2))
	client, ctx := &all[0].client, all[0].context()
	if err := client.MoveTo(ctx, "web", "node9"); err == nil || !strings.Contains(err.Error(), "no node node9; it has node0, node1, node2") {
		t.Errorf("moving to a node that is not there: %v", err)
	}
	do(t, client.MoveTo(ctx, "web", "node0"))
	eventually(t, "it has moved", at(0))
	do(t, client.Drain(ctx, "node2"))
	do(t, client.Drain(ctx, ""))
	eventually(t, "the node that is left has it", at(1))
	if why := all[0].group("web").Cluster.NotHere; !strings.Contains(why, "clinit undrain node0") {
		t.Errorf("the drained node says %q", why)
	}
	do(t, client.Undrain(ctx, ""))
	do(t, client.Freeze(ctx, "web"))
	if err := client.MoveTo(ctx, "web", "node0"); err == nil || !strings.Contains(err.Error(), "clinit thaw web") {
		t.Errorf("moving a frozen group: %v", err)
	}
	do(t, client.Thaw(ctx, "web"))
	do(t, client.MoveTo(ctx, "web", "node0"))
	eventually(t, "thawed, it has moved", at(0))
}

// TestComesBack: a node that has returned requests a group that prefers it. The other nodes must not take the group,
// even if they are quicker once it is free.
func TestComesBack(t *testing.T) {
	t.Parallel()
	all, shared := servers(t, 2, server+"web:slow:stop,:wait:while test -e SHARED/slow; do sleep 0.05; done\n:::prefer:web=node1,node0\n:::failback:web=yes\n")
	has := func(node int) func() bool {
		return func() bool { return all[0].group("web").Node == all[node].config.node }
	}
	eventually(t, "the preferred node has it", has(1))
	all[1].stop(nil)
	eventually(t, "the other node has it", has(0))
	touch(t, shared, "slow")
	all[1].start()
	domain, err := all[0].config.join(t.Context())
	do(t, err)
	defer domain.Close()
	eventually(t, "it is kept for the node that is back", func() bool {
		node, err := board.Read(t.Context(), domain, libo2dlm.Name("m.web"))
		return err == nil && node == all[1].config.node
	})
	do(t, os.Remove(filepath.Join(shared, "slow")))
	eventually(t, "it is back", has(1))
}

// TestMovedBack: of two moves in a row the second counts, also while the group is still leaving the
// node to which that one brings it back.
func TestMovedBack(t *testing.T) {
	t.Parallel()
	all, shared := servers(t, 2, server+"web:slow:stop,:wait:while test -e SHARED/slow; do sleep 0.05; done\nweb:count:run,:wait:echo DIR >> SHARED/starts\n", patient)
	first := where(t, all, "run")
	touch(t, shared, "slow")
	client, ctx := all[0].client, all[0].context()
	do(t, client.MoveTo(ctx, "web", all[1-first].config.node))
	do(t, client.MoveTo(ctx, "web", all[first].config.node))
	do(t, os.Remove(filepath.Join(shared, "slow")))
	var starts []string
	eventually(t, "it starts again", func() bool {
		text, err := os.ReadFile(filepath.Join(shared, "starts"))
		starts = strings.Fields(string(text))
		return err == nil && len(starts) > 1
	})
	if starts[1] != starts[0] {
		t.Error("it has gone to the other node")
	}
}

// TestFails: a node on which a group fails leaves it to another one, and after too many failures
// for good. Where a test fails it never runs.
func TestFails(t *testing.T) {
	t.Parallel()
	all, shared := servers(t, 2, "web:fit:test:test:test -e DIR/fit\n"+server+"web:start:run,:wait:test ! -e SHARED/$CLINIT_GROUP.broken\n:::failures:web=1/1h\n")
	eventually(t, "no node can", func() bool {
		return strings.Contains(all[0].group("web").Waits, "clinit clear web. Last failure: line fit ended with status 1") && all[1].group("web").Cluster.NotHere != ""
	})
	touch(t, filepath.Dir(all[1].config.Table), "fit")
	do(t, all[1].client.Clear(all[1].context(), "web"))
	if where(t, all, "run") != 1 {
		t.Error("it runs where its test fails")
	}
	touch(t, shared, "web.broken")
	touch(t, filepath.Dir(all[0].config.Table), "fit")
	do(t, all[0].client.Clear(all[0].context(), "web"))
	do(t, all[0].client.MoveTo(all[0].context(), "web", "node0"))
	eventually(t, "it fails on the other node", func() bool { return strings.Contains(all[0].group("web").Waits, "start ended with status 1") })
}

// TestConflicts: two groups that must not meet are on two nodes.
func TestConflicts(t *testing.T) {
	t.Parallel()
	all, _ := servers(t, 2, server+"db:a:run:once:true\n:::cluster:db\n:::boot:db=run\n:::conflicts:web,db\n")
	eventually(t, "each has a node", func() bool {
		return all[0].group("web").State == Done && all[1].group("db").State == Done || all[1].group("web").State == Done && all[0].group("db").State == Done
	})
	for _, r := range all {
		if r.group("web").State == Done && r.group("db").State == Done {
			t.Errorf("%s has both", r.config.node)
		}
	}
}

// TestTakenOut: a group that leaves the setting cluster while it runs ends first.
func TestTakenOut(t *testing.T) {
	t.Parallel()
	all, _ := servers(t, 2, server)
	first := where(t, all, "run")
	table, err := os.ReadFile(all[first].config.Table)
	do(t, err)
	all[first].write(strings.Replace(string(table), ":::cluster:web\n", "", 1))
	do(t, all[first].client.Reread(all[first].context()))
	eventually(t, "the other node has it", func() bool { return all[1-first].group("web").State == Done })
	eventually(t, "where it was taken out it is a group like others", func() bool {
		g := all[first].group("web")
		return g.State == Configured && g.Cluster == nil
	})
}

// TestTablesDiffer: no node runs a cluster group as a local group, and vice versa.
func TestTablesDiffer(t *testing.T) {
	t.Parallel()
	all, shared := servers(t, 1, server)
	where(t, all, "run")
	with := strings.Replace(server, ":::cluster:web", "other:a:1:once:true\n:::cluster:other", 1)
	other := newRig(t, strings.ReplaceAll(with, "SHARED", shared))
	other.config.node, other.config.pollInterval, other.config.join = "other", all[0].config.pollInterval, all[0].config.join
	other.start()
	if err := other.client.Tell(other.context(), "web", "run"); err == nil || !strings.Contains(err.Error(), "write :::cluster:web in") {
		t.Errorf("starting what the cluster has: %v", err)
	}
	if g := other.group("web"); g.Level != "" {
		t.Errorf("it has started at boot: %+v", g)
	}
	do(t, all[0].client.Drain(all[0].context(), ""))
	eventually(t, "it has left the cluster's node", func() bool { return all[0].group("web").State == Waiting })
	eventually(t, "it can be started elsewhere", func() bool { return other.client.Tell(other.context(), "web", "run") == nil })
	eventually(t, "it runs there", func() bool { return other.group("web").State == Done })
	eventually(t, "the lock is taken", func() bool {
		_ = all[0].client.Undrain(all[0].context(), "")
		return strings.Contains(all[0].group("web").Waits, "add :::cluster:web to")
	})
}

// TestStuckAtTheEnd: a daemon exits with an error if a group is stuck. The next daemon adopts the group, and stops
// it when it is cleared.
func TestStuckAtTheEnd(t *testing.T) {
	t.Parallel()
	all, shared := servers(t, 1, server+"web:address:stop,:wait:test ! -e SHARED/address\n")
	where(t, all, "run")
	touch(t, shared, "address")
	all[0].end(nil)
	if err := <-all[0].ended; !errors.Is(err, ErrStuck) || !strings.Contains(err.Error(), "web: the stop line address ended with status 1") {
		t.Errorf("the daemon ended with %v", err)
	}
	all[0].ended <- nil
	if _, err := ReadReport(all[0].config); !errors.Is(err, ErrNoDaemon) {
		t.Errorf("it has left a report: %v", err)
	}
	next := all[0]
	next.start()
	eventually(t, "the next daemon says what is stuck", func() bool { return next.group("web").State == Stuck })
	do(t, os.Remove(filepath.Join(shared, "address")))
	do(t, next.client.Clear(next.context(), "web"))
	eventually(t, "cleared, it has ended", func() bool { return next.group("web").State != Stuck })

	// The first daemon has left its lease to its process, which is this one.
	next.end(nil)
	if err := <-next.ended; err == nil || !strings.Contains(err.Error(), "group web stays with this node") {
		t.Errorf("the next daemon ended with %v", err)
	}
	next.ended <- nil
}

// TestFrozen: no other node takes a frozen group before the thaw, even if its owner is gone.
func TestFrozen(t *testing.T) {
	t.Parallel()
	all, _ := servers(t, 2, server)
	first := where(t, all, "run")
	other := all[1-first]
	do(t, other.client.Freeze(other.context(), "web"))
	do(t, other.client.Tell(other.context(), "web", "off"))
	all[first].stop(ErrHalting)
	eventually(t, "nobody has it, and the other node says why", func() bool {
		g := other.group("web")
		return g.Nowhere && strings.Contains(g.Waits, "clinit thaw web")
	})
	do(t, other.client.Thaw(other.context(), "web"))
	eventually(t, "thawed, it has the level that was asked for", func() bool { return other.group("web").GroupStatus == GroupStatus{"web", "off", Done} })
}
