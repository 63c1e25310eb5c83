// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// logged returns the lines of a group whose server notes its start and its end in SHARED/log.
func logged(name string) string {
	return name + `:a:run,:respawn:trap 'echo -` + name + ` >> SHARED/log; exit' INT TERM; echo +` + name + ` >> SHARED/log; while :; do sleep 1; done` +
		"\n:::boot:" + name + "=run\n"
}

// history returns the starts and ends since the last call.
func history(shared string) string {
	text, _ := os.ReadFile(filepath.Join(shared, "log"))
	_ = os.Remove(filepath.Join(shared, "log"))
	return strings.Join(strings.Fields(string(text)), " ")
}

// awaitHistory waits until the log ends with an entry, and then empties it. Polling history would lose an entry that
// arrives between its read and its removal.
func awaitHistory(t *testing.T, shared, entry string) {
	t.Helper()
	eventually(t, "the log ends with "+entry, func() bool {
		text, _ := os.ReadFile(filepath.Join(shared, "log"))
		return strings.HasSuffix(string(text), entry+"\n")
	})
	history(shared)
}

func (r *rig) serves(name string) func() bool {
	return func() bool { return r.group(name).GroupStatus == GroupStatus{name, "run", Done} }
}

// put brings a group to a node once all nodes know of each other.
func put(t *testing.T, all []*rig, name string, at int) {
	t.Helper()
	for _, r := range all {
		eventually(t, name+" runs", func() bool {
			report, _ := ReadReport(r.config)
			return r.group(name).Summary() == "running" && len(report.Nodes) == len(all)-1 && len(report.Cluster.Missing) == 0
		})
	}
	do(t, all[at].client.MoveAndWait(all[at].context(), name, all[at].config.node))
	for _, r := range all {
		eventually(t, "the move is known", func() bool { return r.group(name).Node == all[at].config.node })
	}
}

func TestDrainSafely(t *testing.T) {
	t.Parallel()
	all, shared := servers(t, 2, logged("web")+"web:t:test,:test:! rm SHARED/broken\n:::cluster:web\n", patient)
	a, b := all[0], all[1]
	put(t, all, "web", 1)
	put(t, all, "web", 0)
	do(t, a.client.DrainSafely(a.context(), "node1"))
	awaitHistory(t, shared, "+web")
	stranded, is := errors.AsType[*StrandedError](a.client.DrainSafely(a.context(), ""))
	if !is || stranded.Error() != "group web has nowhere to go: node1 is drained; fix: clinit undrain node1" || history(shared) != "" {
		t.Fatalf("after a forgotten undrain: %v", stranded)
	}

	if do(t, a.client.UndrainBack(a.context(), "node1")); !a.serves("web")() {
		t.Fatal("a group has moved back that had left before the drain")
	}
	touch(t, shared, "broken")
	if err := a.client.DrainSafely(a.context(), ""); !errors.Is(err, ErrNotMoved) {
		t.Fatalf("the group fails on the other node, and the drain returns %v", err)
	}
	// On a busy machine, node1 can try again before node0 is undrained. Its second try succeeds.
	if where(t, all, "run") == 1 {
		put(t, all, "web", 0)
	}
	eventually(t, "the group is back", a.serves("web"))
	// A node remembers where a group came from only if it has seen that owner, which takes a poll.
	eventually(t, "node1 knows the owner", func() bool { return b.group("web").Node == "node0" })

	do(t, b.client.Clear(b.context(), "web"))
	do(t, b.client.DrainSafely(b.context(), "node0"))
	if !b.serves("web")() {
		t.Fatalf("the drain has returned, and the group is %+v", b.group("web"))
	}
	a.stop(nil)
	a.start()
	do(t, a.client.UndrainBack(a.context(), ""))
	if !a.serves("web")() {
		t.Fatalf("the undrain has returned, and the group is %+v", a.group("web"))
	}

	do(t, a.client.Drain(a.context(), "node1"))
	var notice string
	script := Client{Config: a.client.Config, Notice: func(text string) { notice = text }}
	eventually(t, "the drain is known", func() bool { return len(a.group("web").Cluster.Standby) == 0 })
	if do(t, script.Drain(a.context(), "")); !strings.Contains(notice, "warning: group web has nowhere to go") {
		t.Errorf("a plain drain says %q", notice)
	}
}

// TestDrainToRestartedNode: a drain does not overtake the first report of a daemon that has just started.
func TestDrainToRestartedNode(t *testing.T) {
	t.Parallel()
	all, _ := servers(t, 2, logged("web")+":::cluster:web\n", patient, func(c *Config) {
		isFull := c.node == "node1"
		c.runIsFull = func() bool { return isFull }
	})
	a, b := all[0], all[1]
	put(t, all, "web", 0)
	b.stop(nil)
	b.start()
	if _, refused := errors.AsType[*StrandedError](a.client.DrainSafely(a.context(), "")); !refused {
		t.Errorf("the drain was accepted, and the group is %+v", a.group("web"))
	}
}

