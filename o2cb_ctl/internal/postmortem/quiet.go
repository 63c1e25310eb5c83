// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"slices"
	"strconv"
	"time"

	"github.com/o2cb-go/o2cb/internal/logtext"
)

// Gap returns how long after [Verdict.When] the node can have ended. An idle node logs nothing for hours, so
// its last line only shows that it still ran.
func (v *Verdict) Gap() time.Duration {
	if v.Cause != Silent || v.located || v.boot == nil || v.boot.next == nil || v.at.clock.IsZero() || v.boot.next.first.clock.IsZero() {
		return 0
	}
	return max(0, v.boot.next.first.clock.Sub(v.at.clock))
}

// Locate moves the end of a quiet node to the time when the other nodes last had a sign of life from it.
func (v *Verdict) Locate(views []View, number string) {
	from, until := v.at.clock, v.at.clock.Add(v.Gap())
	if !until.After(from) {
		return
	}
	var end time.Time
	for _, view := range views {
		if alive := view.lastSign(v.Node, number, from.Add(-lead), until); alive.After(end) {
			end = alive
		}
	}
	v.located = !end.IsZero()
	if end.Sub(from) > lost {
		v.at = moment{clock: end, uptime: -1}
		v.Time, v.warning = v.at.String(), nil // it ran on after that trouble
	}
}

// lastSign returns the last heartbeat or packet of a node that then fell silent within a period.
func (view View) lastSign(node, number string, from, until time.Time) time.Time {
	var beat, heard, idled time.Time
	for _, l := range view.lines() {
		var s sight
		s.use(view)
		resumed := l.program == "o2hbmonitor" && logtext.NodeResumed.About(l.text, node, number)
		e, _ := eventOf(l)
		switch about := s.add(l, node, number); {
		case l.at.clock.Before(from):
		case l.at.clock.Before(until) && (resumed || e.kind == connected && e.node == node):
			beat, heard, idled = time.Time{}, time.Time{}, time.Time{} // it has survived that
		case !about:
		case s.beat.After(from) && s.beat.Before(until):
			beat = s.beat
		case s.heard.After(from) && s.heard.Before(until) && l.at.clock.Before(until.Add(s.idle)):
			if l.at.clock.Sub(idled) > lead { // the kernel repeats its warning
				heard = s.heard
			}
			if e.kind == idle {
				idled = l.at.clock
			}
		}
	}
	if beat.After(heard) {
		return beat
	}
	return heard
}

// beatsNow reports whether another node reads a fresh heartbeat of a node.
func beatsNow(views []View, number string) bool {
	return slices.ContainsFunc(views, func(view View) bool {
		return slices.ContainsFunc(view.Beats, func(b Beat) bool {
			return strconv.Itoa(b.Number) == number && !b.Left && b.Fenced == nil && view.Now.Sub(b.Time).Abs() < runningAge
		})
	})
}

// isCutOff reports whether the log of a boot stops without an end or a shutdown.
func (b *boot) isCutOff() bool {
	return b.end() < 0 && latest(b.events, b.last, 10*time.Second, stopping) == nil
}
