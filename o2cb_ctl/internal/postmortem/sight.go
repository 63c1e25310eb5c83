// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"cmp"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/logtext"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
)

// sight is what the other nodes saw of an end.
type sight struct {
	back     bool          // it has booted since, and had not left
	rejoined bool          // it has connected since
	beat     time.Time     // the last heartbeat on the disk
	pause    time.Duration // before that one, if it was long
	heard    time.Time     // when the node was certainly alive, because its connection was
	gone     time.Time     // when the connection to it ended
	dead     time.Time     // when they gave it up, because it had written no heartbeat
	silent   time.Time     // when it had not answered on the network for half a minute
	to       []string      // the nodes that it did not answer
	hung     bool          // the node told them that its disk did not answer
	outvoted time.Time     // when they decided to stay while the node was alive
	left     bool          // in order
	fenced   *fence.Event

	idle time.Duration // after which a node gives up a silent connection
	late time.Duration // for how long a node that lives can be without a heartbeat by chance
}

// use takes the timeouts of the node whose log follows.
func (s *sight) use(view View) {
	s.idle, s.late = defaultIdle, defaultDead/3
	if view.IdleMS > 0 && view.DeadMS > 0 {
		s.idle, s.late = time.Duration(view.IdleMS)*time.Millisecond, max(5*time.Second, time.Duration(view.DeadMS)*time.Millisecond/3)
	}
}

// add notes a line about a node, and reports whether it is one.
func (s *sight) add(l line, node, number string) bool {
	e, _ := eventOf(l)
	switch {
	case e.kind == fencedOther && (e.node == node || e.node == number):
		s.fenced = cmp.Or(s.fenced, e.fence)
	case l.program == "o2hbmonitor":
		return s.addMonitored(l, node, number)
	case l.program == fenceService:
		return l.isAboutFence(node, number) // evidence only: a node without power is fenced too
	case l.program != "":
		return false
	case e.kind == connected && e.node == node:
		s.left = false
		return false // no evidence of an end
	case e.kind == idle && e.node == node:
		s.left = false // it has come back since
		if s.silent.IsZero() {
			s.silent, s.heard = l.at.clock, l.at.clock.Add(-e.after)
		}
	case e.kind == parted && e.node == node:
		if s.gone = l.at.clock; s.silent.IsZero() {
			s.heard = s.gone.Add(-s.idle)
		}
	case e.kind == kept && s.dead.IsZero() && (!s.silent.IsZero() || !s.gone.IsZero()):
		s.outvoted = l.at.clock
	case strings.HasPrefix(l.text, "o2cb: o2dlm has evicted node "+number+" "):
		s.dead = l.at.clock
	case strings.HasPrefix(l.text, "o2hb: all nodes hb write hung"):
		s.hung = false // the kernel spares them
	case strings.HasPrefix(l.text, "o2hb: receive negotiate timeout message from node "+number+" "):
		s.hung = true
	case e.kind == closed && e.node == node:
		s.left = !s.back // after its boot, its first connection can end like this too
	default:
		return false
	}
	return true
}

// addMonitored notes a line of o2hbmonitor, and reports whether it is about the node. That program calls a node by
// its name or by its number.
func (s *sight) addMonitored(l line, node, number string) bool {
	switch {
	case logtext.NodeLeft.About(l.text, node, number):
		s.left = true
	case logtext.NodeSilent.About(l.text, node, number):
		s.left = false // it has come back since
	case logtext.NodeReset.About(l.text, node, number):
		s.left, s.back = false, true
	case logtext.NodeResumed.About(l.text, node, number):
		if !s.beat.IsZero() {
			s.pause = l.at.clock.Sub(s.beat)
		}
		s.beat = l.at.clock
	case !logtext.NodeFenced.About(l.text, node, number):
		return false
	}
	if at, err := time.Parse(time.DateTime, l.text[max(0, len(l.text)-len(time.DateTime)):]); err == nil {
		// The time zone is that of the other node. The line follows soon.
		const zone = 15 * time.Minute // zones differ by a multiple of this
		s.beat = l.at.clock.Add(-((l.at.clock.Sub(at)%zone + zone) % zone).Truncate(time.Second))
	}
	return true
}
