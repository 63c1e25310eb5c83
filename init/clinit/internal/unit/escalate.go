// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"
	"golang.org/x/sys/unix"
)

// Systemd does not always complete a stop: a unit can refuse it, its job can wait for other jobs, and its processes
// can hang. The group cannot move before the unit has stopped, so clinit escalates. It requests the stop, then frees
// the job from its order, then sends the unit's KillSignal, and finally SIGKILL. A unit that outlives all steps is
// stuck.

// Limits of a stop.
const (
	defaultStopTimeout = 5 * time.Minute  // of a unit without a finite TimeoutStopSec
	stuckAfter         = 10 * time.Second // how long processes may outlive SIGKILL, or the stop of their unit
	retryInterval      = time.Second      // between two requests to stop a unit
	maxStopRequests    = 3                // how often a unit is asked to stop before it gets signals
)

// step is one stage in stopping a unit.
type step int

const (
	request   step = iota // queue a stop job
	expedite              // let its stop job run without waiting for other jobs
	terminate             // send its KillSignal
	kill                  // send SIGKILL
)

// action is a step for a unit.
type action struct {
	step step
	unit state
}

// escalation decides the next steps in stopping a unit and the units that stop with it. It does no I/O, and
// belongs to the goroutine of its run. Its times are on the monotonic clock.
type escalation struct {
	limit time.Duration // the timeout for units that have no finite TimeoutStopSec
	units map[string]*progress
}

// newEscalation begins the stop of a line's unit.
func newEscalation(unit state) *escalation {
	return &escalation{limit: cmp.Or(unit.timeout, defaultStopTimeout), units: make(map[string]*progress)}
}

// next returns what to do now. units are those that still run, in the order in which they are to stop.
// jobs says which have a stop job. stuck reports that everything has been tried.
func (e *escalation) next(units []state, jobs map[string]bool, now time.Duration) (actions []action, stuck bool) {
	for _, s := range units {
		if e.units[s.name] == nil {
			e.units[s.name] = &progress{}
		}
	}
	busy, expedited := e.busy(units, now), false
	stuck = true
	for i, s := range units {
		p, early := e.units[s.name], !e.mayStop(units, i, now) // early: another of the units has to stop first
		awaitsTurn := s.active == "active" && !jobs[s.name] && early
		// A unit that awaits its turn takes no step, and uses up none of its requests. Only one job is expedited at a
		// time, for the reason that unblock gives.
		if awaitsTurn || jobs[s.name] && expedited {
			stuck = false
			continue
		}
		job := noJob
		if jobs[s.name] {
			job = jobWaitsOutside
			if busy || early {
				job = jobWaitsInside
			}
		}
		if step, due := p.next(s, job, cmp.Or(s.timeout, e.limit), now); due {
			actions = append(actions, action{step, s})
			expedited = expedited || step == expedite
		}
		stuck = stuck && p.exhausted(now)
	}
	return actions, stuck
}

// busy reports whether systemd is stopping one of the units.
func (e *escalation) busy(units []state, now time.Duration) bool {
	isStopping := func(s state) bool { return s.active == "deactivating" && !e.units[s.name].exhausted(now) }
	return slices.ContainsFunc(units, isStopping)
}

// unblock returns the request, if any, that frees a queued stop job while systemd stops clinit. Call it after next.
//
// A job in the mode ignoreOrder does not wait, but no job waits for it either: systemd starts those as soon as
// any other job that they wait for ends. So only a job that waits for clinit is freed, and only while no other
// of the units is stopping. Systemd keeps the order of the rest.
func (e *escalation) unblock(g *graph, units []state, jobs map[string]bool, now time.Duration) []action {
	if e.busy(units, now) {
		return nil
	}
	// A job that waits for one of the units needs no help, because that unit is freed in its turn.
	skip := make(map[string]bool)
	for _, s := range units {
		skip[s.name] = !s.refuseManualStop
	}
	for i, s := range units {
		if !s.refuseManualStop && e.mayStop(units, i, now) && g.waitsForClinit(s.name, jobs, skip) {
			return []action{{request, s}}
		}
	}
	return nil
}

// waitsForClinit reports whether the stop job of a unit waits for the stop of clinit, directly or through
// the jobs of units that are not in skip. It adds the units that it has visited to skip.
func (g *graph) waitsForClinit(name string, jobs, skip map[string]bool) bool {
	if !jobs[name] || g.unit(name).active == "deactivating" {
		return false
	}
	return slices.ContainsFunc(g.unit(name).related["Before"], func(other string) bool {
		if skip[other] {
			return false
		}
		skip[other] = true
		return isClinitUnit(other) || g.waitsForClinit(other, jobs, skip)
	})
}

// mayStop reports whether the services that have to stop before one of the units have done so. Systemd
// does not keep this order while it stops clinit.
func (e *escalation) mayStop(units []state, i int, now time.Duration) bool {
	return !slices.ContainsFunc(units[:i], func(other state) bool {
		stopsFirst := other.running() && hasType(other.name, "service") && other.after(units[i].name)
		return stopsFirst && !e.units[other.name].exhausted(now)
	})
}

// stopJobs returns which of the units have a stop job.
func (m *Manager) stopJobs(ctx context.Context, units []state) (map[string]bool, error) {
	if !slices.ContainsFunc(units, func(s state) bool { return s.hasJob }) {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	conn, err := m.connect(ctx)
	if err != nil {
		return nil, err
	}
	all, err := conn.ListJobsContext(ctx)
	jobs := make(map[string]bool)
	for _, job := range all {
		jobs[job.Unit] = job.JobType == "stop"
	}
	return jobs, err
}

// ignoreOrder is the mode of a job that waits for no other.
const ignoreOrder = "ignore-dependencies"

// perform carries out an action. mode is the mode of a new stop job.
func (m *Manager) perform(ctx context.Context, conn *dbus.Conn, a action, mode string) error {
	s := a.unit
	switch a.step {
	case terminate:
		m.log.Warnf("systemd does not stop %s: %s", s.name, unix.SignalName(s.signal))
		who := dbus.All
		if s.mainOnly && s.pid != 0 {
			who = dbus.Main
		}
		return conn.KillUnitWithTarget(ctx, s.name, who, int32(s.signal))
	case kill:
		if s.cgroup == "" {
			m.log.Warnf("systemd does not stop %s. To see why: systemctl status %s", s.name, s.name)
			return nil
		}
		m.log.Warnf("%s has not stopped in time, and gets SIGKILL", s.name)
		return conn.KillUnitWithTarget(ctx, s.name, dbus.All, int32(unix.SIGKILL))
	case expedite:
		m.log.Warnf("the stop of %s has waited too long for other units, and begins now", s.name)
		mode = ignoreOrder
	}
	_, err := conn.StopUnitContext(ctx, s.name, mode, nil)
	return err
}

// clinitStopping reports whether systemd is stopping clinit, alone or with the system.
func (m *Manager) clinitStopping(ctx context.Context) bool {
	conn, err := m.connect(ctx)
	if err != nil {
		return false
	}
	for _, unit := range []string{daemonUnit, endUnit} {
		if p, err := conn.GetUnitPropertyContext(ctx, unit, "ActiveState"); err == nil && p.Value.Value() == "deactivating" {
			return true
		}
	}
	state, err := conn.SystemStateContext(ctx)
	return err == nil && state.Value.Value() == "stopping"
}
