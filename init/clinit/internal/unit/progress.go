// SPDX-License-Identifier: Apache-2.0

package unit

import "time"

// This file follows one unit through its stop. escalate.go keeps the order between several units.

// phase says where the stop of a unit stands, and so which step comes next.
//
// A stop begins as phaseRequesting, or as phaseQueued if the unit has a stop job already. If systemd does not stop the
// unit, it escalates:
//
//	phaseRequesting -> phaseQueued      systemd has accepted a request
//	phaseRequesting -> phaseIgnored     maxStopRequests requests have left no job
//	phaseQueued     -> phaseExpedited   the job has waited for the unit's timeout (step expedite)
//	phaseExpedited  -> phaseIgnored     the job has not begun within stuckAfter
//	phaseIgnored    -> phaseTerminated  at once (step terminate)
//	phaseIgnored    -> phaseKilled      at once, if the unit has no cgroup (step kill)
//	phaseTerminated -> phaseKilled      the unit has outlived its timeout, or no longer has a cgroup (step kill)
//
// Systemd can change the unit at any time:
//
//	any phase -> phaseDeactivating  it begins to stop the unit
//	any phase -> phaseLingering     the unit is inactive and has no job, but keeps processes
//
// If the unit becomes active again, or gains or loses its job, the stop continues with the first step that applies and
// has not been used up. After any step kill, it continues in phaseKilled.
//
// No phase applies to an active unit without a job while another unit has to stop first (see escalation.next). A stop
// that succeeds has no phase either, because the caller no longer lists the unit.
type phase int

const (
	phaseRequesting   phase = iota // the unit has no stop job, and is asked to stop once in each retryInterval
	phaseQueued                    // its stop job waits for other jobs
	phaseExpedited                 // its stop job no longer has to wait, and gets time to begin
	phaseIgnored                   // systemd has not acted on the requests, so a signal is due
	phaseTerminated                // it has got its KillSignal, and gets time to exit
	phaseKilled                    // no step is left; it has got SIGKILL, or without a cgroup only a warning is logged
	phaseDeactivating              // systemd is stopping it; it gets SIGKILL if that takes too long
	phaseLingering                 // its KillMode leaves processes alone, or SIGKILL has not ended them
)

// stopJob says whether a unit has a stop job, and what that job waits for.
type stopJob int

const (
	noJob           stopJob = iota
	jobWaitsInside          // another unit of this stop has to stop first, or systemd is stopping one of them
	jobWaitsOutside         // no other unit of this stop can explain the wait
)

// never is the time of something that has not happened.
const never time.Duration = 0

// progress records the steps that the escalation has taken to stop one unit. A SIGKILL that the caller of Stop requests
// is no such step (see Manager.escalate). The times are on the monotonic clock.
type progress struct {
	requests int // the number of stop requests so far

	// When each step was last taken, or never.
	requestedAt  time.Duration
	expeditedAt  time.Duration
	terminatedAt time.Duration
	killedAt     time.Duration

	queuedSince    time.Duration // when the timeout of phaseQueued began, or never
	lingeringSince time.Duration // when phaseLingering began; never in all other phases
}

// phase derives the phase from the unit's state and from the steps so far. It is not stored, because systemd changes
// the unit between two calls.
func (p *progress) phase(s state, job stopJob, now time.Duration) phase {
	switch {
	case !s.running() && !s.hasJob:
		return phaseLingering
	case s.active == "deactivating":
		return phaseDeactivating
	case p.killedAt != never:
		return phaseKilled
	}

	// Ask systemd first.
	if job == noJob {
		awaitsAnswer := now-p.requestedAt < retryInterval
		if p.requests < maxStopRequests || awaitsAnswer {
			return phaseRequesting
		}
	} else {
		if p.expeditedAt == never {
			return phaseQueued
		}
		if now-p.expeditedAt <= stuckAfter {
			return phaseExpedited
		}
	}

	// Only signals are left.
	if p.terminatedAt == never {
		return phaseIgnored
	}
	return phaseTerminated
}

// next returns the step that is due for a unit, and false if none is due. It records that step as taken. limit is the
// unit's stop timeout.
func (p *progress) next(s state, job stopJob, limit, now time.Duration) (step, bool) {
	phase := p.phase(s, job, now)
	if phase != phaseLingering {
		p.lingeringSince = never
	}
	hasCgroup := s.cgroup != ""
	switch phase {
	case phaseRequesting:
		if p.requests == 0 || now-p.requestedAt >= retryInterval {
			return p.take(request, now), true
		}
	case phaseQueued:
		// Time in which the job waits for another of the units does not count.
		if p.queuedSince == never || job == jobWaitsInside {
			p.queuedSince = now
		}
		if now-p.queuedSince > limit {
			return p.take(expedite, now), true
		}
	case phaseIgnored:
		if hasCgroup {
			return p.take(terminate, now), true
		}
		return p.take(kill, now), true
	case phaseTerminated:
		if now-p.terminatedAt > limit || !hasCgroup {
			return p.take(kill, now), true
		}
	case phaseDeactivating:
		if s.timeout != 0 {
			// Systemd enforces this timeout, but a service can keep asking for more time.
			limit += defaultStopTimeout
		}
		// Kill once for each state that the unit enters, because ExecStopPost= can hang too.
		killedInThisState := p.killedAt > s.changed
		if now-s.changed > limit && !killedInThisState {
			return p.take(kill, now), true
		}
	case phaseLingering:
		if p.lingeringSince == never {
			p.lingeringSince = now
		}
	case phaseExpedited, phaseKilled:
		// Wait.
	}
	return request, false
}

// take records a step, and returns it.
func (p *progress) take(s step, now time.Duration) step {
	switch s {
	case request:
		p.requests++
		p.requestedAt = now
	case expedite:
		p.expeditedAt = now
	case terminate:
		p.terminatedAt = now
	case kill:
		p.killedAt = now
	}
	return s
}

// exhausted reports whether the unit is stuck: it has outlived SIGKILL, or has lingered, for longer than stuckAfter.
func (p *progress) exhausted(now time.Duration) bool {
	since := p.killedAt
	if since == never {
		since = p.lingeringSince
	}
	return since != never && now-since > stuckAfter
}
