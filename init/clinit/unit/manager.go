// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"
	"github.com/sirupsen/logrus"
	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clinit/process"
)

// ConditionDir has a file for each unit that may run now.
const ConditionDir = "/run/clinit/units"

// Manager runs units. Its methods return at once.
type Manager struct {
	log logrus.FieldLogger

	mu   sync.Mutex
	conn *dbus.Conn
	runs map[process.ID]*run
}

// run is a unit that runs for a line.
type run struct {
	id       process.ID
	name     string
	events   process.Events
	starting sync.WaitGroup // the calls that start it
	stopping bool
	warned   bool // it was stopped by somebody else, and the log says so
	started  bool
	freed    bool      // its start holds up no other
	givenUp  time.Time // since when systemd does not stop it any more, and it runs

	main  int           // its main process
	wake  chan struct{} // there is a reason to look at once
	woken time.Time
}

// Patient is what events can have besides: Stays hears of a stop that systemd has given up. Emptied
// follows if the unit ends after all.
type Patient interface{ Stays(process.ID) }

// Observer is what events can have besides: Stopped hears that another program has stopped the unit, and
// that it runs again.
type Observer interface {
	Stopped(id process.ID, stopped bool)
}

// New returns a Manager. It connects to systemd when it has to.
func New(log logrus.FieldLogger) *Manager {
	return &Manager{log: log, runs: make(map[process.ID]*run)}
}

// callLimit is how long systemd may take to answer.
const callLimit = 30 * time.Second

// systemd returns the connection that root has without the message bus, which stops
// together with clinit.
func (m *Manager) systemd(ctx context.Context) (*dbus.Conn, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.conn != nil && m.conn.Connected() {
		return m.conn, nil
	}
	conn, err := dbus.NewSystemdConnectionContext(context.WithoutCancel(ctx))
	m.conn = conn
	return conn, err
}

// Start starts a unit for a run of a line; events hears the rest as of a process.
func (m *Manager) Start(id process.ID, name string, events process.Events) {
	m.begin(newRun(id, name, events), true)
}

// Adopt goes on with a unit that a daemon before this one has started.
func (m *Manager) Adopt(id process.ID, name string, events process.Events) {
	m.begin(newRun(id, name, events), false)
}

func (m *Manager) begin(r *run, start bool) {
	if start {
		r.starting.Add(1)
	}
	m.mu.Lock()
	m.runs[r.id] = r
	m.mu.Unlock()
	go func() {
		ctx := context.Background()
		if start {
			err := m.start(ctx, r)
			r.starting.Done()
			if err != nil {
				m.forget(r)
				r.events.Failed(r.id, err)
				r.events.Ended(r.id, 1, false)
				return
			}
		}
		m.watch(ctx, r)
	}()
}

