// SPDX-License-Identifier: Apache-2.0

package group

import (
	"strings"
	"testing"
	"time"
)

const hangingStop = "web:a:run,:respawn:stay\nweb:down:stop,:wait:stay\n"

// TestStopLimit: a stop line that hangs is ended after five minutes, whenever the stop became urgent.
func TestStopLimit(t *testing.T) {
	for name, stop := range map[string]func(s *sim){
		"a group of the cluster stops":   func(s *sim) { s.group.Hold(false); s.ask("stop") },
		"a check restarts a local group": func(s *sim) { s.group.Restart("run", s.now) },
		"the daemon ends meanwhile":      func(s *sim) { s.ask("stop"); s.run(second); s.group.Halt(s.now) },
		"the table is read meanwhile":    func(s *sim) { s.group.Halt(s.now); s.run(second); s.group.Reread(lines(t, hangingStop), s.now) },
	} {
		s := newSim(t, hangingStop)
		s.ask("run")
		s.run(second)
		stop(s)
		if s.run(defaultStopTimeout - 2*second); s.running() != "down" {
			t.Errorf("%s: before the limit %q runs", name, s.running())
		}
		if s.run(3 * second); s.running() == "down" {
			t.Errorf("%s: the stop line still runs", name)
		}
	}
	s := newSim(t, hangingStop)
	s.ask("run")
	s.run(second)
	s.ask("stop")
	if s.run(time.Hour); s.running() != "down" {
		t.Error("the stop line of a local group was ended, although nothing waits for it")
	}
}

// TestStall: while the cluster stalls no check counts, no line times out, and no process is stuck.
func TestStall(t *testing.T) {
	s := newSim(t, watched("end:0s:0"))
	s.ask("run")
	s.run(second)
	s.group.Runs[1].Line.Command = "deaf"
	s.run(14 * second) // it has failed once before the stall is noticed
	s.group.Stall(true, s.now)
	if s.run(2 * time.Minute); s.group.State != Done || s.group.Runs[1].Check.Excused < 5 {
		t.Errorf("in a stall it is %s, with %+v", s.group.State, s.group.Runs[1].Check)
	}
	s.group.Stall(false, s.now)
	if s.run(30 * second); s.group.State != Failed {
		t.Errorf("a check that still fails afterwards leaves it %s", s.group.State)
	}

	s = newSim(t, "web:a:run,:respawn:undead\nweb:t:test,:test:stay\n")
	for _, step := range []struct {
		level         string
		limit         time.Duration
		before, after State
	}{{"test", time.Minute, Checking, Failed}, {"run", 0, Done, Done}, {"stop", 25 * second, Stopping, Stuck}} {
		s.ask(step.level)
		s.run(6 * second)
		s.group.Stall(true, s.now)
		s.run(3 * time.Minute)
		s.group.Stall(false, s.now)
		if s.run(max(step.limit-7*second, 0)); s.group.State != step.before {
			t.Errorf("level %s is %s just before its limit", step.level, s.group.State)
		}
		if s.run(2 * second); s.group.State != step.after {
			t.Errorf("level %s is %s after its limit", step.level, s.group.State)
		}
	}
}

// TestEndlessStall: a machine can shut down while its disk is away.
func TestEndlessStall(t *testing.T) {
	s := newSim(t, "web:a:run,:respawn:deaf\nweb:down:stop,:wait:stay\n")
	s.ask("run")
	s.run(second)
	s.group.Stall(true, s.now)
	s.group.Halt(s.now)
	if s.run(2*maxExtension + defaultStopTimeout + time.Minute); !s.group.Over() {
		t.Errorf("it is %s, and %q runs", s.group.State, s.running())
	}
}

// TestShortStalls: they do not hide a service that fails between them.
func TestShortStalls(t *testing.T) {
	s := newSim(t, strings.Replace(watched("end:0s:0"), "--retries=2", "--retries=3", 1))
	s.ask("run")
	s.run(second)
	s.group.Runs[1].Line.Command = "end:0s:1"
	for range 10 {
		s.group.Stall(true, s.now)
		s.run(16 * second)
		s.group.Stall(false, s.now)
		s.run(17 * second)
	}
	if s.group.State != Failed {
		t.Errorf("it is %s, with %+v", s.group.State, s.group.Runs[1].Check)
	}
}

// TestUndeadCheck: a check that SIGKILL does not end keeps failing.
func TestUndeadCheck(t *testing.T) {
	s := newSim(t, watched("end:0s:0"))
	s.ask("run")
	s.run(second)
	s.group.Runs[1].Line.Command = "undead"
	if s.run(30 * second); s.group.State != Failed {
		t.Errorf("it is %s, with %+v", s.group.State, s.group.Runs[1].Check)
	}
}

