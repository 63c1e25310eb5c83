// SPDX-License-Identifier: Apache-2.0

package group

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

const second = time.Second

func TestModes(t *testing.T) {
	s := newSim(t, `
web:a:run,:wait:end:3s:1
web:b:run,:once:end:2s:0
web:off:run,:off:stay
web:c:run,:respawn:end:5s:0
web:d:run,:wait:end:1s:0`)
	s.ask("run")
	s.run(0)
	s.expect("run STARTING", "0 ask run", "0 start a")
	s.run(4 * second)
	// A wait line that fails counts as done; once and respawn hold nothing up.
	s.expect("run DONE", "3 end a", "3 start b", "3 start c", "3 start d", "4 end d")
	s.run(6 * second)
	s.expect("run DONE", "5 end b", "8 end c", "8 start c")
	s.ask("run") // the same level again runs nothing
	s.run(second)
	s.expect("run DONE", "10 ask run")
}

func TestTests(t *testing.T) {
	s := newSim(t, `
web:good:test,bad:test:end:1s:0
web:worse:bad,:test:end:1s:3
web:behind:bad,:respawn:stay`)
	s.ask("test")
	s.run(0)
	s.expect("test CHECKING", "0 ask test", "0 start good")
	s.run(2 * second)
	s.expect("test PASSED", "1 end good")
	s.ask("bad")
	s.run(3 * second)
	// Another level, another test; the lines behind a failed one run.
	s.expect("bad FAILED", "2 ask bad", "2 start good", "3 end good", "3 start worse", "4 end worse", "4 start behind")
}

func TestChangeOfLevel(t *testing.T) {
	s := newSim(t, `
web:both:1,2:respawn:stay
web:one:1,:respawn:shell
web:wait:1,:wait:end:1h:0
web:two:2,:once:stay`)
	s.ask("1")
	s.run(second)
	s.log = nil
	s.ask("2") // in the middle of a start
	s.run(second)
	s.expect("1 STOPPING", "1 ask 2", "1 SIGINT one", "1 SIGINT wait")
	s.run(5 * second)
	s.expect("2 DONE", "6 SIGTERM one", "6 start two")
	s.ask("9") // a level without lines stops all
	s.run(second)
	s.expect("9 DONE", "7 ask 9", "7 SIGINT both", "7 SIGINT two")
}

func TestThereAndBack(t *testing.T) {
	s := newSim(t, "web:a:1:respawn:shell")
	s.ask("1")
	s.run(second)
	s.log = nil
	s.ask("2")
	s.run(second)
	s.ask("1")
	s.run(second)
	s.expect("1 STOPPING", "1 ask 2", "1 SIGINT a", "2 ask 1")
	s.run(5 * second)
	s.expect("1 DONE", "6 SIGTERM a", "6 start a")
}

// TestLeftBehind: a daemon that a finished line left lives until the next level's lines
// are through, because one of them may be its stop script.
func TestLeftBehind(t *testing.T) {
	s := newSim(t, `
web:start:run,more:wait:daemon
web:stop:stop,:wait:end:2s:0
web:more:more,:once:stay`)
	s.ask("run")
	s.run(second)
	s.ask("more") // has the line too
	s.run(second)
	s.expect("more DONE", "0 ask run", "0 start start", "1 ask more", "1 start more")
	s.ask("stop")
	s.run(3 * second)
	s.expect("stop DONE", "2 ask stop", "2 SIGINT more", "2 start stop", "4 end stop", "4 SIGINT start")
	s.ask("run")
	s.run(second)
	s.expect("run DONE", "5 ask run", "5 start start")
}

func TestStopSequence(t *testing.T) {
	s := newSim(t, "web:a:1:respawn:deaf\nweb:b:1:respawn:undead\n")
	s.group.Lines[1].StopWait = 20 * second
	s.ask("1")
	s.run(second)
	s.ask("0")
	s.run(30 * second)
	s.expect("1 STOPPING", "0 ask 1", "0 start a", "0 start b", "1 ask 0", "1 SIGINT a", "1 SIGINT b",
		"6 SIGTERM a", "6 SIGTERM b", "16 SIGKILL a", "26 SIGKILL b")
	s.run(10 * second)
	s.expect("1 STUCK")
	for id := range s.alive { // the file server is back
		delete(s.alive, id)
		s.group.Emptied(id, s.now)
	}
	s.run(second)
	s.expect("0 DONE")
}

