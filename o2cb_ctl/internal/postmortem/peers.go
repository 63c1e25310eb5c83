// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem/logline"
)

// A node's own log often lacks its last seconds. This file revises a verdict with what the other nodes, its peers,
// have observed: its heartbeats on the disk, its connections, and their decisions about it. The kernel's messages
// name a node by its number, so most functions take that number as a string.

// NodeLog is an excerpt of a node's log, with what the node knows about the others. Its JSON form passes between nodes.
type NodeLog struct {
	Node       string      `json:"node"` // whose log this is
	Now        time.Time   `json:"now"`
	Journal    string      `json:"journal"`
	Heartbeats []Heartbeat `json:"beats,omitempty"`
	Gaps       []string    `json:"gaps,omitempty"` // what Journal lacks, and why
	// The timeouts of the cluster, if it is online there.
	IdleMS int64 `json:"idle_ms,omitempty"` // a silent connection is given up after it
	DeadMS int64 `json:"dead_ms,omitempty"` // a node without a heartbeat is dead after it
}

// Heartbeat is the last heartbeat of a node on a disk. The disk keeps it until the node writes again.
type Heartbeat struct {
	Number int       `json:"number"` // of the node
	Device string    `json:"device"`
	Time   time.Time `json:"time"`
	Left   bool      `json:"left,omitempty"` // the node has left cleanly
	// Fenced is set if another node has ended the heartbeat.
	Fenced *fence.Event `json:"fenced,omitempty"`
}

// EndTime returns the time of the end, which is zero if only the uptime is known.
func (v *Verdict) EndTime() time.Time { return v.at.Clock }

// AddPeerLogs adds the observations of other nodes to a verdict. number is the number of the verdict's node,
// which their messages use. They change the cause only if the node's own log leaves it open.
func (v *Verdict) AddPeerLogs(logs []NodeLog, number string) {
	if !v.locateLostBoot(logs, number) {
		return
	}
	v.LocateEnd(logs, number)
	var s peerEvidence
	for _, log := range logs {
		s.useTimeouts(log)
		v.Evidence = append(v.Evidence, s.addHeartbeats(log, v, number)...)
		for _, l := range s.linesAboutEnd(log.lines(), v, number) {
			after := l.At.Clock.Sub(v.at.Clock)
			// The others notice an end only after their own timeouts, so the window after it is twice as long.
			if after < -causeWindow || after > 2*causeWindow || !s.add(l, v.Node, number) {
				continue
			}
			// Once a lost connection is on record, count this peer among those that the node did not answer.
			fellSilent := !s.idleAt.IsZero() || !s.quorumDecidedAt.IsZero()
			if fellSilent && !slices.Contains(s.lostBy, log.Node) {
				s.lostBy = append(s.lostBy, log.Node)
			}
			_, text := logline.CutSource(l.Text)
			text = strings.TrimPrefix(text, fenceService+": ") // a fence is logged to syslog and to the kernel's log
			e := Evidence{l.At.Stamp(), text, "log of " + log.Node}
			isDuplicate := func(old Evidence) bool { return old.From == e.From && sameMessage(old.Text, e.Text) }
			if !slices.ContainsFunc(v.Evidence, isDuplicate) {
				v.Evidence = append(v.Evidence, e)
			}
		}
	}
	slices.SortStableFunc(v.Evidence, func(a, b Evidence) int { return strings.Compare(a.Time, b.Time) })
	v.hasPeerLogs = len(logs) > 0
	if v.Cause == Watchdog {
		v.restartedPeers = restartedPeers(logs, v.at.Clock)
	}
	if v.Fenced == nil && s.fenced != nil && v.canBeFencedAt(s.fenced.Time) {
		v.setFenced(*s.fenced)
	}
	if v.Fenced != nil {
		s.leftCleanly = false // to the kernel and to older programs, a fence looks like a clean stop
	}
	expelled := v.Fenced != nil || !s.evictedAt.IsZero() || !s.quorumDecidedAt.IsZero()
	seenToEnd := expelled || s.rebooted || s.leftCleanly
	if v.unreachable && !seenToEnd && hasFreshHeartbeat(logs, number) {
		v.stillRunning, v.Open = true, true
	} else {
		v.applyPeerEvidence(s)
		v.dateByHeartbeat(s.lastHeartbeat)
	}
	v.describe()
}

