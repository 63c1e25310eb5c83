// SPDX-License-Identifier: Apache-2.0

package group

import "time"

// Populated records whether the active unit of a run has processes. A unit from an init script stays active after
// its daemon has died.
func (g *Group) Populated(id uint64, populated bool) {
	if r := g.findRun(id); r != nil {
		r.Daemon = r.Daemon || populated
		r.Vanished = r.Daemon && !populated
	}
}

// Restarting records that systemd or a package restarts the unit of a run. The run counts as starting until
// Started is called again. A crash counts like the failure of any respawn line.
func (g *Group) Restarting(id uint64, crashed bool, now time.Time) {
	r := g.findRun(id)
	if r == nil || r.Phase != Begun && r.Phase != Running {
		return
	}
	// The checks get a new start period after any restart. Only a crash also counts as a failure.
	if reset := g.resetStartPeriod(now); crashed {
		g.Recovers, r.Crashed = g.Recovers || reset, true
		g.recordCrash("line "+r.Line.Tag+" failed"+r.messageSuffix(), now)
	}
	r.enter(Begun, now)
	r.Repeat = true
	r.Check.Said = ""
	g.advance(now)
}
