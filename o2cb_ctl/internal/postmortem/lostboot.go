// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem/logline"
)

// This file finds lost boots, which have left no line in the log. A node that ends within half a minute of its start
// has not saved its log yet. The last end in the log is then the shutdown before that boot, and would be mistaken for
// the answer. For example:
//
//	10:00:00  boot A shuts down cleanly, and journald closes its file   (in the log)
//	10:01:00  boot B starts, and journald opens the file                (lost)
//	10:01:20  boot B ends in a panic                                    (lost)
//	10:02:00  boot C starts, and journald finds the file still open     (in the log)
//
// Either of two signs reveals boot B. Boot C finds the file open although boot A has closed it. Or the log of another
// node shows that it connected to this one between A and C, and then declared it dead.
//
// A verdict on a lost boot has the time of A's shutdown in Verdict.lostAfter. In all other verdicts that field is "".

// noteUncleanJournal records that journald has found its file still open at the start of the boot.
func (b *boot) noteUncleanJournal(l logline.Line) {
	isMessage := strings.HasPrefix(l.Program, "systemd-journal") && strings.HasPrefix(l.Text, "File /var/log/journal/") &&
		strings.Contains(l.Text, "/system.journal corrupted or uncleanly shut down")
	if isMessage && l.At.Within(causeWindow, b.first) { // later, it means that journald itself has crashed
		b.uncleanJournal = &Evidence{Time: l.At.Stamp(), Text: l.Text}
	}
}

// closedJournal reports whether journald has closed its file at the end of the boot.
func (b *boot) closedJournal() bool {
	return slices.ContainsFunc(b.events, func(e event) bool { return e.kind == cleanShutdown && e.text == logline.JournalStopped })
}

// isFollowedByLostBoot reports whether a clean shutdown has closed the journal, and the next boot in the log has found
// it open. Only a boot between the two can have opened it.
func (v *Verdict) isFollowedByLostBoot() bool {
	return v.nextJournalIsUnclean() && v.boot.closedJournal()
}

// nextJournalIsUnclean reports whether the verdict is a clean shutdown, and the next boot has nevertheless found its
// journal not closed.
func (v *Verdict) nextJournalIsUnclean() bool {
	if v.Cause != Reboot || v.clusterBusy || v.boot == nil || v.boot.next == nil {
		return false
	}
	return v.boot.next.uncleanJournal != nil
}

// lostBootAfter returns the verdict on a boot between a clean shutdown and the next boot in the log. Its time is that
// of the shutdown, until the other nodes know a later one.
func lostBootAfter(shutdown *Verdict) Verdict {
	b, next := shutdown.boot, shutdown.boot.next
	v := Verdict{Node: shutdown.Node, Time: shutdown.Time, Cause: Silent}
	v.boot = &boot{host: b.host, first: b.last, last: b.last, previous: b, next: next}
	v.at = shutdown.at
	v.lostAfter = shutdown.Time
	v.Evidence = []Evidence{{Time: next.first.Stamp(), Text: "the node started again"}}
	if next.uncleanJournal != nil {
		v.Evidence = append(v.Evidence, *next.uncleanJournal)
	}
	v.describe()
	return v
}

// connectionOfLostBoot returns when another node was connected to this one between the end and the next boot in its
// own log, or zero. died is true if that node then declared it dead.
func (v *Verdict) connectionOfLostBoot(logs []NodeLog, number string) (connected time.Time, died bool) {
	if v.boot == nil || !v.boot.hasDatedSuccessor() {
		return connected, false
	}
	for _, log := range logs {
		seen := false
		for _, l := range log.lines() {
			e, _ := classify(l)
			inGap := l.At.Clock.After(v.at.Clock) && l.At.Clock.Before(v.boot.next.first.Clock)
			switch {
			case e.kind == peerConnected && e.node == v.Node && inGap:
				connected, seen = l.At.Clock, true
			case e.kind == peerEvicted && e.number == number && seen:
				died = true
			}
		}
	}
	return connected, died
}

// locateLostBoot uses the logs of the other nodes to find a lost boot after a clean shutdown, or to date a known one.
// If it finds one, it replaces *v with the verdict on that boot. number is the number of v's node.
//
// The result says whether the caller may use the messages of the other nodes as evidence for v:
//
//   - true if v is not about a lost boot. v is then unchanged.
//   - true if another node was connected to the lost boot. v then gets the time of that connection.
//   - false if no other node has seen the lost boot. Their messages are then about the shutdown before it.
func (v *Verdict) locateLostBoot(logs []NodeLog, number string) bool {
	connected, died := v.connectionOfLostBoot(logs, number)
	// A connection alone could be that of the next boot, if the clocks differ.
	if v.Cause == Reboot && died {
		*v = lostBootAfter(v)
	}
	if v.lostAfter == "" {
		return true // not a lost boot
	}
	if connected.IsZero() {
		return false
	}
	v.at = logline.ClockTime(connected)
	v.Time = v.at.String()
	return true
}

func (v *Verdict) describeLostBoot(name string) {
	v.Summary = fmt.Sprintf("%s started after its clean shutdown at %s, and ended again before it had saved its log: a power cut, a reset, or a kernel panic",
		name, v.lostAfter)
	v.Fix = checkPower + " A panic leaves its message on the console. o2cb_ctl doctor names known causes of one, and says how to keep the next message."
}
