// SPDX-License-Identifier: Apache-2.0

package decide

import (
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/group"
)

// TestReleasedValues: the next daemon reads the reasons from the state file, and scripts read the states in the JSON of
// clstat. Never change a value.
func TestReleasedValues(t *testing.T) {
	for today, released := range map[Reason]string{
		NotJoined:     "not joined",
		NotKnown:      "not known",
		NotInTable:    "not in the table",
		Unable:        "unable",
		StillHere:     "still here",
		IsDrained:     "drained",
		IsHalted:      "halted",
		IsFrozen:      "frozen",
		IsBarred:      "barred",
		NoLevel:       "no level",
		HasConflict:   "rival",
		HasFailed:     "failed",
		CheckFails:    "a check fails",
		WorksNowhere:  "works nowhere",
		WaitsForNode:  "waits for a node",
		GoesToTarget:  "goes to another node",
		OthersFirst:   "others first",
		JustLeft:      "just left",
		HasOwner:      "another node has it",
		NameClash:     "own group elsewhere",
		IsIsolated:    "isolated",
		MoveRequested: "asked to move",
		ShuttingDown:  "the daemon ends",
		ClusterLost:   "the cluster is lost",
		CannotStop:    "cannot end",
		LastNode:      "cannot end on the last node",
		HasStray:      "stray",
		IsExcluded:    "excluded",
		NeedsPrimary:  "needs its leader",
		NeedsLocal:    "needs a local group",
		HasFault:      "a volume or link is lost",
		DomainSplit:   "the domain is split",
		ClusterStalls: "the cluster stalls",
		Unprotected:   "no hook",
		NeedsOffer:    "needs an offer",
		IsQueued:      "queued",
		LiveMigration: "migrates",
		IsCanceled:    "migration canceled",
		NotMigrated:   "not migrated",
		Migrated:      "migrated",
		Unmanaged:     "no daemon follows",
	} {
		if string(today) != released {
			t.Errorf("%q was released as %q", today, released)
		}
	}
	for today, released := range map[State]string{
		NotMember:  "apart",
		Syncing:    "learning",
		Unwanted:   "unwanted",
		Held:       "held",
		Ineligible: "kept away",
		Waiting:    "waiting",
		Elsewhere:  "elsewhere",
		Acquiring:  "asking",
		Cleaning:   "cleaning",
		Testing:    "testing",
		Starting:   "starting",
		Running:    "running",
		Migrating:  "migrating",
		Leaving:    "leaving",
		Stuck:      "stuck",
	} {
		if string(today) != released {
			t.Errorf("%q was released as %q", today, released)
		}
	}
}

// TestFalseAlarmReadsTheGroup: falseAlarm recognises the check of a guest in the message of package group.
func TestFalseAlarmReadsTheGroup(t *testing.T) {
	for tag, want := range map[string]bool{cltab.GuestCheck: true, "check:ssh": false} {
		line := cltab.Line{Tag: tag, Levels: "run,", Mode: cltab.Check, Timeout: time.Second}
		g := group.Group{Level: "run", Runs: []*group.Run{{Line: line, Status: group.StatusLate, Check: group.Check{Fails: 3}}}}
		f := Facts{Local: group.View{Ill: g.Ill()}, Guest: Guest{Here: true}}
		if falseAlarm(&f) != want {
			t.Errorf("%q is a false alarm: %t, want %t", g.Ill(), !want, want)
		}
	}
}

// TestCauseNamesTheLine: package placement clears a failure after a late mount if its cause has the tag of that test.
func TestCauseNamesTheLine(t *testing.T) {
	line := cltab.Line{Tag: cltab.VolumesTag, Levels: "test,", Mode: cltab.Test}
	g := group.Group{Level: group.TestLevel, Runs: []*group.Run{{Line: line, Phase: group.Finished, Status: 1}}}
	m, _ := checkFailure(&Facts{Local: group.View{Broken: g.Broken()}}, Memory{})
	if !strings.Contains(m.Cause, cltab.VolumesTag) {
		t.Errorf("the cause is %q", m.Cause)
	}
}
