// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"context"
	"sync"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"
)

// Systemd sends a D-Bus signal whenever a unit changes. Each run has an inbox for the signals about its units. A
// signal wakes the run, which then polls the current state. The inbox also remembers events that are over before that
// poll, such as a crash that systemd has already repaired.

// listen passes systemd's signals to the runs until the connection ends, as it does at "systemctl daemon-reexec".
// A direct connection receives all signals without a subscription.
func (m *Manager) listen(conn *dbus.Conn) {
	updates, overflow := make(chan *dbus.PropertiesUpdate, 256), make(chan error, 256)
	conn.SetPropertiesSubscriber(updates, overflow)
	go func() {
		tick := time.NewTicker(slowPoll)
		defer tick.Stop()
		for conn.Connected() {
			select {
			case update := <-updates:
				properties := make(map[string]any, len(update.Changed))
				for key, value := range update.Changed {
					properties[key] = value.Value()
				}
				s := stateOf(properties)
				m.eachInbox(func(in *inbox) { in.receive(update.UnitName, s) })
			case <-overflow: // signals were lost, so every run has to poll
				m.eachInbox((*inbox).notify)
			case <-tick.C: // only to notice that the connection has ended
			}
		}
		conn.Close()
		m.eachInbox((*inbox).notify)
	}()
}

func (m *Manager) eachInbox(do func(*inbox)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range m.runs {
		do(r.inbox)
	}
}

// followedGraph returns a graph whose units wake the run when they change.
func (m *Manager) followedGraph(ctx context.Context, r *run) *graph {
	g := m.graph(ctx)
	g.fetch = func(name string) (state, error) {
		r.inbox.follow(name)
		s, err := m.fetchState(ctx, name)
		if err == nil && r.inbox.follow(s.name) {
			r.inbox.notify() // name is an alias, so a signal may have been missed
		}
		return s, err
	}
	return g
}

// inbox collects the signals about the units that one run follows.
type inbox struct {
	changed chan struct{} // wakes the run; see notify

	mu    sync.Mutex // guards units
	units map[string]history
}

// history holds facts about a unit that pass too quickly for a poll.
type history struct {
	// The state in the last signal. active is empty before the first one.
	active  string
	changed time.Duration
	hasJob  bool

	crashed      string // the last invocation that failed and that systemd has restarted
	stoppedByJob bool   // its last invocation was asked to stop
}

func newInbox() *inbox {
	return &inbox{changed: make(chan struct{}, 1), units: make(map[string]history)}
}

// follow adds a unit, and reports whether it is new.
func (in *inbox) follow(name string) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	h, known := in.units[name]
	in.units[name] = h
	return !known
}

// stoppedByJob reports whether the last invocation of a unit was asked to stop.
func (in *inbox) stoppedByJob(name string) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.units[name].stoppedByJob
}

// lags reports whether a poll has seen a state whose signal has not arrived yet. That is possible because signals use
// a separate connection.
func (in *inbox) lags(s state) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.units[s.name].changed < s.changed
}

// takeCrash returns and forgets the last invocation of a unit that has crashed, or "".
func (in *inbox) takeCrash(name string) (invocation string) {
	in.mu.Lock()
	defer in.mu.Unlock()
	h := in.units[name]
	invocation, h.crashed = h.crashed, ""
	in.units[name] = h
	return invocation
}

// receive records a signal. s has only the properties that signals carry.
func (in *inbox) receive(name string, s state) {
	in.mu.Lock()
	defer in.mu.Unlock()
	h, followed := in.units[name]
	unchanged := h.active == s.active && h.changed == s.changed && h.hasJob == s.hasJob
	if !followed || unchanged {
		return
	}
	if h.active == "failed" && s.awaitsRestart() {
		h.crashed = s.invocation
	}
	switch wasUp := h.active == "active" || h.active == ""; { // an adopted unit has sent no signal yet
	case s.active == "deactivating" && wasUp:
		// A unit that deactivates without a job has ended by itself.
		h.stoppedByJob = s.hasJob
	case s.active == "activating", s.active == "active":
		h.stoppedByJob = false
	}
	h.active = s.active
	h.changed = s.changed
	h.hasJob = s.hasJob
	in.units[name] = h
	in.notify()
}

// notify ends the current or next sleep of the run.
func (in *inbox) notify() {
	select {
	case in.changed <- struct{}{}:
	default: // a notification is already pending
	}
}