// dateByHeartbeat moves an end that is only the last line of a log to a later heartbeat of the same boot.
func (v *Verdict) dateByHeartbeat(last time.Time) {
	if v.Cause == Silent && last.After(v.at.Clock) && last.Before(v.nextBoot(maxLogLoss)) {
		v.at = logline.ClockTime(last)
		v.Time = v.at.String()
	}
}

func (log NodeLog) lines() []logline.Line {
	lines, _ := readLines(log.Journal, log.Now)
	return lines
}

// linesAboutEnd returns the lines of a peer's log that can be about the end in v. It drops the lines about an earlier
// end of the node, about a stall that it survived, and about its next boot.
func (s *peerEvidence) linesAboutEnd(lines []logline.Line, v *Verdict, number string) (kept []logline.Line) {
	var rejoined time.Time // when the node's next boot connected to the peer; zero until then
	for _, l := range lines {
		e, _ := classify(l)
		age := v.at.Clock.Sub(l.At.Clock) // positive for a line before the end
		joins := e.kind == peerConnected && e.node == v.Node
		rebooted := l.Program == "o2hbmonitor" && logtext.NodeReset.About(l.Text, v.Node, number)
		// A paused node also writes again, just before its kernel resets it.
		survived := l.Program == "o2hbmonitor" &&
			logtext.NodeResumed.About(l.Text, v.Node, number) &&
			age >= s.maxHeartbeatGap
		switch {
		case survived, (joins || rebooted) && age >= 0:
			// The node was alive at this point, so all earlier lines are about something else.
			kept = nil
		case joins && l.At.Clock.After(v.nextBoot(freshHeartbeatAge)):
			// A node can also connect in the seconds that its own log has lost.
			rejoined = cmp.Or(rejoined, l.At.Clock)
		case e.kind == peerClosed && l.At.Clock.After(v.nextBoot(maxLogLoss)):
			// A refused connection, which is not logged as connected.
		case rejoined.IsZero(), rebooted && l.At.Clock.Sub(rejoined) < s.maxHeartbeatGap: // o2hbmonitor can be slower than o2net
			kept = append(kept, l)
		}
	}
	return kept
}

// nextBoot returns when the node started again. If that is unknown, it assumes the given downtime.
func (v *Verdict) nextBoot(downtime time.Duration) time.Time {
	if v.boot != nil && v.boot.next != nil && v.boot.next.first.Clock.After(v.at.Clock) {
		return v.boot.next.first.Clock
	}
	return v.at.Clock.Add(downtime)
}

// freshHeartbeatAge is three heartbeats. A younger heartbeat is from a node that runs now, and so from its next boot.
const freshHeartbeatAge = 6 * time.Second

// addHeartbeats records the last heartbeats of a node and returns them as evidence. It skips those of another boot.
func (s *peerEvidence) addHeartbeats(log NodeLog, v *Verdict, number string) (found []Evidence) {
	end := v.at.Clock
	for _, b := range log.Heartbeats {
		running := b.isFresh(log.Now) && b.Time.Sub(end) > freshHeartbeatAge
		ofOtherBoot := b.Time.Sub(end).Abs() > causeWindow || b.Time.After(v.nextBoot(causeWindow)) || running
		if strconv.Itoa(b.Number) != number || ofOtherBoot {
			continue
		}
		if b.Fenced != nil {
			s.fenced = b.Fenced
		}
		text := "last heartbeat on " + b.Device
		if b.Left {
			s.leftCleanly, text = true, "has left the heartbeat on "+b.Device
		} else if b.Time.After(s.lastHeartbeat) {
			s.lastHeartbeat = b.Time
		}
		found = append(found, Evidence{logline.ClockTime(b.Time).Stamp(), text, "heartbeat block, read by " + log.Node})
	}
	return found
}

// sameMessage reports whether two messages differ only in the details that change when a warning is repeated.
func sameMessage(a, b string) bool { return withoutAge(a) == withoutAge(b) }

// withoutAge cuts the time off "Last ping 30020 msecs ago on /dev/dm-0", and the domain off "o2dlm has evicted
// node 1 from domain clinit".
func withoutAge(text string) string {
	text, _, _ = strings.Cut(text, " from domain ")
	if values := logtext.LastPing.Parse(text); values != nil {
		return logtext.LastPing.With("", values[1], values[2])
	}
	return text
}

