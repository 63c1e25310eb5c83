// SPDX-License-Identifier: Apache-2.0

package group

import (
	"slices"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/internal/guest"
)

const guestTable = ":::guest:web=/srv/web.xml\n"

// runOf returns the newest run of a line.
func (s *sim) runOf(tag string) *Run {
	s.t.Helper()
	for _, r := range slices.Backward(s.group.Runs) {
		if r.Line.Tag == tag {
			return r
		}
	}
	s.t.Fatalf("%s has no run after %q", tag, s.log)
	return nil
}

// exit ends the main process of a line with a status and a last message.
func (s *sim) exit(tag string, status int, said string) {
	s.t.Helper()
	s.run(0)
	id := s.runOf(tag).ID
	s.group.Said(id, said)
	s.end(id, status, false)
	s.run(0)
}

func runningGuest(t *testing.T) *sim {
	s := newSim(t, guestTable)
	s.group.Hold(false)
	s.ask(cltab.GuestLevel)
	s.finish()
	s.log = nil
	return s
}

// The owner gives the lease away after a migration only if the guest was found on the other host.
func TestMigration(t *testing.T) {
	for said, want := range map[string]struct{ away, failure string }{
		guest.RunsOn("beta"): {away: "beta"},
		"no route":           {failure: "no route"},
		"":                   {failure: "its process was killed"},
	} {
		s := runningGuest(t)
		s.group.Migrate("beta", s.now)
		s.group.Migrate("gamma", s.now) // one at a time
		if v := s.group.View(); !v.Migrating || v.Migration.To != "beta" || v.Booting {
			t.Errorf("during the migration: %+v", v)
		}
		s.exit(cltab.GuestMigrate, 0, said)
		s.group.CancelMigration("too late", s.now)
		v := s.group.View()
		if v.Migrating || v.Away != want.away || v.Migration.Failure != want.failure || s.group.Trouble() != "" {
			t.Errorf("after %q: %+v, %q", said, v, s.group.Trouble())
		}
		s.expect("run DONE", "0 start guest-migrate", "0 end guest-migrate")
	}
}

// A canceled migration may still move the guest until its process has ended.
func TestCancelMigration(t *testing.T) {
	for _, phase := range []Phase{Begun, Running} {
		s := runningGuest(t)
		s.run(5 * second) // the check runs again
		s.group.Migrate("beta", s.now)
		s.perform()
		if phase == Running {
			s.run(0)
		}
		s.log = nil
		s.group.CancelMigration("canceled", s.now)
		if v := s.group.View(); !v.Migrating || v.Migration.Busy || v.Migration.Failure != "canceled" {
			t.Errorf("%s: %+v", phase, v)
		}
		s.run(0)
		s.expect("run DONE", "5 SIGINT guest-migrate")
		if s.group.View().Migrating {
			t.Errorf("%s: it still migrates", phase)
		}
	}
}

func TestOnlyRunningGuestMigrates(t *testing.T) {
	s := newSim(t, guestTable)
	s.ask(TestLevel)
	s.group.Migrate("beta", s.now)
	if s.group.View().Migrating {
		t.Error("it migrates during its test")
	}

	s.ask(cltab.GuestLevel)
	s.run(0)
	s.group.Migrate("beta", s.now)
	if v := s.group.View(); !v.Migrating || !v.Booting || s.running() != cltab.GuestStart {
		t.Errorf("the migration does not wait for the start: %+v, %q runs", v, s.running())
	}

	s = runningSim(t, "web:a:run,:respawn:stay")
	s.group.Migrate("beta", s.now)
	s.run(0)
	s.expect("run DONE")
}

func TestGuestElsewhere(t *testing.T) {
	for _, halts := range []bool{false, true} {
		s := runningGuest(t)
		s.group.Lines = append(s.group.Lines, lines(t, "web:down:stop,:wait:end:0s:0")...)
		want := guest.RunsOn("beta")
		if halts {
			s.group.Halt(s.now)
			want = ""
		} else {
			s.ask(StopLevel)
		}
		s.exit(cltab.GuestStop, 0, guest.RunsOn("beta"))
		if s.group.Away != "beta" || s.group.Trouble() != want {
			t.Errorf("halts: %t; it is on %q, and its trouble is %q", halts, s.group.Away, s.group.Trouble())
		}
	}
}

func TestGuestDoesNotStart(t *testing.T) {
	for said, want := range map[string]string{
		"no memory": "line guest-start failed: no memory",
		"":          "line guest-start ended with status 1",
	} {
		s := newSim(t, guestTable)
		s.ask(cltab.GuestLevel)
		s.perform()
		s.events = nil // the line ends before its start is reported
		s.exit(cltab.GuestStart, 1, said)
		if got := s.group.Broken(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
