// SPDX-License-Identifier: Apache-2.0

package group

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

// This file saves a group as JSON, and lets the next daemon resume it.

// plain is a Group without its methods, so that encoding it does not call MarshalJSON again.
type plain Group

// record is the JSON form of a Group. The runs of checks have their own field, because a daemon that predates checks
// would wait for them for ever. Only their results are saved: the next daemon kills a running check and repeats it.
type record struct {
	*plain
	Checks []*Run `json:",omitempty"`
}

// MarshalJSON implements json.Marshaler.
func (g *Group) MarshalJSON() ([]byte, error) {
	fields := plain(*g)
	fields.Runs = slices.DeleteFunc(slices.Clone(g.Runs), func(r *Run) bool { return isCheck(r.Line) })
	saved := record{plain: &fields}
	for _, r := range g.Runs {
		if isCheck(r.Line) && !r.Void {
			// A time long ago makes the check due at once.
			idle := &Run{Line: r.Line, Phase: Idle, Since: time.Unix(0, 0).UTC(), Status: r.Status, Check: r.Check}
			saved.Checks = append(saved.Checks, idle)
		}
	}
	return json.Marshal(saved)
}

// UnmarshalJSON implements json.Unmarshaler.
func (g *Group) UnmarshalJSON(text []byte) error {
	saved := record{plain: (*plain)(g)}
	err := json.Unmarshal(text, &saved)
	g.Runs = append(g.Runs, saved.Checks...)
	return err
}

// Resume prepares a group that was decoded from JSON for use. It queues actions that find the group's processes. The
// caller answers each Adopt action with Started, Ended or Lost.
//
// lines are the group's lines in the table. The saved lines in Last replace them if the table no longer has the
// group, or if the group was edited while it was frozen.
func (g *Group) Resume(lines []cltab.Line, ids func() uint64) {
	g.Lines, g.nextID = lines, ids
	if len(lines) == 0 || g.Frozen && g.Last != nil {
		g.Lines = g.Last
	}
	for _, r := range g.Runs {
		switch r.Phase {
		case Begun, Running:
			g.acts = append(g.acts, Act{Adopt, *r})
		case BeingDone:
			// Repeat the last signal, so that the new caller reports the end of the stop.
			g.acts = append(g.acts, Act{stopSignals[min(r.Signals, len(stopSignals))-1], *r})
		}
	}
}
