// SPDX-License-Identifier: Apache-2.0

package group

import (
	"strings"
	"testing"
)

// slowStop needs five seconds to stop its server, one for the stop line, and five for the line that stays until the end.
const slowStop = "web:a:run,:respawn:shell\nweb:last:run,stop:respawn:shell\nweb:down:stop,:wait:end:1s:0\n"

// runningSim returns a group that has reached the level run.
func runningSim(t *testing.T, table string) *sim {
	s := newSim(t, table)
	s.ask("run")
	s.run(second)
	s.log = nil
	return s
}

// stored returns the state, and the stored fields from which the next daemon continues.
func (s *sim) stored() string {
	g := s.group
	words := []string{g.Level, string(g.State)}
	add := func(word string, isSet bool) {
		if isSet {
			words = append(words, word)
		}
	}
	add("Back", g.Back != "")
	add("Ending", g.Ending)
	add("Final", g.Final)
	add("Failed", g.Failed != "")
	add("Retrying", g.Retrying)
	add("Held", g.Held)
	add("over", g.Over())
	return strings.TrimSpace(strings.Join(words, " "))
}

// passes compares the changes of the stored fields in the next half minute.
func (s *sim) passes(what string, want ...string) {
	s.t.Helper()
	got := []string{s.stored()}
	for range 60 {
		s.run(second / 2)
		if now := s.stored(); now != got[len(got)-1] {
			got = append(got, now)
		}
	}
	if got, want := strings.Join(got, ", "), strings.Join(want, ", "); got != want {
		s.t.Errorf("%s:\ngot  %s\nwant %s", what, got, want)
	}
}

func TestStages(t *testing.T) {
	s := newSim(t, slowStop)
	s.passes("new", "CONFIGURED")
	s.group.Halt(s.now)
	s.passes("halt of an unused group", "stop DONE Ending Final over")

	s = newSim(t, slowStop)
	s.group.Hold(true)
	s.group.Halt(s.now)
	s.passes("halt of an inherited group", "stop HALTING Ending", "stop HALTING Ending Final", "stop DONE Ending Final over")

	s = runningSim(t, slowStop)
	s.group.Restart("run", s.now)
	s.passes("restart", "stop STOPPING Back", "stop STARTING Back", "run DONE")
	s.group.Restart("", s.now)
	s.passes("restart without a level", "stop STOPPING", "stop STARTING", "stop DONE")

	for name, halt := range map[string]func(*sim){
		"halt":  func(s *sim) { s.group.Halt(s.now) },
		"leave": func(s *sim) { s.group.Leave(s.now) },
	} {
		s = runningSim(t, slowStop)
		s.group.Restart("run", s.now)
		halt(s)
		s.passes(name, "stop HALTING Ending", "stop HALTING Ending Final", "stop DONE Ending Final over")
	}

	s = runningSim(t, slowStop)
	s.group.Restart("run", s.now)
	s.group.Drop(s.now)
	s.passes("drop", "stop STOPPING Final", "stop DONE Final over")

	s = runningSim(t, slowStop)
	s.group.Drop(s.now)
	s.group.Abort(s.now)
	s.passes("abort after a drop", "stop HALTING Ending", "stop DONE Ending Final over")
}

// A strict group is never over while its last stop has failed, because another node would then start it.
func TestStagesOfFailedStop(t *testing.T) {
	const table = "web:a:run,:respawn:stay\nweb:down:stop,:wait:end:1s:1\n"
	s := runningSim(t, table)
	s.group.Hold(false)
	s.ask("stop")
	s.passes("stop", "stop STOPPING", "stop STARTING", "stop FAILED")
	s.group.RetryStop(s.now)
	if v := s.group.View(); v.StopOver || !v.StopFailed || s.group.Trouble() != "the stop line down ended with status 1" {
		t.Errorf("during the retry: %+v, %q", v, s.group.Trouble())
	}
	s.passes("retry", "stop FAILED Retrying", "stop FAILED")
	s.group.Halt(s.now)
	s.passes("halt", "stop STUCK Ending Final Failed")
	s.group.RetryStop(s.now)
	s.passes("retry of the halt", "stop STUCK Ending Failed", "stop STUCK Ending Final Failed")
	s.group.Lines = lines(t, strings.Replace(table, "1s:1", "1s:0", 1))
	s.group.StopAgain(s.now)
	s.passes("repaired", "stop HALTING Ending", "stop DONE Ending Final over")
	s.group.StopAgain(s.now)
	s.passes("nothing to repair", "stop DONE Ending Final over")
}

