// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/logtext"
)

// lostDisk explains a heartbeat that came too late. The kernel warns when half of the time is over. If
// it warns at the last moment only, its clock has jumped: the machine was paused.
func (b *boot) lostDisk(v *Verdict, timeout event, before []event) {
	v.Cause, v.device, v.seconds = Disk, timeout.device, timeout.after
	warning := latest(before, timeout.at, lead, hung)
	if warning != nil && warning.device == timeout.device {
		v.region = warning.region
		passed, known := timeout.at.since(warning.at)
		if known && passed < warning.after/4 {
			v.Cause = Paused
		}
		v.unclear = !known && timeout.after > 2*warning.after+10*time.Second
	}
	v.errors = latest(before, timeout.at, 10*time.Second, failedWrite) != nil
	v.unclear = (v.unclear || warning == nil) && !v.errors && v.seconds > 0
}

// outvoted explains why this node was in the minority. If it had lost the network, the other nodes were
// silent before. If they have closed their connections instead, they had given it up, because it wrote no
// heartbeat: the kernel does not watch a disk that hangs in the first seconds of a heartbeat, and with short
// timeouts it can be later than the others.
func (b *boot) outvoted(v *Verdict, decision event, before []event) {
	v.Cause, v.reason = Fence, decision.detail
	switch {
	case latest(before, decision.at, longAgo, idle) != nil:
		v.Cause = Network
		b.lostNodes(v, decision.at, before)
	case latest(before, decision.at, longAgo, closed) != nil:
		v.Cause, v.givenUp = Disk, true
	}
}

// longAgo is how long before the decision a node can have been silent; one that was silent before is dead.
const longAgo = 5 * time.Minute

// lostNodes finds the nodes that did not answer any more.
func (b *boot) lostNodes(v *Verdict, at moment, before []event) {
	v.nodes, v.seconds = nil, 0
	if _, number, found := strings.Cut(v.reason, "lowest active node "); found {
		defer func() {
			if len(v.nodes) == 0 {
				v.nodes = []string{nameOf(number, before)}
			}
		}()
	}
	for _, e := range silentNodes(before) {
		silence, known := at.since(e.at)
		if known && silence > longAgo {
			continue // it was dead already
		}
		v.nodes = append(v.nodes, e.node)
		if known {
			v.seconds = max(v.seconds, silence+e.after)
		}
	}
}

// nameOf returns how the log calls the node of a number.
func nameOf(number string, events []event) string {
	for _, e := range events {
		if e.number == number && e.node != "" {
			return e.node
		}
	}
	return "node number " + number
}

// silentNodes returns for each node that is silent to the end when that was first seen.
func silentNodes(events []event) []event {
	var silent []event
	for _, e := range events {
		at := slices.IndexFunc(silent, func(s event) bool { return s.node == e.node })
		switch {
		case e.kind == idle && at < 0:
			silent = append(silent, e)
		case (e.kind == connected || e.kind == parted) && at >= 0:
			silent = slices.Delete(silent, at, at+1)
		case e.kind == kept:
			silent = nil // the kernel has decided, and this node stayed
		}
	}
	return silent
}

// resetter is something other than O2CB that ends a node, and announces it.
type resetter struct {
	programs []string // that write the announcement; "" is the kernel
	phrases  []string
	name     string
	fix      string
}

const checkCorosync = "Find out why the node lost the quorum of corosync: journalctl -b -1 -u corosync."

var pacemaker = []string{"pacemaker-fenced", "pacemaker-controld", "pacemaker-contr", "pacemaker-fence", "stonith-ng", "crmd"}

// The kernel's "watchdog did not stop!" is missing here: a clean shutdown prints it too.
var resetters = []resetter{
	{[]string{"watchdog-mux"}, []string{"watchdog expired", "exit watchdog-mux with active connections"}, "the watchdog of Proxmox HA", checkCorosync},
	{[]string{"sbd"}, []string{"Rebooting system", "Received command reset", "Received command off", "Received command crashdump"}, "the watchdog of Pacemaker (sbd)",
		"Find out why: journalctl -b -1 -u sbd -u pacemaker -u corosync."},
	{pacemaker, []string{"were allegedly just fenced"}, "the fencing of Pacemaker", checkPacemaker},
	{[]string{""}, []string{"softdog: Initiating system reboot", "SoftDog: Initiating system reboot", "SOFTDOG: Initiating system reboot"},
		"the software watchdog (softdog)", checkWatchdog},
	{[]string{"watchdog"}, []string{"shutting down the system because of error"}, "the watchdog daemon", "Its earlier lines name the test that failed. See /etc/watchdog.conf."},
	{[]string{"logger", "root", "oracle", "cssd", "ocssd", "cssdagent", "cssdmonitor"},
		[]string{"Rebooting for cluster integrity", "Oracle CSSD failure", "CRS-1608:", "CRS-1609:", "Rebooting after limit"}, "Oracle Clusterware (CSS)",
		"Read ocssd.log and the alert log of Clusterware on all nodes."},
	{[]string{""}, []string{"ritical temperature reached", "HARDWARE PROTECTION shutdown (Temperature too high)"}, "the protection against overheating",
		"Check the fans and the cooling: ipmitool sdr, ipmitool sel list."},
}

const (
	checkPacemaker = "Ask Pacemaker for the reason on another node: stonith_admin --history '*'."
	checkWatchdog  = "Find out which program holds /dev/watchdog, and why it stopped: fuser -v /dev/watchdog."
)

// readResetter reads an announcement of a reset by something other than O2CB.
func (e *event) readResetter(l line) {
	for i, r := range resetters {
		if slices.Contains(r.programs, l.program) && hasAny(l.text, r.phrases...) {
			e.kind, e.text, e.by = announced, strings.TrimSpace(l.text), &resetters[i]
			return
		}
	}
	switch {
	case slices.Contains(pacemaker, l.program) && strings.Contains(l.text, " was terminated ("):
		e.kind, e.text, e.node = shot, strings.TrimSpace(l.text), wordAfter(l.text, "Peer ")
	case l.program == "mount" && strings.HasPrefix(l.text, "mount.ocfs2: "):
		e.kind, e.text = mountFailed, l.text
	}
}

// external explains an end by the announcement before it. A watchdog fires within a minute or so: a node
// that has logged for longer has survived.
func (b *boot) external(v *Verdict, end moment) bool {
	e := latest(b.events, end, 90*time.Second, announced)
	if e == nil {
		return false
	}
	v.Cause, v.by = External, e.by
	return true
}

func (v *Verdict) describeExternal(name, at string) {
	v.Fix = v.by.fix
	if v.Open && !v.Certain {
		v.Summary = "The log" + of(v.Node) + " ends" + at + " with the announcement of a reset by " + v.by.name + ", not by O2CB"
		return
	}
	v.Summary = name + " was ended by " + v.by.name + at + ", not by O2CB"
}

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
