// SPDX-License-Identifier: Apache-2.0

package decide

import (
	"fmt"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/group"
)

// This file has the restart policy, as cltab(5) describes it under FAILURES. A node cannot tell its own fault from one
// that all nodes share, such as a traffic peak. So it tries a restart and a move, and then leaves the service alone.
//
// A stay is such a period, in which a failing group is left running on its node. It ends at Memory.StayUntil with the
// next attempt to cure the group, which is a move or a restart.

// Delays, in polls of the cluster.
const (
	curePolls       = 300 // a group that has worked for this long is cured, and its failures are forgotten
	firstRetryPolls = 2   // first backoff after a failed start; doubles up to retryPolls
	firstStopPolls  = 10  // the same for a failed stop
	retryPolls      = 60  // the longest backoff
	streakPolls     = 600 // a failure after this time begins a new streak
)

// stayPolls is how long a group is left running although its checks fail, by Memory.Attempts. Only a later attempt
// finds a node that was repaired, or cures a server that a passing fault has left hanging.
var stayPolls = []time.Duration{10 * 60, 60 * 60, 6 * 60 * 60, 24 * 60 * 60}

// backoff returns a delay that begins with first polls and doubles with each try, up to retryPolls.
func backoff(f *Facts, first, tries int) time.Duration {
	return time.Duration(min(first<<min(tries, 5), retryPolls)) * f.PollInterval
}

// works reports whether the group is at its level on some node, and has no known problem.
func works(f *Facts) bool {
	if !f.Lease.Owned {
		return f.Lease.Healthy
	}
	g := &f.Local
	atLevel := g.Level == f.Desired.Level && !g.Busy
	return atLevel && g.Ill == "" && g.Broken == ""
}

// trackHealth forgets the failures of a group that is cured. A stop by an administrator also gives it a fresh start.
func (m *Memory) trackHealth(f *Facts) {
	switch {
	case !f.Desired.Known:
		// Without the desired level, it is not known whether the group works.
	case f.Desired.Level == "" || f.Desired.Level == group.StopLevel:
		*m = m.Recovered()
		m.WorksSince, m.Served = 0, false
	case !works(f):
		m.WorksSince = 0
	case m.WorksSince == 0 || f.Crashes != m.Crashes:
		// The group has just begun to work, or has crashed since the last decision. The time until its cure starts
		// now.
		m.WorksSince, m.Served = f.Now, true
	case f.Now-m.WorksSince >= curePolls*f.PollInterval:
		*m = m.Recovered()
		m.Failed = false
	}
}

// offerRetry makes this node a standby again after a backoff. It returns when the backoff ends, or 0 if it has ended.
// It is for a group whose holder lacks something: the group cannot be cured there, and the holder keeps it until
// another node is a standby.
func (m *Memory) offerRetry(f *Facts) time.Duration {
	if due := m.ResignedAt + retryPolls*f.PollInterval; f.Now < due {
		return due
	}
	m.Failed = false
	return 0
}

// noteCrashes records that the crashes so far have been dealt with. A new daemon cannot do that before it has its
// lease back.
func (m *Memory) noteCrashes(f *Facts) {
	if f.Desired.Known && (f.Lease.Owned || f.Local.Level == "") {
		m.Crashes = f.Crashes
	}
}

// checkFailure is the part of checkLeave for a group that has failed on its owner.
func checkFailure(f *Facts, m Memory) (Memory, string) {
	g := &f.Local
	switch {
	case g.Broken != "" && !g.Loops:
		// The group is broken for another reason than a process that keeps exiting. It leaves at once.
		return recordFailure(f, m, g.Broken)
	case g.Loops:
		return afterCrashes(f, m, g.Broken)
	case g.Ill != "":
		return afterFailedCheck(f, m)
	case crashesTooOften(f, &m) && g.Level != group.StopLevel:
		return afterCrashes(f, m, fmt.Sprintf("%s, after %d restarts", f.Cause, f.Restarts-1))
	}
	return m, ""
}

// crashesTooOften reports whether a new crash exceeds the allowed restarts.
func crashesTooOften(f *Facts, m *Memory) bool {
	return f.Crashes != m.Crashes && f.Restarts > f.Table.Restarts
}

// retestsStop reports whether a crashing group is restarted to learn whether its stop works again. Its last stop has
// failed, perhaps long ago, and that keeps it from moving. Respawning a process runs no stop line, so it would never
// show a repair.
func retestsStop(f *Facts, m *Memory) bool {
	crashes := f.Local.Loops || crashesTooOften(f, m)
	due := m.StayUntil != 0 && f.Now >= m.StayUntil
	onlyStopPrevents := f.Local.StopFailed && f.OtherReady && !f.Member.Stalled
	return crashes && due && onlyStopPrevents
}

// afterCrashes decides about a group whose process keeps ending. While it stays, the engine keeps starting it.
func afterCrashes(f *Facts, m Memory, cause string) (Memory, string) {
	m.beginStay(f, f.Local.PartlyRuns)
	worthMoving := f.OtherReady || f.Now >= m.StayUntil
	// With the setting "failures", each failure is recorded, even if no other node can take the group.
	if canMove(f) && worthMoving || f.Table.Failures > 0 {
		if f.Local.PartlyRuns {
			m.Attempts++
		}
		return recordFailure(f, m, cause)
	}
	return m, ""
}