// No request brings back a group that stops for good.
func TestEndIsFinal(t *testing.T) {
	for name, end := range map[string]func(*sim){
		"halt": func(s *sim) { s.group.Halt(s.now) },
		"drop": func(s *sim) { s.group.Drop(s.now) },
	} {
		s := runningSim(t, slowStop)
		end(s)
		want := s.stored()
		s.ask("more")
		s.group.Restart("run", s.now)
		s.group.RequestRestart(1, "run", s.now)
		s.group.Arrange(Order{First: "db", Gone: true}, s.now)
		s.group.Halt(s.now)
		if got := s.stored(); got != want || !s.group.View().Ending {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}

func TestHeld(t *testing.T) {
	s := newSim(t, slowStop+"web:b:run,more:respawn:stay\n")
	awaits := func(want string) {
		t.Helper()
		if got := s.group.Awaits(); got != want {
			t.Errorf("it waits for %q, want %q", got, want)
		}
	}
	s.group.Arrange(Order{First: "db", Gone: true, Follower: "proxy"}, s.now)
	s.ask("run")
	s.passes("start", "run WAITING Held")
	awaits("db")
	if s.group.Heeds(s.group.Order) || s.running() != "" {
		t.Errorf("the held start has begun: %q runs", s.running())
	}
	s.ask("stop")
	s.passes("nothing has started that the follower could use", "stop STARTING", "stop DONE")
	s.ask("run")
	s.group.Arrange(Order{Follower: "proxy"}, s.now)
	s.passes("the first group runs", "run STARTING", "run DONE")
	awaits("")

	s.group.Arrange(Order{First: "db", Follower: "proxy"}, s.now)
	s.passes("the first group restarts in place", "run DONE")
	s.group.Arrange(Order{First: "db", Gone: true, Follower: "proxy"}, s.now)
	s.passes("the first group has stopped", "stop STOPPING Back Held")
	awaits("proxy")
	s.group.Arrange(Order{First: "db", Gone: true}, s.now)
	s.passes("the follower has stopped", "stop STOPPING Back", "stop STARTING Back", "run WAITING Held")
	if !s.group.View().Interrupted {
		t.Error("it is not interrupted")
	}
	s.group.Arrange(Order{Follower: "proxy"}, s.now)
	s.passes("the first group is back", "run STARTING", "run DONE")
	if s.group.View().Interrupted {
		t.Error("it is still interrupted")
	}

	s.ask("stop")
	s.group.Arrange(Order{First: "db", Follower: "proxy"}, s.now)
	s.ask("run")
	s.passes("the held stop is canceled", "run DONE")
	s.ask("stop")
	s.group.Abort(s.now)
	s.passes("an abort waits for no group", "stop HALTING Ending", "stop HALTING Ending Final", "stop DONE Ending Final over")
}

// The stop lines of a guest that runs without its group wait for the follower too.
func TestHeldStopOfStrayGuest(t *testing.T) {
	s := newSim(t, slowStop+"web:t:test,:test:end:0s:0\n")
	s.group.Arrange(Order{Follower: "proxy", Runs: true}, s.now)
	s.ask(TestLevel)
	s.passes("test", "test CHECKING", "test PASSED")
	s.ask("stop")
	s.passes("stop", "stop STOPPING Held")
}
