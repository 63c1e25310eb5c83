// SPDX-License-Identifier: Apache-2.0

package libo2dlm

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
)

// Semaphore admits a limited number of holders in the cluster. Each permit is a [Lease] that passes on
// when its process ends.
type Semaphore struct {
	domain  *Domain
	name    string
	permits []*Lease

	// turnstile is owned by the waiter that gets the next permit. Without it, a process that
	// releases a permit and acquires again would always be ahead of a waiter that polls.
	turnstile *Lease
}

// Permit is a permit of a Semaphore that this process holds. It is released when the process ends.
type Permit struct {
	lease    *Lease
	released atomic.Bool
}

const (
	// semaphorePoll is how often a waiter requests the turnstile or, once it owns that, the permits.
	semaphorePoll = 100 * time.Millisecond

	// firstRetry is the first pause of a waiter without the turnstile. It is short, because the turnstile's
	// owner keeps it only for a moment while permits are free.
	firstRetry = time.Millisecond

	// bypassAfter is how often a waiter without the turnstile requests the permits anyway. The
	// turnstile's owner may be stopped, or killed together with its agent.
	bypassAfter = 2 * time.Second
)

// Semaphore returns the semaphore with the given name and n permits. All its users must pass the
// same n. Its resources are the name with "/turnstile" appended, and with a dot and a number appended.
// They must have no other use.
func (d *Domain) Semaphore(name string, n int) *Semaphore {
	name = dlmfs.LockName(name)
	lease := func(name string) *Lease {
		l := d.Lease(Name(name), &LeaseOptions{PassOn: true, Poll: semaphorePoll})
		l.anonymous = true
		return l
	}
	s := &Semaphore{domain: d, name: name, turnstile: lease(name + "/turnstile")}
	for i := range n {
		s.permits = append(s.permits, lease(fmt.Sprintf("%s.%d", name, i)))
	}
	return s
}

// Acquire waits for a permit. Waiters poll up to ten times a second and have no strict order, but a
// process that acquires again and again does not starve them. A waiter that is stopped, or killed together
// with its agent, delays each call by two seconds, or by half of the time until the deadline of ctx.
//
// When ctx ends, Acquire returns its error at once. Otherwise it fails like [Lease.Try].
func (s *Semaphore) Acquire(ctx context.Context) (*Permit, error) {
	p, err := s.acquire(ctx)
	return p, s.failed(err)
}

// acquire polls for the turnstile, and then for a permit. A waiter that does not get the turnstile requests the
// permits anyway from time to time: see bypassAfter.
func (s *Semaphore) acquire(ctx context.Context) (p *Permit, err error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	ownsTurnstile := false
	defer func() {
		if ownsTurnstile {
			_ = s.turnstile.Resign(ctx) // it is released even if that fails
		}
	}()
	bypassInterval := bypassAfter
	if deadline, ok := ctx.Deadline(); ok {
		bypassInterval = min(bypassInterval, time.Until(deadline)/2)
	}
	bypassAt := time.Now().Add(bypassInterval)
	for pause := firstRetry; ; pause = min(2*pause, semaphorePoll) {
		if !ownsTurnstile {
			if ownsTurnstile, err = tryLease(ctx, s.turnstile); err != nil {
				return nil, err
			}
		}
		if ownsTurnstile || time.Now().After(bypassAt) {
			if p, err = s.try(ctx); p != nil || err != nil {
				return p, err
			}
			bypassAt = time.Now().Add(bypassInterval)
		}
		if ownsTurnstile { // each permit costs a message, so a large semaphore is polled less often
			pause = min(semaphorePoll*time.Duration(1+len(s.permits)/8), time.Second)
		}
		if err := sleep(ctx, pause); err != nil {
			return nil, err
		}
	}
}

// TryAcquire takes a free permit, or returns ErrBusy. It bypasses the queue of Acquire.
func (s *Semaphore) TryAcquire() (*Permit, error) {
	if err := s.check(); err != nil {
		return nil, s.failed(err)
	}
	if err := s.domain.awaitAgent(); err != nil {
		return nil, s.failed(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), tryLimit)
	defer cancel()
	p, err := s.try(ctx)
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		err = fmt.Errorf("%w: no permit was granted within %v", ErrBusy, tryLimit)
	case p == nil && err == nil:
		err = fmt.Errorf("%w: all %d permits are taken", ErrBusy, len(s.permits))
	}
	return p, s.failed(err)
}

func (s *Semaphore) check() error {
	if len(s.permits) == 0 {
		return errors.New("a semaphore needs at least one permit")
	}
	return checkResource(s.name)
}

// try requests each permit once, and returns nil and no error if all are taken. It starts at a random one, so
// that callers rarely collide.
func (s *Semaphore) try(ctx context.Context) (*Permit, error) {
	first := rand.IntN(len(s.permits))
	for i := range s.permits {
		l := s.permits[(first+i)%len(s.permits)]
		owned, err := tryLease(ctx, l)
		if owned {
			return &Permit{lease: l}, nil
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// tryLease requests a lease that the goroutines of this process share.
func tryLease(ctx context.Context, l *Lease) (bool, error) {
	owned, err := l.try(ctx, nil, true)
	if errors.Is(err, ErrInUse) { // another goroutine has it
		return false, nil
	}
	return owned, err
}

func (s *Semaphore) failed(err error) error { return s.domain.failed(opAcquire, s.name, err) }

// Release releases the permit. A second call returns ErrReleased and does nothing.
func (p *Permit) Release() error {
	if !p.released.CompareAndSwap(false, true) {
		return p.lease.domain.failed(opRelease, p.lease.name, ErrReleased)
	}
	return p.lease.Resign(context.Background())
}
