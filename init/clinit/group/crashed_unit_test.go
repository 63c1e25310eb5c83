// SPDX-License-Identifier: Apache-2.0

package group

import (
	"testing"
	"time"
)

// A group is not DONE while systemd or clinit restarts its crashed unit, even if it has no check.
func TestCrashedUnitIsNotDone(t *testing.T) {
	var id uint64
	now := time.Unix(1000, 0)
	g := New("web", lines(t, "web:a:run,:respawn:unit:web.service"), func() uint64 { id++; return id })
	g.Ask("run", now)
	g.Started(id, now)
	for by, crash := range map[string]func(){
		"systemd": func() { g.Restarting(id, true, now) },
		"clinit":  func() { g.Ended(id, 1, false, now) },
	} {
		now = now.Add(time.Hour)
		if crash(); g.State != Starting {
			t.Errorf("while %s restarts the unit, the group is %s", by, g.State)
		}
		if g.Started(id, now); g.State != Done {
			t.Errorf("after %s has restarted the unit, the group is %s", by, g.State)
		}
	}
}