// start makes the condition true and has systemd start the unit.
func (m *Manager) start(ctx context.Context, r *run) error {
	ctx, cancel := context.WithTimeout(ctx, callLimit)
	defer cancel()
	conn, err := m.systemd(ctx)
	if err != nil {
		return err
	}
	if behind, err := m.Behind(ctx, r.name); err != nil || len(behind) > 0 {
		return errors.Join(err, hollow(r.name, behind))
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
	_ = conn.ResetFailedUnitContext(ctx, r.name) // it need not have failed
	if _, err := conn.StartUnitContext(ctx, r.name, "replace", nil); err != nil {
		return err
	}
	for _, socket := range m.list(ctx, r.name, "TriggeredBy") {
		if _, err := conn.StartUnitContext(ctx, socket, "replace", nil); err != nil {
			m.log.Warnf("start %s: %v", socket, err)
		}
	}
	return nil
}

// watch reports what becomes of a unit until it is gone.
func (m *Manager) watch(ctx context.Context, r *run) {
	began := time.Now()
	for {
		now, err := m.look(ctx, r.name)
		m.mu.Lock()
		stopping := r.stopping
		m.mu.Unlock()
		pause := longPause
		switch {
		case err != nil && !(stopping && errors.Is(err, errNoUnit)):
			m.log.Warnf("look at %s: %v", r.name, err)
		case stopping:
			runs, busy := m.remains(ctx, r.name)
			if !runs {
				m.forget(r)
				r.events.Emptied(r.id)
				return
			}
			r.stays(busy)
			pause = shortPause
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
			m.log.Warnf("%s has failed (%s)", r.name, now.result)
			m.forget(r)
			r.events.Ended(r.id, 1, !m.gone(ctx, r.name))
			return
		case now.active == "inactive" && !r.started && !now.queued && time.Since(began) > longPause:
			m.forget(r)
			r.events.Failed(r.id, errors.New(r.name+" did not start; systemctl status says why"))
			r.events.Ended(r.id, 1, false)
			return
		case now.active == "inactive" && r.started && !r.warned:
			// A package that is being upgraded does this, and starts it again.
			r.warned = true
			r.stopped(true)
			m.log.Warnf("%s was stopped by another program, and stays stopped. To start it: systemctl start %s", r.name, r.name)
		case now.active != "inactive" || !r.started:
			if now.active == "activating" && !r.freed {
				r.freed = true
				m.free(ctx, r.name)
			}
			pause = shortPause
		}
		r.rest(pause)
	}
}

// stuckAfter is how long the processes of a unit may outlive its stop.
const stuckAfter = 10 * time.Second

// stays tells of a unit that runs although its stop is over; busy: it is not yet.
func (r *run) stays(busy bool) {
	switch {
	case busy:
		r.givenUp = time.Time{}
	case r.givenUp.IsZero():
		r.givenUp = time.Now()
	case time.Since(r.givenUp) > stuckAfter:
		if p, ok := r.events.(Patient); ok {
			p.Stays(r.id)
		}
		r.givenUp = time.Now()
	}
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
		_, err = conn.StartUnitContext(ctx, name, "ignore-dependencies", nil)
	}
	if err != nil {
		m.log.Warnf("start %s: %v", name, err)
	}
}

// Stop stops the unit of a run and all units that belong to it; Emptied follows. kill
// ends what is left of them.
func (m *Manager) Stop(id process.ID, name string, kill bool, events process.Events) {
	m.mu.Lock()
	r := m.runs[id]
	known := r != nil
	if !known {
		r = newRun(id, name, events)
		m.runs[id] = r
	}
	again := r.stopping
	r.stopping = true
	r.alert()
	err := forbid(name)
	m.mu.Unlock()
	if err != nil {
		m.log.Errorf("%s could be started by others: %v", name, err)
	}
	go func() {
		r.starting.Wait() // the unit's sockets have no condition, so a late start would leave them listening
		ctx, cancel := context.WithTimeout(context.Background(), callLimit)
		defer cancel()
		if kill || !again {
			if err := m.stop(ctx, name, kill); err != nil {
				m.log.Errorf("stop %s: %v", name, err)
			}
		}
		if !known {
			m.watch(context.Background(), r)
		}
	}()
}

func (m *Manager) stop(ctx context.Context, name string, kill bool) error {
	conn, err := m.systemd(ctx)
	if err != nil {
		return err
	}
	// While systemd stops clinit, a stop of the unit would wait for that, and it for us. The
	// mode that frees both leaves units that belong to this one running: they are named.
	mode := "replace"
	if m.ending(ctx) {
		mode = "ignore-dependencies"
	}
	first := m.list(ctx, name, "TriggeredBy")
	if !strings.HasSuffix(name, ".service") {
		first = append(first, name) // a timer must not start its service again
	}
	for _, unit := range slices.Concat(first, m.belonging(ctx, name), []string{name}) {
		if kill {
			_ = conn.KillUnitWithTarget(ctx, unit, dbus.All, int32(unix.SIGKILL)) // it may have no processes
		}
		if _, stopErr := conn.StopUnitContext(ctx, unit, mode, nil); stopErr != nil {
			err = errors.Join(err, stopErr)
		}
	}
	return err
}

// ending reports whether systemd is stopping clinit, alone or with the system.
func (m *Manager) ending(ctx context.Context) bool {
	for _, unit := range []string{"clinit.service", "clinit-end.service"} {
		if s, err := m.look(ctx, unit); err == nil && s.active == "deactivating" {
			return true
		}
	}
	conn, err := m.systemd(ctx)
	if err != nil {
		return false
	}
	state, err := conn.SystemStateContext(ctx)
	return err == nil && state.Value.Value() == "stopping"
}

func (m *Manager) forget(r *run) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.runs, r.id)
}

func condition(name string) string { return filepath.Join(ConditionDir, name) }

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
