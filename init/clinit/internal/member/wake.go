// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/split"
)

// A move has four steps that would each wait for a poll: the request, the free lease, and writing and reading the new
// status. So these events cause an early poll, on other nodes by a message. The message carries no information.
// If it is lost, the next regular poll does the work, and a forged one only costs a poll.

const wakeMessage = "clinit-wake"

// maxEarlyPolls limits the early polls between two regular ones.
const maxEarlyPolls = 4

// wake requests an early poll on this node.
func (s *session) wake() {
	select {
	case s.woken <- struct{}{}:
	default: // one is pending
	}
}

// wakePeers requests an early poll on the other nodes. Call it after the notification.
func (m *Member) wakePeers(s *session) {
	if m.Network == nil {
		return
	}
	for node := range *s.livePeers.Load() {
		m.Network.Send(node, []byte(wakeMessage))
	}
}

// wakingNetwork handles the messages of wakePeers, and passes on all others.
type wakingNetwork struct {
	split.Network
	session *session
}

func (n wakingNetwork) Receive(ctx context.Context, got func([]byte)) error {
	return n.Network.Receive(ctx, func(message []byte) {
		if string(message) == wakeMessage {
			n.session.wake()
		} else {
			got(message)
		}
	})
}

// done reports whether the group has reached its level, which a client on another node may be waiting for.
func (p GroupPlan) done() bool {
	return p.Steady && strings.HasSuffix(p.Status, " "+string(group.Done))
}

// completes reports whether a group is done that was not in an earlier plan.
func (p Plan) completes(earlier Plan) bool {
	for name, g := range p.Groups {
		if g.done() && !earlier.Groups[name].done() {
			return true
		}
	}
	return false
}
