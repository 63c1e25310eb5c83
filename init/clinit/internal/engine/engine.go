// SPDX-License-Identifier: Apache-2.0

// Package engine runs groups of processes and units on this machine. It knows nothing about the cluster or about
// clients: its caller sets the level of each group, and reads its state.
//
// The engine starts or signals nothing before its caller has had the chance to save the [Record], so that the next
// daemon can adopt every process.
//
// The package uses these words:
//   - The table is the file cltab(5). A group is a named set of its lines, each with a command, a unit or an address.
//   - A level selects the lines of a group that run. A check is a line that regularly tests whether the group works.
//   - A run is one execution of a line. Package group decides which runs to start and stop.
//   - A resource is what a line leaves on the machine: a unit, an address, containers or processes.
//   - A survey compares the resources on the machine with those that the groups should have.
//   - A stray is a resource of a cluster group that is present although the group should not have it here. To evict a
//     stray is to remove it.
//   - A guest is a libvirt virtual machine that runs as a group.
package engine

import (
	"slices"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/process"
)

// Options connect an engine to its caller.
type Options struct {
	Node string // the name of this node
	Log  logrus.FieldLogger
	Now  func() time.Time

	// Private reports whether the output of the lines must be hidden.
	Private func() bool
	// HideOutput gets the output of a "check" or "line" that has failed, and returns the text to show in its place.
	HideOutput func(group, kind, tag, text string) string
	// LogFile returns the file for the output of the lines, or "" for the journal. It may be nil.
	LogFile func() string
	// Post queues a function for the goroutine that owns the engine. It returns false if that goroutine has ended.
	Post func(func()) bool
	// Changed is called in that goroutine when the state of a group has changed.
	Changed func()
	// Overload returns why the machine is overloaded, or "". If it is nil, no timeout is extended.
	Overload func() string
}

// Engine runs groups. One goroutine owns it and calls all its methods. Events from the Machine reach that goroutine
// through Options.Post.
//
// Methods change only the state of the groups. No run is started or signalled before the owner calls Prepare, saves
// Record if Prepare asks for that, and calls Commit.
type Engine struct {
	Options
	groups        []*group.Group    // in the order of the table
	acts          []act             // the actions that Prepare has collected for Commit
	pids          map[uint64]int    // main processes by run
	hiddenOutput  map[uint64]string // the output of checks by run, until their status is known
	lastID        uint64            // the last run ID in use
	toForget      []process.ID      // ended runs whose files the next Commit removes
	keepFiles     []process.ID      // see KeepFiles
	machine       Machine
	cluster       map[string]bool         // the names of the cluster groups
	lines         map[string][]cltab.Line // the table's lines by group
	resourceLines map[string][]cltab.Line // the table's lines by Resource.Name
	containers    map[string][]Resource   // by group, without their roles
	restarting    map[string]bool         // the groups with a container that is being restarted
	survey        survey
	nfsVanished   map[string][]string  // see SetNFSVanished
	evictedAt     map[string]time.Time // when strays were last removed
	stalled       bool                 // see SetStalled
	delayedAt     time.Time            // when RecordDelay last saw a long delay
	warnedAt      time.Time            // when an overload was last logged
	byName        map[string]*group.Group
}

// act is a pending action of a group.
type act struct {
	group string
	group.Act
}

// Record is the state that the next engine needs to adopt the processes.
type Record struct {
	Last   uint64 // the last run ID in use
	Cgroup string // see Machine.Cgroup
	Groups []*group.Group
}

// HasLevels reports whether a level was requested for any group. Only then can something be running.
func (r *Record) HasLevels() bool {
	return slices.ContainsFunc(r.Groups, func(g *group.Group) bool { return g.Level != "" })
}

// Runs returns the runs that the record names.
func (r *Record) Runs() []process.ID {
	var all []process.ID
	for _, g := range r.Groups {
		for _, run := range g.Runs {
			all = append(all, idOf(g.Name, run))
		}
	}
	return all
}

func idOf(name string, r *group.Run) process.ID {
	return process.ID{Group: name, Tag: r.Line.Tag, Number: r.ID}
}

// New returns an engine that resumes from the record of an earlier one.
func New(o Options, m Machine, saved Record, table *cltab.Table) *Engine {
	e := &Engine{
		Options:      o,
		machine:      m,
		lastID:       saved.Last,
		byName:       make(map[string]*group.Group),
		pids:         make(map[uint64]int),
		hiddenOutput: make(map[uint64]string),
		restarting:   make(map[string]bool),
		evictedAt:    make(map[string]time.Time),
	}
	e.survey = survey{next: o.Now(), acted: make(map[string]bool), evicting: make(map[string]bool)}
	for _, g := range saved.Groups {
		g.Resume(table.Group(g.Name), e.nextID)
		e.add(g)
	}
	if len(saved.Groups) > 0 {
		o.Log.Infof("taking over %d lines of %d groups from the previous daemon", len(saved.Runs()), len(saved.Groups))
	}
	return e
}

