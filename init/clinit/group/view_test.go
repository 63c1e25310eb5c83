// SPDX-License-Identifier: Apache-2.0

package group

import (
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

// summary names what a view tells the placement.
func summary(v View) string {
	var words []string
	add := func(word string, isSet bool) {
		if isSet {
			words = append(words, word)
		}
	}
	add("gone", v.Gone())
	add("occupies", v.Occupies())
	add("busy", v.Busy)
	add("broken", v.Broken != "")
	add("ill", v.Ill != "")
	add("worked", v.Worked)
	add("loops", v.Loops)
	add("partly-runs", v.PartlyRuns)
	add("server-ended", v.ServerEnded)
	add("stop-failed", v.StopFailed)
	add("stop-over", v.StopOver)
	return strings.Join(words, " ")
}

func (s *sim) shows(what, want string) {
	s.t.Helper()
	if got := summary(s.group.View()); got != want {
		s.t.Errorf("%s: the view is %q, want %q", what, got, want)
	}
}

// The lease is released once the group is gone, and a conflicting group starts once it no longer occupies the node.
func TestGoneAndOccupies(t *testing.T) {
	for _, c := range []struct {
		view           View
		gone, occupies bool
	}{
		{view: (*Group)(nil).View(), gone: true},
		{view: View{Used: true}},
		{view: View{Ending: true, Stuck: true}},
		{view: View{Level: "run"}, occupies: true},
		{view: View{Level: TestLevel}},
		{view: View{Level: TestLevel, Busy: true}, occupies: true},
		{view: View{Level: StopLevel}},
		{view: View{Level: StopLevel, Stuck: true}, occupies: true},
	} {
		if c.view.Gone() != c.gone || c.view.Occupies() != c.occupies {
			t.Errorf("%+v: gone %t, occupies %t", c.view, c.view.Gone(), c.view.Occupies())
		}
	}
}

func TestViewOfLife(t *testing.T) {
	s := newSim(t, slowStop+"web:t:test,:test:end:1s:0")
	s.shows("new", "gone")
	s.ask(TestLevel)
	s.shows("during the test", "occupies busy")
	s.run(second)
	s.shows("tested", "")
	s.ask("run")
	s.shows("starting", "occupies busy")
	s.run(second)
	s.shows("running", "occupies partly-runs")
	s.ask(StopLevel)
	s.shows("stopping", "occupies busy partly-runs")
	s.run(6 * second)
	s.shows("stopped", "partly-runs stop-over")
	s.group.Halt(s.now)
	s.shows("the last line is stopped", "occupies busy stop-over")
	s.run(6 * second)
	s.shows("over", "gone")
}

func TestViewOfFailures(t *testing.T) {
	for table, want := range map[string]string{
		"web:a:run,:once:stay":                                  "occupies",
		"web:a:run,:once:end:0s:1":                              "occupies",
		"web:a:run,:wait:end:0s:1":                              "occupies broken",
		"web:a:run,:respawn:end:7s:1":                           "occupies",
		"web:a:run,:respawn:end:0s:1":                           "occupies broken loops",
		"web:a:run,:respawn:end:0s:1\nweb:b:run,:respawn:stay":  "occupies broken loops partly-runs",
		"web:a:run,:respawn:end:0s:1\nweb:b:run,:wait:end:0s:1": "occupies broken",
		watched("end:0s:0"):                                     "occupies worked partly-runs",
		watched("end:0s:7"):                                     "occupies ill partly-runs",
	} {
		s := runningSim(t, table+"\nweb:slow:stop,:wait:stay")
		s.run(29 * second)
		s.shows(table, want)
		s.ask(StopLevel)
		s.run(0)
		if v := s.group.View(); v.Broken != "" || v.Ill != "" || v.Worked != strings.Contains(want, "worked") {
			t.Errorf("%s: during the stop: %+v", table, v)
		}
	}
}

// A failure counts as trouble when the level has settled. That of a stop line does not make the group broken.
func TestTroubleOfLines(t *testing.T) {
	s := newSim(t, "web:a:run,stop:wait:stay\nweb:b:run,:wait:end:1s:0")
	s.ask("run")
	s.exit("a", 2, "no file")
	if got := s.group.Trouble(); got != "" {
		t.Errorf("during the start: %q", got)
	}
	s.run(second)
	if got := s.group.Trouble(); got != "line a ended with status 2: no file" {
		t.Errorf("after the start: %q", got)
	}
	s.ask(StopLevel)
	s.shows("stopped", "stop-failed stop-over")
}

func TestServerEnded(t *testing.T) {
	const daemon = "web:a:run,:wait:daemon\n"
	vanish := func(s *sim) {
		s.group.Found(s.runOf("a").ID, true)
		s.group.Found(s.runOf("a").ID, false)
	}
	failCheck := func(tag string, status, times int) func(*sim) {
		return func(s *sim) {
			for range times {
				s.run(10 * second)
				s.exit(tag, status, "")
			}
		}
	}
	for _, c := range []struct {
		name, table string
		event       func(*sim)
		ended       bool
	}{
		{"its daemon runs", daemon, func(*sim) {}, false},
		{"its daemon has exited", daemon, vanish, true},
		{"only a check runs", daemon + ":::check:web=stay", vanish, true},
		{"another line runs", daemon + "web:b:run,:respawn:stay", vanish, false},
		{"another daemon runs", daemon + "web:b:run,:wait:daemon", vanish, false},
		{"it never had a process", "web:a:run,:wait:end:0s:0", func(*sim) {}, false},
		{"its unit was stopped", "web:a:run,:respawn:unit:a.service", func(s *sim) { s.group.Stopped(1, true) }, true},
		{"its resource is gone", agentTable, failCheck("monitor:fs", ocfNotRunning, 1), true},
		{"its resource has failed", agentTable, failCheck("monitor:fs", 1, 1), false},
		{"its guest is missed once", guestTable, failCheck(cltab.GuestCheck, 1, 1), false},
		{"its guest is gone", guestTable, failCheck(cltab.GuestCheck, 1, 2), true},
	} {
		s := newSim(t, c.table)
		s.ask("run")
		s.finish()
		c.event(s)
		if got := s.group.View().ServerEnded; got != c.ended {
			t.Errorf("%s: got %t", c.name, got)
		}
	}
}

func TestStarts(t *testing.T) {
	const setup = "web:setup:run,:wait:end:2s:0\n"
	for table, want := range map[string]time.Time{
		setup:                               {},
		setup + watched("end:0s:0"):         {},
		setup + "web:a:run,:wait:daemon":    epoch.Add(2 * second),
		setup + "web:a:run,:once:daemon":    {},
		setup + "web:a:run,:respawn:stay":   epoch.Add(2 * second),
		"web:a:run,:respawn:end:3s:0":       epoch, // a job that repeats has not crashed
		"web:a:run,:respawn:stay\n" + setup: epoch.Add(2 * second),
	} {
		s := runningSim(t, table)
		s.run(4 * second)
		if got := s.group.Starts(); !got.Equal(want) {
			t.Errorf("%s: got %v, want %v", table, got, want)
		}
		s.ask(StopLevel)
		if got := s.group.Starts(); !got.IsZero() {
			t.Errorf("%s: during the stop, got %v", table, got)
		}
	}

	s := runningSim(t, "web:a:run,more:respawn:stay")
	s.ask("more")
	s.group.Reread(lines(t, "web:a:run,more:respawn:stay\n:::check:web=stay"), s.now)
	if got := s.group.Starts(); !got.Equal(s.now) {
		t.Errorf("after a change of level, and with a new check: %v", got)
	}
}

func TestServes(t *testing.T) {
	all := lines(t, "web:a:run,test,stop:respawn:stay\nweb:b:idle,:off:stay\n"+agentTable)
	for level, want := range map[string]bool{"run": true, TestLevel: false, StopLevel: false, "idle": false, "other": false} {
		if got := Serves(all, level); got != want {
			t.Errorf("%s: got %t", level, got)
		}
	}
}

// A unit or an address that is present without its level may also be present on the group's owner.
func TestMisplaced(t *testing.T) {
	s := newSim(t, withAddress("192.0.2.1/24")+"web:u:run,:respawn:unit:u.service\nweb:off:run,:off:unit:off.service")
	misplaced := func(what, want string) {
		t.Helper()
		if got := tags(s.group.Misplaced()); got != want {
			t.Errorf("%s: got %q, want %q", what, got, want)
		}
	}
	misplaced("new", "address:192.0.2.1 u")
	s.ask("run")
	s.finish()
	misplaced("running", "")
	s.ask(StopLevel)
	misplaced("stopping", "")
	s.finish()
	misplaced("stopped", "address:192.0.2.1 u")
	s.group.Halt(s.now)
	s.finish()
	misplaced("halted", "")
}

func tags(all []cltab.Line) string {
	var names []string
	for _, l := range all {
		names = append(names, l.Tag)
	}
	return strings.Join(names, " ")
}
