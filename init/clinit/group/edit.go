// SPDX-License-Identifier: Apache-2.0

package group

import (
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

// Follow gives the group its lines in a new table. Without lines, the group ends. A frozen group keeps its
// lines, so the caller repeats the call after the thaw.
func (g *Group) Follow(lines []cltab.Line, now time.Time) {
	switch {
	case g.Frozen && !slices.EqualFunc(g.Lines, lines, sameWork):
		g.Last = g.Lines
	case len(lines) > 0:
		g.Reread(lines, now)
	case g.Strict:
		g.Leave(now)
	default:
		g.Drop(now)
	}
}

// sameWork reports whether replacing one line by the other starts and stops nothing.
func sameWork(a, b cltab.Line) bool { return a.Same(b) && a.Levels == b.Levels }

// Preview calls Follow, and returns the lines that stop and start because of it, apart from checks. It is meant
// for a copy of the group, whose actions are not carried out.
func (g *Group) Preview(lines []cltab.Line, now time.Time) (stops, starts []cltab.Line) {
	present := slices.DeleteFunc(slices.Clone(g.Runs), func(r *Run) bool {
		return !g.wants(r) || isCheck(r.Line) || r.Phase == Finished && !r.Left && !addsAddress(r.Line)
	})
	for _, l := range lines {
		known := slices.ContainsFunc(g.Lines, func(old cltab.Line) bool { return old.Same(l) && old.Levels.Has(g.Level) })
		if !known && l.Levels.Has(g.Level) && l.Mode != cltab.Off && !isCheck(l) && !undoes(l) && !testsVolumes(l) {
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

func testsVolumes(l cltab.Line) bool { return l.Tag == cltab.VolumesTag }
