// SPDX-License-Identifier: Apache-2.0

package group

import (
	"testing"
	"time"
)

// TestRestarting: the checks wait for a unit that systemd restarts, and only a crash counts as a restart.
func TestRestarting(t *testing.T) {
	for crashed, restarts := range map[bool]int{false: 0, true: 1} {
		all := lines(t, "web:a:run,:respawn:unit:web.service\n:::check:web=--retries=1 true")
		check := &Run{ID: 2, Line: all[1], Phase: Idle, Check: Check{Passed: true}}
		g := &Group{Level: "run", Lines: all, Runs: []*Run{{ID: 1, Line: all[0], Phase: Running, Up: true}, check}}
		g.Restarting(1, crashed, epoch)
		later := epoch.Add(time.Hour)
		if g.recordResult(check, 1, later); g.Ill() != "" || g.Crashes != restarts || len(g.acts) > 0 {
			t.Errorf("crashed %v: ill %q, %d restarts, actions %v", crashed, g.Ill(), g.Crashes, g.acts)
		}
		g.Started(1, later)
		if g.recordResult(check, 1, later.Add(5*time.Minute)); (g.Ill() == "") != crashed {
			t.Errorf("crashed %v: five minutes after the start it is ill: %q", crashed, g.Ill())
		}
	}
}
