// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/message/logtext"
)

// This file explains resets by watchdog fencing. With it, the service o2cb-fence resets its own node when that has
// lost both its disks and the network. If the service itself hangs, the kernel's software watchdog (softdog) resets
// the node.

const (
	checkService  = "Check whether the machine was paused or overloaded, and whether o2cb-fence was killed: journalctl -b -1 -t o2cb-fence."
	raiseWatchdog = " To survive a longer outage or pause, raise O2CB_WATCHDOG_FENCING on all nodes."
)

// readWatchdog reads what o2cb-fence says about watchdog fencing on its own node.
func (e *event) readWatchdog(text string) {
	switch {
	case logtext.WatchdogOn.About(text):
		e.kind, e.text = watchdogOn, text
	case logtext.WatchdogOff.About(text):
		e.kind, e.text = watchdogOff, text
	case logtext.NearReset.About(text):
		e.kind, e.text = nearReset, text
	}
}

// activeWatchdog returns the message that watchdog fencing is active, or nil if it was not at the end of the boot.
func (b *boot) activeWatchdog() *event {
	for i, e := range slices.Backward(b.events) {
		switch e.kind {
		case watchdogOn:
			return &b.events[i]
		case watchdogOff:
			return nil
		}
	}
	return nil
}

// fencedByWatchdog reports whether another node has relied on this node's watchdog. It does so only after
// it has removed the node's key from all disks.
func (v *Verdict) fencedByWatchdog() bool { return v.Fenced != nil && v.Fenced.Cause == byWatchdog }

// restartedPeers returns the names of the other nodes if all of them were reset too: their logs stop by the time end,
// and continue with a boot. Otherwise it returns nil.
func restartedPeers(logs []NodeLog, end time.Time) (nodes []string) {
	for _, log := range logs {
		if !restartedAt(log, end) {
			return nil
		}
		nodes = append(nodes, log.Node)
	}
	return nodes
}

// restartedAt reports whether a node's log stops by the time end, and continues with a boot soon after it.
func restartedAt(log NodeLog, end time.Time) bool {
	const bootTime = 10 * time.Minute
	for _, b := range splitOwnLog(readLines(log.Journal, log.Now)) {
		startedSoonAfter := b.hasStart && b.first.Clock.After(end) && b.first.Clock.Sub(end) < bootTime
		outlivedEnd := b.previous != nil && b.previous.last.Clock.Sub(end) >= endGrace
		if startedSoonAfter && !outlivedEnd {
			return true
		}
	}
	return false
}

// watchdogCause is one of the two causes of a reset by watchdog fencing, as parts of a verdict.
type watchdogCause struct {
	what   string // what has happened
	fix    string // what to check if only this node was reset
	shared string // what to check if all nodes were reset
}

// watchdogCauseOf returns the cause for the reason that o2cb-fence has logged. Without such a reason, the service has
// not reset the node itself, so softdog has.
func watchdogCauseOf(reason string) watchdogCause {
	values := logtext.WatchdogExpired.Parse(reason)
	if values == nil {
		return watchdogCause{
			what:   "softdog expired, because the service o2cb-fence hung or was killed, or the machine was paused",
			fix:    checkService,
			shared: "the host that they share, if they are virtual machines.",
		}
	}
	seconds, peer := values[0], values[1]
	return watchdogCause{
		what:   "for " + seconds + " s it had reached neither its disks nor node " + peer,
		fix:    "Check what its disks and its network share, such as a cable or a network card, and whether the machine was paused.",
		shared: "the switch that carries both their disks and their network.",
	}
}

// describeWatchdog describes a reset by o2cb-fence, or by the softdog that it had started.
func (v *Verdict) describeWatchdog(name, at string) {
	cause := watchdogCauseOf(v.reason)
	v.Summary = name + " was reset by watchdog fencing" + at + ": " + cause.what
	if v.restartedPeers == nil {
		v.Fix = cause.fix + " If all nodes were reset, check " + cause.shared + raiseWatchdog
		return
	}
	v.Summary += ". " + strings.Join(v.restartedPeers, " and ") + " started again too"
	v.Fix = "Check " + cause.shared + raiseWatchdog
}