func (e *Engine) add(g *group.Group) {
	g.Stall(e.stalled, e.Now())
	g.SetOverloaded(e.overloaded)
	e.groups, e.byName[g.Name] = append(e.groups, g), g
}

// Record returns the state to save before Commit.
func (e *Engine) Record() Record { return Record{e.lastID, e.machine.Cgroup(), e.groups} }

// StopsAllProcesses reports whether a stop ends every process of a run, even one that tries to escape. See
// Machine.Complete.
func (e *Engine) StopsAllProcesses() bool { return e.machine.Complete() }

// ApplyTable applies a table: it updates the lines of each group, creates new groups, and ends those that the table
// lacks.
func (e *Engine) ApplyTable(table *cltab.Table) {
	now, names := e.Now(), table.Groups()
	lines := make(map[string][]cltab.Line, len(names))
	e.resourceLines, e.cluster = make(map[string][]cltab.Line), make(map[string]bool)
	for _, name := range table.Cluster {
		e.cluster[name] = true
	}
	for _, l := range table.Lines {
		lines[l.Group] = append(lines[l.Group], l)
		if name := (Resource{Line: l}).Name(); name != "" && l.Mode != cltab.Off {
			e.resourceLines[name] = append(e.resourceLines[name], l)
		}
	}
	e.lines = lines
	e.findContainers(table)
	e.Survey()
	for _, g := range e.groups {
		g.Follow(lines[g.Name], now)
	}
	for _, name := range names {
		if e.group(name) == nil {
			e.add(group.New(name, lines[name], e.nextID))
		}
	}
	// Sort the groups in the order of the table.
	rank := make(map[string]int) // negative, so that a group which the table lacks comes last
	for i, name := range names {
		rank[name] = i - len(names)
	}
	slices.SortStableFunc(e.groups, func(a, b *group.Group) int { return rank[a.Name] - rank[b.Name] })
}

// RemoveEnded removes the groups that have ended. It reports whether there were any, because the table may have one of
// them again.
func (e *Engine) RemoveEnded() bool {
	before := len(e.groups)
	e.groups = slices.DeleteFunc(e.groups, func(g *group.Group) bool {
		if g.Over() {
			delete(e.byName, g.Name)
		}
		return g.Over()
	})
	return len(e.groups) < before
}

// Due returns when Tick must be called if no other event occurs, or the zero time if no timer is pending.
func (e *Engine) Due() time.Time {
	var first time.Time
	if !e.survey.busy {
		first = e.survey.next
	}
	for _, g := range e.groups {
		if due := g.Due(); !due.IsZero() && (first.IsZero() || due.Before(first)) {
			first = due
		}
	}
	return first
}

// Tick handles expired timers, and starts a survey if one is due.
func (e *Engine) Tick() {
	now := e.Now()
	for _, g := range e.groups {
		if due := g.Due(); !due.IsZero() && !due.After(now) {
			e.trackChange(g, func() { g.Tick(now) })
		}
	}
	if s := &e.survey; !s.busy && !s.next.IsZero() && !s.next.After(now) {
		e.beginSurvey(now)
	}
}

func (e *Engine) group(name string) *group.Group { return e.byName[name] }

func (e *Engine) nextID() uint64 {
	e.lastID++
	return e.lastID
}

// apply calls a function for a group, if it exists, and reports the change.
func (e *Engine) apply(name string, do func(*group.Group, time.Time)) {
	if g := e.group(name); g != nil {
		do(g, e.Now())
		e.Changed()
	}
}

// RequestLevel requests a level for a group.
func (e *Engine) RequestLevel(name, level string) {
	e.apply(name, func(g *group.Group, now time.Time) { g.Ask(level, now) })
}

// Restart runs the stop lines of a group that has failed, and then returns it to the level back. If back is empty,
// the group stays stopped.
func (e *Engine) Restart(name, back string) {
	e.apply(name, func(g *group.Group, now time.Time) { g.Restart(back, now) })
}

// RecentRepairs returns how many of a group's recent restarts were repairs of its addresses.
func (e *Engine) RecentRepairs(name string, within time.Duration) int {
	g := e.group(name)
	if g == nil || len(g.Restarts) == 0 {
		return 0
	}
	return g.Repaired(within, e.Now())
}

// RecentRestarts returns how often a group or one of its lines was recently restarted after a failure, and the last
// cause.
func (e *Engine) RecentRestarts(name string, within time.Duration) (times int, why string) {
	g := e.group(name)
	if g == nil {
		return 0, ""
	}
	if len(g.Restarts) > 0 { // each pass asks for each group, and reading the clock can be a system call
		times = g.Restarted(within, e.Now())
	}
	return times, g.Cause
}

