// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm"
	"github.com/o2cb-go/o2cb/tests/locks/chaos/history"
)

// user is a goroutine that uses locks.
type user struct {
	domain  *libo2dlm.Domain
	mutexes []*libo2dlm.Mutex
	files   *files
	block   []byte
	record  *recording
}

func newUser(d *libo2dlm.Domain, mutexes []*libo2dlm.Mutex, f *files, r *recording) *user {
	return &user{domain: d, mutexes: mutexes, files: f, block: alignedBlock(), record: r}
}

// run uses locks until ctx ends. The first use that goes wrong is the last.
func (u *user) run(ctx context.Context) {
	for ; ctx.Err() == nil; pace() {
		if err := u.once(ctx); err != nil && !errors.Is(err, context.Canceled) {
			u.record.complain(err)
			return
		}
	}
}

// visit joins and closes domains until ctx ends, while the other goroutines hold locks.
func (u *user) visit(ctx context.Context, domain string) {
	for ; ctx.Err() == nil; pace() {
		if err := u.visitOnce(ctx, domain); err != nil && !errors.Is(err, context.Canceled) {
			u.record.complain(err)
			return
		}
		time.Sleep(rand.N(200 * time.Millisecond))
	}
}

// visitOnce holds a lock in a second domain. Meanwhile it joins the first one again, and uses a lock there.
func (u *user) visitOnce(ctx context.Context, domain string) (err error) {
	second, err := libo2dlm.Join(ctx, domain+" 2", nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, second.Close()) }()
	h, err := second.Lock(ctx, name(rand.IntN(len(u.mutexes))), libo2dlm.Exclusive)
	if err != nil {
		return err
	}
	defer u.release(h)
	if u.domain, err = libo2dlm.Join(ctx, domain, joinOptions(rand.Uint32())); err != nil {
		return err
	}
	return errors.Join(u.lock(ctx, rand.IntN(len(u.mutexes)), libo2dlm.Exclusive, history.Rejoined), u.domain.Close())
}

// pace waits for the next full second while the file /tmp/slow exists. All goroutines wake together, so they still compete.
func pace() {
	if _, err := os.Stat("/tmp/slow"); err == nil {
		time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second)))
	}
}

// once uses a resource in some way. A lock that is busy, or does not come in
// time, is left alone.
func (u *user) once(ctx context.Context) error {
	resource, level := rand.IntN(len(u.mutexes)), libo2dlm.Exclusive
	if rand.IntN(2) == 0 {
		level = libo2dlm.Shared
	}
	switch n := rand.IntN(20); {
	case n < 12:
		return u.mutex(ctx, resource, level)
	case n < 14:
		return u.lock(ctx, resource, level, history.Lock)
	case n < 15:
		return u.try(resource, level)
	case n < 16:
		return u.deadline(ctx, resource, level)
	case n < 17:
		return u.mutexDeadline(ctx, resource, level)
	case n < 18:
		return u.downgrade(ctx, resource)
	}
	return u.upgrade(ctx, resource)
}

// burst is how often a Mutex is used in turn, which is what it is for.
const burst = 200

func (u *user) mutex(ctx context.Context, resource int, level libo2dlm.Level) error {
	// A call with a deadline looks at flags.
	if rand.IntN(2) == 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Hour)
		defer cancel()
	}
	// In some bursts one use lasts: the first, or the second, which usually finds the lock cached.
	long := rand.IntN(80)
	for i := range 1 + rand.IntN(burst) {
		var pause time.Duration
		if i == long && i < 2 {
			pause = rand.N(longHold)
		}
		if err := u.mutexOnce(ctx, resource, level, pause); err != nil {
			return err
		}
	}
	return nil
}

func (u *user) mutexDeadline(ctx context.Context, resource int, level libo2dlm.Level) error {
	ctx, cancel := context.WithTimeout(ctx, randomTimeout())
	defer cancel()
	return ignoreTimeout(u.mutexOnce(ctx, resource, level, 0))
}

