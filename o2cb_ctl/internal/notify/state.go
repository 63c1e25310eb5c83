// SPDX-License-Identifier: Apache-2.0

package notify

import "time"

// state is what a node remembers between rounds. All of it but preliminary passes between Watch and the child process
// of a round as JSON. Times are readings of the monotonic clock, and 0 means never. A change is pending until a message
// reports it.
//
// The state has three parts, each with its own phases. The phases are derived from the fields, and are not stored:
//
//   - [messagePhase] says whether a message is pending, and whether it is throttled.
//   - [outagePhase] says whether an outage needs an alarm, which makes that message due earlier.
//   - [deliveryPhase] says whether this node's messages arrive.
//
// Only a pending change leads to a message: an outage makes it due earlier, and a failed delivery makes it due later.
// Once the change is reported, its outage needs no alarm, and a node whose delivery has failed sends a test message.
type state struct {
	Reported       condition         `json:"Told"` // as of the last message; only this, Events and backlog survive a restart
	Events         map[string]string // the texts of the pending events, by subject
	Receipt        []byte            // the last receipt that this node has read or written
	CheckedReceipt []byte            `json:"Skimmed"` // the last receipt that dropReportedEvents has examined

	Last         condition         // as of the last round
	Values       map[string]string // the last known value of each fact
	ShuttingDown bool              // as of the last round

	GraceEnd     time.Duration // when startGrace ends
	ChangedAt    time.Duration `json:"Changed"`  // the last change
	UnsettledAt  time.Duration `json:"Restless"` // the last change, or the last time that the cluster was busy
	PendingSince time.Duration `json:"Since"`    // when the pending changes began

	Known         []string      // the keys of all pending or reported problems and events since throttling was last reset
	HasNewProblem bool          `json:"Novel"` // a pending problem or event was not in Known
	Count         int           // the messages since the last one with a new problem
	SentAt        time.Duration // when the cluster sent its last message

	// The backoff after failed deliveries. It survives a lapse, and ends when any node has reported the changes.
	// In contrast, backlog.Failed stays set until this node has delivered a message itself.
	Failures int           // consecutive failed deliveries
	RetryAt  time.Duration // the earliest retry

	// preliminary is true if the outage is in outageStalled, and the settled message is not due yet. Locks may hang, so
	// an alarm at that time uses no receipt. Its events stay pending, as they do on the other nodes. observe sets the
	// field anew in each round.
	preliminary bool

	outageTimer
	backlog
}

func newState(reported condition, now time.Duration) *state {
	return &state{Reported: reported, UnsettledAt: now, GraceEnd: now + startGrace}
}

// messagePhase says whether this node has something to report.
//
//	quiet, lapsed -> pendingNew    observe finds a problem or an event that is not in Known
//	quiet         -> pendingKnown  observe finds any other change, such as the end of a problem
//	pendingKnown  -> pendingNew    observe finds a problem or an event that is not in Known; the wait begins anew
//	pending       -> quiet         this node has sent the message, or a receipt covers it (report, acceptAlarm)
//	pending       -> lapsed        nothing is left to report, although no regular message has covered it:
//	                               the condition is again the reported one, a receipt has made the events obsolete
//	                               (dropReportedEvents, dropReportedCrash), or a preliminary alarm has said everything
//	lapsed        -> pending       observe finds any other change; the earlier phase and its wait continue
//	lapsed        -> quiet         nothing has changed for lapseTime
//
// "pending" stands for both pendingNew and pendingKnown. Neither ends by a failed delivery, or by a preliminary alarm
// that has events. No phase is final.
//
// observe also finds the events that keepEndedProblems, addCrash or the saved record have added. Known is empty after
// a start, and after throttleResetTime without a change, so that every pending problem or event is then new.
type messagePhase int

const (
	quiet        messagePhase = iota // the last message describes the cluster
	pendingNew                       // a message about something new is due once the cluster has settled
	pendingKnown                     // a message is due, but it repeats what is known, so it can be throttled
	lapsed                           // like quiet, but a change has just been pending, and may return
)

func (s *state) messagePhase() messagePhase {
	switch {
	case s.hasPending() && s.HasNewProblem:
		return pendingNew
	case s.hasPending():
		return pendingKnown
	case s.PendingSince != 0:
		return lapsed
	}
	return quiet
}

// hasPending reports whether the phase is pendingNew or pendingKnown.
func (s *state) hasPending() bool { return len(s.Events) > 0 || !s.Last.equal(s.Reported) }

func (s *state) addEvent(subject, text string) {
	if s.Events == nil {
		s.Events = map[string]string{}
	}
	s.Events[subject] = text
}

// setReported records that a message has reported all pending changes. The phase is then quiet.
func (s *state) setReported(receipt []byte, now time.Duration) {
	if receipt != nil {
		s.Receipt = receipt
	}
	s.Reported = s.Last
	s.Events = nil
	s.Count++
	s.SentAt = now
	s.endWait()
	s.endRetries()
}

// endWait leads from lapsed to quiet. The next change then waits from its own beginning.
func (s *state) endWait() {
	s.PendingSince = 0
	s.HasNewProblem = false
}

// endRetries lifts the delay that failed deliveries have caused.
func (s *state) endRetries() {
	s.Failures = 0
	s.RetryAt = 0
}
