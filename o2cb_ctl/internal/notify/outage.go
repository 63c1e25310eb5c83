// SPDX-License-Identifier: Apache-2.0

package notify

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/verdict"
)

// An outage is a problem that makes the verdict "down" for a group that has run before. This file times the alarm
// about it. Times are readings of the monotonic clock, and 0 means never.

// downPrefix begins the key of each problem that makes the verdict "down". For a group, its name follows.
const downPrefix = string(verdict.Down) + ": "

// outageTimer times the alarm for an outage that no message has reported. That alarm cannot wait for a stable cluster,
// because clinit keeps restarting a broken service.
type outageTimer struct {
	DownAt, UpAt time.Duration // when outageLasts or outageStalled began and ended; UpAt counts only if DownAt is set
	HasStalled   bool          // the cluster has stalled since DownAt
	HaveRun      []string      // the groups that have run since their last planned stop
}

// outagePhase says whether there is an outage whose alarm this node has to send. Only alarmDue changes it.
//
//	noOutage      -> outageLasts    a group that has run is down, and no message has reported that
//	noOutage      -> outageStalled  the same, while the cluster is stalled
//	outageLasts   -> outageStalled  the cluster stalls; the end of the stall does not lead back
//	outageLasts,
//	outageStalled -> outageEnding   the group is no longer down, it was stopped on purpose, this node is leaving,
//	                                or a message has reported the outage
//	outageEnding  -> outageLasts,
//	                 outageStalled  an unreported outage is seen again; it keeps DownAt, and an earlier stall counts
//	outageEnding  -> noOutage       settleTime has passed
//
// During a stall, only the live node with the lowest number sees the outage of a shared group. For the other nodes, the
// stall has the same effect as the end of that outage. No phase is final.
type outagePhase int

const (
	noOutage      outagePhase = iota // no alarm is due
	outageLasts                      // the alarm is due settleTime after DownAt; for a shared group, add this node's turn
	outageStalled                    // the same, but the alarm is preliminary if it precedes the settled message
	outageEnding                     // no alarm is due, but the outage may return
)

func (t outageTimer) outagePhase() outagePhase {
	switch {
	case t.DownAt == 0:
		return noOutage
	case t.UpAt != 0:
		return outageEnding
	case t.HasStalled:
		return outageStalled
	}
	return outageLasts
}

// alarmDue records an observation, and returns when the alarm is due. It returns 0 if there is no new outage.
func (s *state) alarmDue(o observation, now time.Duration) time.Duration {
	// Only a group that has run can have an outage. A first start can have the verdict "down" too, for example while
	// clinit add starts the daemons.
	s.HaveRun = slices.Compact(slices.Sorted(slices.Values(slices.Concat(s.HaveRun, o.running))))
	s.HaveRun = slices.DeleteFunc(s.HaveRun, func(group string) bool { return o.leaving || slices.Contains(o.stopped, group) })
	reported := s.Reported.keys()
	isNewOutage := func(key string) bool {
		group, isDown := strings.CutPrefix(key, downPrefix)
		return isDown && !slices.Contains(reported, key) && slices.Contains(s.HaveRun, group)
	}
	// An outage is over only after settleTime, because a service that keeps crashing also runs for moments.
	if s.outagePhase() == outageEnding && now-s.UpAt > settleTime {
		s.DownAt = 0
		s.HasStalled = false
	}
	ownOutage := slices.ContainsFunc(o.Own, isNewOutage)
	// Receipts cannot be used during a stall. So that not every node sends, only the lowest live node does.
	maySendShared := !o.stalled || o.rank == 0
	if !ownOutage && !(maySendShared && slices.ContainsFunc(o.Shared, isNewOutage)) {
		// This node has no alarm to send. If it had one until now, outageEnding begins.
		s.UpAt = cmp.Or(s.UpAt, now)
		return 0
	}
	s.DownAt = cmp.Or(s.DownAt, now)
	s.UpAt = 0
	s.HasStalled = s.HasStalled || o.stalled
	if ownOutage { // no other node would send it
		return s.DownAt + settleTime
	}
	return s.DownAt + settleTime + o.turn()
}

// acceptAlarm records the present outage as reported if a receipt shows that another node has sent its alarm. This
// cannot wait for this node's turn, because the outage may end before it. This node would then take a later outage
// for a new problem, and end the throttling.
func (s *state) acceptAlarm(to string, now time.Duration, exchange func(next []byte) []byte) {
	if s.outagePhase() != outageLasts || s.messagePhase() != pendingNew {
		return
	}
	if receipt := exchange(nil); !bytes.Equal(receipt, s.Receipt) && s.coveredBy(receipt, to) {
		s.Count = int(receipt[countOffset]) - 1
		s.setReported(receipt, now)
	}
}
