// SPDX-License-Identifier: Apache-2.0

package group

import (
	"cmp"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/internal/guest"
)

// The group of a guest has generated lines that test, start, check and stop the virtual machine. A live migration
// runs as one more line, which exists only while the migration is in progress. The last message of each such line
// (Check.Said) tells whether it has found the guest on another host.

// Migration describes the last live migration of a group's guest from this machine.
type Migration struct {
	ID      uint64 // different for each migration; 0 means there was none
	To      string // the destination
	Busy    bool   // it has neither ended nor been canceled
	Failure string // why the guest has not moved
}

// Migrate begins a live migration of the group's guest. The group stays at its level.
func (g *Group) Migrate(to string, now time.Time) {
	if g.Level == cltab.GuestLevel && !g.migrating() {
		g.Migration = Migration{ID: g.nextID(), To: to, Busy: true}
		g.advance(now)
	}
}

// CancelMigration aborts the migration, and records the reason as its failure.
func (g *Group) CancelMigration(why string, now time.Time) {
	if !g.Migration.Busy {
		return
	}
	g.Migration.Busy, g.Migration.Failure = false, why
	for _, r := range g.Runs {
		if r.Line.GuestAction() == cltab.GuestMigrate && (r.Phase == Begun || r.Phase == Running) {
			g.stop(r, Clear, now)
		}
	}
	g.advance(now)
}

// migrating reports whether a migration is in progress, or was canceled and still has a process.
func (g *Group) migrating() bool { return g.Migration.Busy || g.guestActionRuns(cltab.GuestMigrate) }

// guestActionRuns reports whether the line for an action of the guest is running.
func (g *Group) guestActionRuns(action string) bool {
	return slices.ContainsFunc(g.Runs, func(r *Run) bool { return r.Line.GuestAction() == action && r.active() })
}

// withMigration adds the line of a migration in progress.
func (g *Group) withMigration(lines []cltab.Line) []cltab.Line {
	if !g.Migration.Busy {
		return lines
	}
	at := slices.IndexFunc(lines, func(l cltab.Line) bool { return l.GuestAction() == cltab.GuestStart })
	if at < 0 {
		return lines
	}
	return append(slices.Clip(lines), lines[at].Migration(g.Migration.To))
}

// guestEnded records the result of a guest's line.
func (g *Group) guestEnded(r *Run) {
	action := r.Line.GuestAction()
	if action == "" || !g.wants(r) {
		return
	}
	g.Away = guest.Host(r.Check.Said)
	if action == cltab.GuestMigrate {
		g.Migration.Busy = false
		r.Void = true     // its line exists only during the migration
		if g.Away == "" { // the guest is not on another host, so the migration has failed
			g.Migration.Failure = cmp.Or(r.Check.Said, "its process was killed")
		}
	}
}

// runsElsewhere describes a guest that the stop line has found on another host, or returns "".
func (g *Group) runsElsewhere() string {
	// During a halt, the group leaves this node anyway.
	if g.Away == "" || g.serves() || g.Ending {
		return ""
	}
	return guest.RunsOn(g.Away)
}
