// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// reasons returns the reported problems of the group web.
func (r *rig) reasons() string { return strings.Join(r.group("web").Why(), "\n") }

// TestCheck: a local group restarts when its server does not answer. It is DONE when the server answers again, and
// FAILED if restarts do not help.
func TestCheck(t *testing.T) {
	t.Parallel()
	var broken atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if broken.Load() {
			http.Error(w, "", http.StatusServiceUnavailable)
		}
	}))
	defer server.Close()
	r := newRig(t, fmt.Sprintf("web:a:run,:respawn:echo start >> DIR/starts; exec sleep 1000\nweb:b:stop,:wait:echo stop >> DIR/starts\n"+
		":::check:web=--interval=50ms --timeout=1m --retries=2 --start-period=100ms %s\n:::restarts:web=2/1h\n", server.URL))
	r.start()
	r.tell("web", "run", Done)
	if got := r.file("starts"); got != "start" {
		t.Errorf("a healthy group has done %q", got)
	}
	broken.Store(true)
	r.await("starts", "start\nstop\nstart\nstop\nstart")
	eventually(t, "it has failed", func() bool {
		return r.group("web").Health() == Down && strings.Contains(r.reasons(), "503 Service Unavailable")
	})
	broken.Store(false)
	eventually(t, "it works", func() bool { return r.group("web").Health() == Healthy && r.group("web").State == Done })
}

// TestNewCheck: a wrong check that is added to a group that runs is reported, and stops nothing.
func TestNewCheck(t *testing.T) {
	t.Parallel()
	const table = "web:a:run,:respawn:echo start >> DIR/starts; exec sleep 1000\n"
	r := newRig(t, table)
	r.start()
	r.tell("web", "run", Done)
	r.write(table + ":::check:web=--interval=20ms --start-period=0s --retries=1 echo wrong address; exit 1\n")
	do(t, r.client.Reread(r.context()))
	eventually(t, "it has failed five times", func() bool { g := r.group("web"); return len(g.Lines) == 2 && g.Lines[1].Failures >= 5 })
	if g := r.group("web"); g.State != Done || g.Restarts > 0 || g.Health() != Degraded || r.file("starts") != "start" || !strings.Contains(r.reasons(), "wrong address") {
		t.Errorf("%+v, %q", g, r.file("starts"))
	}
}

// TestCheckKinds: a port, a command, and one that hangs.
func TestCheckKinds(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	do(t, err)
	defer listener.Close()
	r := newRig(t, fmt.Sprintf("web:a:run,:respawn:exec sleep 1000\n:::check:web=tcp:%d\n:::check:web=--interval=50ms test -e DIR/fine || { echo one; echo not fine; false; }\n"+
		":::check:web=--interval=50ms --timeout=200ms until test -e DIR/fine; do sleep 0.05; done\n", listener.Addr().(*net.TCPAddr).Port))
	r.start()
	do(t, r.client.Tell(r.context(), "web", "run"))
	eventually(t, "two of three have not passed", func() bool {
		return r.group("web").State == Checking && r.group("web").Health() == Degraded &&
			r.reasons() == "it does not answer yet: check:test has not passed yet: not fine\nit does not answer yet: check:until has not passed yet: it got no answer in time"
	})
	touch(t, filepath.Dir(r.config.Table), "fine")
	if state, err := r.client.Wait(r.context(), "web", "run"); state != Done || err != nil {
		t.Errorf("%s, %v", state, err)
	}
	r.tell("web", "stop", Done)
}

// TestCheckMoves: where a restart does not help, another node gets the group.
func TestCheckMoves(t *testing.T) {
	t.Parallel()
	all, _ := servers(t, 2, server+":::check:web=--interval=50ms --retries=2 --start-period=100ms test ! -e DIR/sick || { echo no answer; exit 1; }\n:::restarts:web=1/1h\n")
	first := where(t, all, "run")
	sick := filepath.Dir(all[first].config.Table)
	touch(t, sick, "sick")
	eventually(t, "the other node has it", func() bool { return all[1-first].group("web").State == Done })
	var story []string
	for _, e := range all[first].group("web").Cluster.Story {
		story = append(story, e.What)
	}
	text := strings.Join(story, "\n")
	if !strings.Contains(text, "the group is restarted: check:test failed 2 times: no answer") || !strings.Contains(text, "the group leaves this node: the group has failed on this node: check:test failed 2 times: no answer") {
		t.Errorf("the story is\n%s", text)
	}
	// While a group is frozen, an administrator repairs it.
	do(t, os.Remove(filepath.Join(sick, "sick")))
	do(t, all[0].client.Freeze(all[0].context(), "web"))
	touch(t, filepath.Dir(all[1-first].config.Table), "sick")
	eventually(t, "it has failed", func() bool { return all[1-first].group("web").State == Failed })
	if n := all[1-first].group("web").Restarts; n != 0 {
		t.Errorf("a frozen group was restarted %d times", n)
	}
}