func TestTimeout(t *testing.T) {
	s := newSim(t, "web:a:1:test:shell\nweb:b:1:once:stay\n:::timeout:web/a=10")
	s.ask("1")
	s.run(16 * second)
	s.expect("1 FAILED", "0 ask 1", "0 start a", "10 SIGINT a", "15 SIGTERM a", "15 start b")
}

// TestBackoff: a line that exits at once is always started again, after at most four seconds.
func TestBackoff(t *testing.T) {
	s := newSim(t, "web:a:1:respawn:end:0s:1")
	s.ask("1")
	s.run(12 * second)
	starts := slices.DeleteFunc(s.log, func(entry string) bool { return !strings.HasSuffix(entry, " start a") })
	if want := []string{"0 start a", "0 start a", "1 start a", "3 start a", "7 start a", "11 start a"}; !slices.Equal(starts, want) || s.group.Broken() != "" {
		t.Errorf("%q, broken: %q", starts, s.group.Broken())
	}
	s.log = nil
	s.run(time.Hour)
	if got := strings.Count(strings.Join(s.log, "\n"), "start a"); got != 900 || !s.group.View().Loops {
		t.Errorf("%d starts in an hour: %+v", got, s.group.View())
	}
	s.ask("0") // a resting line can be stopped
	s.run(0)
	if s.group.State != Done || len(s.group.Runs) > 0 {
		t.Errorf("%s, %d runs", s.group.State, len(s.group.Runs))
	}
}

func TestReread(t *testing.T) {
	s := newSim(t, "web:a:1:respawn:stay\nweb:b:1:respawn:stay\nweb:c:1:respawn:stay\nweb:d:1:respawn:stay\nweb:e:1:wait:daemon")
	s.ask("1")
	s.run(second)
	s.log = nil
	// a has a new limit, b another command, c is gone, d lost the level, e is off, f is new.
	s.group.Reread(lines(t, "web:a:12:respawn:stay\n:::stopwait:web/a=1\nweb:b:1:respawn:shell\nweb:d:2:respawn:stay\nweb:e:1:off:\nweb:f:1:once:stay"), s.now)
	s.run(second)
	s.expect("1 DONE", "1 SIGINT b", "1 SIGINT c", "1 SIGINT d", "1 start b", "1 start f", "1 SIGINT e")
	s.group.Drop(s.now)
	s.run(6 * second)
	if !s.group.Over() || s.running() != "" {
		t.Errorf("not over: %q runs", s.running())
	}
}

// TestHalt: the stop lines run first, then all ends.
func TestHalt(t *testing.T) {
	s := newSim(t, "web:a:1,stop:respawn:stay\nweb:b:1:wait:daemon\nweb:c:stop,:wait:end:1s:0\nweb:d:stop,:wait:deaf")
	s.ask("1")
	s.run(second)
	s.log = nil
	s.group.Halt(s.now)
	s.ask("1") // comes too late
	s.run(2 * second)
	s.expect("stop HALTING", "1 ask 1", "1 start c", "2 end c", "2 start d")
	s.run(defaultStopTimeout + 16*second)
	s.expect("stop DONE", "302 SIGINT d", "307 SIGTERM d", "317 SIGKILL d", "317 SIGINT b", "317 SIGINT a")
	if !s.group.Over() {
		t.Error("not over")
	}
}

