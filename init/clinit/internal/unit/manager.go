// SPDX-License-Identifier: Apache-2.0

// Package unit runs the lines of a table that are systemd units. Only clinit starts, watches and
// stops such a unit: Generate adds a condition to it that only a Manager satisfies.
//
// The condition is a file in ConditionDir. A Manager creates it before it starts the unit, and removes it when a stop
// begins. So neither a boot nor another program can start the unit on a node where its group does not run.
//
// # Words
//
//   - A run is one execution of a line: one start of its unit, with everything up to the end of the stop.
//   - The members of a unit are the unit itself and the units that belong to it, such as the services of a target
//     (see graph.members). A stop is complete only when no member runs.
//   - A job is systemd's queued request to start or stop a unit. Jobs wait for each other according to After= and
//     Before=, unless they have the mode ignoreOrder.
//   - An invocation is one start of a unit. Systemd gives each a new ID.
//   - A signal is, depending on the context, a Unix signal or systemd's D-Bus message that a unit has changed.
package unit

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"
	"github.com/sirupsen/logrus"
	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clinit/internal/pidfd"
	"github.com/o2cb-go/o2cb/init/clinit/internal/process"
	"github.com/o2cb-go/o2cb/internal/sys/errorlog"
	"github.com/o2cb-go/o2cb/internal/sys/linux"
	"github.com/o2cb-go/o2cb/internal/sys/unitfile"
)

// The units of clinit itself.
const (
	daemonUnit = "clinit.service"
	endUnit    = "clinit-end.service"
)

// Manager runs systemd units for lines. Its methods may be called from any goroutine. Start, Adopt and Stop return
// at once.
type Manager struct {
	// Timers may be set before the first call. Without it, the timers of cluster groups skip all missed runs.
	Timers Timers

	log logrus.FieldLogger

	connMu sync.Mutex // guards conn; separate from mu, because Start and Stop must not wait for systemd
	conn   *dbus.Conn

	// mu guards runs, interrupted, the fields stopping and kill of each run, and changes to the files in ConditionDir.
	//   - Each entry has one goroutine, which removes it before it reports Ended or Emptied.
	//   - stopping never becomes false again, and a stopping run never creates its condition file.
	mu   sync.Mutex
	runs map[process.ID]*run

	interrupted map[string][]string // by failed unit: the units to start when it runs again

	cache memberCache
}

// run is a unit that runs for a line. One goroutine starts, watches and stops it. That goroutine owns all fields
// except stopping and kill.
type run struct {
	id       process.ID
	name     string
	events   process.Events
	stopOnly bool // Stop created it, for a unit that this Manager does not watch

	stopping bool // guarded by the Manager's mutex
	kill     bool // likewise: SIGKILL is to be sent

	orderDropped bool // the unit's current job was given the mode ignoreOrder, so it blocks no other job

	inbox   *inbox
	mainPID int           // the process that watchMainPID waits for
	wake    chan struct{} // ends the current sleep
	woken   time.Time     // when wake last ended a sleep
}

// Patient is an optional interface of a process.Events value, for callers that keep waiting for a stuck unit.
// Stays reports that a unit could not be stopped. Emptied follows if it stops later.
type Patient interface{ Stays(process.ID) }

// Observer is an optional interface of a process.Events value.
type Observer interface {
	// Populated is called each time the unit is found active, and says whether it has processes.
	Populated(id process.ID, populated bool)
	// Stopped is called when another program has stopped the unit, and when the unit runs again.
	Stopped(id process.ID, stopped bool)
}

// New returns a Manager, which connects to systemd on demand.
func New(log logrus.FieldLogger) *Manager {
	return &Manager{log: log, runs: make(map[process.ID]*run), interrupted: make(map[string][]string)}
}

// callTimeout is how long systemd may take to answer.
const callTimeout = 30 * time.Second

// startRetries is how often a start is repeated if systemd does not answer. It may have started the unit.
const startRetries = 7

