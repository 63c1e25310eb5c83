// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"
	"github.com/sirupsen/logrus"

	"github.com/o2cb-go/o2cb/init/clinit/process"
)

// ConditionDir contains a file for each unit that is currently allowed to run.
const ConditionDir = "/run/clinit/units"

// The units of clinit itself.
const (
	daemonUnit = "clinit.service"
	endUnit    = "clinit-end.service"
)

// Manager runs units. Start, Adopt and Stop return at once.
type Manager struct {
	log logrus.FieldLogger

	dialing sync.Mutex // not mu: Start and Stop must not wait for systemd
	conn    *dbus.Conn

	mu   sync.Mutex
	runs map[process.ID]*run

	families families
}

// run is a unit that runs for a line. One goroutine starts, watches and stops it.
type run struct {
	id     process.ID
	name   string
	events process.Events
	stray  bool // it exists only to stop the unit

	stopping bool // guarded by the Manager's mutex
	kill     bool // likewise: SIGKILL is to be sent

	warned  bool // another program has stopped it, and the log says so
	started bool
	freed   bool // its job holds up no other

	main  int           // its main process
	wake  chan struct{} // there is a reason to look at once
	woken time.Time
}

// Patient is an optional interface of a process.Events value. Stays is called for a unit that could
// not be stopped. Emptied follows if the unit stops later.
type Patient interface{ Stays(process.ID) }

// Observer is an optional interface of a process.Events value. Stopped is called when another
// program has stopped the unit, and when the unit runs again.
type Observer interface {
	Stopped(id process.ID, stopped bool)
}

// New returns a Manager, which connects to systemd on demand.
func New(log logrus.FieldLogger) *Manager {
	return &Manager{log: log, runs: make(map[process.ID]*run)}
}

// callLimit is how long systemd may take to answer.
const callLimit = 30 * time.Second

// startRetries is how often a start is repeated if systemd does not answer. It may have started the unit.
const startRetries = 7

// systemd returns the connection that root has without the message bus, which stops
// together with clinit.
func (m *Manager) systemd(ctx context.Context) (*dbus.Conn, error) {
	m.dialing.Lock()
	defer m.dialing.Unlock()
	if m.conn != nil && m.conn.Connected() {
		return m.conn, nil
	}
	conn, err := dbus.NewSystemdConnectionContext(context.WithoutCancel(ctx))
	m.conn = conn
	return conn, err
}

// Start starts a unit for a run of a line. It reports progress to events, as for a process.
func (m *Manager) Start(id process.ID, name string, events process.Events) {
	m.begin(newRun(id, name, events), true)
}

// Adopt takes over a unit that a previous daemon started.
func (m *Manager) Adopt(id process.ID, name string, events process.Events) {
	m.begin(newRun(id, name, events), false)
}

func (m *Manager) begin(r *run, start bool) {
	m.mu.Lock()
	m.runs[r.id] = r
	m.mu.Unlock()
	go func() {
		ctx := context.Background()
		var err error
		for try := 0; start; try++ {
			err = m.start(ctx, r)
			start = errors.Is(err, context.DeadlineExceeded) && try < startRetries
		}
		left := false
		if err == nil {
			left, err = m.watch(ctx, r)
		}
		if !m.release(r) {
			m.halt(ctx, r, true)
			return
		}
		if err != nil {
			r.events.Failed(r.id, err)
		}
		r.events.Ended(r.id, 1, left)
	}()
}

// release forgets a run that has ended by itself. It reports false if Stop has come first.
func (m *Manager) release(r *run) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !r.stopping {
		delete(m.runs, r.id)
	}
	return !r.stopping
}

// start makes the condition true and has systemd start the unit.
func (m *Manager) start(ctx context.Context, r *run) error {
	ctx, cancel := context.WithTimeout(ctx, callLimit)
	defer cancel()
	conn, err := m.systemd(ctx)
	if err != nil {
		return err
	}
	g := m.graph(ctx)
	s, behind, services := g.unit(r.name), g.behind(r.name), g.services(r.name)
	if err := errors.Join(g.err, s.exists(), hollow(r.name, behind)); err != nil {
		return err
	}
	m.mu.Lock()
	if r.stopping {
		m.mu.Unlock()
		return errors.New("it was stopped before it had begun")
	}
	err = allow(r.name)
	m.mu.Unlock()
	if err != nil {
		return err
	}
	for _, unit := range append(services, s) {
		_ = conn.ResetFailedUnitContext(ctx, unit.name) // it need not have failed
	}
	if _, err := conn.StartUnitContext(ctx, r.name, "replace", nil); err != nil {
		return err
	}
	for _, socket := range s.units("TriggeredBy") {
		if _, err := conn.StartUnitContext(ctx, socket, "replace", nil); err != nil {
			m.log.Warnf("start %s: %v", socket, err)
		}
	}
	return nil
}

