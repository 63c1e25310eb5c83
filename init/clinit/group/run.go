// SPDX-License-Identifier: Apache-2.0

package group

import (
	"fmt"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/internal/ocf"
)

// Phase is a stage in the life of a run.
type Phase string

// The phases of a run, in their order.
const (
	Begun     Phase = "starting"
	Running   Phase = "running"
	Finished  Phase = "finished" // the main process has exited; others may remain
	Resting   Phase = "resting"  // a respawn line is paused after too many quick exits
	Idle      Phase = "idle"     // a check waits for its next turn
	BeingDone Phase = "stopping" // the run is being stopped with signals
)

// Run is one execution of a line.
type Run struct {
	ID    uint64 // never reused
	Line  cltab.Line
	Phase Phase
	Since time.Time // when the phase began

	Repeat bool // this respawn line has been started at this level before
	Up     bool `json:",omitempty"` // the run has started; for a unit, it was active
	Status int  // the exit status; a respawn line keeps it until it restarts
	Left   bool // processes of a finished run may remain
	Void   bool // the run belongs to another level or an old table, so it is removed and not restarted

	Signals int  // the number of steps taken in the stop sequence
	Stays   bool `json:",omitempty"` // systemd has given up stopping the unit
	Next    Next // what follows when the stop is complete
	Quick   int  // the number of consecutive runs of the line that exited at once

	Stopped bool `json:",omitempty"` // another program has stopped its unit

	Excused time.Duration `json:",omitempty"` // the time in this phase during which the cluster was stalled, or the node overloaded

	Daemon   bool `json:",omitempty"` // a background process of a wait line was seen alive
	Vanished bool `json:",omitempty"` // that process has since exited, or the line's address is gone

	Check Check `json:",omitzero"`
}

// Next determines what happens after a run has been stopped.
type Next string

// The values of Next.
const (
	Gone  Next = ""      // nothing
	Clear Next = "clear" // nothing, and the group's lines did not wait for it
	Again Next = "again" // the line starts again
	Late  Next = "late"  // the line has timed out and counts as failed
)

// StatusLate is the exit status of a line that timed out, as in timeout(1).
const StatusLate = 124

// Limits of respawning, as in Cluster::Init.
const (
	quickRun  = time.Second // a shorter run counts as quick
	quickRuns = 7           // so many in a row bring a line to rest
	rest      = time.Minute // then it is tried twice
)

// failed reports whether a wait or test line has ended with an error.
func (r *Run) failed() bool { return r.Phase == Finished && holds(r.Line) && r.Status != 0 }

func (r *Run) failure() string {
	switch {
	case r.Status == StatusLate:
		return "line " + r.Line.Tag + " timed out"
	case r.Line.GuestAction() != "" && r.Check.Said != "":
		return "line " + r.Line.Tag + " failed: " + r.Check.Said
	case r.Line.Agent() != "":
		return fmt.Sprintf("line %s ended with status %d (%s)", r.Line.Tag, r.Status, ocf.Meaning(r.Status)) + r.message()
	}
	return fmt.Sprintf("line %s ended with status %d", r.Line.Tag, r.Status) + r.message()
}

// message returns the last message of a failed line, to be appended to a sentence about the failure.
func (r *Run) message() string {
	if r.Check.Said == "" {
		return ""
	}
	return ": " + r.Check.Said
}

// stuck reports whether nothing more is tried to end the run. A check that does not end holds nothing up
// before the group has to stop.
func (r *Run) stuck() bool {
	return r.Phase == BeingDone && (r.Signals > len(steps) || r.Stays) && (!isCheck(r.Line) || r.Void)
}

// holds reports whether the next line waits for the end of this one.
func holds(l cltab.Line) bool { return l.Mode == cltab.Wait || l.Mode == cltab.Test }
