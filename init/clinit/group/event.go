// SPDX-License-Identifier: Apache-2.0

package group

import (
	"fmt"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

// Started records that the process of a run has started, or that its unit is active.
func (g *Group) Started(id uint64, now time.Time) {
	if r := g.run(id); r != nil && r.Phase == Begun {
		r.Phase, r.Since, r.Up = Running, now, true
		g.advance(now)
	}
}

// Lost records that a run never started.
func (g *Group) Lost(id uint64, now time.Time) {
	if r := g.run(id); r != nil && (r.Phase == Begun || r.Phase == Running) {
		if isCheck(r.Line) {
			g.probe(r, now)
		} else {
			g.begin(r, now)
		}
		g.advance(now)
	}
}

// Ended records that the main process of a run has exited. If left is true, other processes of the
// run may remain. Otherwise the caller need not call Emptied.
func (g *Group) Ended(id uint64, status int, left bool, now time.Time) {
	r := g.run(id)
	if r == nil {
		return
	}
	if r.Phase == Begun || r.Phase == Running {
		g.guestEnded(r)
	}
	switch {
	case r.Phase == BeingDone:
		if !left {
			g.emptied(r, now)
		}
	case r.Phase != Begun && r.Phase != Running:
		return
	case isCheck(r.Line):
		if g.answered(r, status, now); left {
			g.stop(r, Again, now)
		} else {
			r.Phase, r.Since = Idle, now
		}
	case r.Line.Mode == cltab.Respawn && !r.Void:
		if r.Status = status; status > 0 {
			g.failed(fmt.Sprintf("line %s ended with status %d", r.Line.Tag, status)+r.message(), now)
		} else if status == 0 && left {
			g.failed("line "+r.Line.Tag+" "+background, now)
		}
		if r.Phase == Running && now.Sub(r.Since) >= quickRun {
			r.Quick = 0
		} else {
			r.Quick++
		}
		if left {
			g.stop(r, Again, now)
		} else {
			g.again(r, now)
		}
	default:
		r.Phase, r.Since, r.Status, r.Left = Finished, now, status, left
		g.undone(r)
	}
	g.advance(now)
}

// Emptied records that no process of a run remains.
func (g *Group) Emptied(id uint64, now time.Time) {
	r := g.run(id)
	if r == nil {
		return
	}
	if r.Phase == BeingDone {
		g.emptied(r, now)
	} else {
		r.Left = false
	}
	g.advance(now)
}

// Stays records that a run could not be stopped, and that no further attempt will be made.
func (g *Group) Stays(id uint64, now time.Time) {
	if r := g.run(id); r != nil && r.Phase == BeingDone {
		r.Stays = true
		g.advance(now)
	}
}

// Stopped records that another program has stopped the unit of a run, or that the unit is running
// again. The group does not restart such a unit.
func (g *Group) Stopped(id uint64, is bool) {
	if r := g.run(id); r != nil {
		r.Stopped = is
	}
}

// Tick handles expired timers. The caller must call it no later than Due.
func (g *Group) Tick(now time.Time) {
	for _, r := range slices.Clone(g.Runs) {
		if due := g.due(r); due.IsZero() || now.Before(due) || g.extend(r, now) {
			continue
		}
		switch r.Phase {
		case Resting:
			g.begin(r, now)
		case Idle:
			g.probe(r, now)
		case Running:
			if isCheck(r.Line) {
				g.answered(r, StatusLate, now)
				g.stop(r, Again, now)
			} else {
				g.stop(r, Late, now)
			}
		case BeingDone:
			if r.hangs() {
				g.answered(r, StatusLate, now)
				r.Since = now
			} else {
				g.signal(r)
			}
		}
	}
	g.advance(now)
}

// Due returns when Tick must be called if no other event occurs, or the zero time if no timer is pending.
func (g *Group) Due() time.Time {
	var first time.Time
	for _, r := range g.Runs {
		if due := g.due(r); !due.IsZero() && (first.IsZero() || due.Before(first)) {
			first = due
		}
	}
	return first
}
