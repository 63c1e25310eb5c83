// SPDX-License-Identifier: Apache-2.0

package process

import (
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// stop is a run that is being stopped.
type stop struct{ killing atomic.Bool }

// Signal sends a signal to the processes of a run, or only to its main process. It calls Emptied
// when no process remains. SIGKILL is repeated until then.
func (p *Place) Signal(id ID, signal unix.Signal, mainOnly bool, events Events) {
	p.mu.Lock()
	s, known := p.stopping[id]
	if !known {
		s = new(stop)
		p.stopping[id] = s
	}
	pending := p.starting[id]
	if pending != nil {
		pending.canceled = true
	}
	p.mu.Unlock()
	if signal == unix.SIGKILL {
		s.killing.Store(true)
	}
	go func() {
		if pending != nil && p.Cgroup == "" {
			<-pending.done // a session has no place that could be taken away before
		}
		p.send(id, signal, mainOnly)
		if !known {
			p.empty(id, s)
			events.Emptied(id)
		}
	}()
}

func (p *Place) send(id ID, signal unix.Signal, mainOnly bool) {
	if mainOnly {
		if main, err := readMain(p.file(id, "pid")); err == nil && main.alive() {
			_ = unix.Kill(main.pid, signal)
		}
		return
	}
	if signal == unix.SIGKILL {
		p.box(id).kill()
		return
	}
	p.box(id).signal(signal)
}

// empty returns when nothing of a run is left.
func (p *Place) empty(id ID, s *stop) {
	const longPause = 250 * time.Millisecond
	for pause := shortPause / 2; !p.box(id).remove(); pause = min(2*pause, longPause) {
		time.Sleep(pause)
		if s.killing.Load() {
			p.box(id).kill()
		}
	}
	p.mu.Lock()
	delete(p.stopping, id)
	p.mu.Unlock()
}
