// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// ordered has a database and a web server that needs it. Each writes down when it starts and stops.
// The database has started only when it has done so: a busy machine is slow to run a new process.
const ordered = `web:a:run,:respawn:trap 'echo -web >> SHARED/log; exit' INT TERM; echo +web >> SHARED/log; while :; do sleep 1; done
db:a:run,:respawn:trap 'echo -db >> SHARED/log; exit' INT TERM; echo +db >> SHARED/log; touch DIR/up; while :; do sleep 1; done
db:up:run,:wait:until rm DIR/up 2>/dev/null; do sleep 0.05; done
:::after:web=db
:::boot:web=run
:::boot:db=run
`

// did waits until the groups have done something, and forgets it.
func did(t *testing.T, shared, want string) {
	t.Helper()
	path := filepath.Join(shared, "log")
	var text []byte
	eventually(t, want, func() bool {
		text, _ = os.ReadFile(path)
		return len(strings.Fields(string(text))) >= len(strings.Fields(want))
	})
	if got := strings.Join(strings.Fields(string(text)), " "); got != want {
		t.Fatalf("they did %q, want %q", got, want)
	}
	do(t, os.Remove(path))
}

// TestOrder: on one machine, the web server starts after the database and stops before it.
func TestOrder(t *testing.T) {
	t.Parallel()
	r := newRig(t, strings.ReplaceAll(ordered, "SHARED", "DIR"))
	dir := filepath.Dir(r.config.Table)
	r.start()
	did(t, dir, "+db +web")
	r.tell("db", "stop", Done)
	did(t, dir, "-web -db")
	if g := r.group("web"); g.Wanted != "run" || g.State != Waiting || !strings.Contains(r.reasons(), "it waits for group db") {
		t.Errorf("without its database it is %+v", g)
	}
	r.tell("db", "run", Done)
	did(t, dir, "+db +web")
	r.stop(nil)
	did(t, dir, "-web -db")
}

// TestOrderOfNodes: the same holds for groups on two nodes, also when one of them moves.
func TestOrderOfNodes(t *testing.T) {
	t.Parallel()
	all, shared := servers(t, 2, ordered+":::cluster:web,db\n:::prefer:db=node0\n:::prefer:web=node1\n")
	client, ctx := &all[0].client, all[0].context()
	// started waits until each node knows, too: a busy machine is slow to tell them.
	started := func() {
		t.Helper()
		did(t, shared, "+db +web")
		eventually(t, "each node knows that both run", func() bool {
			return !slices.ContainsFunc(all, func(r *rig) bool {
				return slices.ContainsFunc([]string{"db", "web"}, func(name string) bool {
					g := r.group(name)
					return g.GroupStatus != GroupStatus{name, "run", Done} && (g.Cluster == nil || g.Cluster.There != "run DONE")
				})
			})
		})
	}
	started()
	do(t, client.Tell(ctx, "db", "stop"))
	did(t, shared, "-web -db")
	do(t, client.Tell(ctx, "db", "run"))
	started()
	do(t, client.Move(ctx, "db"))
	did(t, shared, "-web -db +db +web")
}

// TestOrderOfSlowNodes: the web server has just started, and its node is slow to say so. The database still stops
// after it.
func TestOrderOfSlowNodes(t *testing.T) {
	t.Parallel()
	all, shared := servers(t, 2, ordered+":::cluster:web,db\n:::prefer:db=node0\n:::prefer:web=node1\n", func(c *Config) {
		if c.node == "node1" {
			c.pollInterval = 1500 * time.Millisecond
		}
	})
	did(t, shared, "+db +web")
	do(t, all[0].client.Tell(all[0].context(), "db", "stop"))
	did(t, shared, "-web -db")
}

// TestOrderOfOwn: each node has a local database. Only the one on the web server's node waits for the web server.
func TestOrderOfOwn(t *testing.T) {
	t.Parallel()
	all, shared := servers(t, 2, strings.Replace(ordered, ":::boot:web=run", ":::cluster:web", 1))
	did(t, shared, "+db +db")
	do(t, all[0].client.Tell(all[0].context(), "web", "run"))
	did(t, shared, "+web")
	at := where(t, all, "run")
	here, there := all[at], all[1-at]
	eventually(t, "the other node knows who has it", func() bool { return there.group("web").Cluster.There == "run DONE" })
	there.tell("db", "stop", Done)
	did(t, shared, "-db")
	here.tell("db", "stop", Done)
	did(t, shared, "-web -db")
}

// TestOrderRemoved: a group does not wait for another one when the table has lost its last order.
func TestOrderRemoved(t *testing.T) {
	t.Parallel()
	const groups = "web:a:run:once:true\ndb:a:run:once:true\n"
	r := newRig(t, groups+":::after:web=db\n")
	r.start()
	do(t, r.client.Tell(r.context(), "web", "run"))
	r.write(groups)
	do(t, r.client.Reread(r.context()))
	if g := r.group("web"); g.State == Waiting {
		t.Fatalf("it is %+v", g)
	}
	r.tell("web", "run", Done)
}

// TestOrderLevelWithoutLines: such a level stops the first group, so the second one waits.
func TestOrderLevelWithoutLines(t *testing.T) {
	t.Parallel()
	r := newRig(t, strings.ReplaceAll(ordered, "SHARED", "DIR"))
	dir := filepath.Dir(r.config.Table)
	r.start()
	did(t, dir, "+db +web")
	r.tell("db", "999", Done)
	did(t, dir, "-web -db")
	eventually(t, "web waits", func() bool { return r.group("web").State == Waiting })
}

// TestOrderStuck: a group that is stuck ends the wait for the one before it, and does not keep the daemon from ending.
func TestOrderStuck(t *testing.T) {
	t.Parallel()
	all, shared := servers(t, 1, ordered+"web:down:stop,:wait:test ! -e SHARED/fails\n:::cluster:web,db\n")
	r := all[0]
	did(t, shared, "+db +web")
	touch(t, shared, "fails")
	do(t, r.client.Drain(r.context(), ""))
	if err := r.client.Drained(r.context(), ""); !errors.Is(err, ErrStuck) {
		t.Errorf("the drain ends with %v", err)
	}
	r.end(nil)
	did(t, shared, "-web -db")
	if err := <-r.ended; !errors.Is(err, ErrStuck) {
		t.Errorf("the daemon ends with %v", err)
	}
	r.ended <- nil
	if err := r.client.Stopped(r.context()); !errors.Is(err, ErrStuck) {
		t.Errorf("a client hears %v", err)
	}
}
