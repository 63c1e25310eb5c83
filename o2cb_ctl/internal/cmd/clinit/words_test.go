// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"maps"
	"os"
	"strings"
	"testing"
)

// step is a command line and its result.
type step struct {
	words  string
	status int
	says   string
	change string // "GROUP LEVEL"; all other groups must keep their levels
}

// play types the steps against a daemon. HOST stands for the name of this host.
func play(t *testing.T, table string, steps []step) {
	t.Parallel()
	host, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	expand := strings.NewReplacer("HOST", host).Replace
	_, typed := serve(t, expand(table))
	levels := func() map[string]string {
		all := map[string]string{}
		_, out, _ := typed("-v")
		for line := range strings.Lines(out) {
			fields := strings.Fields(line)
			all[fields[0]] = fields[1]
		}
		return all
	}
	for _, s := range steps {
		want := levels()
		if group, level, changes := strings.Cut(expand(s.change), " "); changes {
			want[group] = level
		}
		status, out, errs := typed(strings.Fields("--wait " + s.words)...)
		if got := levels(); status != s.status || !strings.Contains(out+errs, expand(s.says)) || !maps.Equal(got, want) {
			t.Errorf("clinit %s: status %d, levels %v; want %d, %v and %q\n%s%s", s.words, status, got, s.status, want, s.says, out, errs)
		}
	}
}

// TestHabits: a command that is typed by habit does what was meant, or names the command that does.
func TestHabits(t *testing.T) {
	play(t, "book:guestbook:run:wait:echo first entry\n:::log:DIR/log\n", []step{
		{"start book", 0, "", "book run"},
		{"start book", 0, "", ""},
		{"list", 0, "book", ""},
		{"list --json", 0, `"book"`, ""},
		{"logs book", 0, "first entry", ""},
		{"book start", 1, "clinit start book?", ""},
		{"book reload", 1, "clinit restart book?", ""},
		{"book logs", 1, "clinit logs book?", ""},
		{"book enable", 1, "clinit start book?", ""},
		{"book UP", 1, "clinit start book?", ""},
		{"book show", 1, "clinit status book?", ""},
		{"book migrate", 1, "clinit move book?", ""},
		{"book move beta", 2, "clinit move book beta?", ""},
		{"migrate book beta", 2, "clinit move book beta?", ""},
		{"book", 1, "clinit status book?", ""},
		{"standby beta", 1, "clinit drain beta?", ""},
		{"disable book", 1, "clinit stop book?", ""},
		{"run book", 1, "clinit start book run?", ""},
		{"stpo book", 1, "clinit stop book?", ""},
		{"stop boko", 1, "clinit stop book?", ""},
		{"restart guestbook", 1, "clinit restart book", ""},
		{"status guestbook", 4, "clinit status book", ""},
		{"logs guestbook", 1, "clinit logs book", ""},
		{"start nothing", 1, "clinit list", ""},
		{"stop", 1, "clinit stop NAME", ""},
		{"stop book shop", 2, "one group", ""},
		{"start book shop", 2, "one group", ""},
		{"-- stop book", 1, "no such group: stop", ""},
		{"stop book", 0, "", "book stop"},
		{"book run", 0, "", "book run"},
		{"book off", 0, "the whole group stops", "book off"},
		{"start book", 0, "", "book run"},
		{"book 999", 0, "the whole group stops", "book 999"},
		{"book stop", 0, "", "book stop"},
	})
}

func TestLevelOfStart(t *testing.T) {
	play(t, `one:a:serve:wait:true
one:b:stop,test:wait:true
two:a:1,2:respawn:exec sleep 1000
booted:a:run,full:wait:true
parked:a:run,backup:wait:true
:::boot:booted=full
:::boot:parked=stop
`, []step{
		{"stop booted", 0, "", "booted stop"},
		{"start booted", 0, "", "booted full"},
		{"start parked backup", 0, "", "parked backup"},
		{"start parked", 0, "", "parked run"},
		{"start one", 0, "", "one serve"},
		{"start two", 1, "has the levels 1, 2", ""},
		{"start two 2", 0, "", "two 2"},
		{"start two", 0, "already at level 2", ""},
	})
}

// TestGroupsNamedLikeVerbs: GROUP LEVEL keeps its meaning, whatever the two are called.
func TestGroupsNamedLikeVerbs(t *testing.T) {
	table := "web:a:run,list,logs,up,start:wait:true\ndb:a:run:wait:true\n:::log:DIR/log\n"
	steps := []step{
		{"web list", 0, "", "web list"},
		{"web logs", 0, "", "web logs"},
		{"web up", 0, "", "web up"},
		{"web start", 0, "", "web start"},
	}
	for _, name := range serviceVerbs {
		table += name + ":a:run,web,list:wait:true\n"
		for _, level := range []string{"web", "list", "0", "stop", "run"} {
			steps = append(steps, step{name + " " + level, 0, "", name + " " + level})
		}
		steps = append(steps, step{name + " status", 0, "GROUP", ""})
	}
	play(t, table, append(steps, []step{
		{"logs db", 0, "", ""},
		{"start db", 1, "clinit start db run", ""},
		{"start db run", 0, "", "db run"},
		{"stop db", 1, "clinit -- db stop", ""},
		{"-- db stop", 0, "", "db stop"},
	}...))
}

func TestLevelsOfHostGroup(t *testing.T) {
	play(t, "HOST:a:start,list,logs:wait:true\n", []step{
		{"start", 0, "", "HOST start"},
		{"list", 0, "", "HOST list"},
		{"logs", 0, "", "HOST logs"},
		{"stop", 0, "", "HOST stop"},
	})
}

func TestVerbsDoNotStopHostGroup(t *testing.T) {
	play(t, "HOST:a:run:wait:true\n", []step{
		{"run", 0, "", "HOST run"},
		{"list", 0, "GROUP", ""},
		{"logs", 1, "clinit logs HOST", ""},
		{"ps", 1, "clinit status HOST", ""},
	})
}
