// SPDX-License-Identifier: Apache-2.0

package group

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

// This file applies an edit of the table to a group that may be running. See also Group.Reread.

// Follow gives the group its lines in a new table. Without lines, the group ends. A frozen group keeps its
// lines, so the caller repeats the call after the thaw.
func (g *Group) Follow(lines []cltab.Line, now time.Time) {
	switch {
	case g.Frozen && !slices.EqualFunc(g.Lines, lines, equivalent):
		g.Last = g.Lines // for the next daemon, which finds only the new lines in the table
	case len(lines) > 0:
		g.Reread(lines, now)
	case g.Strict:
		g.Leave(now)
	default:
		g.Drop(now)
	}
}

// equivalent reports whether replacing one line by the other starts and stops nothing.
func equivalent(a, b cltab.Line) bool { return a.Same(b) && a.Levels == b.Levels }

// Preview calls Follow, and returns the lines that stop and start because of it, apart from checks. It is meant
// for a copy of the group, whose actions are not carried out.
func (g *Group) Preview(lines []cltab.Line, now time.Time) (stops, starts []cltab.Line) {
	// Only a run that has a process or an address can be stopped by the edit.
	present := slices.DeleteFunc(slices.Clone(g.Runs), func(r *Run) bool {
		leftNothing := r.Phase == Finished && !r.Left && !addsAddress(r.Line)
		return !g.wants(r) || isCheck(r.Line) || leftNothing
	})
	for _, l := range lines {
		ranBefore := func(old cltab.Line) bool { return old.Same(l) && old.Levels.Has(g.Level) }
		known := slices.ContainsFunc(g.Lines, ranBefore)
		enabled := l.Levels.Has(g.Level) && l.Mode != cltab.Off
		auxiliary := isCheck(l) || isCleanup(l) || testsVolumes(l)
		if !known && enabled && !auxiliary {
			starts = append(starts, l)
		}
	}
	g.Follow(lines, now)
	for _, r := range present {
		if !g.wants(r) {
			stops = append(stops, r.Line)
		}
	}
	return stops, starts
}

// testsVolumes reports whether a line is the generated test that all OCFS2 volumes are mounted.
func testsVolumes(l cltab.Line) bool { return l.Tag == cltab.VolumesTag }

// Addresses and the resources of agents are not processes: only a cleanup line, which the table generates, removes
// them. When an edit deletes that line, the group keeps it in Undo until it has succeeded.

// isCleanup reports whether a line is a generated stop line.
func isCleanup(l cltab.Line) bool {
	return l.Mode == cltab.Wait && l.Levels.Has(StopLevel) && l.Own() != nil
}

// saveCleanups adds the cleanup lines that a new table lacks to Undo. It reports whether the group must restart to
// run them, because the lines after an agent's line may use its resource.
func (g *Group) saveCleanups(next []cltab.Line) (restart bool) {
	var agents []cltab.Line
	for _, l := range g.Lines {
		if !g.Used || !isCleanup(l) || l.GuestAction() != "" { // Leave keeps the stop line of a guest
			continue
		}
		if r, _ := g.runsOf(l); r != nil && r.Phase == Finished && r.Status == 0 {
			continue // the cleanup has already succeeded
		}
		lacks := !slices.ContainsFunc(next, l.Same)
		if l.Agent() != "" {
			agents, restart = append(agents, l), restart || lacks
		} else if lacks {
			g.addUndo(l)
		}
	}
	if restart {
		for _, l := range agents { // all of them, to stop them in their order
			g.addUndo(l)
		}
	}
	return restart
}

// undoTagSeparator separates the tag of a line in Undo from a number that makes it unique.
const undoTagSeparator = ":old-"

// addUndo adds a line to Undo under a new tag, because the new table may have another line with the old tag.
func (g *Group) addUndo(l cltab.Line) {
	l.Tag += undoTagSeparator + strconv.FormatUint(g.nextID(), 10)
	g.Undo = append(g.Undo, l)
}

// resourceRemains reports whether the stop of an old agent has failed or could not begin. In a strict group, the
// failed stop of any agent counts.
func (g *Group) resourceRemains() bool {
	if slices.ContainsFunc(g.Undo, func(l cltab.Line) bool { return l.Agent() != "" }) {
		return true
	}
	agentFailed := func(r *Run) bool { return r.Line.Agent() != "" && g.wants(r) && r.failed() }
	return g.strictStopFailure() != "" && slices.ContainsFunc(g.Runs, agentFailed)
}

// effectiveLines returns the lines of the table and of Undo, in the order in which they run:
//
//   - the removals of old addresses from Undo, which run at any level;
//   - at a level that serves, the stops of the agents that belong to other levels;
//   - the lines of the table up to the first cleanup line;
//   - the stops of old agents from Undo, which run only at StopLevel;
//   - the remaining lines of the table.
//
// If neither of the first two kinds nor an old agent exists, the line of a guest's migration may follow.
func (g *Group) effectiveLines() []cltab.Line {
	stopsAgent := func(l cltab.Line) bool { return l.Agent() != "" && isCleanup(l) }
	others, first := g.Lines, []cltab.Line(nil)
	if slices.ContainsFunc(others, stopsAgent) && g.serves() {
		first = slices.DeleteFunc(slices.Clone(others), func(l cltab.Line) bool { return !stopsAgent(l) })
		others = slices.DeleteFunc(slices.Clone(others), stopsAgent)
	}
	if len(g.Undo)+len(first) == 0 {
		return g.withMigration(others)
	}
	var addresses, agents []cltab.Line
	for _, l := range g.Undo {
		if l.Agent() != "" {
			l.Levels = StopLevel + "," // the comma makes it a list with one name; see cltab.Levels
			agents = append(agents, l)
		} else {
			l.Levels = cltab.Levels(g.Level + ",")
			addresses = append(addresses, l)
		}
	}
	at := slices.IndexFunc(others, isCleanup)
	if at < 0 {
		at = len(others)
	}
	return slices.Concat(addresses, first, others[:at], agents, others[at:])
}

// finishUndo removes a line from Undo if it has succeeded.
func (g *Group) finishUndo(r *Run) {
	if r.Status == 0 && strings.Contains(r.Line.Tag, undoTagSeparator) {
		g.Undo = slices.DeleteFunc(g.Undo, r.Line.Same)
		r.Void = true
	}
}
