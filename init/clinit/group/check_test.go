// SPDX-License-Identifier: Apache-2.0

package group

import (
	"strings"
	"testing"
	"time"
)

// watched is a table whose check is a command of sim. Without the slash, end:0s:0 looks like a misspelt address.
func watched(check string) string {
	return "web:a:run,:respawn:stay\nweb:down:stop,:wait:end:0s:0\n:::check:web=--interval=10s --timeout=3s --retries=2 --start-period=20s " + strings.Replace(check, "end:", "/end:", 1)
}

// TestCheck: a group is DONE when its check has passed, and FAILED when it has failed twice in a row.
func TestCheck(t *testing.T) {
	s := newSim(t, watched("end:1s:0"))
	s.ask("run")
	s.run(0)
	s.expect("run CHECKING", "0 ask run", "0 start a", "0 start check:command")
	s.run(12*second + second/2)
	s.expect("run DONE", "1 end check:command", "11 start check:command", "12 end check:command")
	s.group.Runs[1].Line.Command = "end:0s:7" // the service stops to work
	s.run(10 * second)
	s.expect("run DONE", "22 start check:command", "22 end check:command")
	s.run(10 * second)
	s.expect("run FAILED", "32 start check:command", "32 end check:command")
	if ill := s.group.Ill(); ill != "check:command failed 2 times: status 7" {
		t.Errorf("it is ill: %q", ill)
	}
	s.group.Runs[1].Line.Command = "end:0s:0"
	s.run(10 * second)
	s.expect("run DONE", "42 start check:command", "42 end check:command")
	s.ask("stop")
	s.run(second)
	s.expect("stop DONE", "42.5 ask stop", "42.5 SIGINT a", "42.5 start down", "42.5 end down")
}

// TestSlowStart: failures do not count while the service starts, and a check that hangs has failed.
func TestSlowStart(t *testing.T) {
	s := newSim(t, watched("deaf"))
	s.ask("run")
	s.run(19 * second)
	if s.group.State != Checking || s.group.Ill() != "" {
		t.Errorf("%s, %s", s.group.State, s.group.Ill())
	}
	s.run(10 * time.Second)
	if s.group.State != Failed || !strings.Contains(s.group.Ill(), "no answer within 3s") {
		t.Errorf("%s, %s", s.group.State, s.group.Ill())
	}
}

// TestRestart: the group stops by its stop lines and comes back to its level.
func TestRestart(t *testing.T) {
	s := newSim(t, watched("end:0s:0"))
	s.ask("run")
	s.run(second)
	s.log = nil
	s.group.Restart("run", s.now)
	s.ask("run") // it is on its way there
	s.run(0)
	s.expect("run DONE", "1 ask run", "1 SIGINT a", "1 start down", "1 end down", "1 start a", "1 start check:command", "1 end check:command")
	if n := s.group.Restarted(time.Minute, s.now); n != 1 {
		t.Errorf("%d restarts", n)
	}
	s.group.Restart("run", s.now)
	s.ask("stop") // typed meanwhile
	s.run(second)
	if s.group.Shown != "stop" || s.group.State != Done || s.group.Restarted(time.Minute, s.now) != 0 {
		t.Errorf("%s %s", s.group.Shown, s.group.State)
	}
}

// TestCrashes: a line that fails every two seconds is counted, and one that ends with success is not.
func TestCrashes(t *testing.T) {
	s := newSim(t, "web:bad:1:respawn:end:2s:1\nweb:job:1:respawn:end:2s:0\n")
	s.ask("1")
	s.run(21 * second)
	if n := s.group.Restarted(10*second, s.now); n != 5 || s.group.Cause != "line bad ended with status 1" {
		t.Errorf("%d restarts, %q", n, s.group.Cause)
	}
}

// TestCrashAndCheck: after a crash the service has its time to start again, but only once.
func TestCrashAndCheck(t *testing.T) {
	s := newSim(t, strings.Replace(watched("end:0s:0"), "respawn:stay", "respawn:end:15s:1", 1))
	s.ask("run")
	s.run(14 * second)
	s.group.Lines[2].Command, s.group.Runs[1].Line.Command = "end:0s:1", "end:0s:1"
	s.run(20 * second)
	if ill := s.group.Ill(); ill != "" || s.group.State != Checking {
		t.Errorf("19 s after a crash it is %s, and ill: %q", s.group.State, ill)
	}
	if s.run(10 * second); s.group.State != Failed {
		t.Errorf("a line that crashes every 15 s keeps it %s", s.group.State)
	}
}

// TestJobBesideCheck: a line that regularly ends with success does not disturb the checks.
func TestJobBesideCheck(t *testing.T) {
	s := newSim(t, "web:job:run,:respawn:end:5s:0\n"+watched("end:0s:0"))
	s.ask("run")
	s.run(second)
	s.group.Runs[2].Line.Command = "end:0s:1"
	if s.run(20 * second); s.group.State != Failed {
		t.Errorf("after two failed checks it is %s", s.group.State)
	}
}

