// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"slices"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/process"
)

// Options say whom an engine tells.
type Options struct {
	Log logrus.FieldLogger
	Now func() time.Time

	// Private reports whether the output of the lines must be hidden.
	Private func() bool
	// SaveOutput gets the hidden output of a "check" or "line" that has failed, and returns the path of its file.
	SaveOutput func(group, kind, text string) string
	// Post has something done by the goroutine that calls the engine. It reports whether there is one.
	Post func(func()) bool
	// Changed is called by that goroutine when something has happened to a group.
	Changed func()
	// Overload returns why the machine is overloaded, or "". If it is nil, no timeout is extended.
	Overload func() string
}

// Engine runs groups. It belongs to one goroutine.
type Engine struct {
	Options
	output  string // the log of the table
	groups  []*group.Group
	acts    []act
	pids    map[uint64]int    // main processes by run
	hidden  map[uint64]string // the output of checks by run, until their status is known
	last    uint64            // the last number of a run
	past    []process.ID      // runs that are over, and not forgotten yet
	machine Machine
	cluster map[string]bool         // the groups of the cluster
	lines   map[string][]cltab.Line // of the table, by group
	users   map[string][]cltab.Line // by the name of a unit or an address
	survey  survey
	evicted map[string]time.Time // when strays were last removed
	stalls  bool
	delayed time.Time // when Delayed last saw a long delay
	warned  time.Time // when an overload was last logged
	byName  map[string]*group.Group
}

// act is something that is to be done for a group.
type act struct {
	group string
	group.Act
}

// Record is what the next engine needs to continue with the same processes.
type Record struct {
	Last   uint64
	Cgroup string
	Groups []*group.Group
}

// Asked reports whether a group was ever asked for a level: then something may run.
func (r *Record) Asked() bool {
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

// New continues where the engine of a record was.
func New(o Options, m Machine, was Record, table *cltab.Table) *Engine {
	e := &Engine{Options: o, machine: m, output: table.Log, last: was.Last,
		byName: make(map[string]*group.Group), pids: make(map[uint64]int), hidden: make(map[uint64]string)}
	e.survey = survey{next: o.Now(), acted: make(map[string]bool), evicting: make(map[string]bool)}
	e.evicted = make(map[string]time.Time)
	for _, g := range was.Groups {
		g.Resume(table.Group(g.Name), e.number)
		e.add(g)
	}
	if len(was.Groups) > 0 {
		o.Log.Infof("going on with %d lines of %d groups", len(was.Runs()), len(was.Groups))
	}
	return e
}

func (e *Engine) add(g *group.Group) {
	g.Stall(e.stalls, e.Now())
	g.SetOverloaded(e.overloaded)
	e.groups, e.byName[g.Name] = append(e.groups, g), g
}

// Record returns what is to be written down before Perform.
func (e *Engine) Record() Record { return Record{e.last, e.machine.Cgroup(), e.groups} }

// Complete reports whether a stop ends every process, whatever that does.
func (e *Engine) Complete() bool { return e.machine.Complete() }

// Follow gives every group its lines in a table, makes new groups and ends those that the table does
// not have.
func (e *Engine) Follow(table *cltab.Table) {
	e.output = table.Log
	now, names := e.Now(), table.Groups()
	lines := make(map[string][]cltab.Line, len(names))
	e.users, e.cluster = make(map[string][]cltab.Line), make(map[string]bool)
	for _, name := range table.Cluster {
		e.cluster[name] = true
	}
	for _, l := range table.Lines {
		lines[l.Group] = append(lines[l.Group], l)
		if name := (Resource{Line: l}).Name(); name != "" && l.Mode != cltab.Off {
			e.users[name] = append(e.users[name], l)
		}
	}
	e.lines = lines
	e.Survey()
	for _, g := range e.groups {
		g.Follow(lines[g.Name], now)
	}
	for _, name := range names {
		if e.group(name) == nil {
			e.add(group.New(name, lines[name], e.number))
		}
	}
	places := make(map[string]int) // negative, so that a group which the table lacks comes last
	for i, name := range names {
		places[name] = i - len(names)
	}
	slices.SortStableFunc(e.groups, func(a, b *group.Group) int { return places[a.Name] - places[b.Name] })
}

// Forget removes the groups that have come to their end. It reports whether there were any: one of
// them may be in the table again.
func (e *Engine) Forget() bool {
	was := len(e.groups)
	e.groups = slices.DeleteFunc(e.groups, func(g *group.Group) bool {
		if g.Over() {
			delete(e.byName, g.Name)
		}
		return g.Over()
	})
	return len(e.groups) < was
}

// Due returns when Tick is to be called if nothing happens; zero: never.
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

// Tick lets the groups act on the time.
func (e *Engine) Tick() {
	now := e.Now()
	for _, g := range e.groups {
		if due := g.Due(); !due.IsZero() && !due.After(now) {
			e.change(g, func() { g.Tick(now) })
		}
	}
	if s := &e.survey; !s.busy && !s.next.IsZero() && !s.next.After(now) {
		e.beginSurvey(now)
	}
}

func (e *Engine) group(name string) *group.Group { return e.byName[name] }

func (e *Engine) number() uint64 {
	e.last++
	return e.last
}