// connect returns the direct connection to systemd, which needs root. It avoids the message bus, which stops
// together with clinit.
func (m *Manager) connect(ctx context.Context) (*dbus.Conn, error) {
	m.connMu.Lock()
	defer m.connMu.Unlock()
	if m.conn != nil && m.conn.Connected() {
		return m.conn, nil
	}
	conn, err := dbus.NewSystemdConnectionContext(context.WithoutCancel(ctx))
	m.conn = conn
	if err == nil {
		m.listen(conn)
	}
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

// begin registers a run and starts its goroutine. If start is false, the unit is only watched.
func (m *Manager) begin(r *run, start bool) {
	m.mu.Lock()
	m.runs[r.id] = r
	m.mu.Unlock()
	go func() {
		ctx := context.Background()
		var err error
		for try := 0; start; try++ {
			err = m.start(ctx, r)
			start = errors.Is(err, context.DeadlineExceeded) && try < startRetries && !m.isStopping(r)
		}
		left := false // members of the unit may still run
		if err == nil {
			left, err = m.watch(ctx, r)
		}
		// If Stop was called, this goroutine carries out the stop.
		if !m.release(r) {
			m.stop(ctx, r, true)
			return
		}
		if err != nil {
			r.events.Failed(r.id, err)
		}
		r.events.Ended(r.id, 1, left) // a unit ends by itself only after a failure, so the status is always 1
	}()
}

// release removes a run that has ended by itself. If Stop has already been called, it keeps the run and reports
// false.
func (m *Manager) release(r *run) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !r.stopping {
		delete(m.runs, r.id)
		_ = os.RemoveAll(enabledDir(r.name)) // Stop tries again, and logs an error
	}
	return !r.stopping
}

// start creates the unit's condition file and asks systemd to start it.
func (m *Manager) start(ctx context.Context, r *run) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	conn, err := m.connect(ctx)
	if err != nil {
		return err
	}
	g := m.followedGraph(ctx, r)
	s := g.unit(r.name)
	backing := g.backingServices(r.name)
	services := g.services(r.name)
	if err := errors.Join(g.err, s.exists(), wrapperError(r.name, backing)); err != nil {
		return err
	}
	if err := g.setStamps(ctx, r.name, m.stampsOf(r)); err != nil {
		return err
	}

	// Test and create under one lock. Otherwise the condition file could appear after Stop has removed it, and the
	// unit could start on a node that the group has left.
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
	// A socket refuses to start once its service runs.
	m.startOthers(ctx, s.units("TriggeredBy")...)
	if len(s.schedulers()) == 0 { // otherwise a timer or a path starts the service
		_, err = conn.StartUnitContext(ctx, r.name, "replace", nil)
	}
	return err
}

func (m *Manager) stampsOf(r *run) stamps {
	return stamps{dir: stampDir, group: r.id.Group, timers: m.Timers}
}

func (m *Manager) isStopping(r *run) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return r.stopping
}

// dropStartOrder removes the ordering from the job of a starting unit. clinit.service is ordered after the unit,
// and systemd must be able to restart a crashed daemon in the meantime.
func (m *Manager) dropStartOrder(ctx context.Context, name string) {
	conn, err := m.connect(ctx)
	if err == nil {
		_, err = conn.StartUnitContext(ctx, name, ignoreOrder, nil)
	}
	if err != nil {
		m.log.Warnf("start %s: %v", name, err)
	}
}

// Intervals at which a unit is polled. A signal from systemd causes a poll at once.
const (
	fastPoll = 100 * time.Millisecond // while it stops
	slowPoll = 2 * time.Second
	idlePoll = 10 * time.Minute // while it runs
)

// systemdLag is how long systemd may take to notice an event that has woken a run. The run polls fast for that
// long.
const systemdLag = time.Second

func newRun(id process.ID, name string, events process.Events) *run {
	return &run{id: id, name: name, events: events, inbox: newInbox(), wake: make(chan struct{}, 1)}
}

