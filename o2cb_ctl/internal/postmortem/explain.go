// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

const (
	// lead is how long before its end a node can get the first sign of the cause, with the default timeouts.
	lead = 2 * time.Minute
	// lost is how much of its end the log of a daemon can lack after a reset.
	lost = 40 * time.Second
	// defaultDead is when a node that cannot write its heartbeat resets itself.
	defaultDead = 60 * time.Second
	// defaultIdle is when a node gives up a silent connection.
	defaultIdle = 30 * time.Second
)

// explain finds the cause in the order of certainty.
func (b *boot) explain() Verdict {
	v := Verdict{Node: b.host, Certain: true, Open: b.next == nil, facts: facts{boot: b, at: never}}
	at := b.last
	switch end := b.end(); {
	case end >= 0:
		last := b.events[end]
		at = last.at
		b.ended(&v, last, b.events[:end])
	case b.isRecalled():
		v.recalled(*b.next.recalled)
	default:
		b.unfinished(&v)
	}
	if !at.known() {
		at = b.last
	}
	b.fencedByOthers(&v, at)
	if v.IsRunning() && b.ownFence() == nil {
		v.subject = b.find()
	} else if v.Cause == Silent || v.Cause == Reboot {
		v.warning = b.worst(at, lead)
	}
	if v.at.clock.IsZero() {
		v.at = at
	}
	v.Time = v.at.String()
	if v.subject != nil {
		at = v.subject.at
	}
	v.onset = b.onset(at, cmp.Or(v.warning, latest(b.events, at, lead, idle)))
	if v.onset != nil && v.warning != nil && v.warning.kind == idle {
		v.warning = nil // a node that fell silent later is not to blame
	}
	v.Evidence = b.evidence(&v, at)
	b.addOwnFence(&v)
	v.describe()
	return v
}

// ended explains an end that the log has.
func (b *boot) ended(v *Verdict, last event, before []event) {
	reset := latest(b.events, last.at, time.Minute, asked)
	switch last.kind {
	case fenced:
		b.fenced(v, last, before)
	case panicked:
		b.panicked(v, last)
	case triggered, restarted, turnedOff:
		switch {
		case reset != nil:
			v.resetFor(reset.detail)
		case b.isRecalled():
			v.recalled(*b.next.recalled)
		case b.external(v, last.at):
		case last.kind != triggered && latest(before, last.at, 10*time.Minute, stopping) != nil:
			v.Cause = Reboot
		default:
			v.Cause = Forced
		}
	}
}

// isRecalled reports whether clinit says, after this boot, that it has ended it.
func (b *boot) isRecalled() bool {
	return b.next != nil && b.next.recalled != nil && b.endedAt(b.next.recalled.told)
}

// recalled takes over what clinit says, with the time of the reset.
func (v *Verdict) recalled(e event) {
	v.resetFor(e.detail)
	if !e.told.IsZero() {
		v.at = moment{clock: e.told, uptime: -1}
	}
}

// fenced explains why O2CB has reset the node: the reason is the last thing that it says before.
func (b *boot) fenced(v *Verdict, last event, before []event) {
	reason := latest(before, last.at, 5*time.Second, timedOut, outvoted)
	switch {
	case reason == nil:
		v.Cause = Fence
	case reason.kind == outvoted:
		b.outvoted(v, *reason, before)
	default:
		b.lostDisk(v, *reason, before)
	}
}

// unfinished explains a log that lacks its end, from the warnings before it.
func (b *boot) unfinished(v *Verdict) {
	if reset := latest(b.events, b.last, time.Minute, asked); reset != nil {
		v.resetFor(reset.detail)
		return
	}
	// A call trace of an oops can name the functions that fence, without a fence.
	reason := latest(b.events, b.last, settle, timedOut, outvoted)
	traced := reason != nil && strings.Contains(reason.text, "+0x")
	if (reason == nil || traced) && b.external(v, b.last) {
		v.Certain = !v.Open
		return
	}
	// Nothing follows the stop of a log daemon, unless that was only restarted.
	if latest(b.events, b.last, 10*time.Second, stopping) != nil {
		v.Cause = Reboot
		return
	}
	if (reason == nil || traced) && b.record != "Panic" && b.oopsed(v) {
		return
	}
	if reason != nil && (reason.at.known() || !traced) {
		b.fenced(v, *reason, b.events)
		return
	}
	if b.record != "" {
		b.recorded(v)
		return
	}
	v.Certain = false
	switch {
	case !b.daemon: // a console has the kernel's last words
		v.Cause = Silent
	case b.lacksDisk(v):
		v.Cause = Disk
	case b.lacksNodes(v):
		v.Cause = Network
	default:
		v.Cause = Silent
	}
}

// recorded explains a record of pstore that lacks the kernel's last line.
func (b *boot) recorded(v *Verdict) {
	reason := latest(b.events, b.last, 5*time.Second, timedOut, outvoted)
	switch {
	case reason != nil:
		b.fenced(v, *reason, b.events)
	case b.record == "Panic" || b.record == "Oops":
		v.Cause = Panic
	default:
		v.Cause = Forced
	}
}

// endedAt reports whether a boot can have ended at a time that clinit has kept, in local time.
func (b *boot) endedAt(told time.Time) bool {
	if told.IsZero() || b.last.clock.IsZero() {
		return true
	}
	local := func(t time.Time) time.Time {
		return time.Date(cmp.Or(t.Year(), told.Year()), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), 0, time.UTC)
	}
	last := local(b.last.clock)
	if told.Sub(last).Abs() <= lead {
		return true
	}
	// A quiet node ends long after its last line.
	return b.isCutOff() && b.next != nil && !b.next.first.clock.IsZero() && told.After(last) && told.Before(local(b.next.first.clock))
}

// missing is the verdict on a run that the log lacks, from what clinit said after it.
func (b *boot) missing() Verdict {
	v := Verdict{Node: b.host, Certain: true, facts: facts{boot: b}, Evidence: []Evidence{{b.recalled.at.stamp(), b.recalled.text, ""}}}
	v.at = never
	v.recalled(*b.recalled)
	v.Time = v.at.String()
	v.describe()
	return v
}

// latest returns the last event of some kinds that was at most so long before a moment. Without time
// stamps it is the last one.
func latest(events []event, before moment, limit time.Duration, kinds ...kind) *event {
	for i, e := range slices.Backward(events) {
		if !slices.Contains(kinds, e.kind) {
			continue
		}
		if passed, known := before.since(e.at); !known || passed <= limit {
			return &events[i]
		}
		return nil
	}
	return nil
}
