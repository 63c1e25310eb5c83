// SPDX-License-Identifier: Apache-2.0

package group

// A group has four states, which answer different questions:
//
//   - Its stage, in this file: does it follow requests, restart, or stop for good?
//   - Its State (state.go): how far have the lines of its level got? This is the one that users see.
//   - Its hold (order.go): does its change of level wait for another group?
//   - Its repair (resource.go): is it adding an address that has vanished?
//
// State is stored, and advance sets it. Methods derive the other three from stored fields, which must keep their form
// because the next daemon may be of another version.

// stage says where a group is in its life.
//
//	unasked     -> following   Ask
//	following   -> restarting  Restart or RequestRestart; a group that it needs stops (Arrange); an agent's line
//	                           changes (Reread)
//	restarting  -> following   the stop lines have ended, and the group returns to its level; or Ask cancels that
//	restarting  -> following   an agent has not stopped, so the group stays at StopLevel
//	restarting  -> halting     the same, in a strict group
//
// A halt or a drop can begin in any of these three stages, and nothing leads back to them:
//
//	any of them -> halting     Halt or Leave; Drop, if an address or an agent needs its cleanup line
//	any of them -> dropping    Drop otherwise
//	unasked     -> clearing    Halt, if the group has never run
//
// The group then stops for good:
//
//	halting     -> clearing    the stop lines have ended; or Drop skips them
//	halting     -> haltFailed  a stop line of a strict group has failed
//	haltFailed  -> halting     StopAgain or RetryStop
//	clearing    -> over        the last run has ended
//	dropping    -> over        the last run has ended
//
// Abort leads from every stage to halting, and RetryStop does from every stage that stops for good. One event can pass
// through several stages, if none has to wait.
type stage int

const (
	unasked    stage = iota // no level has been requested, and nothing runs
	following               // the group is at the requested level, or on its way there; that may be StopLevel
	restarting              // it is at StopLevel, and will then enter the level Back
	halting                 // first step of a halt: it is at StopLevel, and runs its stop lines
	clearing                // second step of a halt: it stops all remaining runs
	haltFailed              // like clearing, but a resource may remain, so no other node may start the group
	dropping                // it has left the table, and stops all runs without running stop lines
	over                    // nothing of the group remains
)

// stage derives the stage from the stored fields.
func (g *Group) stage() stage {
	if g.Final {
		switch {
		case g.Failed != "":
			return haltFailed
		case len(g.Runs) == 0:
			return over
		case g.Ending:
			return clearing
		}
		return dropping
	}
	switch {
	case g.Ending:
		return halting
	case g.Back != "":
		return restarting
	case g.Level != "":
		return following
	}
	return unasked
}

// stopsForGood reports whether a halt or a drop has begun. The group then ignores all requests for a level.
func (s stage) stopsForGood() bool { return s >= halting }

// runsLines reports whether lines may start and keep running. In the other stages, no run belongs to the level.
func (s stage) runsLines() bool { return s <= halting }

// Only the following methods set Back, Ending and Final. Their callers then enter a level, or call advance.

// beginRestart enters the stage restarting. If back is empty, the stage is following, and the group stays stopped.
func (g *Group) beginRestart(back string) { g.Back = back }

// endRestart returns from restarting to following.
func (g *Group) endRestart() { g.Back = "" }

// beginHalt enters the stage halting. It keeps Failed, so that a repeated halt is STUCK until it has succeeded.
func (g *Group) beginHalt() {
	g.Back = ""
	g.Ending = true
	g.Final = false
}

// endLines enters a stage in which no line runs: clearing or haltFailed during a halt, and otherwise dropping. Without
// runs, clearing and dropping are over at once.
func (g *Group) endLines() {
	g.Back = ""
	g.Final = true
}
