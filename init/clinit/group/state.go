// SPDX-License-Identifier: Apache-2.0

package group

// State is the state of a group in the status file. It is a string, so that a reader can accept
// states that a later version adds.
//
// A group begins as CONFIGURED. Each change of level then passes through these steps, and skips those that have
// nothing to do:
//
//  1. WAITING before a start, or STOPPING before a stop, while another group has to go first.
//  2. STOPPING, until the runs of other levels have ended.
//  3. STARTING, while the lines of the level start. It is CHECKING while a test line runs.
//  4. CHECKING, until each check has passed once.
//  5. DONE, PASSED or FAILED.
//
// Later events repeat these steps. An edit of the table returns to step 2. A crash or the repair of an address can
// return to step 3. The checks change DONE to FAILED and back.
//
// Three states hide the steps, in this order of precedence. STUCK lasts while a run cannot be stopped, and after the
// failed halt of a strict group. HALTING lasts from the beginning of a halt until it is over, and the group is DONE.
// FAILED lasts while RetryStop repeats a stop.
type State string

// The states of a group. Only DONE, PASSED and FAILED are settled.
const (
	Configured State = "CONFIGURED" // no level has been requested yet
	Waiting    State = "WAITING"    // this node has not joined the group's cluster, or another group must run first
	Starting   State = "STARTING"   // lines of the level are being started
	Checking   State = "CHECKING"   // a test line runs, or a check has yet to pass for the first time
	Stopping   State = "STOPPING"   // lines of other levels are being stopped, or another group must stop first
	Stuck      State = "STUCK"      // a process or a unit cannot be stopped, or the halt of a strict group has failed
	Halting    State = "HALTING"    // the group stops for good: the daemon exits, or the group leaves this node or the table
	Done       State = "DONE"       // every line of the level has started
	Passed     State = "PASSED"     // the level has only tests, and all have passed
	Failed     State = "FAILED"     // a test, a check or a required wait line has failed, or a failed stop is being retried
)

// Settled reports whether the state is the result of a change of level. FAILED also counts while RetryStop runs the
// stop lines again. View.StopOver says whether they have ended.
func (s State) Settled() bool { return s == Done || s == Passed || s == Failed }
