// SPDX-License-Identifier: Apache-2.0

package group

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

// finish ends each generated line with success as soon as it starts, and returns their commands.
func (s *sim) finish() string {
	var did []string
	for s.run(0); ; s.run(0) {
		at := slices.IndexFunc(s.group.Runs, func(r *Run) bool { return r.Phase == Running && r.Line.Own() != nil })
		if at < 0 {
			return strings.Join(did, ", ")
		}
		r := s.group.Runs[at]
		if own := r.Line.Own(); r.Line.Agent() == "" {
			did = append(did, own[1]+" "+own[2])
		} else if r.Line.Mode != cltab.Check {
			did = append(did, own[1]+" "+own[len(own)-1])
		}
		s.end(r.ID, 0, false)
	}
}

func (s *sim) does(what, want string) {
	s.t.Helper()
	if got := s.finish(); got != want {
		s.t.Errorf("%s: it does %q, want %q", what, got, want)
	}
}

// reload takes the group through JSON, as the next daemon does.
func (s *sim) reload() {
	s.t.Helper()
	text, err := json.Marshal(s.group)
	next := new(Group)
	if err == nil {
		err = json.Unmarshal(text, next)
	}
	if err != nil {
		s.t.Fatal(err)
	}
	next.Resume(s.group.Lines, s.id)
	next.Acts()
	s.group = next
}

func withAddress(a string) string { return "web:a:run,:respawn:stay\n:::address:web=" + a + "@eth0\n" }

// TestAddress: an address that vanishes comes back, and one that leaves the table leaves the machine.
func TestAddress(t *testing.T) {
	s := newSim(t, withAddress("192.0.2.1/24"))
	s.ask("run")
	s.does("start", "add 192.0.2.1/24")
	s.group.Found(s.group.Lasting()[0].ID, false)
	if why := s.group.Trouble(); !strings.Contains(why, "192.0.2.1/24 has vanished") {
		t.Errorf("its trouble is %q", why)
	}
	s.group.Repair(s.now)
	s.does("repair", "add 192.0.2.1/24")
	s.group.Reread(lines(t, withAddress("192.0.2.2/24")), s.now)
	s.run(0)
	s.reload()
	s.does("edit", "remove 192.0.2.1/24, add 192.0.2.2/24")
	if s.group.State != Done || s.running() != "a" || s.group.Trouble() != "" || len(s.group.Undo) > 0 {
		t.Errorf("it is %s, %q runs, %q, %v", s.group.State, s.running(), s.group.Trouble(), s.group.Undo)
	}
	s.group.Drop(s.now)
	if s.does("the group leaves the table", "remove 192.0.2.2/24"); !s.group.Over() {
		t.Errorf("it is %s", s.group.State)
	}
}

// TestRepairsAreCounted: one reconfiguration of the network is one restart, and a program that keeps removing the
// addresses uses up the restarts.
func TestRepairsAreCounted(t *testing.T) {
	s := newSim(t, withAddress("192.0.2.1/24")+":::address:web=192.0.2.2/24\n")
	s.ask("run")
	s.finish()
	for elapsed := range 25 {
		if len(s.group.Lasting()) != 2 {
			t.Fatalf("after %d s it has the addresses %v", elapsed, s.group.Lasting())
		}
		for _, r := range s.group.Lasting() {
			s.group.Found(r.ID, false)
		}
		s.group.Repair(s.now)
		s.finish()
		if want := elapsed/10 + 1; s.group.Crashes != want {
			t.Fatalf("after %d s it has %d restarts, want %d", elapsed, s.group.Crashes, want)
		}
		s.run(second)
	}
}

// TestAddressFailsAtRestart: a local group keeps trying to add its address if a failed check has restarted it.
func TestAddressFailsAtRestart(t *testing.T) {
	s := newSim(t, withAddress("192.0.2.1/24"))
	s.ask("run")
	s.does("start", "add 192.0.2.1/24")
	s.group.Restart("run", s.now)
	s.does("restart", "remove 192.0.2.1/24, add 192.0.2.1/24")
	r := s.group.Lasting()[0]
	r.Status = 1
	s.group.Found(r.ID, false)
	s.group.Repair(s.now)
	s.does("repair", "add 192.0.2.1/24")
}