// TestDrainBothAtOnce: of two drains that each rely on the other node, one is refused.
func TestDrainBothAtOnce(t *testing.T) {
	t.Parallel()
	all, _ := servers(t, 2, logged("web")+":::cluster:web\n", patient)
	put(t, all, "web", 0)
	var errs [2]error
	var both sync.WaitGroup
	for i, r := range all {
		both.Go(func() { errs[i] = r.client.DrainSafely(r.context(), "") })
	}
	if both.Wait(); (errs[0] == nil) == (errs[1] == nil) {
		t.Errorf("the drains return %v and %v", errs[0], errs[1])
	}
}

// TestCanceledDrain: a drain whose client has given up does not take effect later.
func TestCanceledDrain(t *testing.T) {
	t.Parallel()
	all, _ := servers(t, 2, logged("web")+":::cluster:web\n", func(c *Config) { c.pollInterval = time.Second })
	r := all[0]
	put(t, all, "web", 0)
	do(t, r.client.DrainSafely(r.context(), "node1"))
	ctx, cancel := context.WithTimeout(t.Context(), r.config.pollInterval/2)
	defer cancel()
	if err := r.client.DrainSafely(ctx, ""); err == nil {
		t.Fatal("the last node was drained")
	}
	time.Sleep(r.config.pollInterval) // an attempt that has begun is not canceled
	do(t, r.client.UndrainBack(r.context(), "node1"))
	time.Sleep(stalePolls * r.config.pollInterval) // nothing is to happen
	if report, err := r.client.Report(r.context()); err != nil || report.Cluster.Drained != nil {
		t.Errorf("the cluster is %+v, %v", report.Cluster, err)
	}
}

// TestMaintenanceMode: an edit and a stop of the daemon leave frozen groups alone, local ones too.
func TestMaintenanceMode(t *testing.T) {
	t.Parallel()
	table := logged("web") + logged("own") + ":::cluster:web\n"
	all, shared := servers(t, 2, table, patient)
	a, b := all[0], all[1]
	put(t, all, "web", 0)
	if groups, err := b.client.FreezeAll(b.context(), ""); err != nil || !slices.Equal(groups, []string{"web"}) {
		t.Fatalf("FreezeAll() = %q, %v", groups, err)
	}
	history(shared)
	edited := strings.NewReplacer("SHARED", shared, "sleep 1;", "sleep 2;").Replace(table)
	if p, err := PreviewTable(a.config, edited); err != nil || len(p.Effects) != 2 || !strings.Contains(p.Effects[0], "is frozen") {
		t.Errorf("the preview is %+v, %v", p, err)
	}
	for _, r := range all {
		eventually(t, "the freeze is known", func() bool { return r.group("web").Cluster.Frozen })
		for _, ending := range []string{strings.ReplaceAll(edited, "web", "site"), strings.ReplaceAll(edited, "own:a:run,", "own:a:more,"), edited + ":::cluster:own\n"} {
			r.write(ending)
			if err := r.client.Reread(r.context()); err == nil || !strings.Contains(err.Error(), "would stop the frozen group") {
				t.Fatalf("%s reads a table that ends a frozen group: %v", r.config.node, err)
			}
		}
	}
	a.write(edited)
	do(t, a.client.Reread(a.context()))
	if h := history(shared); h != "" || !strings.Contains(a.group("web").Waits, "at the thaw") || !a.serves("own")() {
		t.Fatalf("the frozen groups did %q, and web is %+v", h, a.group("web"))
	}
	_, err := a.client.ThawAll(a.context(), "node0")
	do(t, err)
	eventually(t, "the edit takes effect", func() bool {
		text, _ := os.ReadFile(filepath.Join(shared, "log"))
		return strings.Contains(string(text), "+web") && strings.Contains(string(text), "+own")
	})
	if !b.group("own").Frozen {
		t.Error("the other node was thawed too")
	}

	eventually(t, "both run", func() bool { return a.serves("web")() && a.serves("own")() })
	_, err = b.client.FreezeAll(b.context(), "node0")
	do(t, err)
	history(shared)
	a.stop(nil)
	do(t, EndExceptFrozen(a.client.Config))
	do(t, b.client.Thaw(b.context(), "web"))
	eventually(t, "the lease stays", func() bool { c := b.group("web").Cluster; return c.State == "elsewhere" && !c.Frozen })
	if h, kept := history(shared), Kept(a.config); h != "" || !slices.Equal(kept, []string{"own", "web"}) {
		t.Errorf("the daemon has left %q, and the groups did %q", kept, h)
	}
	do(t, a.client.Shutdown(a.context()))
}

