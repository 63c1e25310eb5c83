// SPDX-License-Identifier: Apache-2.0

package group

import (
	"cmp"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

// This file describes a group to its caller. Nothing in it changes the group.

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

	Loops       bool // Broken is set only because a respawn line keeps exiting
	PartlyRuns  bool // a respawn line has not ended since the group started
	ServerEnded bool // the server has ended, and only a restart of the group starts it again
	StopFailed  bool // a line of the last stop has failed
	StopOver    bool // the group is at StopLevel, and no stop line runs
	Interrupted bool // see Group.Interrupted

	Migration Migration
	Migrating bool   // the process of a migration has not ended
	Booting   bool   // the start line of the guest has not ended
	Away      string // see Group.Away
}

// View returns a summary of the group's state. For a nil group it returns the zero View.
func (g *Group) View() View {
	if g == nil || g.Over() {
		return View{}
	}
	linesEnded := !g.stage().runsLines() || g.State.Settled() && !g.Retrying
	return View{
		Level:       g.Level,
		Busy:        g.Level != "" && !g.State.Settled(),
		Ending:      g.stage().stopsForGood(),
		Held:        g.Held,
		Broken:      g.Broken(),
		Ill:         g.Ill(),
		Worked:      g.Worked,
		Used:        g.Used,
		Stuck:       g.State == Stuck,
		Frozen:      g.Frozen,
		Loops:       g.hasRun((*Run).loops) && !g.hasRun((*Run).failed),
		ServerEnded: g.serverEnded(),
		Interrupted: g.Interrupted,
		PartlyRuns:  g.hasRun((*Run).neverEnded),
		StopFailed:  g.LastStop != "" || g.Failed != "",
		StopOver:    g.Level == StopLevel && linesEnded,
		Migration:   g.Migration,
		Migrating:   g.migrating(),
		Booting:     g.guestActionRuns(cltab.GuestStart),
		Away:        g.Away,
	}
}

// Gone reports whether it is certain that nothing of the group remains.
func (v View) Gone() bool { return v.Level == "" && !v.Used && !v.Ending }

// Occupies reports whether the group excludes conflicting groups from its machine. It does so while
// it is running, starting, being tested or stopping.
func (v View) Occupies() bool {
	if v.Level == "" {
		return false
	}
	atRunLevel := v.Level != StopLevel && v.Level != TestLevel
	return v.Busy || v.Stuck || atRunLevel
}

// Broken describes a failure at the group's current or pending level, or returns "" if there is
// none. A line has failed if it had to exit with status 0 and did not, or if it should keep running
// and exits repeatedly.
func (g *Group) Broken() string {
	for _, r := range g.Runs {
		switch {
		case !g.wants(r) || g.Level == StopLevel: // ignored here; stopFailure covers the stop lines
		case g.retriesRepair(r):
		case r.loops():
			return "line " + r.Line.Tag + " ends again and again" + r.messageSuffix()
		case r.failed():
			return r.failure()
		}
	}
	return ""
}

// Trouble describes why the group does not work at its level or has not stopped. It returns "" if
// there is no problem.
func (g *Group) Trouble() string {
	return cmp.Or(g.Failed, g.Ill(), g.Missing(), g.settledFailure(), g.runsElsewhere())
}

// settledFailure describes a failed line once the group has settled, or returns "".
func (g *Group) settledFailure() string {
	if !g.State.Settled() {
		return ""
	}
	if g.Retrying {
		return g.LastStop
	}
	return cmp.Or(g.Broken(), g.stopFailure())
}

// Starts returns when the group's lines last started or crashed. A process can exit right after its start, so the
// caller lets some time pass from then on before it counts the group as started. For a line that waits for its
// backoff, the result is the time of the next start.
//
// Starts returns the zero time if no such delay is needed: a check already shows whether the group works, or no line
// has to keep running.
func (g *Group) Starts() time.Time {
	fragile := false // a line has a process that has to keep running
	for _, r := range g.Runs {
		if g.wants(r) && isCheck(r.Line) && !r.Check.New {
			return time.Time{}
		}
		if g.wants(r) && r.Phase == Resting {
			return g.due(r)
		}
		if g.wants(r) && r.backoff() > 0 && r.Since.After(g.settledAt) { // the line has restarted after a backoff
			return r.Since
		}
		if g.wants(r) && (r.Line.Mode == cltab.Respawn || r.leftDaemon()) {
			fragile = true
		}
	}
	if !fragile {
		return time.Time{}
	}
	return g.settledAt
}
