// SPDX-License-Identifier: Apache-2.0

package group

import (
	"cmp"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

// View summarizes the state of a group for placement decisions.
type View struct {
	Level  string // the current or pending level; empty if nothing of the group is on this machine
	Busy   bool   // the group has not settled at Level yet
	Ending bool   // the group is stopping for good; Level becomes empty when nothing remains
	Held   bool   // the change to Level has not begun, because it waits for another group
	Broken string // see Group.Broken
	Ill    string // see Group.Ill
	Worked bool   // the checks have passed on this machine before
	Used   bool   // lines other than stop and test lines have run, or may have
	Stuck  bool   // a part of the group cannot be stopped
	Frozen bool   // see Group.Frozen; it is known before a new daemon has joined the cluster

	Migration Migration
	Migrating bool   // the process of a migration has not ended
	Booting   bool   // the start line of its guest has not ended
	Away      string // see Group.Away
}

// View returns a summary of the group's state. For a nil group it returns the zero View.
func (g *Group) View() View {
	if g == nil || g.Over() {
		return View{}
	}
	return View{Level: g.Level, Busy: g.Level != "" && !g.State.Settled(), Ending: g.Ending || g.Final, Held: g.Held, Broken: g.Broken(), Ill: g.Ill(), Worked: g.Worked,
		Used: g.Used, Stuck: g.State == Stuck, Frozen: g.Frozen, Migration: g.Migration, Migrating: g.migrating(), Booting: g.does(cltab.GuestStart), Away: g.Away}
}

// Gone reports whether it is certain that nothing of the group remains.
func (v View) Gone() bool { return v.Level == "" && !v.Used && !v.Ending }

// Occupies reports whether the group excludes conflicting groups from its machine. It does so while
// it is running, starting, being tested or stopping.
func (v View) Occupies() bool {
	return v.Level != "" && (v.Busy || v.Stuck || v.Level != StopLevel && v.Level != TestLevel)
}

// Trouble describes why the group does not work at its level or has not stopped. It returns "" if
// there is no problem.
func (g *Group) Trouble() string {
	return cmp.Or(g.Failed, g.Ill(), g.Missing(), g.settledFailure(), g.unstopped())
}

// settledFailure returns the line that has failed, once all lines have had their turn.
func (g *Group) settledFailure() string {
	if !g.State.Settled() {
		return ""
	}
	return cmp.Or(g.Broken(), g.stopFailure())
}

// Starts returns when the group's lines last started or crashed. It returns the zero time if no
// line can exit right after its start, or if checks have passed since.
func (g *Group) Starts() time.Time {
	fragile := false
	for _, r := range g.Runs {
		if g.wants(r) && isCheck(r.Line) && !r.Check.New {
			return time.Time{}
		}
		fragile = fragile || g.wants(r) && (r.Line.Mode == cltab.Respawn || r.Left && r.Line.Mode == cltab.Wait && r.Line.Own() == nil)
	}
	if !fragile {
		return time.Time{}
	}
	return g.settled
}
