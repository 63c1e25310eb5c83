// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/group"
)

// order has a group do something, if there is one.
func (e *Engine) order(name string, do func(*group.Group, time.Time)) {
	if g := e.group(name); g != nil {
		do(g, e.Now())
		e.Changed()
	}
}

// Ask brings a group to a level.
func (e *Engine) Ask(name, level string) {
	e.order(name, func(g *group.Group, now time.Time) { g.Ask(level, now) })
}

// Restart stops a group by its stop lines, because it has failed. Then it goes back to a level; "": it
// stays stopped.
func (e *Engine) Restart(name, back string) {
	e.order(name, func(g *group.Group, now time.Time) { g.Restart(back, now) })
}

// Restarted returns how often a group, or a line of it, was started again within a time because it had
// failed, and why the last time.
func (e *Engine) Restarted(name string, within time.Duration) (times int, why string) {
	if g := e.group(name); g != nil {
		return g.Restarted(within, e.Now()), g.Cause
	}
	return 0, ""
}

// Arrange says what other groups have to do before a group starts or stops.
func (e *Engine) Arrange(name string, o group.Order) {
	if g := e.group(name); g != nil && g.Heeds(o) {
		e.order(name, func(g *group.Group, now time.Time) { g.Arrange(o, now) })
	}
}

// Repair adds the addresses of a group again that have vanished.
func (e *Engine) Repair(name string) {
	if g := e.group(name); g != nil && g.Repair(e.Now()) {
		e.Log.Warnf("group %s: the address is added again", name)
		e.Changed()
	}
}

// Stall says whether the cluster stalls, see group.Stall.
func (e *Engine) Stall(stalls bool) {
	e.stalls = stalls
	for _, g := range e.groups {
		g.Stall(stalls, e.Now())
	}
	e.Changed()
}

// Halt stops a group by its stop lines, and ends all that is left.
func (e *Engine) Halt(name string) { e.order(name, (*group.Group).Halt) }

// Abort ends the processes of a group at once. Then its stop lines run.
func (e *Engine) Abort(name string) { e.order(name, (*group.Group).Abort) }

// StopAgain runs the stop lines of a group again of which one has failed.
func (e *Engine) StopAgain(name string) { e.order(name, (*group.Group).StopAgain) }

// Hold makes a group one that can start on another machine as soon as it is over here, see
// group.Hold.
func (e *Engine) Hold(name string, left bool) {
	if g := e.group(name); g != nil && (left || !g.Strict) {
		g.Hold(left)
		e.Changed()
	}
}

// Freeze has a group keep its lines, or gives it those of the table.
func (e *Engine) Freeze(name string, frozen bool) {
	if g := e.group(name); g != nil && g.Frozen != frozen {
		if g.Frozen = frozen; !frozen && g.Last != nil {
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
func (e *Engine) HaltAll(spares func(name string) bool) {
	for _, g := range e.groups {
		if !spares(g.Name) {
			g.Halt(e.Now())
		}
	}
	e.Changed()
}

// Ended reports whether all groups have been stopped, as far as they can be, except those that keep running.
func (e *Engine) Ended(keeps func(name string) bool) bool {
	return !slices.ContainsFunc(e.groups, func(g *group.Group) bool { return !g.Over() && g.State != group.Stuck && !keeps(g.Name) })
}
