// SPDX-License-Identifier: Apache-2.0

package group

import (
	"strings"
	"testing"
	"time"
)

const agentTable = "web:fs:run,:ocf:heartbeat:Filesystem a=old\n"

func TestPreview(t *testing.T) {
	const (
		server  = "web:a:run,:respawn:stay\n"
		address = ":::address:web=192.0.2.1/24@eth0\n"
		check   = ":::check:web=stay\n"
	)
	for _, c := range []struct{ name, from, to, stops, starts string }{
		{name: "no change", from: server, to: server},
		{name: "another command", from: server, to: "web:a:run,:respawn:shell", stops: "a", starts: "a"},
		{name: "a line joins the level", from: server + "web:b:more,:once:stay", to: server + "web:b:run,:once:stay", starts: "b"},
		{name: "lines that do not start", from: server, to: server + "web:b:more,:once:stay\nweb:c:run,:off:stay"},
		{name: "a check and a test are added", from: server, to: server + check + ":::service:web"},
		{name: "a check is removed", from: server + check, to: server},
		{name: "a finished line is removed", from: server + "web:b:run,:wait:end:0s:0", to: server},
		{name: "a daemon is removed", from: server + "web:b:run,:wait:daemon", to: server, stops: "b"},
		{name: "an address is removed", from: server + address, to: server, stops: "address:192.0.2.1"},
	} {
		s := newSim(t, c.from)
		s.ask("run")
		s.finish()
		stops, starts := s.group.Preview(lines(t, c.to), s.now)
		if tags(stops) != c.stops || tags(starts) != c.starts {
			t.Errorf("%s: %q stop, and %q start", c.name, tags(stops), tags(starts))
		}
	}

	s := runningSim(t, server)
	s.ask(StopLevel)
	if stops, starts := s.group.Preview(lines(t, server+address), s.now); len(stops)+len(starts) > 0 {
		t.Errorf("during a stop: %q stop, and %q start", tags(stops), tags(starts))
	}
}

// A frozen group keeps its lines, also in the next daemon. It takes over only the limits of an edit.
func TestEditOfFrozenGroup(t *testing.T) {
	const old = "web:a:run,:respawn:stay\n"
	for edited, kept := range map[string]bool{
		"web:a:run,:respawn:shell":   true,
		"web:a:more,:respawn:stay":   true,
		old + ":::stopwait:web/a=77": false,
	} {
		s := runningSim(t, old)
		s.group.Frozen = true
		s.group.Follow(lines(t, edited), s.now)
		s.run(0)
		s.expect("run DONE")
		want := lines(t, edited)[0]
		if kept {
			want = lines(t, old)[0]
		}
		s.group.Lines = lines(t, edited) // as the next daemon finds them
		s.reload()
		if got := s.group.Lines; len(got) != 1 || !equivalent(got[0], want) || got[0].StopWait != want.StopWait || (s.group.Last != nil) != kept {
			t.Errorf("%s: the next daemon has %v", edited, got)
		}
	}

	s := runningSim(t, old)
	s.group.Follow(lines(t, "web:b:run,:respawn:stay"), s.now)
	s.run(0)
	s.expect("run DONE", "1 SIGINT a", "1 start b")

	s.group.Leave(s.now)
	s.group.Lines = lines(t, old) // the group is back in the table
	s.reload()
	if got := tags(s.group.Lines); got != "a" {
		t.Errorf("the next daemon has the lines %q", got)
	}
}

// The cleanup of an address that leaves the table runs until it has succeeded once.
func TestCleanupAfterEdit(t *testing.T) {
	const remove = "remove 192.0.2.1/24"
	for _, c := range []struct {
		name   string
		before func(*sim)
		want   string
	}{
		{"it has succeeded", func(s *sim) { s.finish() }, ""},
		{"it has failed", (*sim).fail, remove},
		{"it runs", func(s *sim) { s.run(0) }, remove},
	} {
		s := newSim(t, withAddress("192.0.2.1/24"))
		s.ask("run")
		s.finish()
		s.ask(StopLevel)
		c.before(s)
		s.group.Reread(lines(t, "web:a:run,:respawn:stay"), s.now)
		s.does(c.name, c.want)
	}

	s := newSim(t, withAddress("192.0.2.1/24"))
	s.group.Drop(s.now)
	s.does("the group has never run", "")

	s = runningGuest(t)
	s.group.Reread(lines(t, "web:a:run,:respawn:stay"), s.now)
	if len(s.group.Undo) > 0 {
		t.Errorf("the guest's line would run at any level: %v", s.group.Undo)
	}
}

