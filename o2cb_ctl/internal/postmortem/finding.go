// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem/catalog"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem/logline"
)

// This file finds the problems in a log that are not the end of its node. If the node has not ended, the most
// important one is the answer, and is called the finding. If the node has ended, a lasting problem that began earlier
// is called the precursor.

// finding is what a log is about if it shows no end of its own node.
type finding struct {
	at      logline.Time
	summary string
	fix     string
	serious bool // it is a better answer than a clean shutdown in the same log
}

// mainFinding decides what a log without an end is about: a kernel fault, the death of another node, a failed
// mount, or another problem. It returns nil if the log shows none of these.
func (b *boot) mainFinding() *finding {
	name := cmp.Or(b.host, "This node")
	noEnd := ". The log shows no reset" + ofNode(b.host)
	if oops, function := b.lastOops(); oops != nil {
		problem := b.problemBeforeOops(oops)
		summary := name + " had a kernel fault" + inFunction(function) +
			atTime(oops.at) + ", and ran on" + priorProblemText(problem) + noEnd
		return &finding{oops.at, summary, "Reboot the node soon. " + oopsFix(problem), true}
	}
	// Search from the end, so that the latest problem wins. A later successful mount makes a failed one irrelevant.
	remounted := false
	for i, e := range slices.Backward(b.events) {
		isMountProblem := e.kind == mountFailed || (e.entry.Kind == catalog.Mount && e.kind == otherProblem)
		switch {
		case e.kind == volumeMounted:
			remounted = true
		case e.kind == volumeDamaged:
			f := &finding{e.at, name + " found damage on an OCFS2 volume" + atTime(e.at) + noEnd, checkDamage, true}
			if latest(b.events[:i], e.at, causeWindow, diskError, heartbeatIOError) != nil {
				f.summary = name + " had disk errors, and then found damage on an OCFS2 volume" + atTime(e.at) + noEnd
				f.fix = checkDisk + " " + checkDamage
			}
			return f
		case !remounted && isMountProblem:
			return b.mountFinding(i, noEnd)
		case e.kind == pacemakerFenced && e.node == b.host:
			return &finding{e.at, "Pacemaker reports that it fenced " + name + atTime(e.at), checkPacemaker, true}
		case e.kind == pacemakerFenced:
			return &finding{e.at, b.sawPrefix(e.at) + "Pacemaker fence " + e.node + atTime(e.at), checkPacemaker, true}
		case e.kind == peerFenced:
			return b.peerFenceFinding(e)
		case e.kind == peerEvicted, e.kind == journalReplay && !remounted && b.sawDisconnect(i):
			return b.peerDeathFinding(i)
		}
	}
	e := b.worstProblem(b.last, 0)
	if e == nil {
		return nil
	}
	entry := e.meaning()
	if entry.Meaning == "" {
		return &finding{e.at, name + " logged errors" + atTime(e.at) + " whose cause is not known" + noEnd,
			"Read the lines around them, and the logs of the other nodes. On a running node, type o2cb_ctl doctor.", false}
	}
	return &finding{e.at, name + " logged trouble" + atTime(e.at) + ". " + capitalize(entry.Meaning) + noEnd,
		adviceFor(entry), false}
}

// sawDisconnect reports whether the node of a journal replay had disconnected before. A mount also replays old journals.
func (b *boot) sawDisconnect(recovery int) bool {
	return slices.ContainsFunc(b.events[:recovery], func(e event) bool {
		return e.kind == peerDisconnected && e.number == b.events[recovery].number
	})
}

// worstProblem returns the message that best explains the last series of problems before end. It searches
// back as far as limit, or through the whole boot if limit is 0.
func (b *boot) worstProblem(end logline.Time, limit time.Duration) *event {
	// The search goes backward. last is the latest problem, and the series reaches causeWindow back from it. A
	// problem from which the node has recovered later is skipped.
	var best, last *event
	reconnected, resumed := map[string]bool{}, false
	for i, e := range slices.Backward(b.events) {
		if elapsed, known := end.Since(e.at); known && elapsed < 0 {
			continue
		} else if known && limit > 0 && elapsed > limit {
			break
		}
		reconnected[e.node] = reconnected[e.node] || e.kind == peerConnected
		resumed = resumed || e.kind == heartbeatResumed
		networkRecovered := e.kind == peerIdle && reconnected[e.node]
		diskRecovered := resumed && e.isSlowHeartbeat()
		if e.severity() == notAProblem || networkRecovered || diskRecovered {
			continue
		}
		last = cmp.Or(last, &b.events[i])
		if elapsed, known := last.at.Since(e.at); known && elapsed > causeWindow {
			break
		}
		if best == nil || e.severity() >= best.severity() { // the first error causes the others
			best = &b.events[i]
		}
	}
	return best
}

