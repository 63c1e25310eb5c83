// SPDX-License-Identifier: Apache-2.0

package group

import (
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

// Every event ends with a call of advance. It compares the runs with the lines of the level, and queues the actions
// that are possible now.

// advance moves the group as far towards its level as it can without waiting. It stops the runs that do not belong
// to the level, starts the level's lines in order, stops the processes that finished lines of other levels have
// left, and sets the state.
func (g *Group) advance(now time.Time) {
	if g.stage() == unasked {
		return
	}
	was, shown := g.State, g.Shown
	switch {
	case g.updateHeld():
		// The group waits for another group. updateHeld has set the state.
	case g.stopUnwanted(now):
		g.State = Stopping
	case !g.stage().runsLines():
		// The halt or the drop has stopped all runs.
		g.Shown, g.State = g.Level, Done
	default:
		g.Shown = g.Level
		g.State = g.startLines(now)
		if g.State.Settled() {
			if advanced := g.finishLevel(now); advanced {
				return
			}
		}
	}
	if g.State == Done && g.hasRun(func(r *Run) bool { return r.Crashed }) {
		g.State = Starting // systemd restarts a unit; RestartSec or a recovery can take minutes
	}
	if g.State == Done && (was != Done || shown != g.Shown) {
		g.settledAt = now
		g.Interrupted = false
	}

	// These states override the progress at the level. The first case that applies wins.
	switch stage := g.stage(); {
	case stage == over:
		// The group stays DONE.
	case g.Failed != "", slices.ContainsFunc(g.Runs, (*Run).stuck):
		g.State = Stuck
	case stage == halting, stage == clearing:
		g.State = Halting
	case g.Retrying:
		g.State = Failed
	}
}

// finishLevel takes the next step after all lines of the level have started, or one of them has failed. That step
// depends on why the group is at this level. finishLevel reports whether it has begun another change and called advance
// for it, which has then set the state.
func (g *Group) finishLevel(now time.Time) (advanced bool) {
	if g.Level == StopLevel {
		g.LastStop = g.stopFailure()
		g.Retrying = false
	}
	if mustWait := g.stopLeftovers(now); mustWait {
		g.State = Starting
		return false
	}

	switch stage := g.stage(); {
	case stage == restarting && g.resourceRemains():
		// Cancel the restart, because the old resource must not run beside the new one. A strict group halts.
		g.endRestart()
		if g.Strict {
			g.beginHalt()
		}
		g.advance(now)
		return true
	case stage == restarting:
		// The stop of a restart is complete.
		level := g.Back
		g.endRestart()
		g.enterLevel(level, now)
		return true
	case stage == halting:
		// The stop lines of a halt have run. Stop all remaining runs.
		g.Failed = g.strictStopFailure() // first, because no run belongs to the level after endLines
		g.endLines()
		g.advance(now)
		return true
	case g.Level == StopLevel && g.strictStopFailure() != "":
		g.State = Failed
	case g.State == Done:
		g.State = g.startChecks(now)
	}
	return false
}

// strictStopFailure is like stopFailure, but returns "" for a group that is not strict.
func (g *Group) strictStopFailure() string {
	if !g.Strict {
		return ""
	}
	return g.stopFailure()
}

// stopFailure describes a stop line that has failed, or returns "". The failure does not count if only tests have
// run, because there was nothing to stop.
func (g *Group) stopFailure() string {
	if !g.Used || g.Level != StopLevel {
		return ""
	}
	for _, r := range g.Runs {
		if g.wants(r) && r.failed() {
			return "the stop " + r.failure()
		}
	}
	return ""
}

// serves reports whether the group is at a level at which others may use it.
func (g *Group) serves() bool { return Serves(g.Lines, g.Level) }

// Serves reports whether a group with these lines offers its service at a level. A level without lines stops it.
func Serves(lines []cltab.Line, level string) bool {
	return level != StopLevel && level != TestLevel && slices.ContainsFunc(lines, func(l cltab.Line) bool {
		return l.Levels.Has(level) && l.Mode != cltab.Off && !isCleanup(l)
	})
}

// wants reports whether a run belongs to the level.
func (g *Group) wants(r *Run) bool {
	return !r.Void && g.stage().runsLines() && r.Line.Levels.Has(g.Level)
}

// stopUnwanted stops the runs that do not belong to the level, and reports whether the group must wait for them. It
// spares the processes that a finished line has left, because a line of the new level may be their stop script.
func (g *Group) stopUnwanted(now time.Time) bool {
	g.sweepUnits(now)
	busy := false
	stopsAll := !g.stage().runsLines() // the last step of a halt, or a drop
	for _, r := range slices.Clone(g.Runs) {
		if g.wants(r) {
			continue
		}
		switch r.Phase {
		case Begun, Running:
			g.stop(r, Gone, now)
		case Resting, Idle:
			g.remove(r)
			continue
		case Finished:
			// Only the last step of a halt stops leftovers here. Otherwise stopLeftovers does, after the new level
			// has started.
			if !stopsAll {
				continue
			}
			if !r.Left {
				g.remove(r)
				continue
			}
			g.stop(r, Gone, now)
		case BeingDone:
			// The run is already being stopped. It must not start again afterwards.
			r.Void = true
			if r.Next != Clear {
				r.Next = Gone
			}
		}
		// The run is now being stopped. The new level waits for it, unless only its leftovers remain (Next is Clear).
		// A drop and the last step of a halt wait for every run.
		busy = busy || r.Next == Gone || stopsAll
	}
	return busy
}

// startLines starts the next line of the level, unless it has to wait for an earlier one. It returns the state of
// the group.
func (g *Group) startLines(now time.Time) State {
	tests := 0      // the test lines that have finished
	others := 0     // the other lines that have started or finished
	failed := false // a test line has failed
	for _, l := range g.effectiveLines() {
		if l.Mode == cltab.Off || isCheck(l) || !l.Levels.Has(g.Level) {
			continue
		}
		r, old := g.runsOf(l)
		if old != nil {
			// Two runs of one line must not overlap.
			if old.Phase == Finished {
				g.stop(old, Clear, now)
			}
			return Starting
		}
		if r == nil && l.Agent() != "" && g.stopFailure() != "" {
			return Failed // the service that failed to stop may still use this resource
		}
		if r == nil {
			r = &Run{Line: l}
			g.Runs = append(g.Runs, r)
			g.startRun(r, now)
		}
		switch {
		case r.Phase == Begun && !r.Up, blocksNext(l) && r.Phase != Finished:
			// The next line waits for the first start of this one, and for the end of a wait or test line.
			if l.Mode == cltab.Test {
				return Checking
			}
			return Starting
		case r.failed() && g.mustSucceed(l):
			return Failed // the next line may depend on this one, for example on its mount
		case l.Mode == cltab.Test:
			tests++
			failed = failed || r.Status != 0
		default:
			others++
		}
	}
	switch {
	case failed:
		return Failed
	case tests > 0 && others == 0:
		return Passed
	}
	return Done
}

// mustSucceed reports whether the failure of a line ends the start of the group.
func (g *Group) mustSucceed(l cltab.Line) bool { return g.serves() && (g.Strict || l.Agent() != "") }

// runsOf returns the current run of a line, and a run of an earlier level or table that has not ended yet. Each is
// nil if there is none.
func (g *Group) runsOf(l cltab.Line) (current, old *Run) {
	for _, r := range g.Runs {
		switch {
		case r.Line.Tag != l.Tag: // a run of another line
		case g.wants(r):
			current = r
		case r.Phase == Finished && !r.Left:
			// The run is from an earlier level or table, but has no process that could overlap with a new run.
		default:
			old = r
		}
	}
	return current, old
}

// stopLeftovers stops the processes that finished lines of other levels have left. It reports whether the group must
// wait for them.
func (g *Group) stopLeftovers(now time.Time) bool {
	for _, r := range slices.Clone(g.Runs) {
		if g.wants(r) || r.Phase != Finished {
			continue
		}
		if r.Left {
			g.stop(r, Clear, now)
		} else {
			g.remove(r)
		}
	}
	return slices.ContainsFunc(g.Runs, func(r *Run) bool { return r.Phase == BeingDone && r.Next == Clear })
}

// startRun starts a run with a new ID. r is either a new run, or the previous run of the line, which is overwritten.
func (g *Group) startRun(r *Run, now time.Time) {
	// After a crash, the checks give the service time to recover. A line that exits with 0 is taken for a job that
	// runs beside the service, so its restart does not affect the checks.
	if r.Status != 0 {
		g.Recovers = g.resetStartPeriod(now) || g.Recovers
	}
	crashed := r.Status != 0 && r.Line.Unit() != ""
	*r = Run{
		ID:      g.nextID(),
		Line:    r.Line,
		Phase:   Begun,
		Since:   now,
		Began:   now,
		Quick:   r.Quick,
		Repeat:  r.ID != 0,
		Up:      r.Up,
		Crashed: crashed,
	}
	g.Used = g.Used || g.Level != StopLevel && g.Level != TestLevel
	g.acts = append(g.acts, Act{Start, *r})
}

// stop begins the stop sequence of a run. next says what happens when its last process has exited.
func (g *Group) stop(r *Run, next Next, now time.Time) {
	r.enter(BeingDone, now)
	r.Next = next
	r.Signals = 0
	r.Stays = false
	r.Excused = 0
	r.Void = r.Void || next == Gone || next == Clear
	if isCheck(r.Line) {
		r.Signals = len(stopSignals) - 1 // a check needs no graceful stop, so begin with SIGKILL
	}
	g.sendNextSignal(r)
}

// sendNextSignal takes the next step of the stop sequence. The step after SIGKILL sends nothing, and marks the run as
// stuck.
func (g *Group) sendNextSignal(r *Run) {
	if r.Signals < len(stopSignals) {
		g.acts = append(g.acts, Act{stopSignals[r.Signals], *r})
	}
	r.Signals++
}

// stopCompleted is called when no process of a stopped run remains.
func (g *Group) stopCompleted(r *Run, now time.Time) {
	switch r.Next {
	case Again:
		if isCheck(r.Line) {
			r.enter(Idle, now)
		} else {
			g.respawn(r, now)
		}
	case Late:
		r.enter(Finished, now)
		r.Status = StatusLate
		r.Left = false
	default: // Gone or Clear
		g.remove(r)
	}
}

func (g *Group) remove(r *Run) {
	g.Runs = slices.DeleteFunc(g.Runs, func(other *Run) bool { return other == r })
}