// wakeUp ends the current or next sleep.
func (r *run) wakeUp() {
	select {
	case r.wake <- struct{}{}:
	default: // a wake-up is already pending
	}
}

// watchMainPID wakes the run when the main process exits. Systemd delays its signals while any client is slow to read them.
func (r *run) watchMainPID(main int) {
	if main == 0 || main == r.mainPID {
		return
	}
	r.mainPID = main
	go func() {
		if err := pidfd.Wait(main); err == nil {
			r.wakeUp()
		}
	}()
}

// sleep waits until the next poll is due, until a unit changes, or until wakeUp is called.
func (r *run) sleep(pause time.Duration) {
	if time.Since(r.woken) < systemdLag {
		pause = min(pause, fastPoll)
	}
	select {
	case <-r.wake:
		r.woken = time.Now()
	case <-r.inbox.changed:
	case <-time.After(pause):
	}
}

// Stop stops the unit of a run and all units that belong to it, and then calls Emptied. If kill is
// true, their processes are killed at once. Otherwise a unit is killed only if it exceeds its stop
// timeout. If it survives that too, Stop calls Stays (see Patient).
//
// The run need not have been started by this Manager. If the unit of such a run is not running, or
// belongs to another run, Stop only calls Emptied.
func (m *Manager) Stop(id process.ID, name string, kill bool, events process.Events) {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := m.runs[id]
	if r == nil {
		// This Manager does not watch the run. Its unit may be active all the same, so stop it with a new run.
		if m.inUse(name) || !unitfile.HasSystemd("/") {
			go events.Emptied(id)
			return
		}
		r = newRun(id, name, events)
		r.stopOnly, m.runs[id] = true, r
		go m.stop(context.Background(), r, allowed(name))
	}
	r.stopping, r.kill = true, r.kill || kill
	r.wakeUp()
	if err := forbid(name); err != nil {
		m.log.Errorf("%s could be started by others: %v", name, err)
	}
}

// inUse reports whether a run that is not stopping uses the unit. The caller holds mu.
func (m *Manager) inUse(name string) bool {
	for _, r := range m.runs {
		if r.name == name && !r.stopping {
			return true
		}
	}
	return false
}

// superseded reports whether a line has started the unit that a stop-only run is stopping.
func (m *Manager) superseded(r *run) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return r.stopOnly && m.inUse(r.name)
}

// stop stops a unit, waits until none of its members runs, and calls Emptied. started reports whether clinit had
// started the unit.
//
// Each pass of the loop reads the units anew, and takes the steps that are due. It does not give up: a unit that
// cannot be stopped is reported with Stays, again and again, while the loop continues.
func (m *Manager) stop(ctx context.Context, r *run, started bool) {
	r.orderDropped = false
	var e *escalation
	var reportedStuck time.Time               // the last call of Stays
	began, answered := time.Now(), time.Now() // answered: when systemd last answered
	var failures errorlog.Filter
	var ran []state // the units that were active when the stop began
	for unitfile.HasSystemd("/") && !m.superseded(r) {
		g := m.followedGraph(ctx, r)
		// If the unit never ran here, a service that requires it does not belong to the group.
		started = started || g.runs(r.name) || g.unit(r.name).hasJob
		if !started && g.err == nil {
			break
		}
		units := g.remaining(r.name)
		jobs, err := m.stopJobs(ctx, units)
		stuck := false
		pause := min(max(time.Since(began)/10, fastPoll), time.Second) // poll less often as the stop drags on
		err = cmp.Or(g.err, err)
		if err != nil {
			// The unit may still run. Do not call Emptied, because another node would then start it.
			failures.Report(m.log.Warnf, "stop "+r.name, err)
			stuck, pause = time.Since(answered) > defaultStopTimeout, slowPoll
		} else if len(units) == 0 {
			break
		} else {
			if e == nil {
				e = newEscalation(g.unit(r.name))
				ran = slices.DeleteFunc(slices.Clone(units), func(s state) bool { return !s.alive() })
			}
			answered = time.Now()
			stuck = m.escalate(ctx, r, e, stopPoll{graph: g, units: units, jobs: jobs})
		}
		if p, ok := r.events.(Patient); ok && stuck && time.Since(reportedStuck) > stuckAfter {
			reportedStuck = time.Now()
			p.Stays(r.id)
		}
		r.sleep(pause)
	}
	// A timer that has not run for this line may have an old stamp, with which the next node would repeat a job.
	if !r.stopOnly {
		m.stampsOf(r).save(ran)
	}
	m.mu.Lock()
	delete(m.runs, r.id)
	m.mu.Unlock()
	r.events.Emptied(r.id)
}

