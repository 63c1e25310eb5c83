// SPDX-License-Identifier: Apache-2.0

package group

import (
	"cmp"
	"time"
)

// This file computes the timers of runs. Two conditions make healthy processes slow: a stall of the cluster, and an
// overload of this node. The time and the failures that they explain are excused: they do not count towards a timeout
// or towards the failure limit of a check.

// Limits of the stop sequence.
const (
	termAfter          = 5 * time.Second  // from SIGINT to SIGTERM, as in Cluster::Init
	stuckAfter         = 10 * time.Second // from SIGKILL to STUCK
	defaultStopTimeout = 5 * time.Minute  // for a stop line without a timeout, if something waits for the stop
)

// stallDetectionTime is how long a stall can last before it is reported. Failures of checks in that time are excused
// afterwards.
const stallDetectionTime = 6 * time.Second

// maxExtension is how long stalls can delay a stop, and how long an overload can extend any timeout. It is more than
// the cluster needs to recover a node, and still lets a machine shut down while its disk is unavailable.
const maxExtension = 4 * time.Minute

// Stall records whether the cluster is stalled, because a node is being recovered or the shared
// disk is unavailable. Healthy processes then block in the kernel, so failures do not count and
// timeouts are suspended.
func (g *Group) Stall(stalls bool, now time.Time) {
	if stalls == g.isStalled() {
		return
	}
	for _, r := range g.Runs {
		switch {
		case !isCheck(r.Line) || r.Void:
			// At the end of a stall, excuse the part of it that the run has spent in its current phase.
			if !stalls {
				r.Excused += min(now.Sub(g.stalledSince), now.Sub(r.Since))
			}
		case stalls && !r.failing() && now.Sub(r.Check.Last) < stallDetectionTime:
			// The stall began before it was reported. Excuse as many failures as fit into that time.
			recent := min(r.Check.Fails, int(stallDetectionTime/r.Line.Watch.Interval)+1)
			r.Check.Excused, r.Check.Fails = r.Check.Excused+recent, r.Check.Fails-recent
		case !stalls && !r.Check.Passed:
			// The start period begins anew.
			r.Check.First = now
		}
	}
	g.stalledSince = now
	if !stalls {
		g.stalledSince = time.Time{}
	}
}

func (g *Group) isStalled() bool { return !g.stalledSince.IsZero() }

// inconclusive reports whether an overload can explain the failure of a check. That is so if the check was killed,
// perhaps for lack of memory, or if it was slow and may have reached a timeout of its own. A quick failure is
// conclusive, and so is an agent's answer "not running".
func (r *Run) inconclusive(now time.Time) bool {
	// The shell reports SIGKILL as 128+9.
	const killed, slow = 128 + 9, 2 * time.Second
	resourceGone := r.Line.Agent() != "" && r.Status == ocfNotRunning
	return r.Status == killed || now.Sub(r.Since) >= slow && !resourceGone
}

// SetOverloaded sets the function that reports whether this node is overloaded. Timeouts are then extended, and slow
// failures of checks do not count, for at most four minutes.
func (g *Group) SetOverloaded(overloaded func() bool) { g.overloaded = overloaded }

// overloadExcuses reports whether the node is overloaded, and the run has not used up maxExtension. The first time
// that it returns true, it records the beginning of that extension in the run.
func (g *Group) overloadExcuses(r *Run, now time.Time) bool {
	since := cmp.Or(r.Check.Overload, now)
	if g.overloaded == nil || now.Sub(since).Abs() >= maxExtension || !g.overloaded() {
		return false
	}
	r.Check.Overload = since
	return true
}

// extend adds a second to the timeout of a run that has reached it, if an overload excuses the run. It reports
// whether the timeout is now in the future.
func (g *Group) extend(r *Run, now time.Time) bool {
	beingKilled := r.Phase == BeingDone && r.Signals > 1 && !r.checkHangs() // SIGTERM has been sent
	limited := r.Phase == Running || beingKilled
	if !limited || !g.overloadExcuses(r, now) {
		return false
	}
	r.Excused += now.Sub(g.due(r)) + time.Second
	return g.due(r).After(now) // a stall may have used up the time
}

// due returns when the next timer of a run expires, or the zero time if it has none.
func (g *Group) due(r *Run) time.Time {
	switch {
	case r.Phase == Resting:
		return r.Since.Add(r.backoff())
	case r.Phase == Idle:
		return r.Since.Add(r.checkInterval())
	case r.Phase == Running && isCheck(r.Line):
		return r.Since.Add(r.Line.Timeout + r.Excused)
	case r.checkHangs():
		return r.Since.Add(r.Line.Watch.Interval + r.Line.Timeout)
	case r.Phase == Running && blocksNext(r.Line):
		return g.deadline(r, g.timeout(r))
	case r.Phase != BeingDone || r.Signals > len(stopSignals):
		return time.Time{} // no timer applies, or the run is already stuck
	case r.Line.UnitTime && r.Signals < len(stopSignals):
		return time.Time{} // package unit enforces the timeouts, and then reports Stays
	}

	// The run is in its stop sequence. All limits count from the beginning of the stop.
	term := termAfter
	if r.Line.Unit() != "" {
		term = 0 // systemd has already sent SIGTERM
	}
	switch r.Signals { // the last signal was SIGINT, SIGTERM or else SIGKILL
	case 1:
		return r.Since.Add(term)
	case 2:
		return g.deadline(r, max(term+r.Line.StopWait, 1)) // at least 1 ns, because 0 means no limit
	}
	return g.deadline(r, term+r.Line.StopWait+stuckAfter)
}

// deadline returns when a run will have spent limit in its phase, not counting stalls. It returns the zero time if
// limit is 0, or while a stall suspends the timeout.
func (g *Group) deadline(r *Run, limit time.Duration) time.Time {
	// A stall suspends the timeout of a start or a test indefinitely, but that of a stop only for maxExtension.
	stops := r.Phase == BeingDone || !g.serves() && g.Level != TestLevel
	switch {
	case limit == 0, g.isStalled() && !stops:
		return time.Time{}
	case g.isStalled():
		return r.Since.Add(limit + maxExtension)
	case stops:
		return r.Since.Add(limit + min(r.Excused, maxExtension))
	}
	return r.Since.Add(limit + r.Excused)
}

// timeout returns how long a wait or test line may take, or 0 for no limit. It is not stored in the run, because a
// stop can become urgent while its line runs, and a new table replaces the run's line.
func (g *Group) timeout(r *Run) time.Duration {
	urgent := g.Strict // another node may wait for the stop
	switch g.stage() {
	case restarting, halting, clearing, haltFailed: // the next step of the group waits for it
		urgent = true
	}
	if r.Line.Timeout == 0 && !g.serves() && urgent {
		return defaultStopTimeout
	}
	return r.Line.Timeout
}