// The severities of problems. A cause outranks its effects.
const (
	notAProblem = iota
	unexplained // only an error number, or a message that the catalog lacks
	secondary   // usually the effect of another problem
	significant
	rootCause // a disk error or a wrong setting
)

// severity ranks a problem.
func (e *event) severity() int {
	entry := e.meaning()
	isBareStatus := (e.kind == otherProblem || e.kind == mountFailed) && strings.Contains(e.text, "status = ")
	switch {
	case isBareStatus, e.kind == otherProblem && entry.Meaning == "":
		return unexplained
	case entry.Meaning == "":
		return notAProblem
	case e.kind == diskError, e.kind == heartbeatIOError, entry.Kind == catalog.Config:
		return rootCause
	case entry.Kind == catalog.Resource, entry.Kind == catalog.Peer, strings.HasSuffix(e.text, "Applying ECC."):
		// The correction can fail.
		return secondary
	}
	return significant
}

// mountFinding describes the failed mount at index i of the events. noEnd is the last sentence of the summary.
func (b *boot) mountFinding(i int, noEnd string) *finding {
	e := b.events[i]
	f := &finding{e.at, "A mount failed", "Type o2cb_ctl doctor on this node.", true}
	if b.host != "" {
		f.summary += " on " + b.host
	}
	f.summary += atTime(e.at)
	if cause := b.worstProblem(e.at, causeWindow); cause != nil && cause.severity() > unexplained {
		f.summary = f.summary + ". " + capitalize(cause.meaning().Meaning)
		f.fix = adviceFor(cause.meaning())
	} else {
		f.summary += ", for a reason that is not known"
	}
	f.summary += noEnd
	return f
}

// peerDeathFinding describes the death of other nodes, which the event at i reports last.
func (b *boot) peerDeathFinding(i int) *finding {
	death := b.events[i]
	var names []string
	var recent []event
	for _, e := range b.events[:i+1] {
		if elapsed, known := death.at.Since(e.at); !known || elapsed <= 2*causeWindow {
			recent = append(recent, e)
		}
	}
	// Name all nodes that have died in those minutes, with the time of the first death.
	at := death.at
	for _, e := range recent {
		name := nameOf(e.number, b.events)
		if (e.kind == peerEvicted || e.kind == death.kind) && !slices.Contains(names, name) {
			names = append(names, name)
			if len(names) == 1 {
				at = e.at
			}
		}
	}
	dead := strings.Join(names, " and ")
	f := &finding{at: at, serious: true, summary: b.sawPrefix(death.at) + dead + " die" + atTime(at),
		fix: "Type o2cb_ctl why on " + dead + ", or pass the output of its console to o2cb_ctl why --log."}
	silent := slices.ContainsFunc(recent, func(e event) bool { return e.kind == peerIdle && e.number == death.number })
	switch fenced := b.fenceOf(names, death.at); {
	case fenced != nil && len(names) == 1:
		f = b.peerFenceFinding(*fenced)
	case fenced != nil:
		f.summary += ". " + b.peerFenceFinding(*fenced).summary
	case slices.ContainsFunc(recent, func(e event) bool { return e.kind == peerHung && e.number == death.number }):
		f.summary += ". That node had reported that its heartbeat disk did not answer"
	case silent && len(names) > 1:
		f.summary += ". They had stopped answering on the network. This log does not show whether the nodes or the network failed first"
	case silent:
		f.summary += ". It had stopped answering on the network. This log does not show whether the node or the network failed first"
	default:
		f.summary += ". This log does not show why"
	}
	if e := b.problemAfter(i, recent); e != nil {
		f.summary += ". Then this node had trouble too. " + capitalize(e.meaning().Meaning)
		f.fix += " " + adviceFor(e.meaning())
	}
	return f
}

// sawPrefix begins a sentence about the death of another node. This node can follow within minutes, so only
// a log that continues beyond maxSilence shows that it stayed up.
func (b *boot) sawPrefix(death logline.Time) string {
	name := cmp.Or(b.host, "This node")
	if elapsed, known := b.last.Since(death); known && elapsed > maxSilence {
		return name + " stayed up, and saw "
	}
	return name + " saw "
}

