// SPDX-License-Identifier: Apache-2.0

package group

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// An event can arrive after its run was removed, or has entered another phase.
func TestStaleEvents(t *testing.T) {
	s := runningSim(t, "web:done:run,:wait:end:0s:0\nweb:a:run,:respawn:stay")
	const finished, unknown = 1, 99
	for _, id := range []uint64{finished, unknown} {
		s.group.Started(id, s.now)
		s.group.Lost(id, s.now)
		s.group.Ended(id, 1, false, s.now)
		s.group.Emptied(id, s.now)
		s.group.Stays(id, s.now)
		s.group.Restarting(id, true, s.now)
		if s.group.Found(id, false) || s.group.IsCheck(id) || s.group.Escapes(id, 0, true) != "" || s.runOf("done").Stays {
			t.Errorf("run %d counts", id)
		}
		s.run(0)
		s.expect("run DONE")
	}
}

// The next daemon starts a line again whose process it does not find. A check keeps its results.
func TestLost(t *testing.T) {
	s := newSim(t, watched("stay"))
	s.ask("run")
	s.group.Acts()
	s.group.Lost(1, s.now)
	s.exit("check:stay", 0, "")
	s.run(10 * second)
	s.log = nil
	check := s.runOf("check:stay")
	delete(s.alive, check.ID)
	s.group.Lost(check.ID, s.now)
	s.run(0)
	s.expect("run DONE", "10 start check:stay")
	if !s.group.IsCheck(check.ID) {
		t.Error("it is no check")
	}
}

// A stop is complete only when the last process has ended. Otherwise another node could start a second copy.
func TestStopWaitsForAllProcesses(t *testing.T) {
	s := runningSim(t, "web:a:run,:respawn:undead\nweb:down:stop,:wait:end:0s:0")
	s.group.Halt(s.now)
	s.run(0)
	s.end(1, 0, true)
	s.run(0)
	s.expect("run HALTING", "1 SIGINT a")

	// A check that was killed holds up a stop too.
	s = runningSim(t, watched("undead"))
	s.run(time.Minute)
	s.ask(StopLevel)
	s.run(time.Minute)
	if s.group.State != Stuck {
		t.Errorf("beside a hanging check it is %s", s.group.State)
	}
}

func TestStopWaitsForLeftovers(t *testing.T) {
	const table = "web:a:run,:wait:shell\nweb:b:run,:wait:end:0s:0\n"
	withLeftover := func() *sim {
		s := runningSim(t, table)
		s.end(1, 0, true)
		s.run(0)
		s.log = nil
		return s
	}
	s := withLeftover()
	s.ask(StopLevel)
	s.passes("stop", "stop STARTING", "stop DONE")

	s = withLeftover()
	s.group.Drop(s.now)
	s.passes("drop", "run STOPPING Final", "run DONE Final over")
	s.expect("run DONE", "1 SIGINT a", "6 SIGTERM a")

	s = withLeftover()
	s.ask(StopLevel)
	s.group.Drop(s.now)
	s.passes("drop during a stop", "stop STOPPING Final", "stop DONE Final over")

	// The lines of the next level do not wait for a leftover, except for its own line.
	s = withLeftover()
	s.ask(StopLevel)
	s.ask("run")
	s.passes("start during a stop", "run STARTING")
	s.expect("run STARTING", "1 ask stop", "1 ask run", "1 SIGINT a", "6 SIGTERM a", "6 start a")
}

// The daemon of the last start is stopped before its line runs again.
func TestLeftoverOfSameLine(t *testing.T) {
	s := runningSim(t, "web:a:run,:wait:daemon\nweb:down:stop,:wait:stay")
	s.ask(StopLevel)
	s.run(0)
	s.ask("run")
	s.run(0)
	s.expect("run DONE", "1 ask stop", "1 start down", "1 ask run", "1 SIGINT down", "1 SIGINT a", "1 start a")
}

func TestLeftoverOfCheck(t *testing.T) {
	s := runningSim(t, watched("stay"))
	s.end(s.runOf("check:stay").ID, 0, true)
	s.run(10 * second)
	s.expect("run DONE", "1 SIGKILL check:stay", "11 start check:stay")
}

func TestFailedTestIsNotForgotten(t *testing.T) {
	s := runningSim(t, "web:a:run,:test:end:0s:1\nweb:b:run,:test:end:0s:0")
	s.expect("run FAILED")
}

