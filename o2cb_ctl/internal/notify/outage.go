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

// downPrefix begins the key of each problem that makes the verdict "down". For a group, its name follows.
const downPrefix = string(verdict.Down) + ": "

// outageTimer times the alarm for an outage that no message has reported. That alarm cannot wait for a stable cluster,
// because clinit keeps restarting a broken service.
type outageTimer struct {
	DownAt, UpAt time.Duration // when it began, and when it ended
	HasStalled   bool          // the cluster has stalled since DownAt
	HaveRun      []string      // the groups that have run since their last planned stop
}

// alarmDue records an observation, and returns when the alarm is due. It returns 0 if there is no new outage.
func (s *state) alarmDue(o observation, now time.Duration) time.Duration {
	// A first start can have the verdict "down" too, for example while clinit add starts the daemons.
	s.HaveRun = slices.Compact(slices.Sorted(slices.Values(slices.Concat(s.HaveRun, o.running))))
	s.HaveRun = slices.DeleteFunc(s.HaveRun, func(group string) bool { return o.leaving || slices.Contains(o.stopped, group) })
	reported := s.Reported.keys()
	isNewOutage := func(key string) bool {
		group, isDown := strings.CutPrefix(key, downPrefix)
		return isDown && !slices.Contains(reported, key) && slices.Contains(s.HaveRun, group)
	}
	if s.UpAt != 0 && now-s.UpAt > settleTime { // a service that keeps crashing also runs for moments
		s.DownAt, s.HasStalled = 0, false
	}
	isOwn := slices.ContainsFunc(o.Own, isNewOutage)
	mayAlarm := !o.stalled || o.rank == 0 // without receipts, every node would send
	if !isOwn && !(mayAlarm && slices.ContainsFunc(o.Shared, isNewOutage)) {
		s.UpAt = cmp.Or(s.UpAt, now)
		return 0
	}
	s.DownAt, s.UpAt = cmp.Or(s.DownAt, now), 0
	s.HasStalled = s.HasStalled || o.stalled
	if isOwn { // no other node would send it
		return s.DownAt + settleTime
	}
	return s.DownAt + settleTime + o.turn()
}

// acceptAlarm notes that another node has sent the first alarm. The outage may end before this node's turn. It would
// then take a later outage for a new problem, and end the throttling.
func (s *state) acceptAlarm(to string, now time.Duration, exchange func(next []byte) []byte) {
	if s.DownAt == 0 || s.UpAt != 0 || s.HasStalled || !s.HasNewProblem {
		return
	}
	if receipt := exchange(nil); !bytes.Equal(receipt, s.Receipt) && s.coveredBy(receipt, to) {
		s.Count = int(receipt[countOffset]) - 1
		s.markReported(receipt, now)
	}
}