// problemAfter returns the first problem soon after the death at index i that is not a usual effect of that death, or
// nil. recent has the events that led up to the death. A network problem counts only if it concerns a live node.
func (b *boot) problemAfter(i int, recent []event) *event {
	for j, e := range b.events[i+1:] {
		if elapsed, known := e.at.Since(b.events[i].at); known && elapsed > causeWindow {
			break
		}
		if e.severity() < secondary || e.entry.Kind == catalog.Peer {
			continue
		}
		number := cmp.Or(e.number, wordAfter(e.text, " node "))
		dead := slices.ContainsFunc(recent, func(d event) bool {
			return (d.kind == peerEvicted || d.kind == journalReplay) && d.number == number
		})
		isReconnection := func(c event) bool { return c.kind == peerConnected && c.node == e.node }
		reconnected := e.kind == peerIdle && slices.ContainsFunc(b.events[i+1+j:], isReconnection)
		aboutLiveNode := logline.IsNumber(number) && !dead
		if !reconnected && (e.meaning().Kind != catalog.Network || aboutLiveNode) {
			return &b.events[i+1+j]
		}
	}
	return nil
}

// precursorWindow is how long before an end another problem can have led to it. The last minutes of a log show
// what ended a node, but the failure has often begun earlier.
const precursorWindow = time.Hour

// isPersistent reports whether a problem can continue without further messages. The kernel reports only ten
// hung tasks per boot.
func (e *event) isPersistent() bool {
	isHang := e.entry.Fix == checkHung || e.entry.Fix == checkLockup
	return e.kind == kernelOops || e.kind == volumeDamaged || isHang
}

// isNotable reports whether a problem is worth quoting although the node continued to run.
func (e *event) isNotable() bool {
	if e.isPersistent() || e.kind == peerEvicted {
		return true
	}
	return e.severity() > unexplained && e.entry.Kind != catalog.Peer
}

// firstProblems quotes the first message of each kind of problem that wanted accepts. elapsed is how long
// before end the message was logged.
func (b *boot) firstProblems(end logline.Time, wanted func(e event, elapsed time.Duration) bool) []Evidence {
	var first []event
	quotes := []Evidence{}
	for _, e := range b.events {
		elapsed, known := end.Since(e.at)
		quotable := known && e.isNotable() && wanted(e, elapsed)
		sameProblem := func(f event) bool { return f.kind == e.kind && f.entry == e.entry }
		if quotable && len(first) < maxQuotedProblems && !slices.ContainsFunc(first, sameProblem) {
			first, quotes = append(first, e), append(quotes, e.quote())
		}
	}
	return quotes
}

// isEarlier accepts the problems before causeWindow. A persistent problem counts from the start of the boot.
func isEarlier(e event, elapsed time.Duration) bool {
	return elapsed > causeWindow && (elapsed <= precursorWindow || e.isPersistent())
}

// isLater accepts the problems that come more than causeWindow after a finding.
func isLater(_ event, elapsed time.Duration) bool { return elapsed < -causeWindow }

// findPrecursor returns the first persistent problem within precursorWindow before an end, or nil. sign is the last
// warning of the cause, or nil. The search stops there, because a process that hangs after that warning is only an
// effect.
func (b *boot) findPrecursor(end logline.Time, sign *event) *event {
	for i, e := range b.events {
		elapsed, known := end.Since(e.at)
		if &b.events[i] == sign || !known {
			break
		}
		precedesIdlePeer := elapsed > 0 && sign != nil && sign.kind == peerIdle
		earlyEnough := elapsed > causeWindow || precedesIdlePeer
		if e.isPersistent() && elapsed <= precursorWindow && earlyEnough {
			return &b.events[i]
		}
	}
	return nil
}

// describePrecursor adds the precursor to the summary, and its advice to the fix.
func (v *Verdict) describePrecursor() {
	entry := v.precursor.meaning()
	if entry.Meaning == "" {
		entry = catalog.Entry{Meaning: "The kernel had a fault.", Fix: updateKernel}
	}
	v.Summary += ". " + cmp.Or(v.Node, "This node") + " had trouble of its own before," +
		atTime(v.precursor.at) + ". " + capitalize(entry.Meaning)
	switch {
	case strings.Contains(v.Fix, entry.Fix):
		// The fix has this advice already.
	case v.Cause == Silent: // nothing better is known
		v.Fix = strings.TrimSpace(entry.Fix + " " + v.Fix)
	default:
		v.Fix = strings.TrimSpace(v.Fix + " " + entry.Fix)
	}
}