// TestOverload: on an overloaded node a slow check is no failure, but one that hangs or refuses still is.
func TestOverload(t *testing.T) {
	for _, c := range []struct {
		command      string
		healthy, ill time.Duration // how long the group stays DONE, and when it has FAILED
	}{
		{"end:1m:0", time.Hour, 0},
		{"deaf", 4 * time.Minute, 5 * time.Minute},
		{"end:2s:1", 4 * time.Minute, 5 * time.Minute},
		{"end:0s:137", 4 * time.Minute, 5 * time.Minute},
		{"end:0s:7", 10 * second, 30 * second},
	} {
		s := newSim(t, watched("end:0s:0"))
		s.group.SetOverloaded(func() bool { return true })
		s.ask("run")
		s.run(second)
		s.group.Runs[1].Line.Command = c.command
		if s.run(c.healthy); s.group.State != Done {
			t.Errorf("%s: %s after %v", c.command, s.group.State, c.healthy)
		}
		if s.run(max(c.ill-c.healthy, 0)); c.ill > 0 && s.group.State != Failed {
			t.Errorf("%s: %s after %v", c.command, s.group.State, c.ill)
		}
	}
}

// TestOverloadedMonitor: every agent is slow on an overloaded node. Its error is excused, but "not running" is an answer.
func TestOverloadedMonitor(t *testing.T) {
	for status, want := range map[int]State{1: Done, 7: Failed} {
		s := newSim(t, "web:db:run,:ocf:heartbeat:pgsql\n")
		s.group.SetOverloaded(func() bool { return true })
		s.ask("run")
		s.finish()
		s.run(20 * second)
		s.end(s.group.Runs[len(s.group.Runs)-1].ID, status, false)
		if s.group.State != want {
			t.Errorf("after status %d it is %s", status, s.group.State)
		}
	}
}

// TestOverloadAndClock: the record has only the wall clock. If that is set back, a hung service is still noticed.
func TestOverloadAndClock(t *testing.T) {
	s := newSim(t, watched("end:0s:0"))
	s.group.SetOverloaded(func() bool { return true })
	s.ask("run")
	s.run(second)
	check := s.group.Runs[1]
	check.Line.Command, check.Check.Overload = "deaf", s.now.Add(time.Hour)
	if s.run(5 * time.Minute); s.group.State != Failed {
		t.Errorf("it is %s", s.group.State)
	}
}

// TestOverloadedStop: a process that ends slowly is not STUCK, which could reset the node, before four more minutes.
func TestOverloadedStop(t *testing.T) {
	s := newSim(t, "web:a:run,:respawn:undead\n")
	s.group.SetOverloaded(func() bool { return true })
	s.ask("run")
	s.run(second)
	s.ask("stop")
	if s.run(4 * time.Minute); s.group.State != Stopping {
		t.Errorf("it is %s", s.group.State)
	}
	if s.run(30 * second); s.group.State != Stuck {
		t.Errorf("in the end it is %s", s.group.State)
	}
}

// A stall suspends the timeout of a start or a test for good, but that of a stop for a limited time only.
func TestTimeoutsInStall(t *testing.T) {
	for level, suspended := range map[string]bool{"run": true, TestLevel: true, StopLevel: false} {
		s := newSim(t, "web:a:run,test,stop:wait:deaf\n:::timeout:web/a=10")
		s.ask(level)
		s.run(0)
		s.group.Stall(true, s.now)
		if due := s.group.Due(); due.IsZero() != suspended {
			t.Errorf("%s: the line is due at %v", level, due)
		}
	}

	s := runningSim(t, "web:a:run,:respawn:deaf")
	s.group.Reread(lines(t, "web:b:run,:respawn:stay"), s.now)
	s.group.Stall(true, s.now)
	s.run(maxExtension + time.Minute)
	if got := s.running(); got != "b" {
		t.Errorf("after an edit, %q runs", got)
	}
}

// The start of a strict group has no default timeout.
func TestStartHasNoTimeout(t *testing.T) {
	s := newSim(t, "web:a:run,:wait:stay")
	s.group.Hold(false)
	s.ask("run")
	s.run(0)
	if due := s.group.Due(); !due.IsZero() {
		t.Errorf("the line is due at %v", due)
	}
}

// A stall excuses only the failures just before it, and none of a check that has reached its limit.
func TestFailuresBeforeStall(t *testing.T) {
	for _, c := range []struct {
		fails   int
		after   time.Duration
		counted int
	}{{fails: 1, after: second}, {fails: 1, after: 7 * second, counted: 1}, {fails: 2, after: second, counted: 2}} {
		s := runningSim(t, watched("stay"))
		s.exit("check:stay", 0, "")
		for range c.fails {
			s.run(10 * second)
			s.exit("check:stay", 1, "")
		}
		s.run(c.after)
		s.group.Stall(true, s.now)
		if got := s.runOf("check:stay").Check.Fails; got != c.counted {
			t.Errorf("%+v: %d failures count", c, got)
		}
	}
}

// An overload delays SIGKILL, but not SIGTERM. A node that is not overloaded delays neither.
func TestSignalsInOverload(t *testing.T) {
	for overloaded, want := range map[bool]string{true: "a", false: ""} {
		s := runningSim(t, "web:a:run,:respawn:deaf\nweb:b:run,:respawn:shell")
		s.group.SetOverloaded(func() bool { return overloaded })
		s.ask(StopLevel)
		s.run(time.Minute)
		if got := s.running(); got != want {
			t.Errorf("overloaded: %t; %q runs", overloaded, got)
		}
	}
}