// TestAgentEdited: the agents are stopped with their old parameters, in the reverse order.
func TestAgentEdited(t *testing.T) {
	const table = "web:fs:run,:ocf:heartbeat:Filesystem a=old\nweb:db:run,:ocf:heartbeat:pgsql a=db\n"
	s := newSim(t, table)
	s.ask("run")
	s.does("start", "start a=old, start a=db")
	s.group.Reread(lines(t, table+"web:more:run,:once:stay\n"), s.now)
	s.does("another line", "")
	s.group.Reread(lines(t, strings.Replace(table, "old", "new", 1)), s.now)
	s.does("edit", "stop a=db, stop a=old, stop a=db, stop a=new, start a=new, start a=db")
}

// TestFailedLine: the line after a failed one does not start in a group of the cluster.
func TestFailedLine(t *testing.T) {
	s := newSim(t, "web:mount:run,:wait:end:0s:1\nweb:server:run,:respawn:stay\n")
	s.group.Hold(false)
	s.ask("run")
	s.run(second)
	s.expect("run FAILED", "0 ask run", "0 start mount", "0 end mount")
}

// TestFailedStop: a group of the cluster is not DONE if its stop line has failed, unless nothing had run.
func TestFailedStop(t *testing.T) {
	s := newSim(t, "web:server:run,:respawn:stay\nweb:down:stop,:wait:end:0s:1\n")
	s.group.Hold(false)
	for _, step := range [][2]string{{"stop", "DONE"}, {"run", "DONE"}, {"stop", "FAILED"}} {
		s.ask(step[0])
		if s.run(second); string(s.group.State) != step[1] {
			t.Errorf("level %s is %s", step[0], s.group.State)
		}
	}
	s.log = nil
	s.group.Lines[1].Command = "end:0s:0"
	s.group.StopAgain(s.now)
	s.run(0)
	s.expect("stop DONE", "3 start down", "3 end down")
}

// TestSweep: a unit that no record names is stopped before the group is over.
func TestSweep(t *testing.T) {
	s := newSim(t, "web:u:run,:respawn:unit:shop.service\n")
	s.group.Hold(true)
	s.group.Halt(s.now)
	if acts := s.group.Acts(); len(acts) != 1 || acts[0].Do != Interrupt || acts[0].Run.Line.Unit() != "shop.service" || s.group.Over() {
		t.Errorf("it does %+v", acts)
	}
}

// TestBackground: the end of a daemon in the background is trouble, and that of a straggler is not.
func TestBackground(t *testing.T) {
	for alive, want := range map[bool]string{true: "the background process of line up has ended", false: ""} {
		s := newSim(t, "web:up:run,:wait:daemon\n")
		s.ask("run")
		s.run(second)
		id := s.group.Lasting()[0].ID
		s.group.Found(id, alive)
		if s.group.Found(id, false); s.group.Trouble() != want {
			t.Errorf("seen alive: %t; its trouble is %q", alive, s.group.Trouble())
		}
	}
}

// TestRecordOfChecks: the next daemon keeps their results.
func TestRecordOfChecks(t *testing.T) {
	s := newSim(t, watched("end:0s:0"))
	s.ask("run")
	s.run(second)
	s.reload()
	s.log = nil
	s.group.Tick(s.now)
	if s.group.State != Done {
		t.Errorf("the next daemon has it %s", s.group.State)
	}
	s.run(0)
	s.expect("run DONE", "1 start check:command", "1 end check:command")
}

// TestLastLines: the next daemon still has the stop lines of a group that has left the table.
func TestLastLines(t *testing.T) {
	s := newSim(t, "web:a:run,:respawn:shell\nweb:down:stop,:wait:end:0s:0\n")
	s.group.Hold(false)
	s.ask("run")
	s.run(second)
	s.group.Leave(s.now)
	s.run(0)
	s.group.Lines, s.log = nil, nil
	s.reload()
	s.run(10 * second)
	s.expect("stop DONE", "6 SIGTERM a", "6 start down", "6 end down")
}