// SetOrder records which other groups must start or stop before this one.
func (e *Engine) SetOrder(name string, o group.Order) {
	if g := e.group(name); g != nil && g.Heeds(o) {
		e.apply(name, func(g *group.Group, now time.Time) { g.Arrange(o, now) })
	}
}

// Repair restores the addresses of a group that have vanished.
func (e *Engine) Repair(name string) {
	if g := e.group(name); g != nil && g.Repair(e.Now()) {
		e.Log.Warnf("group %s: adding the address again", name)
		e.Changed()
	}
}

// SetStalled records whether the cluster is stalled. See group.Group.Stall.
func (e *Engine) SetStalled(stalled bool) {
	e.stalled = stalled
	for _, g := range e.groups {
		g.Stall(stalled, e.Now())
	}
	e.Changed()
}

// Halt runs the stop lines of a group, and then stops all its remaining runs.
func (e *Engine) Halt(name string) { e.apply(name, (*group.Group).Halt) }

// Abort kills the processes of a group at once. Then its stop lines run.
func (e *Engine) Abort(name string) { e.apply(name, (*group.Group).Abort) }

// StopAgain reruns the stop lines of a group after one of them has failed.
func (e *Engine) StopAgain(name string) { e.apply(name, (*group.Group).StopAgain) }

// RetryStop is like StopAgain, but the group stays STUCK or FAILED until the stop has succeeded.
func (e *Engine) RetryStop(name string) { e.apply(name, (*group.Group).RetryStop) }

// RequestRestart restarts a group once for each ID, and reports whether it did. See group.Group.RequestRestart.
func (e *Engine) RequestRestart(name string, id uint64, back string) bool {
	g := e.group(name)
	if g == nil || !g.RequestRestart(id, back, e.Now()) {
		return false
	}
	e.Changed()
	return true
}

// ExpectRecovery gives a group more time for its next start, because its last node has died.
func (e *Engine) ExpectRecovery(name string) {
	e.apply(name, func(g *group.Group, _ time.Time) { g.Recovers = true })
}

// MakeStrict marks a group that may start on another machine as soon as it has ended here. left says that an earlier
// daemon ran the group and left no record, so the stop lines must run before another machine may take it. See
// group.Group.Hold.
func (e *Engine) MakeStrict(name string, left bool) {
	if g := e.group(name); g != nil && (left || !g.Strict) {
		g.Hold(left)
		e.Changed()
	}
}

// Freeze freezes a group, which then keeps its lines. A thaw applies the lines of the current table.
func (e *Engine) Freeze(name string, frozen bool) {
	if g := e.group(name); g != nil && g.Frozen != frozen {
		g.Frozen = frozen
		// Last is set if the table has changed the group's lines during the freeze.
		if !frozen && g.Last != nil {
			g.Follow(e.lines[name], e.Now())
		}
		e.Changed()
	}
}

// Frozen returns the names of the frozen groups.
func (e *Engine) Frozen() (names []string) {
	for _, g := range e.groups {
		if g.Frozen {
			names = append(names, g.Name)
		}
	}
	return names
}

// HaltAll stops all groups, except those that the caller spares.
func (e *Engine) HaltAll(spare func(name string) bool) {
	for _, g := range e.groups {
		if !spare(g.Name) {
			g.Halt(e.Now())
		}
	}
	e.Changed()
}

// AllStopped reports whether each group has ended, is stuck, or is one that the caller keeps running.
func (e *Engine) AllStopped(keeps func(name string) bool) bool {
	stillStopping := func(g *group.Group) bool { return !g.Over() && g.State != group.Stuck && !keeps(g.Name) }
	return !slices.ContainsFunc(e.groups, stillStopping)
}

// On an overloaded node a healthy service answers late, and a restart only adds to the load. The kernel of a virtual
// machine does not see an overloaded host, so the delays of the daemon and of its checks count as evidence too.
const (
	longDelay   = time.Second      // for work that normally takes milliseconds
	delayWindow = 30 * time.Second // how long such a delay counts as evidence
)

// RecordDelay records how late the caller has woken up, or how long a check took to start.
func (e *Engine) RecordDelay(by time.Duration) {
	if by >= longDelay {
		e.delayedAt = e.Now()
	}
}

// overloaded reports whether the machine is overloaded. A group calls it when a run is late, to decide whether to
// extend the timeout. It logs the reason once a minute.
func (e *Engine) overloaded() bool {
	if e.Overload == nil {
		return false
	}
	why, now := e.Overload(), e.Now()
	if why == "" && now.Sub(e.delayedAt) < delayWindow {
		why = "clinit or the start of a check was delayed"
	}
	if why != "" && now.Sub(e.warnedAt) >= time.Minute {
		e.warnedAt = now
		e.Log.Warnf("this node is overloaded, so timeouts are extended by up to four minutes: %s", why)
	}
	return why != ""
}
