// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/engine"
	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
	"github.com/o2cb-go/o2cb/internal/message/problemcode"
)

// A group that should run and does not is interrupted. The interruption is planned if a command has caused it, such
// as a start, a restart or a move. It is an outage if a failure has caused it, or if planned work takes too long. An
// outage lasts until the group works again, no longer has to run, or is given another level.

const (
	handoverLimit = 30 * time.Second // how long a group may have no owner during planned work
	plannedLimit  = 5 * time.Minute  // how long a planned start, restart or move of a cluster group may take
	recoveryTime  = time.Minute      // how long a group has to work until its restarts no longer lower its health
)

// outages tells outages from planned work. A group that starts looks the same in both, so the daemon remembers how
// each interruption began. Only reports depend on it. It belongs to the loop.
type outages struct {
	started time.Time // the time of this daemon's first report
	groups  map[string]*availability
}

// availability is the recent past of one group.
type availability struct {
	coldStart bool   // the group should have run when this daemon started, and has not been seen to run
	outage    bool   // the current interruption is an outage
	owned     bool   // groupFacts.owned in the last report
	crashes   int    // groupFacts.crashes in the last report
	recovered bool   // the group has worked for recoveryTime since its last crash
	level     string // groupFacts.level in the last report

	// Since when the group has worked after a restart, has been interrupted, and has had no owner. Each is zero while
	// its condition does not hold.
	working, interrupted, unowned time.Time

	lastWorked time.Time // the time of the last report in which the group worked at this level
	due        time.Time // when one of the limits ends; zero if none applies
}

// groupFacts is what availability needs besides the group's report.
type groupFacts struct {
	level        string // the requested level
	shouldRun    bool
	unanswered   bool // see isUnanswered; a stall does not excuse that
	hasCandidate bool // the group has no owner, but some node could take it
	owned        bool // this daemon has acquired the group, and not inherited it from the last daemon
	abandoned    bool // the previous owner has died
	crashes      int  // the number of restarts after a failure on this node
}

// trackOutage updates the history of a group, and sets Outage, Planned and Recovered in its report.
func (d *daemon) trackOutage(r *GroupReport, g engine.Group, now time.Time) {
	lines := d.placement.Lines(g.Name)
	placed, inCluster := d.placement.Group(g.Name)
	a := d.outages.groups[g.Name]
	if a == nil {
		a = new(availability)
		if inCluster && now.Equal(d.outages.started) {
			level, _ := member.StoredLevel(d.persistentDir, g.Name) // the member reports a copy that it cannot read
			a.coldStart = group.Serves(lines, level)
		}
		if d.outages.groups == nil {
			d.outages.groups = make(map[string]*availability)
		}
		d.outages.groups[g.Name] = a
	}
	f := groupFacts{
		level:      g.Wanted,
		shouldRun:  group.Serves(lines, g.Wanted),
		unanswered: isUnanswered(lines, g.Runs),
		crashes:    g.Crashes,
	}
	if inCluster {
		if !placed.Known || r.WaitsCode == problemcode.NotJoined {
			// Without the cluster's state, this node cannot tell whether the group runs.
			a.due = time.Time{}
			return
		}
		f.level = placed.Desired.Level
		f.shouldRun = d.placement.ShouldRun(g.Name) && group.Serves(lines, f.level)
		f.hasCandidate = r.Nowhere && d.placement.HasCandidate(g.Name)
		f.owned, f.abandoned = placed.Owned && !placed.Inherited, placed.Abandoned
	}
	a.update(r, f, now)
}

// isUnanswered reports whether a check that used to pass has failed as often as its line allows, or has timed out
// after longer than a client would wait.
func isUnanswered(lines []cltab.Line, runs []engine.Run) bool {
	for _, r := range runs {
		atLimit := func(l cltab.Line) bool {
			hangs := r.Status == group.StatusLate && l.Timeout >= cltab.DefaultTimeout
			return l.Tag == r.Tag && (r.Failures >= l.Watch.Retries || hangs)
		}
		if r.Passed && r.Failures > 0 && slices.ContainsFunc(lines, atLimit) {
			return true
		}
	}
	return false
}

// update sets Outage, Planned and Recovered in a report.
func (a *availability) update(r *GroupReport, f groupFacts, now time.Time) {
	// Compare the facts with those of the last report.
	if f.crashes > a.crashes {
		a.recovered, a.working = false, time.Time{}
	}
	if f.level != a.level { // a command has set another level, so planned work begins
		a.level, a.outage = f.level, false
		a.interrupted, a.lastWorked = time.Time{}, time.Time{}
	}
	acquired := f.owned && !a.owned
	tookOver := acquired && (f.abandoned || a.coldStart)
	a.crashes = f.crashes
	a.owned = f.owned
	a.due = time.Time{}

	// Update the three timers.
	works := r.Summary() == "running" && !f.unanswered
	interrupted := f.shouldRun && !works && !r.isMaintained()
	if a.hasLasted(&a.working, works && r.Restarts > 0, recoveryTime, now) {
		a.recovered = true
	}
	r.Recovered = a.recovered && r.Restarts > 0
	startOverdue := a.hasLasted(&a.interrupted, interrupted && r.Cluster != nil, plannedLimit, now)
	ownerOverdue := a.hasLasted(&a.unowned, interrupted && r.Nowhere, handoverLimit, now)
	if works {
		a.lastWorked = now
	}
	if !interrupted {
		a.coldStart, a.outage = false, false
		return
	}

	// The group is interrupted. Decide whether a failure is the cause. A group without an owner is normally being
	// handed over, which is planned as long as some node can take it in time.
	failed := r.isBroken() || f.unanswered || tookOver || a.recoversInPlace(r)
	if r.Nowhere {
		failed = a.coldStart || !f.hasCandidate || ownerOverdue
	}
	a.outage = a.outage || failed || startOverdue
	r.Outage, r.Planned = a.outage, !a.outage
}

// recoversInPlace reports whether a group waits for its checks again, although no line has started since it worked.
// PostgreSQL does that after the crash of a backend.
func (a *availability) recoversInPlace(r *GroupReport) bool {
	isNew := func(l LineReport) bool { return l.Mode != string(cltab.Check) && l.Since.After(a.lastWorked) }
	isServer := func(l LineReport) bool { return l.Mode != string(cltab.Check) }
	return r.State == Checking && slices.ContainsFunc(r.Lines, isServer) && !slices.ContainsFunc(r.Lines, isNew)
}

// hasLasted records in since when a condition began to hold, and reports whether it has held for limit. If the limit
// is still ahead, it also updates a.due.
func (a *availability) hasLasted(since *time.Time, holds bool, limit time.Duration, now time.Time) bool {
	if !holds {
		*since = time.Time{}
		return false
	}
	*since = cmp.Or(*since, now)
	end := since.Add(limit)
	if !now.Before(end) {
		return true
	}
	if a.due.IsZero() || end.Before(a.due) {
		a.due = end
	}
	return false
}

// isDue reports whether a limit has ended since the last report.
func (o *outages) isDue(now time.Time) bool {
	for _, a := range o.groups {
		if !a.due.IsZero() && now.After(a.due) {
			return true
		}
	}
	return false
}

// forgetRemoved drops the groups that a report no longer has.
func (o *outages) forgetRemoved(r Report) {
	if len(o.groups) == len(r.Groups) {
		return
	}
	maps.DeleteFunc(o.groups, func(name string, _ *availability) bool {
		return !slices.ContainsFunc(r.Groups, func(g GroupReport) bool { return g.Name == name })
	})
}
