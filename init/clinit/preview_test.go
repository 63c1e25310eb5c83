// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// preview writes a table, and returns what the daemon would do with it.
func (r *rig) preview(table string) string {
	r.t.Helper()
	r.write(table)
	text, err := os.ReadFile(r.config.Table)
	do(r.t, err)
	p, err := PreviewTable(r.config, string(text))
	if err != nil || !p.Running || !p.Changed {
		r.t.Fatalf("%+v, %v", p, err)
	}
	return strings.Join(p.Effects, "; ")
}

// pids returns the main processes of the groups, by "group:tag".
func (r *rig) pids(groups ...string) map[string]int {
	all := make(map[string]int)
	for _, name := range groups {
		for _, l := range r.group(name).Lines {
			if l.Pid != 0 && !strings.Contains(l.Tag, "fs") { // the monitor of the agent comes and goes
				all[name+":"+l.Tag] = l.Pid
			}
		}
	}
	return all
}

// TestPreview compares each prediction with the processes that the daemon then ends and starts.
func TestPreview(t *testing.T) {
	const table = `db:a:run,:respawn:exec sleep 1001
db:b:run,:respawn:exec sleep 1002
web:fs:run,:ocf:test:A size=1
web:c:run,:respawn:exec sleep 1003
app:d:run,:respawn:exec sleep 1004
idle:e:run,:respawn:exec sleep 1005
:::after:app=db
`
	agents := t.TempDir()
	t.Setenv("OCF_ROOT", agents)
	t.Setenv("HA_RSCTMP", agents)
	do(t, os.MkdirAll(agents+"/resource.d/test", 0o755))
	do(t, os.WriteFile(agents+"/resource.d/test/A", []byte(`#!/bin/sh
case $1 in start) touch "$OCF_RESKEY_dir/up" ;; stop) rm -f "$OCF_RESKEY_dir/up" ;; monitor) test -e "$OCF_RESKEY_dir/up" || exit 7 ;; esac`), 0o755))
	for _, c := range []struct{ from, to, effects, ends, starts string }{
		{"db:a:run,", "# a comment\ndb:a:run,more,", "", "", ""},
		{"sleep 1005", "sleep 2005", "", "", ""},
		{"sleep 1003", "sleep 2003", "group web restarts line c", "web:c", "web:c"},
		{"web:c:", "web:new:", "group web stops line c, starts line new", "web:c", "web:new"},
		{"size=1", "size=2", "group web restarts", "web:c", "web:c"},
		{"db:b:", "db:new:run,:respawn:exec sleep 1006\ndb:b:", "group db starts line new", "", "db:new"},
		{"sleep 1002", "sleep 2002", "group db restarts line b; group app stops until db runs", "app:d db:b", "app:d db:b"},
		{"app:d:run,", "app:d:other,", "group app stops", "app:d", ""},
		{"app=db", "app=db,idle", "group app stops until idle runs", "app:d", ""},
		{"web:", "#web:", "group web stops", "web:c", ""},
	} {
		t.Run(c.effects, func(t *testing.T) {
			table := strings.Replace(table, "size=", "dir=DIR size=", 1)
			r := newRig(t, table)
			r.config.steadyAfter = 1
			r.start()
			groups := []string{"db", "web", "app"}
			for _, name := range groups {
				r.tell(name, "run", Done)
			}
			var before map[string]int
			eventually(t, "all lines run", func() bool { before = r.pids(groups...); return len(before) == 4 })
			if got := r.preview(strings.ReplaceAll(table, c.from, c.to)); got != c.effects {
				t.Errorf("got %q", got)
			}
			if strings.Contains(r.file("run/state"), strings.ReplaceAll(c.to, "\n", `\n`)) {
				t.Error("the daemon has read the table")
			}
			do(t, r.client.Reread(r.context()))
			// missing returns the lines of a whose processes b lacks.
			missing := func(a, b map[string]int) string {
				var names []string
				for name, pid := range a {
					if b[name] != pid {
						names = append(names, name)
					}
				}
				slices.Sort(names)
				return strings.Join(names, " ")
			}
			eventually(t, "the daemon ends "+c.ends+" and starts "+c.starts, func() bool {
				after := r.pids(groups...)
				stopping := slices.ContainsFunc(groups, func(name string) bool { return r.group(name).State == Stopping })
				return !stopping && missing(before, after) == c.ends && missing(after, before) == c.starts
			})
		})
	}
}

// TestPreviewCluster: only the owner predicts a move, and a new service starts without a command.
func TestPreviewCluster(t *testing.T) {
	t.Parallel()
	table := "web:a:run,:respawn:exec sleep 1001\n:::cluster:web\n:::boot:web=run\n"
	all, _ := servers(t, 2, table)
	first := where(t, all, "run")
	if got := all[first].preview(strings.Replace(table, ":::cluster:web\n", "", 1)); !strings.Contains(got, "every node starts") {
		t.Errorf("without the setting cluster: got %q", got)
	}
	table += ":::only:web=" + all[1-first].config.node + "\nnew:a:run,:respawn:exec sleep 1002\n:::cluster:new\n:::boot:new=run\n"
	for i, r := range all {
		want := "group new starts on one node"
		if i == first {
			want += "; group web moves to another node"
		}
		if got := r.preview(table); got != want {
			t.Errorf("node %d: got %q", i, got)
		}
	}
	for _, r := range all {
		do(t, r.client.Reread(r.context()))
	}
	eventually(t, "web has moved, and new runs", func() bool {
		return all[1-first].pids("web")["web:a"] != 0 && len(all[0].pids("new"))+len(all[1].pids("new")) == 1
	})
}

// TestPreviewOfChecks: a misspelt setting removes a check, and stops nothing. A changed check is no loss.
func TestPreviewOfChecks(t *testing.T) {
	t.Parallel()
	const line = "web:a:run,:respawn:exec sleep 1000\n"
	r := newRig(t, line+":::check:web=true\n")
	r.start()
	r.tell("web", "run", Done)
	for table, want := range map[string]string{
		line + ":::chek:web=true\n":       "group web is no longer checked by check:true",
		line + ":::check:web=test -d /\n": "",
		"db" + line:                       "group web stops",
	} {
		if got := r.preview(table); got != want {
			t.Errorf("%q: got %q, want %q", table, got, want)
		}
	}
}