// watch reports what becomes of a unit until it fails or is to stop. left reports that something of it
// still runs. The error says that it never started.
func (m *Manager) watch(ctx context.Context, r *run) (left bool, err error) {
	began, ran := time.Now(), make(map[string]bool)
	for {
		m.mu.Lock()
		stopping := r.stopping
		m.mu.Unlock()
		if stopping {
			return true, nil
		}
		g := m.graph(ctx)
		now := g.health(r.name, ran)
		pause := longPause
		switch err := errors.Join(g.err, now.exists()); {
		case err != nil:
			m.log.Warnf("look at %s: %v", r.name, err)
		case now.active == "active", now.active == "reloading":
			if !r.started {
				r.started = true
				r.events.Started(r.id, now.pid)
			}
			r.follow(now.pid)
			if r.warned {
				r.warned = false
				r.stopped(false)
			}
		case now.active == "failed":
			m.log.Warnf("%s has failed (%s)", now.name, now.result)
			if l, ok := r.events.(process.Listener); ok {
				l.Said(r.id, now.failure())
			}
			return !m.gone(ctx, r.name), nil
		case now.active == "inactive" && now.name == g.unit(r.name).name && !r.started && !now.queued && time.Since(began) > longPause:
			return !m.gone(ctx, r.name), errors.New(now.name + " did not start; systemctl status says why")
		case now.active == "inactive" && r.started && !r.warned:
			// A package that is being upgraded does this, and starts it again.
			r.warned = true
			r.stopped(true)
			m.log.Warnf("%s does not run: it has failed to start, or another program has stopped it. To start it: systemctl start %s", now.name, now.name)
		case now.active != "inactive" || !r.started:
			if now.active == "activating" && !r.freed {
				r.freed = true
				m.free(ctx, r.name)
			}
			pause = shortPause
		}
		if !r.started && g.unit(r.name).active == "active" {
			r.started = true // a target, one of whose services is stopped
			r.events.Started(r.id, 0)
		}
		r.rest(pause)
	}
}

// health returns the state of a unit. An active target has no processes that could fail, so for it the
// result is that of a service that has failed or was stopped, if there is one.
//
// A target may want a service that is optional. So a failure counts only for one that was seen running, which
// health notes in ran. Any other failed service is reported like a stopped one, and restarts nothing.
func (g *graph) health(name string, ran map[string]bool) state {
	unit := g.unit(name)
	if unit.active != "active" {
		return unit
	}
	worst := unit
	for _, s := range g.services(name) {
		switch {
		case s.active == "active":
			ran[s.name] = s.kind != "oneshot"
		case s.queued || s.missing:
		case s.active == "failed" && ran[s.name]:
			return s
		case s.active == "failed":
			worst = s
			worst.active = "inactive"
		case s.active == "inactive" && s.changed > unit.changed && s.kind != "oneshot" && len(s.units("TriggeredBy")) == 0:
			worst = s
		}
	}
	return worst
}

func (r *run) stopped(is bool) {
	if o, ok := r.events.(Observer); ok {
		o.Stopped(r.id, is)
	}
}

// free takes the order off the job of a unit that is starting: a daemon that dies must be
// able to come back meanwhile, although it comes after the unit.
func (m *Manager) free(ctx context.Context, name string) {
	conn, err := m.systemd(ctx)
	if err == nil {
		_, err = conn.StartUnitContext(ctx, name, ignoreOrder, nil)
	}
	if err != nil {
		m.log.Warnf("start %s: %v", name, err)
	}
}

func condition(name string) string { return filepath.Join(ConditionDir, name) }

// allowed reports whether a unit may start.
func allowed(name string) bool {
	_, err := os.Stat(condition(name))
	return err == nil
}

// allow lets a unit start.
func allow(name string) error {
	if err := os.MkdirAll(ConditionDir, 0o755); err != nil {
		return err
	}
	return os.WriteFile(condition(name), nil, 0o644)
}

// forbid keeps everybody from starting it.
func forbid(name string) error {
	err := os.Remove(condition(name))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}
