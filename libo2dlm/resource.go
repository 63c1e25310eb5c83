// SPDX-License-Identifier: Apache-2.0

package libo2dlm

// resource is a lock that this process holds or requests, and the calls that
// wait for it. It is in the domain's table while it is held, while its goroutine
// runs (serving), or both; afterwards it is used again for another name.
//
// What changes is guarded by Domain.mu, except for the grant and the alarm, which
// have locks of their own. The order is Mutex.mu, Domain.mu, grant.mu, alarm.mu.
type resource struct {
	domain *Domain
	name   string
	file   lockName
	gate   lockName
	start  func() // r.serve, bound once so that starting it allocates nothing
	yield  func() // r.unlinger

	serving   bool     // exactly one goroutine runs serve, or an upgrade
	upgrading bool     // it is an upgrade
	following bool     // the hold has gone down, but its shared descriptor is not here yet
	waiting   *waiting // of the request that is being made apart
	atGate    int      // the gate that a request in a plain directory has passed, or noFile
	fresh     bool     // this node did not know the lock; for the goroutine only

	lingering bool // held by nobody, see linger
	lingered  bool // it is among the domain's lingers
	used      bool // since the sweeper has looked
	kept      int  // its descriptor, once it has lingered

	// The hold: level is 0 when there is none. While it is leaving the descriptors
	// are being closed.
	dir     *directory // in which the lock is; the hold outlives Domain.Close, so it has a reference
	level   Level
	gated   bool
	leaving bool
	gone    chan struct{} // closed when it has left; nil until somebody waits for that
	holders int
	cache   *Mutex // the one holder, when it only caches the lock
	grant   grant
	alarm   alarm

	queue
}

func newResource(d *Domain) *resource {
	r := &resource{domain: d, atGate: noFile}
	r.start, r.yield = r.serve, r.unlinger
	r.grant.none()
	return r
}

// rename makes it the resource of another name.
func (r *resource) rename(name string) {
	r.name = name
	r.file.set(name)
	r.gate = lockName{}
	r.fresh = false
}

// held reports whether the lock is held, be it shared, exclusively or in a cache.
func (r *resource) held() bool { return r.level != 0 }

// isHeld is held for who has not locked the domain.
func (r *resource) isHeld() bool {
	r.domain.mu.Lock()
	defer r.domain.mu.Unlock()
	return r.held()
}

// retire takes a resource that is neither held nor requested out of the table.
func (d *Domain) retire(r *resource) {
	delete(d.resources, r.name)
	d.idle.Put(r)
}

// wanted reports whether anybody waits for the resource.
func (r *resource) wanted() bool {
	r.domain.mu.Lock()
	defer r.domain.mu.Unlock()
	return r.first != nil
}

// accept makes what was granted the hold of the first in the queue, and with a
// shared one of all who wait for that behind it.
func (r *resource) accept(got granted, q request) {
	r.domain.stats.Grants++
	r.grant.take(got, q.level, !q.gated)
	r.alarm.reset()
	r.settleIn(q.dir, q.level, q.gated)
	r.cache = r.first.cache
	if q.level == Exclusive || r.cache != nil {
		r.admit(r.pop())
	} else {
		r.admitShared()
	}
	if r.first != nil {
		r.alarm.ring()
	}
}

// settleIn notes the hold that the grant has. The caller holds Domain.mu.
func (r *resource) settleIn(dir *directory, level Level, gated bool) {
	r.dir, r.level, r.gated, r.leaving = dir, level, gated, false
	dir.refs++
}

// admit makes the waiter, which is out of the queue, a holder.
func (r *resource) admit(w *waiter) {
	r.holders++
	w.serve(r.newHold(), nil)
}

// admitShared makes holders of those at the head of the queue who want it shared.
func (r *resource) admitShared() {
	for r.first != nil && r.first.level == Shared && r.first.cache == nil {
		r.admit(r.pop())
	}
}

// leave ends one of the holds. The last one closes the descriptors, does then
// what after says, which has to drop the mark, and requests the lock again if there are
// waiters.
func (r *resource) leave(after func(mark)) error {
	d := r.domain
	d.mu.Lock()
	if r.holders--; r.holders > 0 {
		d.mu.Unlock()
		return nil
	}
	if after == nil && r.linger() {
		d.mu.Unlock()
		return nil
	}
	r.leaving = true
	r.forgetLinger()
	if r.waiting != nil {
		r.waiting.end() // what follows an exclusive hold may wait for its end
	}
	d.mu.Unlock()

	d.quiet(r)
	if after != nil && r.grant.hasToken() {
		after = nil // the next token could be lower
	}
	mark, err := r.grant.close()
	if after != nil && !r.wanted() { // a caller who waits is to find what was left there
		after(mark)
	} else {
		mark.drop()
	}
	r.left()
	return err
}

// left goes on with those who wait for a lock that this process no longer has.
func (r *resource) left() {
	d := r.domain
	d.mu.Lock()
	defer d.mu.Unlock()
	if r.alarm.wasRung() {
		d.stats.HandOvers++
	}
	r.alarm.reset()
	r.level, r.leaving, r.cache = 0, false, nil
	if r.gone != nil {
		close(r.gone)
		r.gone = nil
	}
	r.dir.unref()
	r.dir = nil
	if !r.serving { // else its goroutine goes on with the queue
		r.carryOn()
	}
}

// carryOn requests the lock for those who wait, or retires the resource. It is
// neither held nor requested.
func (r *resource) carryOn() {
	if r.first == nil {
		r.domain.retire(r)
		return
	}
	r.serving = true
	go r.start()
}
