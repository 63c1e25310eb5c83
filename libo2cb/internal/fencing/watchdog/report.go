// SPDX-License-Identifier: Apache-2.0

package watchdog

import (
	"fmt"
	"time"

	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
)

// This file has the report and the log messages of watchdog fencing. It decides nothing.
//
// A promise is a node's commitment to reset itself at a deadline, unless it reaches its disks or the other node
// before then. Without a promise, a failover from that node takes the kernel's dead time.

const (
	// gapTime is how long a running node may make no promise before that is reported.
	gapTime = 15 * time.Second
	// nearReset is how close to its deadline this node must come before that is reported. The death of another
	// node leaves over two seconds.
	nearReset = 1500 * time.Millisecond
	// nearResetLife is how long that stays in the report.
	nearResetLife = 24 * time.Hour
)

// Report is the state of watchdog fencing.
type Report struct {
	Problem   *Problem   // why this node makes no promise
	Promises  []Promise  // of each other node that has written a heartbeat within the dead time
	NearReset *NearReset // the closest that this node has lately come to a reset
}

// Problem says why watchdog fencing does not work, and how to fix that.
type Problem struct{ Found, Fix string }

// Promise is the state of another node's promise to this one.
type Promise struct {
	Node       string
	FenceAfter float64 // the seconds from its last sign of life to its fence; 0 without a promise
	Problem    *Problem
}

// NearReset records how close this node has come to a reset, and why.
type NearReset struct {
	Time  time.Time
	Left  float64 // the seconds that remained
	Cause string
}

// Report returns the state at the end of the last round.
func (s *Service) Report() Report {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.Since(s.nearResetAt) > nearResetLife {
		s.report.NearReset = nil
	}
	return s.report
}

// reportPromise adds a node's promise to the report, or the reason why it makes none. holds says whether this node can
// rely on a promise, and beat is when the node's last heartbeat was read. The caller holds mu.
func (l *loop) reportPromise(c *cluster.Cluster, n cluster.Node, holds bool, beat, now time.Time) {
	p := l.promises.peer(n.Number)
	info := l.infoOf(n.Number)

	// No promise is expected from a node that writes no heartbeats. Nor is it blamed while this node has a problem.
	writesNoHeartbeats := now.Sub(beat) > 2*watch.LateBeat
	if holds || writesNoHeartbeats || l.report.Problem != nil {
		info.lastInOrder = now
	}

	promise := Promise{Node: n.Name}
	switch {
	case holds:
		promise.FenceAfter = p.resetWait().Seconds()
	case now.Sub(info.lastInOrder) < gapTime:
		// A short gap is normal after a mount or a stall.
	case now.Sub(p.receivedAt) > gapTime/2:
		promise.Problem = &Problem{
			Found: "no message of watchdog fencing arrives from " + n.Name,
			Fix: "on " + n.Name +
				", type: o2cb_ctl configure --watchdog-fencing; if it is on there, allow ICMP echo between the nodes",
		}
	case len(info.keys) > 0 && info.disks == nil:
		promise.Problem = &Problem{
			Found: n.Name + " uses a disk that this node does not use",
			Fix:   "mount the same volumes on all nodes",
		}
	default:
		promise.Problem = &Problem{
			Found: n.Name + " makes no promise",
			Fix:   "on " + n.Name + ", o2cb_ctl fence shows why",
		}
	}
	if now.Sub(beat) < c.Timing.DeadTime() {
		l.report.Promises = append(l.report.Promises, promise)
	}
}

// nearResetState is what noteNearReset keeps between two rounds.
type nearResetState struct {
	stall    time.Duration // the last long pause between two rounds
	stallEnd time.Time
	warnedAt time.Time
}

// noteNearReset reports and logs it if this node has come close to the deadline of the last round. The caller holds mu.
func (l *loop) noteNearReset(c *cluster.Cluster, now time.Time) {
	state := &l.nearReset
	if pause := now.Sub(l.previous.at); pause > watch.SlowReading {
		state.stall = pause
		state.stallEnd = now
	}
	if l.previous.deadline.IsZero() {
		return
	}
	left := max(l.previous.deadline.Sub(now), 0).Round(time.Second / 10)
	if left >= nearReset {
		return
	}

	near := &NearReset{
		Time:  l.Wall().Round(time.Second),
		Left:  left.Seconds(),
		Cause: "it reached neither its disks nor node " + host.Name(c, l.previous.promisedTo),
	}
	if now.Sub(state.stallEnd) < nearReset {
		near.Cause = fmt.Sprintf("the service o2cb-fence did not run for %.1f s, as in a pause or an overload of the machine",
			state.stall.Seconds())
	}
	if closest := l.report.NearReset; closest == nil || near.Left <= closest.Left {
		l.report.NearReset = near
		l.nearResetAt = now
	}
	if now.Sub(state.warnedAt) > nearReset {
		state.warnedAt = now
		l.log.Warnf("%s", logtext.NearReset.With(near.Left, near.Cause))
	}
}

// logOn logs that this node makes promises, unless the log already says so. The caller holds mu.
func (l *loop) logOn() {
	if l.loggedOn {
		return
	}
	l.loggedOn = true
	l.log.Warnf("%s", logtext.WatchdogOn.With(l.promises.timeout.Seconds()))
}

// logOff logs why this node has stopped making promises, unless the log already says so. problem may be nil.
// The caller holds mu.
func (l *loop) logOff(in roundInput, problem *Problem) {
	if !l.loggedOn {
		return
	}
	l.loggedOn = false
	var why string
	switch {
	case l.timeout == 0:
		why = "the setting is off"
	case !in.enabled:
		why = "the service ends"
	case problem != nil:
		why = problem.Found
	default:
		why = "it runs no heartbeat on a protected disk"
	}
	l.log.Warnf("%s", logtext.WatchdogOff.With(why))
}
