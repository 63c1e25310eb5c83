// SPDX-License-Identifier: Apache-2.0

package group

import "time"

// This file has the rules for groups that wait for each other.

// Order describes the other groups that must start or stop before this one.
type Order struct {
	First    string `json:",omitempty"` // a group that must run before this one starts, and is not running; may be empty
	Gone     bool   `json:",omitempty"` // First has stopped, so this group must stop too
	Follower string `json:",omitempty"` // a group that must stop before this one, and has not stopped; may be empty
	Runs     bool   `json:",omitempty"` // the guest runs although its group has not started, so a stop waits for Follower
}

// hold says whether a group's change of level waits for another group. During a hold, the runs of the old level
// continue as before: they are respawned, checked and timed out.
//
//	notHeld   -> startHeld  the group enters a level that serves while its service is down, and Order.First is set
//	notHeld   -> stopHeld   it enters any other level while its service is up, and Order.Follower is set;
//	                        for StopLevel, Order.Runs also counts as up
//	startHeld -> notHeld    Arrange clears Order.First
//	stopHeld  -> notHeld    Arrange clears Order.Follower
//
// A hold also ends with Abort, and when a new level or an edit of the table makes the start or stop unnecessary.
type hold int

const (
	notHeld   hold = iota
	startHeld      // the level serves, but the service is still down
	stopHeld       // the level does not serve, but the service is still up
)

// hold derives the hold from the stored fields.
func (g *Group) hold() hold {
	switch {
	case !g.Held:
		return notHeld
	case g.serves():
		return startHeld
	}
	return stopHeld
}

// serviceIsUp reports whether the group has begun to start its service, and has not begun to stop it.
func (g *Group) serviceIsUp() bool {
	switch g.hold() {
	case startHeld:
		return false
	case stopHeld:
		return true
	}
	return g.serves()
}

// Arrange records the state of the groups that this one depends on, and acts on it.
func (g *Group) Arrange(o Order, now time.Time) {
	if !g.Heeds(o) {
		return
	}
	stops := g.mustStopFor(o)
	g.Order = o
	if stops {
		// Restart the group. The start is then held until First runs again.
		g.Interrupted = true
		g.beginRestart(g.Level)
		g.enterLevel(StopLevel, now)
		return
	}
	g.advance(now)
}

// Heeds reports whether Arrange would have an effect.
func (g *Group) Heeds(o Order) bool { return o != g.Order || g.mustStopFor(o) }

// mustStopFor reports whether the group has to stop because a group that it needs has stopped.
func (g *Group) mustStopFor(o Order) bool {
	if g.hold() != notHeld || g.stage().stopsForGood() {
		return false
	}
	return o.Gone && g.serves()
}

// Awaits returns the group that this one waits for before it starts or stops, or "" if it is not waiting.
func (g *Group) Awaits() string {
	switch g.hold() {
	case startHeld:
		return g.Order.First
	case stopHeld:
		return g.Order.Follower
	}
	return ""
}

// updateHeld clears Held if the group no longer has to wait for another group. It reports whether the group is still
// held, and then also sets the state.
func (g *Group) updateHeld() bool {
	g.Held = g.Awaits() != ""
	switch g.hold() {
	case startHeld:
		g.State = Waiting
	case stopHeld:
		g.State = Stopping
	}
	return g.Held
}
