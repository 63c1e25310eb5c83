// SPDX-License-Identifier: Apache-2.0

package await

import (
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/engine"
	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
	"github.com/o2cb-go/o2cb/init/clinit/internal/placement"
	"github.com/o2cb-go/o2cb/internal/message/logtext"
)

// A node can read the trouble of a failed stop before the state STUCK. The wait must not answer FAILED then.
func TestFailedStopWaitsForStuck(t *testing.T) {
	for _, state := range []group.State{group.Halting, group.Stopping} {
		if failsEarly(state, placement.Outcome{Trouble: "the stop line address ended with status 1"}) {
			t.Errorf("a failed stop line ends the wait for a group that is %s", state)
		}
		if !failsEarly(state, placement.Outcome{Trouble: logtext.BlockedBy.With("db, which is STUCK")}) {
			t.Errorf("the wait continues for a blocked group that is %s", state)
		}
	}
}

// fixedView is a member whose view never changes.
type fixedView struct {
	placement.Member
	view member.View
}

func (m fixedView) View() member.View { return m.view }

// A stale view does not show that nothing changes. But the wait must still end if the view stays stale.
func TestStaleViewExtendsWait(t *testing.T) {
	duration := func(stale bool) time.Duration {
		now := time.Now()
		p := placement.New(placement.Options{
			PollInterval: time.Second,
			Engine:       new(engine.Engine),
			Member:       fixedView{view: member.View{Stale: stale}},
			Now:          func() time.Time { return now },
			Uptime:       func() time.Duration { return time.Hour },
		}, nil)
		p.Reconcile()
		w := New(p, Request{})
		for ; now.Sub(w.start) < time.Hour; now = now.Add(time.Second) {
			w.previous, w.conditions = w.conditions, make(map[string]time.Time)
			if w.persists("no owner") {
				break
			}
		}
		return now.Sub(w.start)
	}
	if fresh, stale := duration(false), duration(true); (stale - fresh).Round(time.Minute) != maxStale {
		t.Errorf("a wait ends after %v, and with a stale view after %v; want %v more", fresh, stale, maxStale)
	}
}

// This node may not have read yet that the drained node has just taken a group.
func TestDrainOfAnotherNodeWaitsForTheView(t *testing.T) {
	now := time.Now()
	p := placement.New(placement.Options{
		PollInterval: time.Second,
		Engine:       new(engine.Engine),
		Member:       fixedView{view: member.View{Synced: true}},
		Now:          func() time.Time { return now },
		Uptime:       func() time.Duration { return time.Hour },
	}, nil)
	p.Reconcile()
	w := New(p, Request{Goal: Drained, Node: "beta"})
	if r := w.drained("beta"); r != nil {
		t.Errorf("the view from before the drain gives %+v", r)
	}
	now = now.Add(5 * time.Second)
	if r := w.drained("beta"); r == nil || r.Refusal != 0 {
		t.Errorf("five polls later the result is %+v, want a success", r)
	}
}
