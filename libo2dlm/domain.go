// SPDX-License-Identifier: Apache-2.0

package libo2dlm

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// tryLimit bounds TryLock. The kernel answers a request that must not queue in
// a millisecond, with two exceptions: while another process of this node waits
// for the lock, and while the node that masters it is dead but not yet declared so.
const tryLimit = time.Second

// Domain is a name space of locks that this node has joined. It is safe for
// use by several goroutines at once.
//
// An open Domain keeps dlmfs mounted. Nothing else depends on it: if the
// domain's directory is removed, as the C library does when its last user
// leaves and no lock is held, the next request joins the domain again.
type Domain struct {
	name       string
	mount      string
	marks      string // directory of the marks
	singleNode bool
	gated      bool // locks may be shared
	mustQueue  bool // see refusalsHang
	maxWaiters int
	tryGrace   time.Duration
	leaked     func(Leak)

	entering sync.Mutex // held while the directory is opened; taken before mu

	mu        sync.Mutex
	closed    bool
	dir       *directory
	requests  int                  // in the kernel now, at most maxWaiters
	waiting   int                  // in the queues of all resources
	serial    uint64               // of the last waiter
	resources map[string]*resource // the held and the requested ones
	stats     Stats                // the counters

	lostMu  sync.Mutex
	lost    chan struct{} // nil when nobody has asked for it
	regions string        // see regionDevices

	agentMu sync.Mutex // taken after Lease.mu and before mu
	claims  map[*claim]struct{}
	agent   *agentProcess // of leases; nil before the first

	watch     watch
	cached    atomic.Uint64 // Stats.CacheHits and
	queued    atomic.Int64  // Stats.Waiters of mutexes
	lastToken atomic.Uint64 // the highest that was seen
	prospects prospects
	habits    habits
	lingers   lingers
	shown     shown // guarded by mu

	idle    sync.Pool // *resource
	waiters sync.Pool // *waiter

	mutexWaiters sync.Pool // *mutexWaiter
}

// Lock waits until this call holds the resource at the level, and returns the
// hold. It excludes every other holder, of a Shared hold every other Exclusive
// one: on the other nodes, in the other processes of this node that use this
// package or flock(2) on the same file, and in this process. Callers of this
// process are served first come, first served, those who want it Shared
// together. Locking a resource twice without releasing it waits for itself, but
// for Shared ones nobody wants exclusively in between.
//
// A resource's name has 1 to 31 bytes without slash or NUL and starts with
// neither "$" nor ".". Its lock is made by the first request for it, and stays
// (as a file in the domain's directory) after the last.
//
// When ctx ends first, Lock returns its error at once. A request that waits for another
// node cannot be taken back: what it is granted goes to the next caller who waits by
// then, or is released at once. An exclusive one keeps new readers out until then, see the
// package's documentation, Waiting.
//
// The other errors are ErrName, errors.ErrUnsupported for a level that is none
// (and Shared with JoinOptions.ExclusiveOnly), ErrClosed, ErrTooManyWaiters, and
// whatever the kernel answered, such as unix.EMFILE or unix.EACCES.
func (d *Domain) Lock(ctx context.Context, resource string, level Level) (*Hold, error) {
	h, err := d.lock(ctx, call{resource: resource, level: level, queueing: wait, gated: d.gated})
	if err != nil {
		return nil, d.failed(opLock, resource, err)
	}
	return d.track(h), nil
}

func (d *Domain) lock(ctx context.Context, c call) (*Hold, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	c.asks = ctx.Done() == nil
	w, h, err := d.enqueue(c)
	if w == nil {
		return h, err
	}
	if w.asks {
		w.resource.serveFor(w)
	}
	select {
	case <-w.ready:
	case <-ctx.Done():
		if d.leave(w) {
			return nil, d.notGranted(ctx)
		}
		<-w.ready // the grant was first
	}
	return d.result(w)
}

