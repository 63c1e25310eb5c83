// SPDX-License-Identifier: Apache-2.0

package group

import (
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

// Order describes the other groups that must start or stop before this one.
type Order struct {
	First    string `json:",omitempty"` // a group that must run before this one starts, and is not running; may be empty
	Gone     bool   `json:",omitempty"` // First has stopped, so this group must stop too
	Follower string `json:",omitempty"` // a group that must stop before this one, and has not stopped; may be empty
	Runs     bool   `json:",omitempty"` // its guest runs although the group has not started, so a stop waits for Follower
}

// Arrange records the state of the groups that this one depends on, and acts on it.
func (g *Group) Arrange(o Order, now time.Time) {
	if !g.Heeds(o) {
		return
	}
	stops := g.stopsFor(o)
	if g.Order = o; stops {
		g.Back = g.Level
		g.enter(StopLevel, now)
		return
	}
	g.advance(now)
}

// Heeds reports whether Arrange would have an effect.
func (g *Group) Heeds(o Order) bool { return o != g.Order || g.stopsFor(o) }

func (g *Group) stopsFor(o Order) bool {
	return o.Gone && g.serves() && !g.Held && !g.Ending && !g.Final
}

// serves reports whether the group is at a level at which others may use it.
func (g *Group) serves() bool { return Serves(g.Lines, g.Level) }

// Serves reports whether a group with these lines offers its service at a level. A level without lines stops it.
func Serves(lines []cltab.Line, level string) bool {
	return level != StopLevel && level != TestLevel && slices.ContainsFunc(lines, func(l cltab.Line) bool {
		return l.Levels.Has(level) && l.Mode != cltab.Off && !undoes(l)
	})
}

// Awaits returns the group that this one waits for before it starts or stops, or "" if there is none.
func (g *Group) Awaits() string {
	switch {
	case !g.Held:
		return ""
	case g.serves():
		return g.Order.First
	}
	return g.Order.Follower
}

// held reports whether the group leaves everything as it is, and sets its state.
func (g *Group) held() bool {
	if g.Held = g.Awaits() != ""; !g.Held {
		return false
	}
	if g.State = Stopping; g.serves() {
		g.State = Waiting
	}
	return true
}
