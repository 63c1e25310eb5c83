// SPDX-License-Identifier: Apache-2.0

package group

import (
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

// A respawn line is started again whenever it exits. If it keeps exiting at once, it rests for a backoff time before
// each start, and finally counts as failed.

// Limits of respawning.
const (
	minRunTime    = time.Second // a shorter run counts as a quick exit
	maxQuickExits = 7           // after this many in a row, the line has failed
)

// backoffs are the pauses before the next start, indexed by Run.Quick. The last one also applies to all higher
// counts. It is short, so that a service starts soon after the cause of its failures has been removed.
var backoffs = []time.Duration{0, 0, time.Second, 2 * time.Second, 4 * time.Second}

func (r *Run) backoff() time.Duration { return backoffs[min(r.Quick, len(backoffs)-1)] }

// loops reports whether a respawn line has failed, because it keeps exiting at once.
func (r *Run) loops() bool { return r.Phase == Resting && r.Quick >= maxQuickExits }

// neverEnded reports whether a respawn line is still in its first run at this level.
func (r *Run) neverEnded() bool {
	return r.Line.Mode == cltab.Respawn && r.Phase == Running && !r.Repeat
}

// respawn restarts a respawn line whose last run has ended, at once or after its backoff.
func (g *Group) respawn(r *Run, now time.Time) {
	if r.backoff() == 0 {
		g.startRun(r, now)
		return
	}
	r.enter(Resting, now)
}

// hasRun reports whether any run that belongs to the level satisfies a condition.
func (g *Group) hasRun(is func(*Run) bool) bool {
	return slices.ContainsFunc(g.Runs, func(r *Run) bool { return g.wants(r) && is(r) })
}

// comesBack reports whether a run is between a crash and the end of its next start.
func (r *Run) comesBack() bool {
	unitStarts := r.Phase == Begun && r.Line.Unit() != ""
	return unitStarts || r.Phase == Resting && r.Status != 0
}

// ocfNotRunning is the exit status OCF_NOT_RUNNING of a resource agent.
const ocfNotRunning = 7

// foundNothing reports whether a failing check has found that its guest or resource does not run.
func (r *Run) foundNothing() bool {
	resourceGone := r.Line.Agent() != "" && r.Status == ocfNotRunning
	return r.failing() && (resourceGone || r.Line.GuestAction() == cltab.GuestCheck)
}

// serverEnded reports whether the group's service has ended in a way that respawning does not repair, so that only a
// restart of the group starts it again. That is so if another program has stopped its unit, if a check has found its
// guest or resource gone, or if its background daemon has exited and no other process remains.
func (g *Group) serverEnded() bool {
	if g.hasRun(func(r *Run) bool { return r.Stopped || r.foundNothing() }) {
		return true
	}
	vanished := g.hasRun((*Run).lostDaemon)
	hasProcess := func(r *Run) bool { return !isCheck(r.Line) && (r.active() || r.Left) }
	return vanished && !g.hasRun(hasProcess)
}