// notGranted returns why a wait has ended whose context has, and how to learn who has the lock.
func (d *Domain) notGranted(ctx context.Context) error {
	if d.singleNode {
		return fmt.Errorf("%w while another process or goroutine held the lock", ctx.Err())
	}
	return fmt.Errorf("%w while another holder had the lock; to see who, type on each node: o2cb_ctl locks", ctx.Err())
}

// TryLock takes the resource at the level if nobody holds it, and returns
// ErrBusy if somebody does, or waits for it. Names, levels and the other errors
// are those of Lock; TryLock never passes a caller of Lock who waits.
//
// A lock that is only cached, by another node or by a Mutex, is not busy. The
// kernel says that it is, to a request that must not wait, and does not ask
// for it; so a second request that waits is given JoinOptions.TryGrace, in
// which a cache releases. A lock that is free takes TryLock no longer than Lock; one
// that is held, the grace. The request stays in the kernel after that, as an
// abandoned one of Lock does, and is released as soon as it is granted.
//
// On a busy machine the grace may be too short for a cache, see TryLockContext. When a node
// has just died, so that the kernel does not answer, it is ErrBusy after about a second.
func (d *Domain) TryLock(resource string, level Level) (*Hold, error) {
	h, err := d.tryLock(call{resource: resource, level: level, queueing: dontWait, gated: d.gated})
	if err != nil {
		return nil, d.failed(opTryLock, resource, err)
	}
	return d.track(h), nil
}

// TryLockContext is TryLock, and gives those who only cache the lock until ctx ends to let
// go of it, not JoinOptions.TryGrace: on a busy machine the grace may be too short for them.
// It returns ErrBusy then, or at once if this process holds the lock or waits for it; and
// context.Canceled if ctx was cancelled. Without a deadline ctx has that of the grace.
func (d *Domain) TryLockContext(ctx context.Context, resource string, level Level) (*Hold, error) {
	if _, limited := ctx.Deadline(); !limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, max(d.tryGrace, 0)+time.Millisecond)
		defer cancel()
	}
	h, err := d.tryLockContext(ctx, call{resource: resource, level: level, queueing: dontWait, patient: true, gated: d.gated})
	if err != nil {
		return nil, d.failed(opTryLock, resource, err)
	}
	return d.track(h), nil
}

func (d *Domain) tryLockContext(ctx context.Context, c call) (*Hold, error) {
	if err := late(ctx); err != nil {
		return nil, err
	}
	w, h, err := d.enqueue(c)
	if w == nil {
		return h, err
	}
	select {
	case <-w.ready:
	case <-ctx.Done():
		if d.leave(w) {
			return nil, late(ctx)
		}
		<-w.ready // the grant was first
	}
	return d.result(w)
}

// late returns why a try with a context that has ended did not get its lock: a deadline is
// no failure, however early it has passed.
func late(ctx context.Context) error {
	err := ctx.Err()
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%w: it was not released in time (%w)", ErrBusy, err)
	}
	return err
}

func (d *Domain) tryLock(c call) (*Hold, error) {
	w, h, err := d.enqueue(c)
	if w == nil {
		return h, err
	}
	limit := tryLimit + max(d.tryGrace, 0)
	if !w.wait(limit) {
		if d.leave(w) {
			return nil, fmt.Errorf("%w: the kernel has not answered for %v; a node may have died", ErrBusy, limit)
		}
		<-w.ready // the answer was first
	}
	return d.result(w)
}

