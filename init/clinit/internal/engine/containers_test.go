// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/container"
	"github.com/o2cb-go/o2cb/init/clinit/internal/process"
	"github.com/o2cb-go/o2cb/internal/sys/silent"
)

// dockerMachine has one container, which runs where it is forbidden and has crashed where it is supervised.
type dockerMachine struct {
	Machine
	started   []process.ID
	restarted func() // ends the pending restart
}

func (m *dockerMachine) Perform(j Job, _ Events)                   { m.started = append(m.started, j.ID) }
func (m *dockerMachine) Forget(process.ID)                         {}
func (m *dockerMachine) RestartContainers(_ Resource, done func()) { m.restarted = done }

func (m *dockerMachine) Containers(table *cltab.Table, l cltab.Line) []container.Ref {
	return container.Of("/", table, l).Refs
}

func (m *dockerMachine) Survey(all []Resource, done func([]Presence)) {
	var found []Presence
	for _, r := range all {
		found = append(found, map[container.Role]Presence{container.Forbidden: Present, container.Supervised: Crashed}[r.Containers.Role])
	}
	done(found)
}

func TestContainers(t *testing.T) {
	table, _ := cltab.Parse("cltab", "db:up:run,:wait:docker start db\ndb:down:stop,:wait:docker stop db\n:::cluster:db\n")
	m, now := new(dockerMachine), time.Unix(1e9, 0)
	e := New(Options{Log: silent.Or(nil), Now: func() time.Time { return now }, Changed: func() {},
		Post: func(do func()) bool { do(); return true }}, m, Record{}, table)
	step := func() {
		e.Prepare()
		e.Commit()
		e.Tick()
	}
	e.ApplyTable(table)
	step()
	if g, _ := e.Group("db"); g.Stray != "the container db" {
		t.Errorf("without the group, the stray is %q", g.Stray)
	}

	e.RequestLevel("db", "run")
	step()
	e.Freeze("db", true)
	events{e}.Started(m.started[0], 1)
	if claim := e.containersOf(e.group("db"))[0].Containers; claim.Role != container.Starting {
		t.Errorf("while the start line runs, the role is %d", claim.Role)
	}
	began := now
	now = now.Add(time.Second)
	events{e}.Ended(m.started[0], 0, false)
	step()
	if g, _ := e.Group("db"); g.Stray != "" || m.restarted != nil {
		t.Fatalf("in a frozen group, the stray is %q, and a restart is pending: %t", g.Stray, m.restarted != nil)
	}
	e.Freeze("db", false)
	now = now.Add(surveyInterval)
	step()
	if m.restarted == nil {
		t.Fatal("the container is not restarted")
	}
	if claim := e.containersOf(e.group("db"))[0].Containers; !claim.Began.Equal(began) {
		t.Errorf("the line began at %v, want %v", claim.Began, began)
	}

	stops := func() bool {
		return slices.ContainsFunc(m.started, func(id process.ID) bool { return id.Tag == "down" })
	}
	e.Halt("db")
	step()
	if stops() {
		t.Error("the stop line runs during the restart, and can miss the container")
	}
	m.restarted()
	m.restarted = nil
	now = now.Add(surveyInterval)
	step()
	if !stops() || m.restarted != nil {
		t.Errorf("after the restart, the stop line runs: %t; another restart is pending: %t", stops(), m.restarted != nil)
	}
}

func TestNoContainersOnExcludedNode(t *testing.T) {
	table, _ := cltab.Parse("cltab", "db:up:run,:respawn:docker start -a db\n:::cluster:db\n:::only:db=alpha\n")
	for node, want := range map[string]int{"alpha": 1, "beta": 0} {
		e := New(Options{Node: node, Log: silent.Or(nil), Now: time.Now, Changed: func() {}}, new(dockerMachine), Record{}, table)
		e.ApplyTable(table)
		if got := len(e.containers["db"]); got != want {
			t.Errorf("%s has %d claims, want %d", node, got, want)
		}
	}
}

func TestDatabaseOptionsOnlyForStarts(t *testing.T) {
	for _, c := range []struct {
		mode  cltab.Mode
		level string
		want  bool
	}{{cltab.Wait, "run", true}, {cltab.Check, "run", false}, {cltab.Test, "test", false}, {cltab.Wait, "stop", false}} {
		j := Job{Act: group.Act{Run: group.Run{Line: cltab.Line{Mode: c.mode, Command: "/opt/bin/mysqld status"}}}, Level: c.level}
		command := new(host).withEnvironment(j, process.Command{})
		if got := strings.Contains(command.Text+strings.Join(command.Env, " "), "--loose-innodb"); got != c.want {
			t.Errorf("a %s line at level %s has the options: %t", c.mode, c.level, got)
		}
	}
}
