// SPDX-License-Identifier: Apache-2.0

package notify

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/internal/message/recipient"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/verdict"
)

// backlog remembers the problems whose message could not be delivered. A retry describes the present state, so
// without a backlog it would omit a problem that has ended in the meantime. That is the usual case if the mail relay
// is a service of the cluster itself.
type backlog struct {
	Unsent map[string]unsentProblem `json:",omitempty"` // by the key of the problem
	Failed bool                     `json:",omitempty"` // this node's last delivery has failed
}

// deliveryPhase says whether the messages of this node arrive.
//
//	deliveryWorks    -> deliveryRetrying  the delivery of a pending message fails (recordResult)
//	deliveryRetrying -> deliveryWorks     a retry succeeds
//	deliveryRetrying -> deliveryUnproven  nothing is pending any more, usually because another node has sent it
//	deliveryUnproven -> deliveryRetrying  a change is pending again
//	deliveryUnproven -> deliveryWorks     a test message arrives (retestDelivery)
//
// A failure is remembered across a restart. No phase is final.
type deliveryPhase int

const (
	deliveryWorks    deliveryPhase = iota // the last delivery has succeeded, or there was none
	deliveryRetrying                      // it has failed, and the pending message is not due before RetryAt
	deliveryUnproven                      // it has failed, and nothing is pending, so each round sends a test message
)

func (s *state) deliveryPhase() deliveryPhase {
	switch {
	case !s.Failed:
		return deliveryWorks
	case s.hasPending():
		return deliveryRetrying
	}
	return deliveryUnproven
}

// unsentProblem is the event that replaces a problem when it ends.
type unsentProblem struct{ Subject, Text string }

// recordResult updates the backlog with the result of [state.report] for m.
func (s *state) recordResult(m message, sent bool, err error) {
	switch {
	case err != nil:
		s.Failed = true
		for _, p := range m.Problems {
			s.addUnsent(m, p)
		}
	case sent:
		s.backlog = backlog{}
	case !s.hasPending(): // another node has sent it
		s.Unsent = nil
	}
}

// addUnsent remembers a problem of a message that was not delivered, unless it is known or was reported earlier.
func (s *state) addUnsent(m message, p verdict.Problem) {
	c, place := conditionOf(verdict.Cluster{Problems: []verdict.Problem{p}}), ""
	if p.Own {
		place = "on " + m.Sender + ": "
	}
	text := fmt.Sprintf("delayed from %s, when the cluster was %s: %s%s",
		m.Time.Format(time.DateTime+" MST"), m.Verdict, place, p.Found)
	subject := "unsent " // equal subjects on all nodes give one message
	if len(c.Own) > 0 {
		subject += place
	}
	for _, key := range c.keys() {
		if _, known := s.Unsent[key]; known || slices.Contains(s.Reported.keys(), key) {
			continue
		}
		if s.Unsent == nil {
			s.Unsent = map[string]unsentProblem{}
		}
		s.Unsent[key] = unsentProblem{subject + key, oneLine(text, 500)}
	}
}

// keepEndedProblems turns the unsent problems that the present condition lacks into pending events.
func (s *state) keepEndedProblems(present condition) {
	for key, p := range s.Unsent {
		if slices.Contains(present.keys(), key) {
			continue
		}
		if s.Events[p.Subject] == "" { // keep the first time
			s.addEvent(p.Subject, p.Text)
		}
		delete(s.Unsent, key)
	}
}

// retestDelivery sends a test message if this node's last delivery has failed, and nothing is pending any more. That
// happens when another node has sent the message. Only a delivery proves that this node can send again, and its
// verdict is degraded until then.
func (s *state) retestDelivery(ctx context.Context) {
	if s.deliveryPhase() != deliveryUnproven {
		return
	}
	if _, err := os.Stat(recipient.FailureFile); err != nil { // a test message has arrived
		s.Failed = false
		return
	}
	m := notice(ctx, "test", "%s can send messages again",
		"An earlier delivery from this node has failed. This message needs no action.")
	s.Failed = send(ctx, notifySetting(), m) != nil
}