// TestEscapes: a line that puts itself into the background, and one that may have started a service elsewhere.
func TestEscapes(t *testing.T) {
	s := newSim(t, "web:d:1:respawn:daemon\nweb:c:2:wait:end:0s:0\n")
	s.group.Hold(false)
	s.ask("1")
	s.perform()
	if why := s.group.Escapes(1, 0, true); !strings.Contains(why, "foreground") {
		t.Errorf("a daemon in the background: %q", why)
	}
	s.run(3 * second)
	if !strings.Contains(s.group.Cause, "foreground") {
		t.Errorf("it starts again, since %q", s.group.Cause)
	}
	s.ask("2")
	s.run(0)
	s.perform()
	for _, r := range s.group.Runs {
		r.Phase = Running
		if why := s.group.Escapes(r.ID, 0, false); !strings.Contains(why, "level stop") {
			t.Errorf("a service elsewhere: %q", why)
		}
	}
}

// TestRecoveryInPlace: PostgreSQL replays its log after the crash of a backend, and its main process stays.
func TestRecoveryInPlace(t *testing.T) {
	for _, c := range []struct {
		command string
		status  int
		spared  bool
	}{{"pg_isready -q", 1, true}, {"pg_isready -q", 2, false}, {"pg_isready || exit 1", 1, false}} {
		now := time.Unix(1000, 0)
		r := &Run{Line: lines(t, "web:a:run,:respawn:server\n:::check:web="+c.command)[1], Check: Check{Passed: true}}
		g := &Group{Level: "run", Runs: []*Run{r}}
		for minute := range 70 {
			g.recordResult(r, c.status, now.Add(time.Duration(minute)*time.Minute))
			if minute == 55 && c.spared != (g.Ill() == "") {
				t.Errorf("%+v: after 55 minutes it is ill: %q", c, g.Ill())
			}
		}
		if g.Ill() == "" {
			t.Errorf("%+v: there is no limit", c)
		}
	}
}

// TestStartingUnit: the start period does not run while a unit starts again.
func TestStartingUnit(t *testing.T) {
	all, now := lines(t, "web:a:run,:respawn:unit:web.service\n:::check:web=--retries=1 true"), time.Unix(1000, 0)
	unit, check := &Run{Line: all[0], Phase: Begun, Up: true}, &Run{Line: all[1], Check: Check{First: now}}
	g := &Group{Level: "run", Runs: []*Run{unit, check}}
	g.recordResult(check, 1, now.Add(time.Hour))
	unit.Phase = Running
	if g.recordResult(check, 1, now.Add(time.Hour+50*second)); g.Ill() != "" {
		t.Errorf("50 s after the start: %s", g.Ill())
	}
	if g.recordResult(check, 1, now.Add(time.Hour+70*second)); g.Ill() == "" {
		t.Error("the check never counts")
	}
}

// TestCheckAwaitsDatabase: the minute of an HTTP check begins when the database is ready. If it never is, its own
// check fails after the hour.
func TestCheckAwaitsDatabase(t *testing.T) {
	for result, left := range map[string]time.Duration{"end:0s:0": time.Minute, "end:0s:2": 30 * time.Minute} {
		s := newSim(t, "web:a:run,:respawn:stay\n:::check:web=http://127.0.0.1/\n:::check:web=pg_isready")
		s.group.Lines[1].Command, s.group.Lines[2].Command = "end:0s:1", "end:0s:2"
		s.ask("run")
		s.run(30 * time.Minute)
		s.group.Lines[2].Command, s.group.Runs[2].Line.Command = result, result
		if s.run(left - 5*second); s.group.State != Checking {
			t.Errorf("%s: %s too early: %s", result, s.group.State, s.group.Ill())
		}
		if s.run(15 * second); s.group.State != Failed {
			t.Errorf("%s: still %s", result, s.group.State)
		}
	}
}

// TestCheckStartsServer: a check that leaves a process fails, but only after the group's own daemon has died.
func TestCheckStartsServer(t *testing.T) {
	const script, unit = "wait:daemon", "respawn:unit:web.service"
	for _, tt := range []struct {
		line                      string
		seen, dies, spawns, fails bool
	}{
		{line: script, seen: true, dies: true, spawns: true, fails: true},
		{line: unit, seen: true, dies: true, spawns: true, fails: true},
		{line: script, seen: true, spawns: true},
		{line: unit, seen: true, spawns: true},
		{line: script, seen: true, dies: true},
		{line: unit, seen: true, dies: true},
		{line: script, dies: true, spawns: true},
		{line: unit, dies: true, spawns: true},
	} {
		s := newSim(t, "web:server:run,:"+tt.line+"\n:::check:web=--retries=1 stay")
		s.ask("run")
		s.run(0)
		server, check := s.group.Runs[0], s.group.Runs[1]
		s.end(check.ID, 0, false)
		for _, alive := range []bool{tt.seen, !tt.dies} {
			if tt.line == unit {
				s.group.Populated(server.ID, alive)
			} else {
				s.group.Found(server.ID, alive)
			}
		}
		s.run(10 * second)
		if tt.spawns {
			s.group.Spawned(check.ID)
		}
		s.end(check.ID, 0, true)
		if trouble := s.group.Trouble(); (trouble != "") != tt.fails {
			t.Errorf("%+v: its trouble is %q", tt, trouble)
		}
	}
}