// fail lets the generated line that runs end with an error.
func (s *sim) fail() {
	s.run(0)
	s.end(s.group.Runs[slices.IndexFunc(s.group.Runs, func(r *Run) bool { return r.Phase == Running && r.Line.Own() != nil })].ID, 1, false)
}

// TestRepairFails: an address that could not be added again is tried once more.
func TestRepairFails(t *testing.T) {
	s := newSim(t, withAddress("192.0.2.1/24"))
	s.ask("run")
	s.finish()
	vanish := func() { s.group.Found(s.group.Lasting()[0].ID, false); s.group.Repair(s.now) }
	vanish()
	s.fail()
	vanish()
	s.does("second repair", "add 192.0.2.1/24")
}

// TestAgentDoesNotStop: after a failed stop nothing else stops or starts, and a group of the cluster is STUCK.
func TestAgentDoesNotStop(t *testing.T) {
	const table = "web:fs:run,:ocf:heartbeat:Filesystem a=old\nweb:db:run,:ocf:heartbeat:pgsql a=db\n"
	for name, stop := range map[string]func(*sim){
		"halt":    func(s *sim) { s.group.Halt(s.now) },
		"restart": func(s *sim) { s.group.Arrange(Order{First: "db", Gone: true}, s.now) },
		"edit":    func(s *sim) { s.group.Reread(lines(t, strings.Replace(table, "old", "new", 1)), s.now) },
	} {
		s := newSim(t, table)
		s.group.Hold(false)
		s.ask("run")
		s.finish()
		stop(s)
		s.fail()
		if s.does(name, ""); s.group.State != Stuck {
			t.Errorf("%s: it is %s", name, s.group.State)
		}
		s.group.StopAgain(s.now)
		if did := s.finish(); !strings.HasPrefix(did, "stop a=db, stop a=old") || !s.group.Over() {
			t.Errorf("%s: cleared, it does %q and is %s", name, did, s.group.State)
		}
	}
}

// TestAgentLevels: the resource of the old level stops before that of the new one starts.
func TestAgentLevels(t *testing.T) {
	s := newSim(t, "web:rw:rw,:ocf:heartbeat:Filesystem a=rw\nweb:ro:ro,:ocf:heartbeat:Filesystem a=ro\n")
	s.ask("rw")
	s.finish()
	s.ask("ro")
	s.does("another level", "stop a=rw, start a=ro")
}

// TestRepairBeforeLinkGoes: a cluster group fails only when its repairs have failed for ten seconds. That time begins
// again when the link returns.
func TestRepairBeforeLinkGoes(t *testing.T) {
	s := newSim(t, withAddress("192.0.2.1/24"))
	s.group.Hold(false)
	s.ask("run")
	s.finish()
	for i, step := range []struct {
		after         time.Duration
		repair        func(time.Time) bool
		fails, broken bool
	}{
		{repair: s.group.Repair, fails: true},
		{after: second, repair: s.group.Repair, fails: true},
		{after: 10 * second, repair: s.group.Repair},
		{after: time.Minute, repair: s.group.Repair, fails: true},
		{after: time.Minute, repair: s.group.Restore, fails: true},
		{after: 5 * second, repair: s.group.Repair, fails: true},
		{after: 5 * second, repair: s.group.Repair, fails: true, broken: true},
	} {
		s.run(step.after)
		s.group.Found(s.group.Lasting()[0].ID, false)
		step.repair(s.now)
		if step.fails {
			s.fail()
		} else {
			s.finish()
		}
		broken, trouble := s.group.Broken(), s.group.Trouble()
		if (broken != "") != step.broken || (trouble != "") != step.fails || s.running() != "a" {
			t.Errorf("step %d: it is broken by %q, its trouble is %q, and %q runs", i, broken, trouble, s.running())
		}
	}
}
