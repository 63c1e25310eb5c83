// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem/catalog"
)

// The last minutes of a log show what ended a node, but the trouble has often begun before them.

// buildUp is how long before an end other trouble can have led to it.
const buildUp = time.Hour

// lasts reports whether trouble can go on without further messages. The kernel reports only ten hung tasks in a boot.
func (e *event) lasts() bool {
	return e.kind == oopsed || e.kind == damaged || e.entry.Fix == checkHung || e.entry.Fix == checkLockup
}

// isTrouble reports whether a message is worth quoting although the node ran on after it.
func (e *event) isTrouble() bool {
	return e.lasts() || e.kind == evicted || e.weight() > 1 && e.entry.Kind != catalog.Peer
}

// firstTroubles quotes the first message of each kind of trouble that wanted accepts. Its argument is how long before
// end the message came.
func (b *boot) firstTroubles(end moment, wanted func(e event, passed time.Duration) bool) []Evidence {
	var first []event
	quotes := []Evidence{}
	for _, e := range b.events {
		if passed, known := end.since(e.at); known && e.isTrouble() && wanted(e, passed) && len(first) < maxNoted &&
			!slices.ContainsFunc(first, func(f event) bool { return f.kind == e.kind && f.entry == e.entry }) {
			first, quotes = append(first, e), append(quotes, Evidence{e.at.stamp(), strings.TrimSpace(e.text), e.from})
		}
	}
	return quotes
}

// isEarlier accepts trouble before the last minutes. Trouble that lasts counts from the start of the boot.
func isEarlier(e event, passed time.Duration) bool {
	return passed > lead && (passed <= buildUp || e.lasts())
}

// isLater accepts trouble after the minutes that a log without an end is about.
func isLater(_ event, passed time.Duration) bool { return passed < -lead }

// onset returns the first trouble that lasts, if it came shortly before an end and before the last sign of the cause.
// A process that hangs after that sign is only an effect.
func (b *boot) onset(end moment, sign *event) *event {
	for i, e := range b.events {
		passed, known := end.since(e.at)
		if &b.events[i] == sign || !known {
			break
		}
		if e.lasts() && passed <= buildUp && (passed > lead || passed > 0 && sign != nil && sign.kind == idle) {
			return &b.events[i]
		}
	}
	return nil
}

// describeOnset adds that trouble to the summary, and its advice to the fix.
func (v *Verdict) describeOnset() {
	entry := v.onset.meaning()
	if entry.Meaning == "" {
		entry = catalog.Entry{Meaning: "The kernel had a fault.", Fix: updateKernel}
	}
	v.Summary += ". " + cmp.Or(v.Node, "This node") + " had trouble of its own before," + when(v.onset.at) + ". " + sentence(entry.Meaning)
	switch {
	case strings.Contains(v.Fix, entry.Fix):
	case v.Cause == Silent: // nothing better is known
		v.Fix = strings.TrimSpace(entry.Fix + " " + v.Fix)
	default:
		v.Fix = strings.TrimSpace(v.Fix + " " + entry.Fix)
	}
}