// A restart is canceled if the resource of an agent may remain, because the new one would run beside it.
func TestRestartAfterFailedStop(t *testing.T) {
	const down = "web:down:stop,:wait:stay\n"
	restart := func(s *sim) { s.group.Restart("run", s.now) }
	edit := func(s *sim) { s.group.Reread(lines(t, strings.Replace(agentTable, "old", "new", 1)), s.now) }
	for _, c := range []struct {
		name, table string
		strict      bool
		begin       func(*sim)
		want        string
	}{
		{"an old agent", agentTable, false, edit, "stop FAILED"},
		{"an agent of a local group", agentTable, false, restart, "run DONE"},
		{"an agent of a strict group", agentTable, true, restart, "stop STUCK Ending Final Failed"},
		{"an address of a strict group", withAddress("192.0.2.1/24"), true, restart, "run DONE"},
	} {
		s := newSim(t, c.table)
		s.group.Strict = c.strict
		s.ask("run")
		s.finish()
		c.begin(s)
		s.fail()
		s.finish()
		if got := s.stored(); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}

	// The service that has failed to stop may still use the resource. Other stop lines still run.
	s := newSim(t, down+"web:also:stop,:wait:end:0s:0\n"+agentTable)
	s.ask("run")
	s.finish()
	s.ask(StopLevel)
	s.log = nil
	s.exit("down", 1, "")
	s.expect("stop FAILED", "0 start down", "0 end down", "0 start also", "0 end also")
}

// An edit restarts a group for any of its agents, but only if the group serves.
func TestAgentEditedAtOtherTimes(t *testing.T) {
	const db = "web:db:run,:ocf:heartbeat:pgsql a=db\n"
	s := newSim(t, agentTable+db)
	s.ask("run")
	s.finish()
	s.group.Reread(lines(t, agentTable), s.now)
	s.does("the last agent is removed", "stop a=db, stop a=old, stop a=old, start a=old")

	s.ask(StopLevel)
	s.group.Reread(lines(t, db), s.now)
	if s.group.Back != "" {
		t.Errorf("a stopping group restarts: %s", s.stored())
	}
}

func TestFailedAgentEndsStart(t *testing.T) {
	s := newSim(t, agentTable+"web:server:run,:respawn:stay")
	s.ask("run")
	s.fail()
	s.run(0)
	s.expect("run FAILED", "0 ask run", "0 start fs", "0 end fs")
}

// A check that an edit adds to a running group may itself be wrong. It counts only after it has passed once.
func TestCheckAddedByEdit(t *testing.T) {
	const server = "web:a:run,:respawn:stay\n"
	s := runningSim(t, server)
	s.group.Reread(lines(t, watched("end:0s:1")), s.now)
	s.run(time.Minute)
	if s.group.State != Done || s.group.Ill() != "" {
		t.Errorf("added to a running group: %s, %q", s.group.State, s.group.Ill())
	}

	const setup = "web:setup:run,:wait:end:5s:0\n"
	s = runningSim(t, setup+server)
	s.group.Reread(lines(t, setup+watched("end:0s:1")), s.now)
	s.run(time.Minute)
	if s.group.State != Failed {
		t.Errorf("added during the start: %s", s.group.State)
	}
}

// Only a group that runs already is spared the test of its volumes.
func TestBecomesServiceDuringStart(t *testing.T) {
	const line = "web:a:run,:wait:stay\n"
	for _, level := range []string{"run", TestLevel} {
		s := newSim(t, line+":::cluster:web")
		s.ask(level)
		s.run(0)
		s.group.Reread(lines(t, line+":::service:web"), s.now)
		s.run(0)
		if !strings.Contains(s.running(), "volumes:fstab") {
			t.Errorf("at the level %s, only %q runs", level, s.running())
		}
	}
}

func TestEditAndHold(t *testing.T) {
	const server = "web:a:run,:respawn:stay\n"
	s := runningSim(t, server)
	s.group.Arrange(Order{First: "db", Follower: "proxy"}, s.now)
	s.group.Reread(lines(t, server), s.now)
	s.passes("an edit holds no running group", "run DONE")
	s.ask("more")
	s.passes("a level without lines is a stop", "more STOPPING Held")
	s.group.Reread(lines(t, "web:a:run,more:respawn:stay"), s.now)
	s.passes("the level now has the line", "more DONE")
}

// The old resource is stopped after the stop line of the service that uses it.
func TestOldAgentStopsAfterService(t *testing.T) {
	const down = "web:down:stop,:wait:stay\n"
	s := newSim(t, down+agentTable)
	s.ask("run")
	s.finish()
	s.group.Reread(lines(t, down+strings.Replace(agentTable, "old", "new", 1)), s.now)
	s.does("during the stop line", "")
	s.exit("down", 0, "")
	s.does("after it", "stop a=old, stop a=new, start a=new")
}
