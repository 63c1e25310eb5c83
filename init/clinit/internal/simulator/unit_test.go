// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/engine"
	"github.com/o2cb-go/o2cb/init/clinit/internal/process"
)

// unitLimit is how long systemd tries to stop a unit.
const unitLimit = 190 * time.Second

// systemdUnit is the unit of a group's server. Unlike a process it does not belong to one run.
type systemdUnit struct {
	active   bool
	stray    bool          // another program has started it
	paused   bool          // another program has stopped it, and clinit lets it start again
	failed   bool          // it has ended with a failure, or is about to
	ends     time.Duration // 0: not by itself
	stopped  time.Duration // when its stop began, or when Stays was last reported
	watcher  listener
	stoppers []listener
}

// listener is a run that hears of a unit.
type listener struct {
	engine.Events
	id process.ID
}

func (m *machine) performUnit(g int, j engine.Job, events engine.Events) {
	u, l := &m.has[g].unit, listener{events, j.ID}
	switch j.Do {
	case group.Start:
		m.w.trace("%s: %s starts", m.n.name, j.ID)
		*u = systemdUnit{active: true, watcher: l, stoppers: u.stoppers}
		if !m.startServer(g) {
			u.ends, u.failed = m.w.now, true
		}
		events.Started(j.ID, 1)
	case group.Adopt:
		if u.watcher = l; u.active {
			events.Started(j.ID, 1)
		} else {
			u.failed, u.paused = true, false
		}
	default:
		if u.active && !u.stray && u.ends == 0 {
			m.w.checkStop(m.n, g)
		}
		if !slices.ContainsFunc(u.stoppers, func(other listener) bool { return other.id == j.ID }) {
			u.stoppers, u.stopped = append(u.stoppers, l), m.w.now
		}
		if u.watcher.id == j.ID {
			u.watcher = listener{}
		}
		m.stopUnit(g, j.Do == group.Kill)
	}
}

func (m *machine) stopUnit(g int, kill bool) {
	u := &m.has[g].unit
	switch u.paused = false; {
	case !u.active:
	case kill:
		u.ends = m.w.now
	case u.ends == 0:
		u.ends = m.w.now + m.w.between(0, 7)
	}
}

// runUnit lets a unit end, and reports that to the daemon.
func (m *machine) runUnit(g int) {
	w, u := m.w, &m.has[g].unit
	if u.active && u.ends != 0 && u.ends <= w.now && !m.pinned(g) {
		w.trace("%s: the unit of g%d ends", m.n.name, g)
		u.active, u.stray, u.ends, w.changed = false, false, 0, true
		if u.watcher.Events != nil && !u.failed {
			u.watcher.Stopped(u.watcher.id, true)
		}
	}
	if !u.active && u.failed && u.watcher.Events != nil {
		m.ailments[g].unwell = w.now
		u.watcher.Ended(u.watcher.id, 1, false)
		u.watcher, u.failed = listener{}, false
	}
	switch {
	case len(u.stoppers) == 0:
	case !u.active || w.bug == bugEarly:
		for _, l := range u.stoppers {
			l.Emptied(l.id)
		}
		u.stoppers = nil
	case w.now >= u.stopped+unitLimit:
		for _, l := range u.stoppers {
			l.Stays(l.id)
		}
		u.stopped = w.now
	}
}