// applyPeerEvidence revises the cause where the node's own log is not conclusive. The first matching case wins.
func (v *Verdict) applyPeerEvidence(s peerEvidence) {
	if v.Cause == Network && len(v.silentPeers) == 0 {
		v.silentPeers = s.lostBy
	}
	// The node's own log may show that it was alive for longer than its connection does.
	if !v.unreachable && v.at.Clock.After(s.lastAlive) {
		s.lastAlive = v.at.Clock
	}
	// A running kernel resets its node before the others evict it, so a heartbeat after the eviction means a pause.
	// Heartbeats have a resolution of one second.
	paused := !s.lastHeartbeat.IsZero() && !s.evictedAt.IsZero() && s.lastHeartbeat.After(s.evictedAt.Add(time.Second))
	switch {
	case v.declaredDead != "" || v.writesRefused:
		if paused && v.Cause == Fence && !v.panicked {
			v.Cause, v.silence = Paused, s.pause
		}
	case v.Cause == Disk && v.maybePaused && paused:
		v.Cause = Paused
	case v.Cause == Disk && v.maybePaused && s.reportedHung:
		v.maybePaused = false
	case v.Cause == Fence && s.reportedHung:
		v.Cause = Disk
	case v.Cause == Fence && !s.quorumDecidedAt.IsZero():
		v.Cause, v.silentPeers = Network, s.lostBy
	case v.Certain, v.Cause == Oops, v.Cause == External, v.Cause == Watchdog, v.fencedByWatchdog():
		// The node's own cause stands. The cases below only revise a guess.
	case paused:
		v.Cause, v.silence = Paused, s.pause
	case s.reportedHung:
		v.Cause = Disk
	case !s.quorumDecidedAt.IsZero():
		v.Cause, v.silentPeers = Network, s.lostBy
	case v.Cause == Silent && s.leftCleanly && v.unreachable:
		v.Cause = Reboot // or it went offline and still runs
	case v.Cause == Silent && s.leftCleanly:
		v.leftCleanly = true
	case v.Cause == Silent && !s.lastHeartbeat.IsZero() && s.lastAlive.Sub(s.lastHeartbeat) >= s.maxHeartbeatGap:
		v.Cause = Disk // it ran on without a heartbeat
	case v.Cause == Silent && !s.lastHeartbeat.IsZero() && !s.idleAt.IsZero():
		v.heartbeatUntilEnd = true
	}
}

// ExplainFromPeers returns the verdict on a node that cannot be asked, from the last messages of the others about it.
func ExplainFromPeers(node, number string, logs []NodeLog) (v Verdict, found bool) {
	v = Verdict{
		Node:     node,
		Cause:    Silent,
		Evidence: []Evidence{},
		facts:    facts{at: logline.NoTime, boot: &boot{}, unreachable: true},
	}
	// Find the time of the node's latest end in any of the logs.
	for _, log := range logs {
		var s peerEvidence
		s.useTimeouts(log)
		for _, l := range log.lines() {
			e, _ := classify(l)
			s.rejoined = s.rejoined || e.kind == peerConnected && e.node == node
			// Add the line to a copy of the evidence, and keep the copy only if the line is about the node's end.
			now := s
			endsAgain := s.rejoined && (e.kind == peerIdle || e.kind == peerDisconnected)
			// The messages about one end lie within twice causeWindow, as in AddPeerLogs.
			before := l.At.Clock.Add(-2 * causeWindow)
			if endsAgain || s.disconnectedAt.Before(before) && s.idleAt.Before(before) {
				now = peerEvidence{idleTimeout: s.idleTimeout, maxHeartbeatGap: s.maxHeartbeatGap} // s is of an older end
			}
			if l.Program != fenceService && now.add(l, node, number) && !logtext.NodeReset.About(l.Text, node, number) {
				// That end can be hours ago.
				s = now
			}
		}
		end := s.disconnectedAt // it was connected until then
		if !s.quorumDecidedAt.IsZero() {
			end = s.quorumDecidedAt
		} else if !s.idleAt.IsZero() {
			end = s.lastAlive
		}
		if end.After(v.at.Clock) {
			v.at.Clock, found = end, true
		}
	}
	// The record of a fence in the heartbeat block gives a better time, unless the node runs again, or has ended
	// again since.
	for _, log := range logs {
		for _, b := range log.Heartbeats {
			wasFenced := b.Fenced != nil && strconv.Itoa(b.Number) == number
			if wasFenced && !hasFreshHeartbeat(logs, number) && v.at.Clock.Sub(b.Fenced.Time) < causeWindow {
				v.at.Clock, found = b.Time, true
			}
		}
	}
	v.Time = v.at.String()
	v.AddPeerLogs(logs, number)
	return v, found
}

