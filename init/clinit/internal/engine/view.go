// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"cmp"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/group"
)

// Group is how a group is on this machine.
type Group struct {
	group.View
	Name   string
	Wanted string // the level that was asked for last
	Shown  string // the one to show: the old one while the group stops
	State  group.State
	Final  bool   // everything of it is stopped for good
	Over   bool   // it was stopped for good, and nothing is left
	Failed string // the stop line that has failed, and how

	Outdated bool      // it is frozen, and the table has other lines for it
	Awaits   string    // the group that it waits for before it starts or stops; "": none
	Relapsed time.Time // when all of it was last stopped, because a check had failed

	Trouble  string    // why it does not work, or has not stopped; "": there is none
	Missing  string    // what should be there at its level, and is not
	Stray    string    // what is here of it, and must not be
	Evicting bool      // that is being removed
	Crashes  int       // how often something of it was restarted here
	Starts   time.Time // see group.Starts

	Runs []Run
}

// Run is how a line is that runs or has run at the level.
type Run struct {
	Tag, Mode string
	Phase     group.Phase
	Since     time.Time
	Pid       int
	Status    int

	Stopped  string // the unit that another program has stopped; "": none
	Passed   bool   // a check: since the start that it watches
	Failures int    // of a check, in a row
	Output   string // its last words, when it has failed
}

// Groups returns how all groups are, in the order of the table.
func (e *Engine) Groups() []Group {
	all := make([]Group, len(e.groups))
	for i, g := range e.groups {
		all[i] = e.view(g)
	}
	return all
}

// Group returns how a group is. known is that there is one.
func (e *Engine) Group(name string) (seen Group, known bool) {
	if g := e.group(name); g != nil {
		return e.view(g), true
	}
	return Group{Name: name}, false
}

func (e *Engine) view(g *group.Group) Group {
	seen := Group{View: g.View(), Name: g.Name, Wanted: cmp.Or(g.Back, g.Level), Shown: g.Shown, State: g.State, Final: g.Final, Over: g.Over(), Failed: g.Failed, Relapsed: g.Relapsed, Awaits: g.Awaits()}
	seen.Trouble, seen.Missing, seen.Crashes, seen.Starts = g.Trouble(), g.Missing(), g.Crashes, g.Starts()
	seen.Outdated = g.Frozen && g.Last != nil
	seen.Stray, seen.Evicting = e.stray(g), e.survey.evicting[g.Name]
	for _, r := range g.Runs {
		stopped := ""
		if r.Stopped {
			stopped = r.Line.Unit()
		}
		seen.Runs = append(seen.Runs, Run{r.Line.Tag, string(r.Line.Mode), r.Phase, r.Since, e.pids[r.ID], r.Status, stopped, r.Check.Passed, r.Check.Fails + r.Check.Excused, r.Check.Said})
	}
	return seen
}