// gone reports whether it is certain that neither a unit nor any unit that stops with it is running.
func (m *Manager) gone(ctx context.Context, name string) bool {
	g := m.graph(ctx)
	return len(g.remaining(name)) == 0 && g.err == nil
}

// stopPoll is what one poll of a stop has read from systemd.
type stopPoll struct {
	graph *graph
	units []state         // the units that have yet to stop
	jobs  map[string]bool // by unit, whether it has a stop job
}

// escalate takes the steps of a stop that are due. It reports whether everything has been tried.
func (m *Manager) escalate(ctx context.Context, r *run, e *escalation, poll stopPoll) bool {
	units, jobs := poll.units, poll.jobs
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	conn, err := m.connect(ctx)
	if err != nil {
		return false // the next poll fails too, and logs the error
	}
	now := linux.Monotonic()
	actions, stuck := e.next(units, jobs, now)

	// Carry out a pending request of Stop for SIGKILL, once.
	m.mu.Lock()
	killAll := r.kill
	r.kill = false
	m.mu.Unlock()
	if killAll {
		for _, s := range units {
			_ = conn.KillUnitWithTarget(ctx, s.name, dbus.All, int32(unix.SIGKILL)) // it may have no processes
		}
	}
	// While systemd stops clinit, there would be a deadlock: the stop job of a unit waits for clinit to exit, and
	// clinit waits for the unit. That includes a job that was queued earlier. The mode ignoreOrder breaks the
	// deadlock. It does not stop dependent units, so each of them gets its own request.
	mode := "replace"
	waiting := e.unblock(poll.graph, units, jobs, now)
	if len(actions)+len(waiting) > 0 && m.clinitStopping(ctx) {
		mode, actions = ignoreOrder, append(actions, waiting...)
	}
	for _, a := range actions {
		if err := m.perform(ctx, conn, a, mode); err != nil {
			m.log.Warnf("stop %s: %v", a.unit.name, err)
		}
	}
	m.dropStopOrder(ctx, conn, r, poll, now)
	return stuck
}

// dropStopOrder removes the ordering from the stop job of a run's unit. While that job is ordered, systemd would not
// replace a daemon that has crashed, and nothing would enforce the timeout. The order stays as long as the stop of
// another unit waits for this one.
func (m *Manager) dropStopOrder(ctx context.Context, conn *dbus.Conn, r *run, poll stopPoll, now time.Duration) {
	units, jobs := poll.units, poll.jobs
	for _, s := range units {
		stopping := s.active == "deactivating" && jobs[s.name]
		if r.orderDropped || !stopping || !slices.Contains(s.related["Names"], r.name) {
			continue
		}
		othersWait := slices.ContainsFunc(s.related["After"], func(other string) bool { return jobs[other] })
		if !othersWait && now-s.changed > dropOrderAfter {
			r.orderDropped = m.perform(ctx, conn, action{request, s}, ignoreOrder) == nil
		}
	}
}

// dropOrderAfter is how long a stop job keeps its order. The other units of the group get their stop jobs in that
// time.
const dropOrderAfter = 2 * time.Second

func (m *Manager) close() {
	if m.conn != nil {
		m.conn.Close()
	}
}