// peerEvidence is what the other nodes observed of a node's end. A zero time means that they logged no such event.
type peerEvidence struct {
	lastHeartbeat   time.Time     // its last heartbeat on the disk
	pause           time.Duration // the gap before that heartbeat, if it was long
	lastAlive       time.Time     // when its connection last showed that it was alive
	idleAt          time.Time     // when its connection reached the idle timeout
	disconnectedAt  time.Time     // when its connection ended
	evictedAt       time.Time     // when they declared it dead because its heartbeat had stopped
	quorumDecidedAt time.Time     // when they decided to stay while it was still alive
	lostBy          []string      // the nodes that it did not answer
	reportedHung    bool          // it told them that its heartbeat write hung
	leftCleanly     bool
	rebooted        bool // it has booted since, without having left
	rejoined        bool // it has connected since
	fenced          *fence.Event

	idleTimeout     time.Duration // after which a node gives up a silent connection
	maxHeartbeatGap time.Duration // the longest gap between the heartbeats of a healthy node
}

// useTimeouts takes the timeouts of the node whose log is read next. A healthy node can miss some
// heartbeats, so a gap counts from a third of the dead time on, and never below 5 s.
func (s *peerEvidence) useTimeouts(log NodeLog) {
	s.idleTimeout, s.maxHeartbeatGap = defaultIdleTimeout, defaultDeadTime/3
	if log.IdleMS > 0 && log.DeadMS > 0 {
		s.idleTimeout = time.Duration(log.IdleMS) * time.Millisecond
		s.maxHeartbeatGap = max(5*time.Second, time.Duration(log.DeadMS)*time.Millisecond/3)
	}
}

// add records a line about a node, and reports whether the line is evidence of its end.
func (s *peerEvidence) add(l logline.Line, node, number string) bool {
	e, _ := classify(l)
	switch {
	case e.kind == peerFenced && (e.node == node || e.node == number):
		s.fenced = cmp.Or(s.fenced, e.fence)
	case l.Program == "o2hbmonitor":
		return s.addMonitorLine(l, node, number)
	case l.Program == fenceService:
		return isAboutFence(l, node, number) // evidence only: a node without power is fenced too
	case l.Program != "":
		return false
	case e.kind == peerConnected && e.node == node:
		s.leftCleanly = false
		return false // no evidence of an end
	case e.kind == peerIdle && e.node == node:
		s.leftCleanly = false // it has come back since
		if s.idleAt.IsZero() {
			s.idleAt, s.lastAlive = l.At.Clock, l.At.Clock.Add(-e.duration)
		}
	case e.kind == peerDisconnected && e.node == node:
		s.disconnectedAt = l.At.Clock
		if s.idleAt.IsZero() {
			s.lastAlive = s.disconnectedAt.Add(-s.idleTimeout)
		}
	case e.kind == quorumKept && s.evictedAt.IsZero() && s.lostConnection():
		s.quorumDecidedAt = l.At.Clock
	case strings.HasPrefix(l.Text, "o2cb: o2dlm has evicted node "+number+" "):
		s.evictedAt = l.At.Clock
	case strings.HasPrefix(l.Text, "o2hb: all nodes hb write hung"):
		s.reportedHung = false // the kernel extends the timeout of all nodes
	case strings.HasPrefix(l.Text, "o2hb: receive negotiate timeout message from node "+number+" "):
		s.reportedHung = true
	case e.kind == peerClosed && e.node == node:
		s.leftCleanly = !s.rebooted // after its boot, its first connection can end like this too
	default:
		return false
	}
	return true
}

func (s *peerEvidence) lostConnection() bool { return !s.idleAt.IsZero() || !s.disconnectedAt.IsZero() }

