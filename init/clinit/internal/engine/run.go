// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/lastmessage"
	"github.com/o2cb-go/o2cb/init/clinit/internal/process"
)

// This file passes the actions of the groups to the Machine, and the Machine's events back to the groups. It also
// makes the snapshots of the groups that the caller reads.

// Prepare collects the pending actions of the groups. It reports whether Record must be saved before Commit. That
// is not necessary for checks, because the next daemon kills the checks of this one.
func (e *Engine) Prepare() (record bool) {
	for _, g := range e.groups {
		for _, a := range g.Acts() {
			e.acts = append(e.acts, act{g.Name, a})
		}
	}
	return slices.ContainsFunc(e.acts, func(a act) bool { return a.Run.Line.Mode != cltab.Check })
}

// KeepFiles sets the runs whose files Commit must keep, because an outdated record names them. Without the files, the
// next daemon would conclude that they never started.
func (e *Engine) KeepFiles(runs []process.ID) { e.keepFiles = runs }

// Commit carries out the actions that Prepare has collected.
func (e *Engine) Commit() {
	ended := e.toForget
	e.toForget = nil
	for _, id := range ended {
		if slices.Contains(e.keepFiles, id) {
			e.toForget = append(e.toForget, id)
		} else {
			e.machine.Forget(id)
		}
	}
	acts := e.acts
	e.acts = nil
	for _, a := range acts {
		// A stop line could miss a container that is just being restarted. It would then run on after its group has moved.
		if e.restarting[a.group] && a.Run.Line.Mode != cltab.Check {
			e.acts = append(e.acts, a)
			continue
		}
		e.perform(a.group, a.Act)
	}
}

// perform carries out one action.
func (e *Engine) perform(name string, act group.Act) {
	j := Job{Act: act, ID: idOf(name, &act.Run)}
	if e.LogFile != nil {
		j.Output = e.LogFile()
	}
	if g := e.group(name); g != nil {
		j.Level = g.Level
		j.Ending = g.Ending
		j.Aborted = g.Aborted
	}
	e.Log.Debugf("%s: %s", j.ID, act.Do)
	e.survey.acted[name] = e.survey.acted[name] || act.Run.Line.Mode != cltab.Check
	e.machine.Perform(j, events{e})
}

// trackChange calls do, and then calls Changed if the group's fingerprint has changed. A check that repeats its last
// result is therefore no change.
func (e *Engine) trackChange(g *group.Group, do func()) {
	before := fingerprint(g)
	do()
	if fingerprint(g) != before {
		e.Changed()
	}
}

// fingerprint encodes the fields of a group whose change must be saved and published.
func fingerprint(g *group.Group) string {
	text := fmt.Append(nil, g.Level, " ", g.Shown, " ", g.State, g.Final, g.Worked, g.Crashes, g.Away)
	for _, r := range g.Runs {
		if c := r.Check; r.Line.Mode == cltab.Check && !r.Void {
			text = fmt.Append(text, r.Line.Tag, r.Status, c.Passed, c.Fails, c.Excused)
		} else {
			text = fmt.Append(text, r.ID, " ", r.Phase, r.Signals, r.Left, r.Stays, r.Stopped, " ")
		}
	}
	return string(text)
}

// events implements Events. Any goroutine may call its methods.
type events struct{ *Engine }

// deliver passes an event to its group, in the goroutine that owns the engine.
func (e events) deliver(id process.ID, do func(*group.Group, time.Time)) {
	e.Post(func() {
		if g := e.group(id.Group); g != nil {
			before := g.State
			// Checks run all the time, so their events count as a change only if the result differs.
			if g.IsCheck(id.Number) {
				e.trackChange(g, func() { do(g, e.Now()) })
			} else {
				do(g, e.Now())
				e.Changed()
			}
			if g.State != before {
				e.Log.Infof("group %s: %s %s", g.Name, g.Shown, g.State)
			}
		}
	})
}