// TestFrozenGroupKeepsWhatItNeeds: other groups stop with the daemon, and start with the next one. Shutdown stops all.
func TestFrozenGroupKeepsWhatItNeeds(t *testing.T) {
	t.Parallel()
	all, shared := servers(t, 1, strings.Replace(logged("web"), "'echo", "'sleep 1; echo", 1)+logged("fs")+logged("own")+":::cluster:web\n:::after:web=fs\n")
	r := all[0]
	put(t, all, "web", 0)
	do(t, r.client.Freeze(r.context(), "web"))
	history(shared)
	r.stop(nil)
	if h := history(shared); h != "-own" {
		t.Fatalf("at the stop the groups did %q", h)
	}
	r.start()
	eventually(t, "the stopped group starts as at a boot", r.serves("own"))
	awaitHistory(t, shared, "+own")
	r.stop(ErrLeave)                                             // as after a crash
	do(t, os.Remove(filepath.Join(r.config.Dir, "report.json"))) // its process is this one
	do(t, r.client.Shutdown(r.context()))
	if h := history(shared); strings.Count(h, "-") != 3 || strings.Index(h, "-web") > strings.Index(h, "-fs") || Kept(r.config) != nil {
		t.Errorf("at the shutdown the groups did %q", h)
	}
}

// TestAfterLocal: a group moves when a local group that it needs fails on its node.
func TestAfterLocal(t *testing.T) {
	t.Parallel()
	for _, setting := range []string{":::after:web=fs\n", ":::with:web=fs\n:::local:fs\n"} {
		t.Run(setting[3:7], func(t *testing.T) {
			t.Parallel()
			all, _ := servers(t, 2, logged("web")+logged("fs")+":::check:fs=--interval=1s --retries=1 --timeout=1m test ! -e DIR/broken\n:::cluster:web\n"+setting, patient)
			put(t, all, "web", 0)
			server := all[0].group("web").Lines[0].Pid
			crashed := all[0].group("fs").Lines[0].Pid
			do(t, syscall.Kill(crashed, syscall.SIGKILL))
			// Until the check has passed for the new process, its failures would fall into the start period.
			eventually(t, "fs is respawned and checked", func() bool {
				fs := all[0].group("fs")
				respawned := fs.Restarts > 0 && fs.Lines[0].Pid != 0 && fs.Lines[0].Pid != crashed
				return respawned && fs.State == Done
			})
			if web := all[0].group("web"); web.State != Done || web.Lines[0].Pid != server {
				t.Fatalf("after one crash of fs, web is %+v", web)
			}
			touch(t, filepath.Dir(all[0].config.Table), "broken")
			eventually(t, "web has moved", all[1].serves("web"))
			eventually(t, "the reason is known", func() bool {
				c := all[1].group("web").Cluster
				return c.Failover != nil && c.Failover.Why == "group fs is down on node0" && len(c.Standby) == 0
			})
			if err := all[1].client.MoveTo(all[1].context(), "web", "node0"); err == nil || !strings.Contains(err.Error(), "fs is down on node0") {
				t.Errorf("a move back returns %v", err)
			}
			all[0].tell("fs", "stop", Done)
			eventually(t, "the fix is the start of fs", func() bool {
				o := all[1].group("web").Cluster.Obstacles
				return len(o) == 1 && o[0].Fix == "on node0, type clinit start fs"
			})
			do(t, os.Remove(filepath.Join(filepath.Dir(all[0].config.Table), "broken")))
			all[0].tell("fs", "run", Done)
			eventually(t, "node0 is a standby again", func() bool { return len(all[1].group("web").Cluster.Standby) == 1 })
		})
	}
}

func TestMoveToRival(t *testing.T) {
	t.Parallel()
	all, _ := servers(t, 2, logged("web")+logged("db")+":::cluster:web,db\n:::conflicts:web,db\n", patient)
	r := all[0]
	eventually(t, "both run", func() bool { return r.group("web").Summary() == "running" && r.group("db").Summary() == "running" })
	for _, to := range []string{r.group("db").Node, ""} {
		if err := r.client.MoveTo(r.context(), "web", to); err == nil || !strings.Contains(err.Error(), "conflicts with group db") {
			t.Errorf("the move to %q returns %v", to, err)
		}
	}
	to := r.group("db").Node
	r.tell("db", "stop", Done)
	do(t, r.client.MoveAndWait(r.context(), "web", to))
}

// TestFreezeNodeSkipsStoppedGroups: the thaw of the node would not find them after a restart of its daemon.
func TestFreezeNodeSkipsStoppedGroups(t *testing.T) {
	t.Parallel()
	all, _ := servers(t, 1, logged("web")+logged("idle")+":::cluster:web,idle\n", patient)
	r := all[0]
	r.tell("web", "run", Done)
	r.tell("idle", "run", Done)
	r.tell("idle", "stop", Done)
	if groups, err := r.client.FreezeAll(r.context(), "node0"); err != nil || !slices.Equal(groups, []string{"web"}) {
		t.Errorf("frozen: %q, %v", groups, err)
	}
	_, err := r.client.ThawAll(r.context(), "node0")
	do(t, err)
}
