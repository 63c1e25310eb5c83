// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/internal/board"
	"github.com/o2cb-go/o2cb/init/clinit/owner"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/libo2dlm"
)

// TestWaitAtOnce: a busy daemon can receive a wait before it has processed the level that was just requested. It
// must not answer that the level was superseded.
func TestWaitAtOnce(t *testing.T) {
	r := newRig(t, "web:a:run:once:true\nweb:b:more:once:true\n:::cluster:web\n:::boot:web=run\n")
	mount := t.TempDir()
	c := r.config
	c.node, c.pollInterval, c.members = "node0", 20*time.Millisecond, func() []string { return []string{"node0"} }
	c.join = func(ctx context.Context) (*libo2dlm.Domain, error) {
		return libo2dlm.Join(ctx, owner.DomainName, &libo2dlm.JoinOptions{Mount: mount, SingleNode: true})
	}
	d := newDaemon(c)
	defer d.background.Wait()
	defer d.stopBackground()
	do(t, d.lockDir())
	defer d.lock.Close()
	do(t, d.initialize(t.Context()))
	// This test is the loop: it decides when the daemon sees what.
	reaches := func(level string) {
		t.Helper()
		eventually(t, "the group is at level "+level, func() bool {
			for len(d.events) > 0 {
				(<-d.events)()
			}
			d.reconcile()
			g, _ := d.engine.Group("web")
			return g.Shown == level && g.State == Done
		})
	}
	reaches("run")
	if err := d.member.SetLevel(t.Context(), "web", "more"); !errors.Is(err, board.ErrAlone) {
		t.Fatalf("SetLevel() = %v", err)
	}
	w := d.newWait(request{Do: "wait", Group: "web", Level: "more"})
	if a := d.pollWait(w); a != nil {
		t.Errorf("a wait for the new level is answered with %+v", a)
	}
	reaches("more")
}

// TestWaitFailedStop: a stop line that fails is a failure on every node, and no drain succeeds over it.
func TestWaitFailedStop(t *testing.T) {
	t.Parallel()
	all, shared := servers(t, 2, server+"web:down:stop,:wait:test ! -e SHARED/fails\n")
	at := all[where(t, all, "run")]
	touch(t, shared, "fails")
	for _, r := range all {
		r.tell("web", "stop", Failed)
		if g := r.group("web"); g.Health() != Down {
			t.Errorf("%s says %+v", r.config.node, g)
		}
	}
	do(t, at.client.Drain(at.context(), ""))
	for _, r := range all {
		if err := r.client.Drained(r.context(), at.config.node); !errors.Is(err, ErrStuck) {
			t.Errorf("on %s the drain ends with %v", r.config.node, err)
		}
	}
	do(t, os.Remove(filepath.Join(shared, "fails")))
	do(t, at.client.Clear(at.context(), "web"))
	do(t, at.client.Drained(at.context(), ""))
}

// TestWaitCrashes: a server that ends after a moment is a failure on the node that does not run it, too.
func TestWaitCrashes(t *testing.T) {
	t.Parallel()
	all, _ := servers(t, 2, "web:a:run,:respawn:sleep 1.1; exit 1\n:::cluster:web\n:::restarts:web=50/1s\n", func(c *Config) { c.steadyAfter = time.Minute })
	for _, r := range all {
		r.tell("web", "run", Failed)
		if _, state, err := r.client.Moved(r.context(), "web", "none"); state != Failed || err != nil {
			t.Errorf("on %s a move ends with %s, %v", r.config.node, state, err)
		}
	}
}

// TestBackgroundDies: a daemon that a wait line has started dies. Neither clstat nor a wait says that all is well.
func TestBackgroundDies(t *testing.T) {
	t.Parallel()
	r := newRig(t, "web:up:run,:wait:(while ! test -e DIR/die; do sleep 0.05; done) &\n")
	r.start()
	r.tell("web", "run", Done)
	touch(t, filepath.Dir(r.config.Table), "die")
	eventually(t, "the group is down", func() bool { return r.group("web").Health() == Down })
	r.tell("web", "run", Failed)
}

