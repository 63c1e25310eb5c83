// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem/logline"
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
	if e := latest(b.events, logline.NoTime, 0, watchdogOn, watchdogOff); e != nil && e.kind == watchdogOn {
		return e
	}
	return nil
}

// fencedByWatchdog reports whether another node has relied on this node's watchdog. It does so only after
// it has removed the node's key from all disks.
func (v *Verdict) fencedByWatchdog() bool { return v.Fenced != nil && v.Fenced.Cause == byWatchdog }

// restartedPeers returns the names of the other nodes if all of them were reset too: their logs stop by the time end,
// and continue with a boot. Otherwise it returns nil.
func restartedPeers(logs []NodeLog, end time.Time) (nodes []string) {
	const bootTime = 10 * time.Minute
	for _, log := range logs {
		if !slices.ContainsFunc(splitOwnLog(readLines(log.Journal, log.Now)), func(b *boot) bool {
			startedSoonAfter := b.hasStart && b.first.Clock.After(end) && b.first.Clock.Sub(end) < bootTime
			outlivedEnd := b.previous != nil && b.previous.last.Clock.Sub(end) >= endGrace
			return startedSoonAfter && !outlivedEnd
		}) {
			return nil
		}
		nodes = append(nodes, log.Node)
	}
	return nodes
}

// describeWatchdog describes a reset by o2cb-fence, or by the softdog that it had started.
func (v *Verdict) describeWatchdog(name, at string) {
	v.Summary = name + " was reset by watchdog fencing" + at + ": "
	shared := "the host that they share, if they are virtual machines."
	if values := logtext.WatchdogExpired.Parse(v.reason); values != nil {
		v.Summary += "for " + values[0] + " s it had reached neither its disks nor node " + values[1]
		v.Fix = "Check what its disks and its network share, such as a cable or a network card, and whether the machine was paused."
		shared = "the switch that carries both their disks and their network."
	} else {
		v.Summary += "softdog expired, because the service o2cb-fence hung or was killed, or the machine was paused"
		v.Fix = checkService
	}
	if v.restartedPeers == nil {
		v.Fix += " If all nodes were reset, check " + shared
	} else {
		v.Summary += ". " + strings.Join(v.restartedPeers, " and ") + " started again too"
		v.Fix = "Check " + shared
	}
	v.Fix += raiseWatchdog
}