// TestAnyOrder: whatever is asked and edited in whatever order, no line runs twice at a
// time, the group settles, and then exactly the lines of its level run. A daemon that is
// killed in between changes nothing of it.
func TestAnyOrder(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	for round := range 1000 {
		table := func() string {
			var b strings.Builder
			for tag := range strings.SplitSeq("abcd", "") {
				if random.IntN(4) > 0 {
					fmt.Fprintf(&b, "web:%s:%s:%s:%s\n", tag, pick("1", "12", "2", "123", "stop,1"),
						pick("respawn", "once", "wait", "test", "off"), pick("stay", "shell", "deaf", "daemon", "end:1s:0", "end:0s:1"))
				}
			}
			fmt.Fprintf(&b, ":::timeout:web/a=20\n:::timeout:web/b=20\n:::timeout:web/c=20\n:::timeout:web/d=20\n")
			return b.String()
		}
		s := newSim(t, table())
		for range 6 {
			switch random.IntN(4) {
			case 0, 1:
				s.ask(pick("1", "2", "3", "stop", "9"))
			case 2:
				s.group.Reread(lines(t, table()), s.now)
			case 3:
				s.perform()
				s.restart()
			}
			s.run(time.Duration(random.IntN(8)) * 700 * time.Millisecond)
		}
		s.ask("1")
		s.run(10 * time.Minute)
		if !s.group.State.Settled() {
			t.Fatalf("round %d: %s after ten minutes\n%s\n%s", round, s.group.State, s.group.Lines, strings.Join(s.log, "\n"))
		}
		for _, l := range s.group.Lines {
			wanted := l.Mode == "respawn" || l.Mode == "once"
			if l.Levels.Has("1") && wanted && (l.Command == "stay" || l.Command == "shell") && !strings.Contains(s.running(), l.Tag) {
				t.Fatalf("round %d: %s does not run\n%s", round, l, strings.Join(s.log, "\n"))
			}
		}
		for _, p := range s.alive {
			if !p.line.Levels.Has("1") {
				t.Fatalf("round %d: %s runs\n%s", round, p.line, strings.Join(s.log, "\n"))
			}
		}
		s.group.Halt(s.now)
		s.run(time.Hour)
		if !s.group.Over() || len(s.alive) > 0 {
			t.Fatalf("round %d: after the halt %q run, %s\n%s", round, s.running(), s.group.State, strings.Join(s.log, "\n"))
		}
	}
}

// restart puts a copy that went through JSON in the group's place, as a killed daemon's
// successor does.
func (s *sim) restart() {
	text, err := json.Marshal(s.group)
	if err != nil {
		s.t.Fatal(err)
	}
	next := new(Group)
	if err := json.Unmarshal(text, next); err != nil {
		s.t.Fatal(err)
	}
	next.Resume(s.group.Lines, s.id)
	s.group = next
	s.note("restart")
	for _, a := range next.Acts() {
		p := s.alive[a.Run.ID]
		switch {
		case a.Do != Adopt:
			s.signal(a.Do, a.Run.ID)
		case p == nil:
			next.Ended(a.Run.ID, 0, false, s.now)
		case p.main:
			next.Started(a.Run.ID, s.now)
		default:
			next.Ended(a.Run.ID, 0, true, s.now)
		}
	}
}

// TestEditDuringStart: a table that changes while a group starts counts for the lines that
// have not had their turn, and ends no other.
func TestEditDuringStart(t *testing.T) {
	s := newSim(t, "web:a:1:respawn:stay\nweb:b:1:wait:end:5s:0\nweb:c:1:once:stay")
	s.ask("1")
	s.run(second)
	s.group.Reread(lines(t, "web:a:1:respawn:stay\nweb:b:1:wait:end:5s:0\nweb:d:1:once:stay"), s.now)
	s.run(5 * second)
	s.expect("1 DONE", "0 ask 1", "0 start a", "0 start b", "5 end b", "5 start d")
}

// TestAbort: everything is killed at once, whatever it was doing, and then the stop lines run.
func TestAbort(t *testing.T) {
	s := newSim(t, "web:a:1:respawn:deaf\nweb:b:1:wait:daemon\nweb:c:1:once:end:0s:0\nweb:d:stop:wait:end:1s:0\nweb:e:1:respawn:stay")
	s.ask("1")
	s.run(second)
	s.log = nil
	s.group.Abort(s.now)
	s.run(second)
	s.expect("stop DONE", "1 SIGKILL a", "1 SIGKILL b", "1 SIGKILL e", "1 start d", "2 end d")
	if !s.group.Over() {
		t.Errorf("not over: %q runs", s.running())
	}
}