func TestWhichLinesEscape(t *testing.T) {
	const start = "web:a:run,test,stop:wait:stay\n"
	const elsewhere, background = "level stop", "foreground"
	for _, c := range []struct {
		name, table, level string
		local, left        bool
		status             int
		want               string
	}{
		{name: "a start script", table: "web:a:run,:wait:stay", level: "run", want: elsewhere},
		{name: "it has failed", table: "web:a:run,:wait:stay", level: "run", status: 1},
		{name: "it has left its daemon", table: "web:a:run,:wait:stay", level: "run", left: true},
		{name: "a local group", table: "web:a:run,:wait:stay", level: "run", local: true},
		{name: "it has a stop line", table: start, level: "run"},
		{name: "a test", table: "web:a:test,:wait:stay", level: TestLevel},
		{name: "an agent", table: agentTable, level: "run"},
		{name: "an agent's stop is no stop line", table: "web:a:run,:wait:stay\n" + agentTable, level: "run", want: elsewhere},
		{name: "a job", table: "web:a:run,:respawn:stay", level: "run"},
		{name: "a daemon", table: "web:a:run,:respawn:stay", level: "run", left: true, want: background},
	} {
		s := newSim(t, c.table)
		s.group.Strict = !c.local
		s.ask(c.level)
		s.run(0)
		if got := s.group.Escapes(1, c.status, c.left); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q", c.name, got)
		}
		s.end(1, c.status, false)
		if got := s.group.Escapes(1, c.status, c.left); got != "" {
			t.Errorf("%s: after its end, got %q", c.name, got)
		}
	}
}

// A strict group stops each of its units once, whoever has started it.
func TestWhichUnitsAreSwept(t *testing.T) {
	const table = `web:a:run,:respawn:unit:a.service
web:b:more,:respawn:unit:b.service
web:off:run,:off:unit:off.service
web:c:stop,:respawn:unit:c.service`
	for strict, want := range map[bool][]string{false: {"a"}, true: {"a", "b"}} {
		for _, phase := range []Phase{Begun, Running, BeingDone} {
			s := newSim(t, table)
			s.group.Strict = strict
			s.ask("run")
			if phase != Begun {
				s.group.Started(1, s.now)
			}
			if phase == BeingDone {
				s.ask("other")
			}
			s.ask(StopLevel)
			var stopped []string
			for acts := s.group.Acts(); len(acts) > 0 && len(stopped) < 9; acts = s.group.Acts() {
				for _, a := range acts {
					if a.Do == Interrupt {
						stopped = append(stopped, a.Run.Line.Tag)
						s.group.Emptied(a.Run.ID, s.now)
					}
				}
			}
			slices.Sort(stopped)
			if !slices.Equal(stopped, want) {
				t.Errorf("strict: %t, %s: it stops %q, want %q", strict, phase, stopped, want)
			}
		}
	}
}

func TestRequestRestart(t *testing.T) {
	s := newSim(t, slowStop)
	s.group.RequestRestart(1, "run", s.now)
	s.passes("without a level", "CONFIGURED")

	s = runningSim(t, slowStop)
	s.group.RequestRestart(1, "run", s.now)
	s.passes("the first request", "stop STOPPING Back", "stop STARTING Back", "run DONE")
	if s.group.RequestRestart(1, "run", s.now) {
		t.Error("a repeated request is new")
	}
	s.passes("the same request", "run DONE")
	s.group.RequestRestart(2, "run", s.now)
	s.group.RequestRestart(3, "", s.now)
	s.passes("a request without a level", "stop STOPPING", "stop STARTING", "stop DONE")
	s.group.Restart("run", s.now)
	s.passes("a failure restarts no stopped group", "stop DONE")
}

// Only the record of a run shows that there is nothing to stop.
func TestHaltAndUse(t *testing.T) {
	s := newSim(t, "web:t:test,:test:end:0s:0\nweb:down:stop,:wait:end:0s:0")
	s.ask(TestLevel)
	s.run(0)
	s.log = nil
	s.group.Hold(true)
	if s.group.Used {
		t.Error("a group with a record counts as inherited")
	}
	s.group.Halt(s.now)
	s.run(0)
	s.expect("stop DONE", "0 start down", "0 end down")
}

func TestStopAgainSparesFailedStart(t *testing.T) {
	s := runningSim(t, "web:a:run,:test:end:0s:1")
	s.group.StopAgain(s.now)
	s.expect("run FAILED")
}

func TestDueIsEarliestTimer(t *testing.T) {
	s := runningSim(t, "web:a:run,:respawn:stay\n:::check:web=--timeout=9s stay\n:::check:web=--timeout=3s shell")
	s.group.Reread(append(s.group.Lines, lines(t, "web:z:run,:respawn:stay")...), s.now)
	if got := s.group.Due().Sub(epoch); got != 3*second {
		t.Errorf("got %v", got)
	}
}

func TestWhatLasts(t *testing.T) {
	lasting := func(s *sim) (names string) {
		for _, r := range s.group.Lasting() {
			names += r.Line.Tag
		}
		return names
	}
	const address = "address:192.0.2.1"
	s := newSim(t, withAddress("192.0.2.1/24")+"web:d:run,stop:wait:daemon\nweb:e:run,:wait:end:0s:0\nweb:f:run,:once:daemon\n")
	for _, step := range []struct {
		name string
		do   func()
		want string
	}{
		{"the address is being added", func() { s.ask("run") }, ""},
		{"running", func() { s.finish() }, address + "d"},
		{"a held stop", func() { s.group.Arrange(Order{Follower: "proxy"}, s.now); s.ask(StopLevel) }, ""},
		{"stopping", func() { s.group.Arrange(Order{}, s.now) }, ""},
		{"stopped", func() { s.finish() }, ""},
		{"the address has never been there", func() { s.ask("run"); s.fail() }, "d"},
		{"a strict group after a restart", func() { s.group.Restart("run", s.now); s.exit("no-"+address, 0, ""); s.group.Hold(false); s.fail() }, "d"},
	} {
		step.do()
		if got := lasting(s); got != step.want {
			t.Errorf("%s: got %q, want %q", step.name, got, step.want)
		}
	}
}

