// SPDX-License-Identifier: Apache-2.0

// Package threadlimit keeps the calls that can block in the kernel below the process's limit of threads.
// Each such call occupies a thread while a node is dead, and a Go program crashes if it cannot start another.
//
// A call that is refused may be part of a burst: many calls at once, which end soon. It is then worth
// retrying. If no call has ended for a second, the calls are blocked in the kernel, and the refusal is final.
//
// The count is global, because all domains of a process share the limit.
package threadlimit

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
)

const (
	// unchecked is how many calls are always admitted. Most programs stay below it, and never read a limit.
	unchecked = 8

	// maxAge is how long a measurement is used. Other processes of the cgroup start threads too.
	maxAge = 100 * time.Millisecond

	// stallTime tells blocked calls from a burst: none of them has ended for so long.
	stallTime = time.Second
)

// Process is the budget of this process.
var Process = Budget{read: readLimits}

// Budget counts calls. It is safe for concurrent use.
type Budget struct {
	read  func() (threads int, limits []limit) // readLimits, except in tests
	calls atomic.Int64                         // the calls that are counted now
	ended atomic.Bool                          // a call has ended since IsBurst looked

	mu       sync.Mutex // guards the fields below; no other mutex is locked under it
	measured time.Time  // when the limits were last read
	tightest limit      // the limit that allows the fewest calls; zero if none is known
	allowed  int        // the calls that fit below tightest
	full     bool       // the call that caused the last measurement was refused
	progress time.Time  // when IsBurst last saw that a call had ended
}

// Acquire counts a call until Release, or fails with lockfd.ErrTooManyWaiters.
func (b *Budget) Acquire() error { return b.acquire(true) }

// AcquireOnThread is Acquire for a wait thread, which must not read files. It relies on the last measurement.
func (b *Budget) AcquireOnThread() error { return b.acquire(false) }

// Add counts a call that cannot be refused.
func (b *Budget) Add() { b.calls.Add(1) }

// Release ends a call.
func (b *Budget) Release() {
	b.calls.Add(-1)
	if !b.ended.Load() {
		b.ended.Store(true)
	}
}

// IsBurst reports whether a refused call should retry after a Pause. Calls also count while they only wait
// for a processor, and those end soon.
func (b *Budget) IsBurst() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ended.Swap(false) || b.progress.IsZero() {
		b.progress = time.Now()
	}
	return time.Since(b.progress).Abs() < stallTime
}

// Pause waits before a retry. It needs no thread.
func Pause() { time.Sleep(rand.N(20 * time.Millisecond)) }

// Await is Acquire, but waits for the end of a burst.
func (b *Budget) Await() error {
	for ; ; Pause() {
		if err := b.Acquire(); err == nil || !b.IsBurst() {
			return err
		}
	}
}

// acquire counts a call if it fits. mayRead says whether the limits may be read again.
func (b *Budget) acquire(mayRead bool) error {
	calls := int(b.calls.Add(1))
	if calls <= unchecked {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	// Measure again if the last result is old, or before the first refusal: a measurement gives out only half
	// of the free threads, so the next one may allow more. The age can be negative, because testing/synctest
	// has another clock.
	mayGrow := b.exceeds(calls) && !b.full
	if mayRead && (mayGrow || time.Since(b.measured).Abs() > maxAge) {
		b.measure(calls)
	}
	if !b.exceeds(calls) {
		return nil
	}
	b.calls.Add(-1)
	return fmt.Errorf("%w: %d, and the process is near its limit of %d threads; raise %s",
		lockfd.ErrTooManyWaiters, calls-1, b.tightest.max, b.tightest.setting)
}

// exceeds reports whether that many calls are more than the last measurement allows. The caller holds mu.
func (b *Budget) exceeds(calls int) bool { return b.tightest.max != 0 && calls > b.allowed }

// measure reads the limits. If that fails, as without a free descriptor, the last result stays.
func (b *Budget) measure(calls int) {
	threads, limits := b.read()
	for i, l := range limits {
		if allowed := l.allows(calls-1, threads); i == 0 || allowed < b.allowed {
			b.tightest, b.allowed = l, allowed
		}
	}
	b.measured, b.full = time.Now(), b.exceeds(calls)
}