// enqueue puts the call in the resource's queue. If nobody in this process has the resource
// or is asking the kernel for it, a goroutine does so, or the caller: call.asks stays true.
// A call that is served at once gets its hold instead of a waiter.
func (d *Domain) enqueue(c call) (*waiter, *Hold, error) {
	if err := checkResource(c.resource); err != nil {
		return nil, nil, err
	}
	if err := c.level.check(c.gated); err != nil {
		return nil, nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return nil, nil, ErrClosed
	}
	r := d.resources[c.resource]
	for r != nil && r.lingering {
		if h := r.reuse(c); h != nil {
			return nil, h, nil
		}
		r.disturbed() // it changes its level, for which it has to leave
		r.beginRelease()
		d.mu.Unlock()
		r.giveUp()
		d.mu.Lock()
		if d.closed {
			return nil, nil, ErrClosed
		}
		r = d.resources[c.resource]
	}
	if r == nil {
		r = d.idle.Get().(*resource)
		r.rename(c.resource)
		d.resources[c.resource] = r
		r.serving = true
		if !c.asks {
			go r.start()
		}
		return d.push(r, c), nil, nil
	}
	c.asks = false
	if d.joinable(r, c) {
		d.stats.CacheHits++
		r.holders++
		return nil, r.newHold(), nil
	}
	if c.queueing == dontWait && r.busy() {
		return nil, nil, fmt.Errorf("%w: this process holds it or waits for it", ErrBusy)
	}
	w := d.push(r, c)
	d.stats.Waits++
	if r.held() {
		r.alarm.ring()
	}
	if c.queueing == dontWait && !c.patient && !r.leaving {
		d.expireLater(w)
	}
	return w, nil, nil
}

// push appends a waiter for the call to the queue.
func (d *Domain) push(r *resource, c call) *waiter {
	w := d.waiters.Get().(*waiter)
	d.serial++
	w.call, w.serial = c, d.serial
	if c.gated && r.gate[0] == 0 {
		r.gate.set(Gate(r.name))
	}
	r.push(w)
	return w
}

// busy reports whether the resource is held by a caller, not only by a cache, or
// wanted by one. A lock that is just being given back is not busy.
func (r *resource) busy() bool {
	return r.first != nil || r.held() && !r.leaving && (r.cache == nil || r.cache.inUse())
}

// joinable reports whether a call can share the hold that there is: nobody in
// this process waits, and nobody elsewhere either. To know the latter it listens
// from the second holder on.
func (d *Domain) joinable(r *resource, c call) bool {
	if c.level != Shared || r.level != Shared || c.cache != nil || r.cache != nil || r.first != nil || r.leaving || r.upgrading {
		return false
	}
	fd := r.grant.descriptor()
	if err := d.watch.arm(&r.alarm, fd, d.singleNode); err != nil {
		return true // sharing goes before fairness
	}
	return !r.alarm.outside(fd)
}

// expireLater ends a TryLock that waits for a cache of this process to release it.
func (d *Domain) expireLater(w *waiter) {
	q := request{waiter: w, serial: w.serial}
	time.AfterFunc(max(d.tryGrace, 0), func() {
		d.expire(q, fmt.Errorf("%w: a Mutex of this process has it, or an earlier request is still in the kernel", ErrBusy))
	})
}

// leave takes a waiter whose caller has lost interest out of its queue. It
// returns false when the waiter has been served already.
func (d *Domain) leave(w *waiter) bool {
	d.mu.Lock()
	queued := w.resource != nil
	if queued {
		r := w.resource
		r.remove(w)
		r.relent()
	}
	d.mu.Unlock()
	if queued {
		d.waiters.Put(w)
	}
	return queued
}

// result returns what a waiter was served, and the waiter to the pool.
func (d *Domain) result(w *waiter) (*Hold, error) {
	h, err := w.hold, w.err
	w.hold, w.err = nil, nil
	d.waiters.Put(w)
	return h, err
}

// tell has f called when somebody else wants the lock, which a cache holds. Where
// it would not be heard of somebody outside, f is called right away: then the cache
// must not keep the lock.
func (d *Domain) tell(r *resource, f func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	r.alarm.call(f)
	if !r.serving {
		d.settled(r)
	}
}

// settled arms the alarm of a resource whose request is over, if somebody
// listens: before, the request's own opens would ring it. The caller holds mu.
func (d *Domain) settled(r *resource) {
	if r.leaving || !r.alarm.listens() {
		return
	}
	if err := d.arm(r); err != nil && r.cache != nil {
		r.alarm.ring()
	}
}

// arm makes the alarm hear other processes and nodes.
func (d *Domain) arm(r *resource) error {
	return d.watch.arm(&r.alarm, r.grant.descriptor(), d.singleNode)
}

// quiet makes it hear this process only.
func (d *Domain) quiet(r *resource) { d.watch.disarm(&r.alarm) }