// addMonitorLine records a line of o2hbmonitor, and reports whether it is about the node. That program identifies a
// node by its name or by its number. If the line ends with a time, that is the node's last heartbeat.
func (s *peerEvidence) addMonitorLine(l logline.Line, node, number string) bool {
	switch {
	case logtext.NodeLeft.About(l.Text, node, number):
		s.leftCleanly = true
	case logtext.NodeSilent.About(l.Text, node, number):
		s.leftCleanly = false // it has come back since
	case logtext.NodeReset.About(l.Text, node, number):
		s.leftCleanly, s.rebooted = false, true
	case logtext.NodeResumed.About(l.Text, node, number):
		if !s.lastHeartbeat.IsZero() {
			s.pause = l.At.Clock.Sub(s.lastHeartbeat)
		}
		s.lastHeartbeat = l.At.Clock
	case !logtext.NodeFenced.About(l.Text, node, number):
		return false
	}
	if at, err := time.Parse(time.DateTime, l.Text[max(0, len(l.Text)-len(time.DateTime)):]); err == nil {
		// The time in the message is in the unknown zone of the other node, and is only minutes older than the line.
		const zone = 15 * time.Minute // zones differ by a multiple of this
		s.lastHeartbeat = l.At.Clock.Add(-((l.At.Clock.Sub(at)%zone + zone) % zone).Truncate(time.Second))
	}
	return true
}

// Uncertainty returns how long after [Verdict.EndTime] the node can have ended. An idle node logs nothing
// for hours, so its last line only shows that it still ran.
func (v *Verdict) Uncertainty() time.Duration {
	hasBounds := !v.at.Clock.IsZero() && v.boot != nil && v.boot.hasDatedSuccessor()
	if v.Cause != Silent || v.endLocated || !hasBounds {
		return 0
	}
	return max(0, v.boot.next.first.Clock.Sub(v.at.Clock))
}

// LocateEnd moves the end of an idle node to the last sign of life that the other nodes had from it.
func (v *Verdict) LocateEnd(logs []NodeLog, number string) {
	from, until := v.at.Clock, v.at.Clock.Add(v.Uncertainty())
	if !until.After(from) {
		return
	}
	var end time.Time
	for _, log := range logs {
		if alive := log.lastSignOfLife(v.Node, number, from.Add(-causeWindow), until); alive.After(end) {
			end = alive
		}
	}
	v.endLocated = !end.IsZero()
	if end.Sub(from) > maxLogLoss {
		v.at = logline.ClockTime(end)
		v.Time, v.lastWarning = v.at.String(), nil // the node survived that warning
	}
}

// lastSignOfLife returns the time of the last heartbeat or packet of a node that fell silent between from and until.
// It returns zero if this log shows none.
func (log NodeLog) lastSignOfLife(node, number string, from, until time.Time) time.Time {
	var heartbeat, alive, lastIdle time.Time
	for _, l := range log.lines() {
		var s peerEvidence
		s.useTimeouts(log)
		resumed := l.Program == "o2hbmonitor" && logtext.NodeResumed.About(l.Text, node, number)
		e, _ := classify(l)
		reconnected := e.kind == peerConnected && e.node == node
		switch about := s.add(l, node, number); {
		case l.At.Clock.Before(from):
			// The line is older than the period.
		case l.At.Clock.Before(until) && (resumed || reconnected):
			heartbeat = time.Time{}
			alive = time.Time{}
			lastIdle = time.Time{} // it has survived that
		case !about:
			// The line is not about the node's end.
		case s.lastHeartbeat.After(from) && s.lastHeartbeat.Before(until):
			heartbeat = s.lastHeartbeat
		case s.lastAlive.After(from) && s.lastAlive.Before(until) && l.At.Clock.Before(until.Add(s.idleTimeout)):
			if l.At.Clock.Sub(lastIdle) > causeWindow { // the kernel repeats its warning
				alive = s.lastAlive
			}
			if e.kind == peerIdle {
				lastIdle = l.At.Clock
			}
		}
	}
	if heartbeat.After(alive) {
		return heartbeat
	}
	return alive
}

// hasFreshHeartbeat reports whether another node reads a fresh heartbeat of a node.
func hasFreshHeartbeat(logs []NodeLog, number string) bool {
	return slices.ContainsFunc(logs, func(log NodeLog) bool {
		return slices.ContainsFunc(log.Heartbeats, func(b Heartbeat) bool {
			return strconv.Itoa(b.Number) == number && b.isFresh(log.Now)
		})
	})
}

// isFresh reports whether the heartbeat is from a node that still runs.
func (b Heartbeat) isFresh(now time.Time) bool {
	return !b.Left && b.Fenced == nil && now.Sub(b.Time).Abs() < freshHeartbeatAge
}