// TestWaitLooksThere: a wait on another node also triggers a survey on the group's owner.
func TestWaitLooksThere(t *testing.T) {
	t.Parallel()
	all, shared := servers(t, 2, "web:up:run,:wait:(while ! test -e SHARED/die; do sleep 0.05; done) & echo $! > SHARED/pid\n:::cluster:web\n:::only:web=node0\n")
	all[1].tell("web", "run", Done)
	text, err := os.ReadFile(filepath.Join(shared, "pid"))
	do(t, err)
	touch(t, shared, "die")
	eventually(t, "the process has ended", func() bool { return !smallfile.Exists("/proc/" + strings.TrimSpace(string(text))) })
	all[1].tell("web", "run", Failed)
}

// TestCheckLevel: a misspelt level does nothing, and an unused one stops the group and says so.
func TestCheckLevel(t *testing.T) {
	table, _ := cltab.Parse("cltab", "web:a:run,test:respawn:x\nweb:b:12:once:x\nweb:c:plan:off:\n:::address:web=192.0.2.9/24@eth0")
	for _, c := range []struct{ level, notice, refusal string }{
		{"run", "", ""}, {"1", "", ""}, {"12", "", ""}, {"plan", "", ""}, {"stop", "", ""},
		{"0", "the whole group stops", ""}, {"off", "its levels are run, test, 12, 1, 2, plan", ""}, {"halt", "stops", ""},
		{"rnu", "", "clinit start web run?"}, {"RUN", "", "clinit start web run?"}, {"plna", "", "clinit start web plan?"},
		{"restart", "", "clinit restart web"}, {"statsu", "", "clinit status web"}, {"start", "", "clinit start web?"}, {"reload", "", "clinit restart web"},
		{"upgrade", "", "clinit restart web"},
		{"freeze", "", "clinit freeze web?"}, {"move", "", "clinit move web?"}, {"thwa", "", "clinit thaw web?"}, {"chek", "", "clinit check?"}, {"help", "", "clinit help?"},
	} {
		notice, err := checkLevel("web", table.Group("web"), c.level)
		if (err != nil) != (c.refusal != "") || err != nil && !strings.Contains(err.Error(), c.refusal) || (notice != "") != (c.notice != "") || !strings.Contains(notice, c.notice) {
			t.Errorf("%s: %q, %v", c.level, notice, err)
		}
	}
}

// TestStrayLevel: clstat says when a group is stopped by a level that its table does not have.
func TestStrayLevel(t *testing.T) {
	table, _ := cltab.Parse("cltab", "web:a:run:respawn:x")
	for level, want := range map[string]bool{"run": false, "stop": false, "999": false, "": false, "rnu": true, "halt": true} {
		if got := unknownLevelNotice("web", table.Group("web"), level); (got != "") != want {
			t.Errorf("%s: %q", level, got)
		}
	}
}

// TestEmptied: a table that has lost its lines stops nothing, and the next daemon leaves the groups
// running too.
func TestEmptied(t *testing.T) {
	t.Parallel()
	r := newRig(t, "web:a:run:respawn:echo $$ > DIR/pid; exec sleep 1000")
	r.start()
	r.tell("web", "run", Done)
	r.await("pid", "")
	pid := r.file("pid")
	r.write("# nothing is left\n")
	for range 2 {
		if err := r.client.Reread(r.context()); !errors.As(err, new(*TableError)) || !strings.Contains(err.Error(), "clinit -k") {
			t.Errorf("an emptied table: %v", err)
		}
		if state, err := r.client.Wait(r.context(), "web", "run"); state != Done || err != nil || r.file("pid") != pid {
			t.Errorf("web is %s, %v, process %s and before %s", state, err, r.file("pid"), pid)
		}
		r.stop(ErrLeave)
		r.start()
	}
	// A group that was stopped can go.
	r.write("web:a:run:respawn:exec sleep 1000")
	r.tell("web", "stop", Done)
	r.write("")
	if err := r.client.Reread(r.context()); err != nil {
		t.Error(err)
	}
}
