// SPDX-License-Identifier: Apache-2.0

package group

import (
	"cmp"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

// Levels with a special meaning.
const (
	// StopLevel is the level that every group enters when the daemon exits.
	StopLevel = "stop"
	// TestLevel is the level that a cluster group must pass before it runs on a node.
	TestLevel = "test"
)

// Group is the state of one group of a table: its desired level and its runs. The fields are
// exported only for JSON.
type Group struct {
	Name   string
	Lines  []cltab.Line `json:"-"`
	Level  string       // the desired level
	Shown  string       // the level in the status, which is the old level while the group is STOPPING
	State  State
	Runs   []*Run // in the order in which they started
	Ending bool   // the group enters StopLevel, and then ends
	Final  bool   // all runs are to be stopped

	// Strict is set for a group that may start on another node as soon as it has ended here. Its
	// stop lines must succeed, because only they remove resources other than processes, such as
	// addresses.
	Strict bool   `json:",omitempty"`
	Used   bool   `json:",omitempty"` // lines have run at a level other than StopLevel and TestLevel
	Failed string `json:",omitempty"` // describes the failed stop line of a strict group

	// Last holds the group's lines if the next daemon does not find them in the table: after the
	// removal of a strict group, and after an edit of a frozen group.
	Last   []cltab.Line `json:",omitempty"`
	Frozen bool         `json:",omitempty"` // the group keeps its lines, whatever the table says

	Back     string      `json:",omitempty"` // the level that follows a restart
	Restarts []time.Time `json:",omitempty"` // the times of restarts after a failure
	Cause    string      `json:",omitempty"` // the cause of the last restart
	Edited   bool        `json:",omitempty"` // the lines have changed since the group reached its level
	Worked   bool        `json:",omitempty"` // the checks have passed on this machine
	Relapsed time.Time   `json:",omitzero"`  // when a failed check last stopped the whole group

	Crashes int `json:",omitempty"` // how often that has happened on this machine

	Undo  []cltab.Line `json:",omitempty"` // lines of an earlier table that still have to remove an address or stop an agent
	Swept bool         `json:",omitempty"` // the units were stopped at this level, including those without a run

	Repairs bool `json:",omitempty"` // an address has vanished at this level, so a failure to add it is retried

	Order Order `json:",omitzero"`
	Held  bool  `json:",omitempty"` // the start or stop has not begun; Order says what it waits for

	Migration Migration `json:",omitzero"`
	Away      string    `json:",omitempty"` // the other host on which a line has found the group's guest
	Aborted   bool      `json:",omitempty"` // another node may have the group, so its guest gets no time to shut down

	overloaded func() bool // see SetOverloaded

	stalled time.Time // since when the cluster stalls; zero: it does not
	settled time.Time // when it has become DONE, or a line has crashed since
	acts    []Act
	ids     func() uint64
}

// Act is an action that the caller must carry out for a group.
type Act struct {
	Do  Do
	Run Run
}

// Do is the kind of an Act.
type Do string

// The kinds of action. The caller reports the completion of a stop with Emptied.
const (
	Start     Do = "start"
	Interrupt Do = "SIGINT"
	Terminate Do = "SIGTERM"
	Kill      Do = "SIGKILL" // repeated until no process remains
	Adopt     Do = "adopt"   // find a run that a killed daemon started
)

// steps is the stop sequence.
var steps = []Do{Interrupt, Terminate, Kill}

// New returns a group with no requested level. The function ids must return a new number on each call.
func New(name string, lines []cltab.Line, ids func() uint64) *Group {
	return &Group{Name: name, Lines: lines, State: Configured, ids: ids}
}

// Resume prepares a group that was decoded from JSON for use. It queues actions that find the
// group's processes. The caller answers each Adopt action with Started, Ended or Lost.
func (g *Group) Resume(lines []cltab.Line, ids func() uint64) {
	if g.Lines, g.ids = lines, ids; len(lines) == 0 || g.Frozen && g.Last != nil {
		g.Lines = g.Last
	}
	for _, r := range g.Runs {
		switch r.Phase {
		case Begun, Running:
			g.acts = append(g.acts, Act{Adopt, *r})
		case BeingDone:
			g.acts = append(g.acts, Act{steps[min(r.Signals, len(steps))-1], *r})
		}
	}
}

// Acts returns the pending actions in order, and clears them.
func (g *Group) Acts() []Act {
	acts := g.acts
	g.acts = nil
	return acts
}

// Ask requests a level for the group. It does nothing if the group is already at that level. A
// level without lines stops the group.
func (g *Group) Ask(level string, now time.Time) {
	if g.Ending || g.Final || level == cmp.Or(g.Back, g.Level) {
		return
	}
	if g.Back = ""; level == StopLevel {
		g.Restarts, g.Cause = nil, "" // it has time to be repaired
	}
	if level != g.Level {
		g.enter(level, now)
	}
}

func (g *Group) enter(level string, now time.Time) {
	served := g.serves() != g.Held || g.Order.Runs && level == StopLevel // what it does, while it has not begun to follow its last level
	g.Level, g.Repairs = level, false
	g.Migration, g.Away = Migration{}, ""
	g.Edited, g.Swept, g.Held = false, false, served != g.serves()
	for _, r := range g.Runs {
		// A test speaks for the level that it ran in.
		if r.Phase == Finished && (!r.Line.Levels.Has(level) || r.Line.Mode == cltab.Test) {
			r.Void = true
		}
	}
	g.advance(now)
}

// Reread replaces the group's lines after the table has changed. It stops the runs of deleted and
// changed lines.
func (g *Group) Reread(lines []cltab.Line, now time.Time) {
	served := g.serves()
	restart := g.retire(lines)
	g.Lines, g.Last = lines, nil
	g.Held = g.Held && served == g.serves()
	g.Edited = g.Edited || g.serves() && g.State.Settled()
	lines = g.lines()
	for _, r := range g.Runs {
		at := slices.IndexFunc(lines, r.Line.Same)
		if at < 0 {
			r.Void = true
		} else if !r.Void {
			r.Line = lines[at]
		}
	}
	// The volumes are tested before a start. A running group that becomes a service must not fail for one that it does not use.
	if at := slices.IndexFunc(lines, testsVolumes); at >= 0 && served && g.State == Done {
		if r, _ := g.runsOf(lines[at]); r == nil {
			g.Runs = append(g.Runs, &Run{Line: lines[at], Phase: Finished, Since: now})
		}
	}
	if restart && served && !g.Ending && !g.Final {
		g.Back = g.Level
		g.enter(StopLevel, now)
		return
	}
	g.advance(now)
}

// Halt brings the group to StopLevel, and then stops all remaining runs. Over reports when it has finished.
func (g *Group) Halt(now time.Time) {
	if g.Ending || g.Final {
		return
	}
	g.Ending, g.Back = true, ""
	if g.Level == "" && !g.Used {
		g.Final = true // it has never run
	}
	g.enter(StopLevel, now)
}

// Leave is like Halt, for a strict group that was removed from the table. It keeps the old stop lines.
func (g *Group) Leave(now time.Time) {
	g.Last = g.Lines
	g.Halt(now)
}

// Hold makes the group strict: it may start on another node as soon as it has ended here. If left
// is true, an earlier daemon ran the group and left no record, so the stop lines must run before
// another node may take it.
func (g *Group) Hold(left bool) {
	g.Strict = true
	if left && g.Level == "" {
		g.Used = true
	}
}

// Broken describes a failure at the group's current or pending level, or returns "" if there is
// none. A line has failed if it had to exit with status 0 and did not, or if it should keep running
// and exits repeatedly.
func (g *Group) Broken() string {
	for _, r := range g.Runs {
		switch {
		case !g.wants(r) || g.Level == StopLevel:
		case r.Phase == Resting:
			return "line " + r.Line.Tag + " ends again and again" + r.message()
		case r.failed():
			return r.failure()
		}
	}
	return ""
}

// StopAgain reruns the stop lines of a strict group after one of them has failed.
func (g *Group) StopAgain(now time.Time) {
	if g.Failed == "" && (g.Level != StopLevel || g.State != Failed) {
		return
	}
	g.Failed, g.Final, g.Ending = "", false, g.Ending || g.Final
	for _, r := range g.Runs {
		r.Void = r.Void || r.Phase == Finished
	}
	g.enter(StopLevel, now)
}

// Drop stops all runs of a group that was removed from the table.
func (g *Group) Drop(now time.Time) {
	if g.retire(nil); len(g.Undo) > 0 && !g.Final {
		g.Lines = nil
		g.Halt(now)
	} else {
		g.Final, g.Back = true, ""
	}
	g.Reread(nil, now)
}

// Abort kills all runs of the group at once with SIGKILL. The stop lines run afterwards.
func (g *Group) Abort(now time.Time) {
	g.Ending, g.Final, g.Level, g.Back = true, false, StopLevel, ""
	g.Held, g.Swept = false, false
	g.Migration, g.Aborted = Migration{}, true
	for _, r := range g.Runs {
		switch r.Phase {
		case Begun, Running, Finished:
			r.Phase, r.Since, r.Excused = BeingDone, now, 0
		case BeingDone:
		default:
			continue
		}
		r.Void, r.Next, r.Signals = true, Gone, len(steps)-1
		g.signal(r)
	}
	g.advance(now)
}

// Over reports whether a halted or dropped group has finished stopping.
func (g *Group) Over() bool { return g.Final && len(g.Runs) == 0 && g.Failed == "" }

func (g *Group) run(id uint64) *Run {
	for _, r := range g.Runs {
		if r.ID == id {
			return r
		}
	}
	return nil
}