// TestWrongCheck: a check that passes on no node moves the group once to each of them. Then it stays, and says why.
func TestWrongCheck(t *testing.T) {
	t.Parallel()
	all, shared := servers(t, 2, server+"web:b:run,:once:echo start >> SHARED/starts\n:::check:web=--interval=50ms --retries=2 --start-period=100ms echo 404 Not Found; exit 1\n")
	at := -1
	eventually(t, "it stays", func() bool {
		at = slices.IndexFunc(all, func(r *rig) bool { return strings.Contains(r.reasons(), "no other node got it to work") })
		return at >= 0
	})
	if g := all[at].group("web"); g.Health() != Down || g.Level != "run" || !strings.Contains(all[at].reasons(), "404 Not Found") {
		t.Errorf("%+v", g)
	}
	if starts, err := os.ReadFile(filepath.Join(shared, "starts")); err != nil || string(starts) != "start\nstart\n" {
		t.Errorf("it has started %q, %v", starts, err)
	}
	do(t, all[at].client.Clear(all[at].context(), "web"))
	eventually(t, "cleared, it tries another node", func() bool { return all[1-at].group("web").Level == "run" })
}

// TestCrashMoves: a service that ends again and again goes to another node.
func TestCrashMoves(t *testing.T) {
	t.Parallel()
	all, _ := servers(t, 2, server+"web:b:run,:respawn:test ! -e DIR/sick || exit 3; sleep 1.2\n:::restarts:web=3/1h\n")
	first := where(t, all, "run")
	touch(t, filepath.Dir(all[first].config.Table), "sick")
	eventually(t, "the other node has it", func() bool { return all[1-first].group("web").State == Done })
	eventually(t, "the reason is told", func() bool {
		return strings.Contains(fmt.Sprint(all[first].group("web").Cluster.Story), "line b ended with status 3, after 3 restarts")
	})
}

// TestWaitWorks: a wait for a group that does not work fails, and gives the reason.
func TestWaitWorks(t *testing.T) {
	t.Parallel()
	r := newRig(t, `none:a:run:respawn:/no/such/program
slow:a:run:respawn:sleep 0.4; exit 7
once:a:run:wait:exit 3
job:a:run:respawn:sleep 1.2
web:a:run,:respawn:exec sleep 1000
:::check:web=--interval=50ms --start-period=100ms echo no database; exit 1
`)
	r.config.steadyAfter = 5 * time.Second // a busy machine takes long to start a process that ends at once
	notices := make(chan string, 1)
	r.client.Notice = func(text string) { notices <- text }
	r.start()
	for group, want := range map[string]string{"none": "line a ended with status 127", "slow": "line a ended with status 7", "once": "line a ended with status 3",
		"web": "check:echo failed 3 times: no database", "job": ""} {
		do(t, r.client.Tell(r.context(), group, "run"))
		state, err := r.client.Wait(r.context(), group, "run")
		got := ""
		if state == Failed {
			got = <-notices
		}
		if err != nil || (want == "") != (state == Done) || want != "" && got != "group "+group+": "+want {
			t.Errorf("%s: %s, %v, %q, want %q", group, state, err, got, want)
		}
	}
}

// TestChecksWriteNothing: while its checks pass, a group changes no file.
func TestChecksWriteNothing(t *testing.T) {
	t.Parallel()
	r := newRig(t, "web:a:run,:respawn:exec sleep 1000\n:::check:web=--interval=20ms --timeout=1m echo >> DIR/checks\n")
	r.start()
	r.tell("web", "run", Done)
	checks := func() int64 {
		info, _ := os.Stat(filepath.Join(filepath.Dir(r.config.Table), "checks"))
		return info.Size()
	}
	written := func() time.Time { info, _ := os.Stat(filepath.Join(r.config.Dir, "state")); return info.ModTime() }
	count, when := checks(), written()
	eventually(t, "more checks have run", func() bool { return checks() > count+5 })
	if !written().Equal(when) {
		t.Error("the state was written again")
	}
}

// TestStall: checks that fail while the cluster stalls restart nothing, and the report says why.
func TestStall(t *testing.T) {
	t.Parallel()
	stalls := make(chan func(string), 1)
	all, shared := servers(t, 1, server+":::check:web=--interval=20ms --timeout=1m test ! -e SHARED/blocked\n", func(c *Config) {
		c.stallWatcher = func(_ context.Context, tell func(string)) { stalls <- tell }
	})
	r, stall := all[where(t, all, "run")], <-stalls
	stall("node1 is silent")
	eventually(t, "the stall is reported", func() bool { report, _ := ReadReport(r.config); return report.Stall != "" })
	touch(t, shared, "blocked")
	eventually(t, "the check fails often", func() bool {
		return slices.ContainsFunc(r.group("web").Lines, func(l LineReport) bool { return l.Failures > 10 })
	})
	if g := r.group("web"); g.State != Done || g.Restarts > 0 {
		t.Errorf("it is %+v", g)
	}
	stall("")
	eventually(t, "it is restarted afterwards", func() bool { return r.group("web").Restarts > 0 })
}