// afterFailedCheck decides whether a group with a failing check leaves, or stays as it is. If neither, advance
// restarts it.
func afterFailedCheck(f *Facts, m Memory) (Memory, string) {
	g := &f.Local
	if deservesRestart(f, &m) {
		return m, ""
	}
	if g.ServerEnded && !wouldStick(f) { // there is nothing to keep running
		return recordFailure(f, m, g.Ill)
	}
	m.beginStay(f, !g.ServerEnded)
	counted := f.Table.Failures > 0 // the setting "failures" asks for each failure to be recorded
	worthTrying := f.OtherReady || g.Worked || counted
	untried := !m.Unrecovered && worthTrying
	newStandby := m.NoneReady && f.OtherReady // another node was cleared, undrained or rebooted
	m.NoneReady = !f.OtherReady
	worthMoving := untried || newStandby || f.Now >= m.StayUntil
	if worthMoving && (canMove(f) || counted) {
		m.Unrecovered = true
		m.Attempts++
		return recordFailure(f, m, g.Ill)
	}
	return m, ""
}

// beginStay sets the time of the next attempt to cure the group, unless it is set. interrupts says that the attempt
// would stop a process that still runs. The stay is then long, and grows with each attempt.
func (m *Memory) beginStay(f *Facts, interrupts bool) {
	polls := time.Duration(retryPolls)
	if interrupts {
		polls = stayPolls[min(m.Attempts, len(stayPolls)-1)]
	}
	if m.StayUntil == 0 {
		m.StayUntil = f.Now + polls*f.PollInterval
	}
}

// deservesRestart reports whether a failing check leads to a restart on the same node.
// A group whose checks have never passed here gets none. A server that still runs gets one, unless the table sets the
// number of restarts.
func deservesRestart(f *Facts, m *Memory) bool {
	allowed := 1
	if f.Table.SetsRestarts || f.Local.ServerEnded {
		allowed = f.Table.Restarts
	}
	return f.Local.Worked && m.Restarted < allowed && f.Restarts < f.Table.Restarts
}

// staysIll reports whether a group with a failing check is left running.
func staysIll(f *Facts, m *Memory) bool { return f.Now < m.StayUntil && !deservesRestart(f, m) }

// noteRestart records a restart for a failing check.
func (m *Memory) noteRestart() {
	m.Restarted++
	if m.StayUntil != 0 {
		m.StayUntil = 0
		m.Attempts++
	}
}

// canMove reports whether a group that leaves this node could start on another one.
func canMove(f *Facts) bool { return f.Member.HasStandby && f.Primary.Name == "" && !wouldStick(f) }

// wouldStick reports whether the group's stop is likely to fail again. If it left, it would be STUCK and run nowhere.
func wouldStick(f *Facts) bool { return f.Local.StopFailed && !f.Table.Reset }

// recordFailure records that a group has failed on this node, and makes it leave.
func recordFailure(f *Facts, m Memory, cause string) (Memory, string) {
	// Failures counts toward the bar, and keeps only the failures within the table's time window. Tries counts toward
	// the backoff, and starts again with each streak.
	recent := slices.Clone(m.Failures)
	if f.Table.Within > 0 {
		recent = slices.DeleteFunc(recent, func(at time.Duration) bool { return f.Now-at > f.Table.Within })
	} else {
		recent = nil
	}
	if n := len(m.Failures); n == 0 || f.Now-m.Failures[n-1] > streakPolls*f.PollInterval {
		m.Tries = 0
	}
	m.Tries++
	m.Failures = append(recent, f.Now)
	m.Cause = cause
	m.Leaving = HasFailed
	m.Failed = true
	m.Barred = f.Table.Failures > 0 && len(m.Failures) >= f.Table.Failures
	return m, cause
}

// retryDelay returns the backoff after a group has failed here. It is long if another node can take the group, or if
// quick retries would use up the number that the setting "failures" allows.
func retryDelay(f *Facts, m *Memory) time.Duration {
	if !f.Member.Alone && (f.OtherReady || f.Table.Failures > 0) {
		return retryPolls * f.PollInterval
	}
	return backoff(f, firstRetryPolls, max(m.Tries-1, 0))
}

// BackoffEnd returns until when a group that is moved to this node would wait, because it has failed here. It returns 0
// if it has not.
func (m *Memory) BackoffEnd(pollInterval time.Duration) time.Duration {
	if len(m.Failures) == 0 {
		return 0
	}
	return m.Failures[len(m.Failures)-1] + retryPolls*pollInterval
}

// retryStop adds to a decision that a failed stop runs again, when that is due. This node keeps the lease meanwhile.
func retryStop(f *Facts, m Memory, d Decision) (Memory, Decision) {
	mayAct := f.Desired.Known && !f.Desired.Frozen && !f.Member.ShuttingDown
	switch {
	case !f.Local.StopFailed:
		m.StopTries, m.NextStop = 0, 0
	case !f.Local.StopOver || !mayAct || d.Action != Nothing:
		// The stop is still running, or must not be repeated now. The backoff starts again later.
		m.NextStop = 0
	case m.NextStop == 0:
		m.NextStop = f.Now + backoff(f, firstStopPolls, m.StopTries)
	case f.Now >= m.NextStop:
		m.StopTries++
		m.NextStop, d.Action = 0, RetryStop
	}
	if m.NextStop != 0 {
		d.Until = m.NextStop
	}
	return m, d
}
