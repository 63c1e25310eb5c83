// SPDX-License-Identifier: Apache-2.0

package member

import (
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/internal/board"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2dlm"
)

// A daemon that is stopped keeps its leases. So each daemon changes a note regularly, its pulse, and the
// others watch that note.
//
// A missing pulse alone proves nothing: while a node is dying, the writer can block on the lock, and a reader gets
// the old note from its cache. So the reader then takes that lock exclusively, as the writer must. If that succeeds
// at once and still no pulse follows, the daemon hangs.

// The interval between two pulses, and the limits in multiples of it. A reader counts its own rounds, so a pause of
// its own machine does not count.
const (
	defaultPulseInterval = 2 * time.Second
	lockTestPulses       = 4 // missing pulses before the reader tests the lock
	hungPulses           = 6 // missing pulses before the daemon counts as hung
	stalePulses          = 5 // intervals without an answer before the view is stale
)

func pulseNote(node string) string { return libo2dlm.Name("p." + node) }

// stuckSuffix is appended to the pulse of a daemon whose main loop hangs.
const stuckSuffix = "!"

// every calls a function now and after each pause, until the session ends.
func (s *session) every(pause time.Duration, do func()) {
	do()
	for patience.Sleep(s.ctx, pause) == nil {
		do()
	}
}

// sendPulse writes the pulse of this node.
func (m *Member) sendPulse(s *session) {
	text := strconv.FormatInt(time.Now().UnixNano(), 36)
	if m.Alive != nil && !m.Alive() {
		text += stuckSuffix
	}
	_ = board.Write(s.ctx, s.domain, pulseNote(m.Node), text) // the poller reports a failing domain
}

// pulse is what a reader knows of the pulses of one daemon.
type pulse struct {
	token   libo2dlm.Token // of the daemon's presence
	note    string         // the last pulse that was read
	missing int            // the consecutive prompt readings without a new pulse
	hung    bool           // the daemon is stopped, or its main loop hangs
}

// next returns the state after one more reading. prompt means that the lock was granted without delay.
func (p pulse) next(note string, prompt bool) pulse {
	switch {
	case note != p.note:
		p.note = note
		p.missing = 0
		p.hung = strings.HasSuffix(note, stuckSuffix)
	case !prompt:
		// The lock was slow, so the writer may be blocked on it too. That is no evidence of a hang.
		p.missing = 0
	default:
		p.missing++
		p.hung = p.hung || p.missing >= hungPulses
	}
	return p
}

// readPulses reads the pulse of each peer once, and publishes which of them hang.
// prev is its result of the previous round.
func (m *Member) readPulses(s *session, prev map[string]pulse) map[string]pulse {
	now := make(map[string]pulse)
	var hung, silent []string
	for node, peer := range *s.livePeers.Load() {
		if !peer.pulses {
			continue
		}
		// The first reading is exclusive too. An exclusive request uses a second lock, the gate, and the first use of
		// a lock can block while a node is dying (holder.go).
		p, known := prev[node]
		began := time.Now()
		s.suspects.beginRead(node, began.Add(m.pulseInterval/4))
		note, err := s.readPulse(peer.name, !known || p.missing+1 == lockTestPulses)
		s.pulseProgress.touch()
		switch {
		case err != nil:
			continue
		case p.token != peer.token: // the note may be from the previous daemon
			p = pulse{token: peer.token, note: note}
		default:
			p = p.next(note, time.Since(began) < m.pulseInterval)
		}
		switch {
		case p.hung && !prev[node].hung:
			m.Log.Warn(errHung(node))
		case !p.hung && prev[node].hung:
			m.Log.Infof("clinit on node %s works again", node)
		}
		now[node] = p
		if p.hung {
			hung = append(hung, node)
		} else if p.missing > 0 || time.Since(began) >= m.pulseInterval {
			silent = append(silent, node)
		}
	}
	s.suspects.set(silent)
	s.pulseProgress.touch()
	slices.Sort(hung)
	m.update(func(v *View) { v.setHung(hung) })
	return now
}

// readPulse returns the pulse of a node. With exclusive it takes the note's lock as a writer does, but writes nothing.
func (s *session) readPulse(node string, exclusive bool) (note string, err error) {
	if !exclusive {
		return board.Read(s.ctx, s.domain, pulseNote(node))
	}
	_, err = board.WriteIf(s.ctx, s.domain, pulseNote(node), "", func(current string) bool {
		note = current
		return false
	})
	return note, err
}

// progress is when a goroutine that reads the cluster last got an answer.
type progress struct{ at atomic.Pointer[time.Time] }

func (p *progress) touch()             { p.at.Store(new(time.Now())) }
func (p *progress) age() time.Duration { return time.Since(*p.at.Load()) }

// startMonitors starts three goroutines: they send pulses, read pulses, and detect that the cluster does not answer.
// They are separate because a call can block for as long as a node is dying. They end with the session.
func (m *Member) startMonitors(s *session) {
	var pulses map[string]pulse
	s.workers.Go(func() { s.every(m.pulseInterval, func() { m.sendPulse(s) }) })
	s.workers.Go(func() { s.every(m.pulseInterval, func() { pulses = m.readPulses(s, pulses) }) })
	s.workers.Go(func() {
		s.every(m.pulseInterval/2, func() {
			stale := max(s.pollProgress.age()-m.PollInterval, s.pulseProgress.age()) > stalePulses*m.pulseInterval
			if stale && !m.viewWithoutGroups().Stale {
				m.Log.Warn("the cluster does not answer: a node may be dying, or a stopped program holds a lock")
			}
			m.update(func(v *View) { v.Stale = stale })
		})
	})
}