func (u *user) mutexOnce(ctx context.Context, resource int, level libo2dlm.Level, pause time.Duration) error {
	m := u.mutexes[resource]
	lock, unlock := m.Lock, m.Unlock
	if level == libo2dlm.Shared {
		lock, unlock = m.RLock, m.RUnlock
	}
	if err := lock(ctx); err != nil {
		return err
	}
	defer unlock()
	a := access{resource, level, history.Mutex, u.record.begin()}
	time.Sleep(pause)
	return u.exercise(a, m)
}

func (u *user) lock(ctx context.Context, resource int, level libo2dlm.Level, how history.How) error {
	h, err := u.domain.Lock(ctx, name(resource), level)
	if err != nil {
		return err
	}
	return u.hold(h, resource, level, how)
}

// longHold is enough for a hold to raise its flag, and for a waiter to poll it.
const longHold = 200 * time.Millisecond

// hold uses what is held, and releases it.
func (u *user) hold(h *libo2dlm.Hold, resource int, level libo2dlm.Level, how history.How) error {
	a := access{resource, level, how, u.record.begin()}
	if rand.IntN(40) == 0 {
		time.Sleep(rand.N(longHold))
	}
	return errors.Join(u.exercise(a, h), h.Release())
}

func (u *user) try(resource int, level libo2dlm.Level) error {
	h, err := u.domain.TryLock(name(resource), level)
	if errors.Is(err, libo2dlm.ErrBusy) {
		return nil
	}
	if err != nil {
		return err
	}
	return u.hold(h, resource, level, history.TryLock)
}

// deadline cancels a Lock that does not come soon.
func (u *user) deadline(ctx context.Context, resource int, level libo2dlm.Level) error {
	ctx, cancel := context.WithTimeout(ctx, randomTimeout())
	defer cancel()
	return ignoreTimeout(u.lock(ctx, resource, level, history.Cancelled))
}

// randomTimeout is about as long as it takes to get a lock, or now and then as a long hold.
func randomTimeout() time.Duration {
	if rand.IntN(4) == 0 {
		return rand.N(longHold)
	}
	return rand.N(5 * time.Millisecond)
}

// ignoreTimeout returns nil for a lock that was not granted in time.
func ignoreTimeout(err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return nil
	}
	return err
}

// downgrade goes from exclusive to shared, and must find what it wrote.
func (u *user) downgrade(ctx context.Context, resource int) error {
	h, err := u.domain.Lock(ctx, name(resource), libo2dlm.Exclusive)
	if err != nil {
		return err
	}
	defer u.release(h)
	if err := u.exercise(access{resource, libo2dlm.Exclusive, history.Lock, u.record.begin()}, h); err != nil {
		return err
	}
	before, err := value(h)
	if err != nil {
		return err
	}
	if err := h.Downgrade(); err != nil {
		return err
	}
	return u.unchanged(h, before, access{resource, libo2dlm.Shared, history.Downgraded, u.record.begin()})
}

// upgrade goes from shared to exclusive if it can, and must find what it read.
func (u *user) upgrade(ctx context.Context, resource int) error {
	h, err := u.domain.Lock(ctx, name(resource), libo2dlm.Shared)
	if err != nil {
		return err
	}
	defer u.release(h)
	if err := u.exercise(access{resource, libo2dlm.Shared, history.Lock, u.record.begin()}, h); err != nil {
		return err
	}
	before, err := value(h)
	if err != nil {
		return err
	}
	use := access{resource, libo2dlm.Exclusive, history.Upgraded, 0}
	if err := h.TryUpgrade(); errors.Is(err, libo2dlm.ErrBusy) {
		use.level, use.how = libo2dlm.Shared, history.Lock
	} else if err != nil {
		return err
	}
	use.since = u.record.begin()
	return u.unchanged(h, before, use)
}

// unchanged looks at a hold whose level has changed, in which nobody else can have
// written.
func (u *user) unchanged(h *libo2dlm.Hold, before uint64, use access) error {
	if after, err := value(h); err != nil || after != before {
		return fmt.Errorf("%s, %v: the value was %#x before and is %#x after (error %w)", name(use.resource), use.how, before, after, err)
	}
	return u.exercise(use, h)
}

func (u *user) release(h *libo2dlm.Hold) {
	if err := h.Release(); err != nil {
		u.record.complain(err)
	}
}