func TestRepaired(t *testing.T) {
	s := newSim(t, withAddress("192.0.2.1/24")+":::check:web=/end:0s:0")
	s.ask("run")
	s.finish()
	counts := func(what string, want int) {
		t.Helper()
		repaired, restarted := s.group.Repaired(time.Minute, s.now), s.group.Restarted(time.Minute, s.now)
		if repaired != want || restarted != want {
			t.Errorf("%s: %d repairs and %d restarts, want %d", what, repaired, restarted, want)
		}
	}
	repair := func() {
		s.group.Found(s.group.Lasting()[0].ID, false)
		if s.group.Missing() == "" || s.group.View().ServerEnded {
			t.Error("the address is not missed")
		}
		s.group.Repair(s.now)
		s.finish()
	}
	s.group.Repair(s.now)
	counts("nothing has vanished", 0)
	repair()
	counts("one repair", 1)
	if got := s.group.Restarted(time.Minute, s.now.Add(-second)); got != 0 {
		t.Errorf("%d restarts after the clock was set back", got)
	}
	s.run(61 * second)
	counts("a minute later", 0)
	s.group.Stall(true, s.now)
	repair()
	counts("during a stall", 0)
}

// The stop lines wait for every process of the old level, whichever run is the last in the list.
func TestStopLinesWaitForEveryRun(t *testing.T) {
	s := newSim(t, "web:a:run,more:respawn:shell\nweb:b:run,:wait:undead\nweb:down:stop,:wait:end:0s:0")
	s.ask("run")
	s.run(0)
	s.end(s.runOf("b").ID, 0, true)
	s.ask("more")
	s.run(0)
	s.log = nil
	s.ask(StopLevel)
	s.run(second)
	s.expect("more STOPPING", "0 ask stop", "0 SIGINT a")
	s.end(s.runOf("a").ID, 0, false)
	s.run(0)
	s.expect("stop STARTING", "1 end a", "1 start down", "1 end down")
}

// A unit whose run has ended may have been started again by another program. No unit is swept before a start.
func TestSweepAfterEndOfRun(t *testing.T) {
	s := newSim(t, "web:u:run,:once:unit:u.service")
	s.group.Hold(false)
	s.ask("run")
	if acts := s.group.Acts(); len(acts) != 1 || acts[0].Do != Start {
		t.Fatalf("the start does %+v", acts)
	}
	s.group.Ended(1, 0, false, s.now)
	s.group.Halt(s.now)
	if acts := s.group.Acts(); len(acts) != 1 || acts[0].Do != Interrupt || s.group.Over() {
		t.Errorf("the halt does %+v", acts)
	}
}

// Only a line of the stop itself can fail it.
func TestFailedStartIsNoFailedStop(t *testing.T) {
	s := newSim(t, "web:a:run,:wait:stay\n"+agentTable)
	s.group.Hold(false)
	s.ask("run")
	s.exit("a", 1, "")
	s.ask(StopLevel)
	s.does("stop", "stop a=old")
	s.shows("stopped", "stop-over")
}

// The failure of the last stop is known until the next stop has ended.
func TestLastStopOutlastsStart(t *testing.T) {
	s := runningSim(t, "web:a:run,:once:stay\nweb:down:stop,:wait:end:0s:1")
	s.group.Restart("run", s.now)
	s.run(0)
	s.shows("restarted", "occupies stop-failed")
}

// The line of an earlier level does not restart, although its stop is held.
func TestVoidRunDoesNotRespawn(t *testing.T) {
	s := runningSim(t, "web:a:run,:respawn:stay\nweb:b:run,:respawn:stay")
	s.group.Arrange(Order{Follower: "proxy"}, s.now)
	s.ask(StopLevel)
	s.group.Reread(lines(t, "web:b:run,:respawn:stay"), s.now)
	s.end(1, 1, false)
	s.run(0)
	s.expect("run STOPPING", "1 ask stop", "1 end a")
}

// Only the crash of a line gives the checks their longer start period, until they pass.
func TestRecovers(t *testing.T) {
	s := runningSim(t, watched("stay"))
	recovers := func(what string, want bool) {
		t.Helper()
		if s.group.Recovers != want || !s.group.Worked {
			t.Errorf("%s: Recovers is %t, and Worked is %t", what, s.group.Recovers, s.group.Worked)
		}
	}
	s.exit("check:stay", 0, "")
	recovers("passed", false)
	s.exit("a", 1, "")
	recovers("crashed", true)
	s.run(2 * second)
	s.exit("a", 1, "")
	recovers("crashed again", true)
	s.group.Restarting(s.runOf("a").ID, true, s.now)
	s.group.Started(s.runOf("a").ID, s.now)
	recovers("restarted by systemd", true)
	s.exit("check:stay", 0, "")
	recovers("passed again", false)
}
