// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"os"
	"slices"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/process"
	"github.com/o2cb-go/o2cb/init/clinit/unit"
)

// Options say where an engine has its processes, and whom it tells.
type Options struct {
	Dir      string // for what its helpers write
	Program  string // starts the lines: this program, or one that imports package process
	Sessions bool   // use sessions in place of cgroups
	Log      logrus.FieldLogger

	// Private reports whether the commands of the table and the output of its checks must be hidden.
	Private func() bool
	// SaveOutput gets the hidden output of a check that has failed.
	SaveOutput func(group, text string)
	// Post has something done by the goroutine that calls the engine. It reports whether there is one.
	Post func(func()) bool
	// Changed is called by that goroutine when something has happened to a group.
	Changed func()
}

// Engine runs groups. It belongs to one goroutine.
type Engine struct {
	Options
	output string // the log of the table
	groups []*group.Group
	acts   []act
	pids   map[uint64]int    // main processes by run
	hidden map[uint64]string // the output of checks by run, until their status is known
	last   uint64            // the last number of a run
	past   []process.ID      // runs that are over, and not forgotten yet
	place  *process.Place
	units  *unit.Manager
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

// sweepLimit is how long processes of lost records may take to end.
const sweepLimit = 20 * time.Second

// Open continues where the engine of a record was. It ends processes in its place that no record names.
func Open(o Options, was Record, table *cltab.Table) (*Engine, error) {
	e := &Engine{Options: o, output: table.Log, pids: make(map[uint64]int), hidden: make(map[uint64]string),
		last: was.Last, units: unit.New(o.Log)}
	if err := os.MkdirAll(o.Dir, 0o755); err != nil {
		return nil, err
	}
	if o.Sessions {
		e.place = process.Sessions(o.Dir, o.Program)
	} else {
		place, err := process.Find(o.Dir, o.Program, was.Cgroup)
		if err != nil {
			o.Log.Warnf("no cgroups, so a process that makes a session of its own is not stopped: %v", err)
		}
		e.place = place
	}
	var known []process.ID
	for _, g := range was.Groups {
		for _, r := range g.Runs {
			known = append(known, process.ID{Group: g.Name, Tag: r.Line.Tag, Number: r.ID})
		}
	}
	if ended := e.place.Sweep(known, sweepLimit); len(ended) > 0 {
		o.Log.Warnf("ended what no record names: %q", ended)
	}
	for _, g := range was.Groups {
		g.Resume(table.Group(g.Name), e.number)
		e.groups = append(e.groups, g)
	}
	if len(was.Groups) > 0 {
		o.Log.Infof("going on with %d lines of %d groups", len(known), len(was.Groups))
	}
	return e, nil
}

// Record returns what is to be written down before Perform.
func (e *Engine) Record() Record { return Record{e.last, e.place.Cgroup, e.groups} }

// Complete reports whether a stop ends every process, whatever that does.
func (e *Engine) Complete() bool { return e.place.Cgroup != "" || e.Sessions }

// Follow gives every group its lines in a table, makes new groups and ends those that the table does
// not have.
func (e *Engine) Follow(table *cltab.Table) {
	e.output = table.Log
	now, names := time.Now(), table.Groups()
	lines := make(map[string][]cltab.Line, len(names))
	for _, l := range table.Lines {
		lines[l.Group] = append(lines[l.Group], l)
	}
	for _, g := range e.groups {
		switch _, there := lines[g.Name]; {
		case there:
			g.Reread(lines[g.Name], now)
		case g.Strict:
			g.Halt(now) // by its old stop lines
		default:
			g.Drop(now)
		}
	}
	for _, name := range names {
		if e.group(name) == nil {
			e.groups = append(e.groups, group.New(name, lines[name], e.number))
		}
	}
	slices.SortStableFunc(e.groups, func(a, b *group.Group) int { return place(names, a.Name) - place(names, b.Name) })
}

// place returns the position of a group in the table. A group without one comes after all others.
func place(names []string, name string) int {
	if at := slices.Index(names, name); at >= 0 {
		return at
	}
	return len(names)
}

// Forget removes the groups that have come to their end. It reports whether there were any: one of
// them may be in the table again.
func (e *Engine) Forget() bool {
	was := len(e.groups)
	e.groups = slices.DeleteFunc(e.groups, (*group.Group).Over)
	return len(e.groups) < was
}

// Due returns when Tick is to be called if nothing happens; zero: never.
func (e *Engine) Due() time.Time {
	var first time.Time
	for _, g := range e.groups {
		if due := g.Due(); !due.IsZero() && (first.IsZero() || due.Before(first)) {
			first = due
		}
	}
	return first
}

// Tick lets the groups act on the time.
func (e *Engine) Tick() {
	now := time.Now()
	for _, g := range e.groups {
		if due := g.Due(); !due.IsZero() && !due.After(now) {
			g.Tick(now)
			e.Changed()
		}
	}
}

func (e *Engine) group(name string) *group.Group {
	for _, g := range e.groups {
		if g.Name == name {
			return g
		}
	}
	return nil
}

func (e *Engine) number() uint64 {
	e.last++
	return e.last
}