// Started implements process.Events.
func (e events) Started(id process.ID, pid int) {
	e.deliver(id, func(g *group.Group, now time.Time) {
		e.pids[id.Number] = pid
		for _, r := range g.Runs {
			if r.ID == id.Number && r.Line.Mode == cltab.Check {
				e.RecordDelay(now.Sub(r.Since))
			}
		}
		e.surveyContainers(id, now)
		g.Started(id.Number, now)
	})
}

// Ended implements process.Events. left says that the main process has left other processes behind.
func (e events) Ended(id process.ID, status int, left bool) {
	e.deliver(id, func(g *group.Group, now time.Time) {
		check := g.IsCheck(id.Number)
		notBeingStopped := func(r *group.Run) bool { return r.ID == id.Number && r.Phase != group.BeingDone }
		unexpected := slices.ContainsFunc(g.Runs, notBeingStopped)
		failed := status != 0 && status != process.StatusUnknown
		if failed && !check && unexpected {
			e.Log.Warnf("%s ended with status %d", id, status)
		}
		if text := e.hiddenOutput[id.Number]; text != "" && status != 0 {
			g.Said(id.Number, e.HideOutput(g.Name, "check", id.Tag, text))
		}
		delete(e.hiddenOutput, id.Number)
		delete(e.pids, id.Number)
		// The files of a run stay while it has processes. A survey soon shows whether these are a daemon.
		if !left {
			e.toForget = append(e.toForget, id)
		} else if !check {
			e.scheduleSurvey(now.Add(stragglerTime))
		}
		e.surveyContainers(id, now)
		if why := g.Escapes(id.Number, status, left); why != "" {
			e.Log.Warnf("%s: %s", id, why)
		}
		ill := g.Ill()
		g.Ended(id.Number, status, left, now)
		e.logCheck(g, ill)
	})
}

// Said implements process.Listener.
func (e events) Said(id process.ID, text string) {
	e.deliver(id, func(g *group.Group, _ time.Time) {
		// The checks of URLs and ports are clinit's own, and print no password. A resource agent may.
		isBuiltin := func(r *group.Run) bool { return r.ID == id.Number && r.Line.Own() != nil && r.Line.Agent() == "" }
		own := slices.ContainsFunc(g.Runs, isBuiltin)
		switch {
		case own || text == "" || !e.Private():
			// The text need not be hidden.
		case g.IsCheck(id.Number):
			// Keep the text until Ended knows the status. It is saved only if the check has failed.
			e.hiddenOutput[id.Number], text = text, ""
		default:
			text = e.HideOutput(g.Name, "line", id.Tag, text)
		}
		g.Said(id.Number, text)
	})
}

// Spawned implements Events.
func (e events) Spawned(id process.ID) {
	e.deliver(id, func(g *group.Group, _ time.Time) { g.Spawned(id.Number) })
}

// logCheck logs when a group stops working, or works again. was is the earlier result of Ill.
func (e *Engine) logCheck(g *group.Group, was string) {
	switch ill := g.Ill(); {
	case ill != "" && was == "":
		e.Log.Warnf("group %s does not work: %s", g.Name, ill)
	case ill == "" && was != "":
		e.Log.Infof("group %s works again", g.Name)
	}
}

// Emptied implements process.Events.
func (e events) Emptied(id process.ID) {
	e.deliver(id, func(g *group.Group, now time.Time) {
		e.toForget = append(e.toForget, id)
		g.Emptied(id.Number, now)
	})
}

// Stays implements unit.Patient.
func (e events) Stays(id process.ID) {
	e.deliver(id, func(g *group.Group, now time.Time) { g.Stays(id.Number, now) })
}

// Stopped implements unit.Observer.
func (e events) Stopped(id process.ID, stopped bool) {
	e.deliver(id, func(g *group.Group, _ time.Time) { g.Stopped(id.Number, stopped) })
}

