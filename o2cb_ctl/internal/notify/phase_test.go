// SPDX-License-Identifier: Apache-2.0

package notify

import (
	"errors"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/verdict"
)

// walk leads the state of one node through rounds. All times are seconds.
type walk struct {
	*state
	t       *testing.T
	now     time.Duration
	receipt []byte
}

const notDue = 0

func healthy() observation {
	return observation{condition: condition{Word: verdict.Healthy}, running: []string{"web"}, deadTime: deadTime}
}

// degraded is a cluster that does not settle, so the due time shows since when its change is pending.
func degraded() observation {
	o := healthy()
	o.condition = condition{Word: verdict.Degraded, Shared: []string{"degraded: web"}}
	o.busy = true
	return o
}

func down() observation {
	return observation{condition: condition{Word: verdict.Down, Shared: []string{"down: web"}}, busy: true, deadTime: deadTime}
}

func downAndStalled() observation {
	o := down()
	o.stalled = true
	return o
}

func newWalk(t *testing.T) *walk {
	w := &walk{state: restore(nil, time.Second), t: t}
	w.see(1, healthy(), notDue)
	return w
}

// see makes an observation, and checks when a message is due.
func (w *walk) see(now int, o observation, wantDue int) {
	w.t.Helper()
	w.now = time.Duration(now) * time.Second
	due, pending := w.observe(o, w.now)
	if due != time.Duration(wantDue)*time.Second || pending != (wantDue != notDue) {
		w.t.Errorf("at %d s: due at %v, pending %t; want %d s", now, due, pending, wantDue)
	}
}

// is checks the three phases.
func (w *walk) is(message messagePhase, outage outagePhase, delivery deliveryPhase) {
	w.t.Helper()
	if w.messagePhase() != message || w.outagePhase() != outage || w.deliveryPhase() != delivery {
		w.t.Errorf("at %v: the phases are %d, %d and %d; want %d, %d and %d",
			w.now, w.messagePhase(), w.outagePhase(), w.deliveryPhase(), message, outage, delivery)
	}
}

func (w *walk) exchange(next []byte) []byte {
	if next != nil {
		w.receipt = next
	}
	return w.receipt
}

// send reports the pending changes, with a delivery that ends with result.
func (w *walk) send(result error) {
	w.t.Helper()
	sent, err := w.report("ops", w.now, w.exchange, func() error { return result })
	w.recordResult(message{}, sent, err)
	if sent != (result == nil) || !errors.Is(err, result) {
		w.t.Errorf("sent is %t, with the error %v", sent, err)
	}
}

// TestChangeThatLapses: a change that returns within 30 s keeps its place in time, and a later one begins anew.
func TestChangeThatLapses(t *testing.T) {
	w := newWalk(t)
	w.see(100, degraded(), 110)
	w.see(400, degraded(), 340)
	w.is(pendingNew, noOutage, deliveryWorks)
	w.see(404, healthy(), notDue)
	w.is(lapsed, noOutage, deliveryWorks)
	w.see(434, degraded(), 340)
	w.see(438, healthy(), notDue)
	w.see(469, healthy(), notDue)
	w.is(quiet, noOutage, deliveryWorks)
	w.see(500, degraded(), 510)
	w.is(pendingKnown, noOutage, deliveryWorks)
}

// TestOnlyKnownProblemsAreThrottled: the fourth message about one problem waits, and one about a new problem does not.
func TestOnlyKnownProblemsAreThrottled(t *testing.T) {
	w := newWalk(t)
	w.see(100, degraded(), 110)
	w.send(nil)
	w.see(200, healthy(), 210)
	w.send(nil)
	w.see(300, degraded(), 310)
	w.send(nil)
	w.see(400, healthy(), 600)
	w.see(404, down(), 414)
	w.is(pendingNew, outageLasts, deliveryWorks)
	w.send(nil)
	w.see(500, healthy(), 510)
}

func TestFailedDeliveryStaysPending(t *testing.T) {
	w := newWalk(t)
	w.see(100, degraded(), 110)
	w.send(errors.New("no route"))
	w.see(101, degraded(), 115)
	w.is(pendingNew, noOutage, deliveryRetrying)
	w.send(errors.New("no route"))
	w.see(102, degraded(), 131)
	w.send(nil)
	w.see(103, degraded(), notDue)
	w.is(quiet, noOutage, deliveryWorks)
}

func TestFailedDeliveryOutlivesItsMessage(t *testing.T) {
	w := newWalk(t)
	w.see(100, degraded(), 110)
	w.send(errors.New("no route"))
	w.see(104, healthy(), notDue)
	w.is(lapsed, noOutage, deliveryUnproven)
}

// TestOutageThatReturns: an outage that returns within settleTime is the same one.
func TestOutageThatReturns(t *testing.T) {
	w := newWalk(t)
	w.see(100, down(), 110)
	w.see(104, healthy(), notDue)
	w.see(114, down(), 110)
	w.see(118, healthy(), notDue)
	w.is(lapsed, outageEnding, deliveryWorks)
	w.see(129, down(), 139)
}

// TestStallIsRemembered: after a stall, the alarm of the same outage leaves no receipt. That of the next outage does.
func TestStallIsRemembered(t *testing.T) {
	w := newWalk(t)
	w.see(100, downAndStalled(), 110)
	w.see(104, healthy(), notDue)
	w.see(110, down(), 110)
	w.is(pendingNew, outageStalled, deliveryWorks)
	w.send(nil)
	if w.receipt != nil {
		t.Error("the alarm during a stall has left a receipt")
	}
	w.see(114, healthy(), 124)
	w.send(nil)
	w.receipt = nil
	w.see(130, down(), 140)
	w.send(nil)
	if w.receipt == nil {
		t.Error("the next alarm has left no receipt")
	}
}

// TestAlarmOfAnotherNode: a receipt is accepted early only for a new outage that lasts, and has had no stall.
func TestAlarmOfAnotherNode(t *testing.T) {
	for name, c := range map[string]struct {
		prepare  func(*walk)
		accepted bool
	}{
		"the outage lasts": {func(w *walk) { w.see(100, down(), 110) }, true},
		"no outage":        {func(w *walk) { w.see(100, degraded(), 110) }, false},
		"after a stall": {func(w *walk) {
			w.see(100, downAndStalled(), 110)
			w.see(104, down(), 110)
		}, false},
		"the outage has ended": {func(w *walk) {
			w.see(100, down(), 110)
			w.see(104, degraded(), 114)
		}, false},
		"the outage is known": {func(w *walk) {
			w.see(20, down(), 30)
			w.send(nil)
			w.see(40, healthy(), 50)
			w.send(nil)
			w.see(100, down(), 110)
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWalk(t)
			c.prepare(w)
			w.receipt = w.newReceipt("ops")
			w.acceptAlarm("ops", w.now, w.exchange)
			if accepted := !w.hasPending(); accepted != c.accepted {
				t.Errorf("accepted is %t", accepted)
			}
		})
	}
}
