// SPDX-License-Identifier: Apache-2.0

package libo2dlm

import (
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
)

// This file gives the writer of a Mutex a flag (flag.go), at no cost to the fast path. Readers get none, because
// it would hide a waiter from a Mutex whose readers overlap without end.
//
// While a Mutex has the cluster's lock Exclusive, it is in one of three states:
//
//	flagged  Its writer may have the gate or the flag. Mutex.flagged is set, so Unlock takes the slow path.
//	watched  Writers take the fast path, and leave a trace only in Mutex.state. watchHolds reads that in each tick.
//	parked   It was idle. watchHolds ignores it, and the bit writable is clear, so Lock takes the slow path.
//
// A grant leads to flagged, because the first writer has the gate like any exclusive holder. unflag leads on to
// watched. review leads from there to flagged or parked, and unpark back to watched. In a domain without flags, a
// Mutex is in none of these states.

// parkTicks is the number of ticks without a use after which a Mutex is parked. So a Mutex that is used twice a
// second stays on the fast path, and a program whose mutexes are all idle does not wake up.
const parkTicks = int(600 * time.Millisecond / flagTick)

// mutexWatch is what watchHolds knows of a Mutex. Domain.mu guards it.
type mutexWatch struct {
	uses       uint32 // the use count at the last tick
	quietTicks int    // for how many ticks it has not changed
}

// hasWritableMutex reports whether a Mutex has the lock Exclusive. The caller holds Domain.mu.
func (r *resource) hasWritableMutex() bool { return r.mutex != nil && r.level == Exclusive }

// needsReview counts a tick. It reports whether m is idle, or has the same writer as in the last tick. The caller
// holds Domain.mu.
func (m *Mutex) needsReview() bool {
	s := m.state.Load()
	if uses := uint32(s >> usesShift); uses != m.watch.uses {
		m.watch = mutexWatch{uses: uses}
		return false
	}
	m.watch.quietTicks++
	return s&writing != 0 || m.watch.quietTicks >= parkTicks
}

// review follows needsReview, after watchHolds has stopped watching m. It flags or parks m, unless m was used meanwhile.
func (m *Mutex) review() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.level != Exclusive || m.flagged {
		return
	}
	m.disableFastPath()
	defer m.enableFastPath()
	m.domain.mu.Lock()
	defer m.domain.mu.Unlock()
	r := m.hold.resource
	switch {
	case m.uses() != m.watch.uses:
		r.watch()
	case m.state.Load()&writing != 0:
		m.flagged = true
		r.beginFlag(lockfd.None)
		r.flag.ticksLeft = 0 // the writer has lasted for a tick, so its flag is due now
	default:
		m.state.And(^writable)
	}
}

// unpark lets writers take the fast path again. The caller holds mu.
func (m *Mutex) unpark() {
	m.state.Or(writable)
	m.domain.mu.Lock()
	defer m.domain.mu.Unlock()
	m.hold.resource.watch()
}

// endWrite is called when a writer unlocks m. The caller holds mu, has disabled the fast path, and calls advance next.
func (m *Mutex) endWrite() {
	if !m.flagged || m.releasing { // the release ends the flag too
		return
	}
	// A waiter that polls the flag sends no request. If m kept the lock, the next writer could raise the flag again
	// before that waiter's next test, and so on for ever.
	if time.Since(m.grantedAt) >= m.holdOff && m.hidesWaiters() {
		m.releasing = true
		return
	}
	m.unflag()
}

func (m *Mutex) hidesWaiters() bool {
	m.domain.mu.Lock()
	defer m.domain.mu.Unlock()
	return m.hold.resource.hidesWaiters()
}

// unflag gives up the gate and the flag, so that other nodes can ask for the cached lock. The caller holds mu.
func (m *Mutex) unflag() {
	m.flagged = false
	m.domain.mu.Lock()
	defer m.domain.mu.Unlock()
	r := m.hold.resource
	r.dropFlag()
	r.watch()
}