// Lost implements process.Events.
func (e events) Lost(id process.ID) {
	e.deliver(id, func(g *group.Group, now time.Time) {
		e.toForget = append(e.toForget, id)
		g.Lost(id.Number, now)
	})
}

// Failed implements process.Events.
func (e events) Failed(id process.ID, err error) {
	e.Log.Errorf("%s could not be started: %v", id, err)
	e.Said(id, lastmessage.Line(err.Error()))
}

// Group is a snapshot of a group on this machine.
type Group struct {
	group.View
	Name   string
	Wanted string // the most recently requested level
	Shown  string // the level in the status, which is the old level while the group stops
	State  group.State
	Final  bool   // all its runs are being stopped for good
	Over   bool   // it was stopped for good, and nothing is left
	Failed string // describes a failed stop line

	LastStop string   // describes the failed line of its last stop; empty if there was none
	Requests []uint64 // the IDs of the last restarts that an administrator has requested

	Starting      bool      // it waits for a line that starts containers
	Outdated      bool      // it is frozen, and the table has other lines for it
	Awaits        string    // the group that it waits for before it starts or stops, if any
	CheckFailedAt time.Time // when a failed check last stopped the whole group

	Trouble   string    // why it does not work or has not stopped; empty if there is no problem
	Missing   string    // a resource of its level that is absent
	Stray     string    // its resources that are present and must not be
	Evicting  bool      // the strays are being removed
	Crashes   int       // the number of restarts after a failure on this machine
	LastStart time.Time // see group.Starts

	Runs []Run
}

// Run is a snapshot of a line that is running, or has run, at the group's level.
type Run struct {
	Tag, Mode string
	Phase     group.Phase
	Since     time.Time
	Pid       int
	Status    int

	Stopped  string // the unit that another program has stopped, if any
	Passed   bool   // the check has passed since the group started
	Failures int    // consecutive failures of a check
	Output   string // its last message, after a failure
}

// Groups returns snapshots of all groups, in the order of the table.
func (e *Engine) Groups() []Group {
	all := make([]Group, len(e.groups))
	for i, g := range e.groups {
		all[i] = e.snapshot(g)
	}
	return all
}

// Group returns a snapshot of a group, and whether the group exists.
func (e *Engine) Group(name string) (s Group, known bool) {
	if g := e.group(name); g != nil {
		return e.snapshot(g), true
	}
	return Group{Name: name}, false
}

func (e *Engine) snapshot(g *group.Group) Group {
	s := Group{
		View:          g.View(),
		Name:          g.Name,
		Wanted:        cmp.Or(g.Back, g.Level),
		Shown:         g.Shown,
		State:         g.State,
		Final:         g.Final,
		Over:          g.Over(),
		Failed:        g.Failed,
		CheckFailedAt: g.Relapsed,
		Awaits:        g.Awaits(),
	}
	s.Trouble = cmp.Or(g.Trouble(), e.missingNFSAddress(g))
	s.Missing = cmp.Or(g.Missing(), e.missingNFSAddress(g))
	s.Crashes, s.LastStart = g.Crashes, g.Starts()
	s.LastStop, s.Requests = g.LastStop, g.Requests
	s.Starting = slices.ContainsFunc(e.containers[g.Name], func(r Resource) bool { return g.IsStarting(r.Line) })
	s.Outdated = g.Frozen && g.Last != nil
	s.Stray, s.Evicting = e.strayNames(g), e.survey.evicting[g.Name]
	for _, r := range g.Runs {
		stopped := ""
		if r.Stopped {
			stopped = r.Line.Unit()
		}
		s.Runs = append(s.Runs, Run{
			Tag:      r.Line.Tag,
			Mode:     string(r.Line.Mode),
			Phase:    r.Phase,
			Since:    r.Since,
			Pid:      e.pids[r.ID],
			Status:   r.Status,
			Stopped:  stopped,
			Passed:   r.Check.Passed,
			Failures: r.Check.Fails + r.Check.Excused,
			Output:   r.Check.Said,
		})
	}
	return s
}