// TestStrict: a group of the cluster is not over before its stop lines have done their work,
// unless there was no more than a test.
func TestStrict(t *testing.T) {
	for stop, why := range map[string]string{"end:1s:3": "ended with status 3", "stay": "timed out"} {
		s := newSim(t, "web:a:run,:respawn:stay\nweb:check:test,:test:end:1s:0\nweb:b:stop,:wait:"+stop+"\n:::timeout:web/b=9")
		s.group.Strict = true
		s.ask(TestLevel)
		s.run(2 * second)
		s.ask("run")
		s.run(second)
		s.group.Halt(s.now)
		s.run(time.Minute)
		if s.group.Over() || s.group.State != Stuck || s.group.Failed != "the stop line b "+why {
			t.Errorf("%s: over %t, %s, %q", stop, s.group.Over(), s.group.State, s.group.Failed)
		}
		s.group.Lines = lines(t, "web:b:stop:wait:end:1s:0") // the stop line was repaired
		s.group.StopAgain(s.now)
		s.run(time.Minute)
		if !s.group.Over() {
			t.Errorf("%s: stopped again, it is %s, %q", stop, s.group.State, s.group.Failed)
		}

		s = newSim(t, "web:check:test,:test:end:1s:1\nweb:b:stop:wait:end:1s:3")
		s.group.Strict = true
		s.ask(TestLevel)
		s.run(2 * second)
		s.group.Halt(s.now)
		s.run(time.Minute)
		if !s.group.Over() {
			t.Errorf("after a test it is %s, %q", s.group.State, s.group.Failed)
		}
	}
}

// TestUnitTime: a unit's own stop timeout applies, unless the table sets one. A unit that systemd cannot stop is
// stuck.
func TestUnitTime(t *testing.T) {
	const table = "web:db:run:respawn:unit:db.service"
	s := newSim(t, table)
	s.ask("run")
	s.run(second)
	s.log = nil
	s.ask("stop")
	deaf := s.alive[1]
	deaf.line.Command = "undead"
	s.run(time.Hour)
	s.expect("run STOPPING", "1 ask stop", "1 SIGINT db")
	s.group.Stays(1, s.now)
	s.run(time.Hour)
	s.expect("run STUCK")
	s.group.Emptied(1, s.now)
	s.expect("stop DONE")

	s = newSim(t, table+"\n:::stopwait:web/db=20")
	s.ask("run")
	s.run(second)
	s.log = nil
	s.alive[1].line.Command = "undead"
	s.ask("stop")
	s.run(time.Hour)
	s.expect("run STUCK", "1 ask stop", "1 SIGINT db", "1 SIGTERM db", "21 SIGKILL db")
}

// TestBecomesService: the volumes are not tested while the group runs, but at its next start.
func TestBecomesService(t *testing.T) {
	const line = "web:a:run,:respawn:stay\n"
	s := newSim(t, line+":::cluster:web")
	s.ask("run")
	s.run(second)
	s.group.Reread(lines(t, line+":::service:web"), s.now)
	s.run(second)
	s.expect("run DONE", "0 ask run", "0 start a")
	s.ask("stop")
	s.run(second)
	s.ask("run")
	s.run(second)
	s.expect("run CHECKING", "2 ask stop", "2 SIGINT a", "3 ask run", "3 start volumes:fstab")
}

// A line that has paused is not steady just because its last crash is some seconds ago.
func TestNeverSteady(t *testing.T) {
	s := newSim(t, "web:a:1:respawn:end:500ms:1")
	s.ask("1")
	for range 200 {
		if s.run(second / 10); s.now.Sub(s.group.Starts()) >= second {
			t.Fatalf("it counts as started after %q", s.log)
		}
	}
}
