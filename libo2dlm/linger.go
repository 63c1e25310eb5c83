// SPDX-License-Identifier: Apache-2.0

package libo2dlm

import (
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
)

// A lock that this process takes again and again, undisturbed, lingers: it stays here for a moment
// after its release, and the next call has it without a system call. The first request from elsewhere rings its
// alarm, as it does for a Mutex, and the lock leaves.

// lingerFor is how long, at least, a lock stays that is not used; at most it is twice as long.
const lingerFor = 10 * time.Millisecond

// lingers are the locks of a domain that linger, or did so and are held again. It is guarded by Domain.mu.
type lingers struct {
	all     map[*resource]struct{}
	sweeper *time.Timer // gives back those that are not used; nil before the first
	runs    bool        // sweeper does
}

// linger keeps the lock whose last hold ends, if that is worth it. The caller holds Domain.mu.
func (r *resource) linger() bool {
	d := r.domain
	if d.closed || r.serving || r.following || r.cache != nil || r.first != nil {
		return false
	}
	fd := r.grant.rest()
	if fd == noFile {
		return false
	}
	if !r.lingered {
		if r.alarm.wasRung() {
			r.disturbed()
			return false
		}
		if !d.habits.of(&r.file).formed() {
			return false
		}
		if wanted(fd) || r.neighbourWaits() {
			r.disturbed()
			return false
		}
	}
	if !r.alarm.await(r.yield) || d.watch.arm(&r.alarm, fd, d.singleNode) != nil {
		r.disturbed() // or it could not be: then it is not tried each time
		return false
	}
	r.lingering, r.used = true, true
	if !r.lingered {
		r.lingered = true
		d.lingers.add(r, d.sweep)
	}
	r.kept = fd
	d.shown.set(fd, true)
	return true
}

func (l *lingers) add(r *resource, sweep func()) {
	if l.all == nil {
		l.all = map[*resource]struct{}{}
	}
	l.all[r] = struct{}{}
	switch {
	case l.sweeper == nil:
		l.sweeper = time.AfterFunc(lingerFor, sweep)
	case !l.runs:
		l.sweeper.Reset(lingerFor)
	}
	l.runs = true
}

// disturbed notes that others use the lock as well.
func (r *resource) disturbed() { r.domain.habits.of(&r.file).disturb() }

// neighbourWaits reports whether another process of this node waits for the lock since before it could be heard.
func (r *resource) neighbourWaits() bool {
	if m := r.dir.marks; m != nil {
		return taken(m.file.fd, span(unix.F_WRLCK, placeOf(&r.file), turnByte, 1))
	}
	if r.dir.threads != nil || !r.gated {
		return true // that cannot be known
	}
	gate, err := dlmfs.Open(r.dir.fd, &r.gate[0], unix.O_RDWR|unix.O_CLOEXEC|unix.O_NOFOLLOW)
	if err != nil {
		return err != unix.ENOENT
	}
	defer dlmfs.Close(gate)
	return flock(gate, Exclusive, unix.LOCK_NB) != nil
}

// reuse gives a lock that lingers to a call, if it is of the kind that the call wants. The caller holds Domain.mu.
func (r *resource) reuse(c call) *Hold {
	if c.level != r.level || c.gated != r.gated || c.cache != nil {
		return nil
	}
	r.domain.stats.CacheHits++
	r.domain.shown.set(r.kept, false)
	r.lingering, r.holders = false, 1
	return r.newHold()
}

// beginRelease begins the end of a lock that lingers, which is giveUp. The caller holds Domain.mu.
func (r *resource) beginRelease() {
	r.lingering, r.leaving = false, true
	r.forgetLinger()
}

// forgetLinger takes the lock out of those that the sweeper looks at. The caller holds Domain.mu.
func (r *resource) forgetLinger() {
	if r.lingered {
		r.lingered = false
		delete(r.domain.lingers.all, r)
		r.domain.shown.set(r.kept, false)
	}
}

// giveUp ends the hold of a lock after beginRelease.
func (r *resource) giveUp() {
	r.domain.quiet(r)
	mark, _ := r.grant.close() // it fails for a descriptor that the program has closed, and the lock is gone then
	mark.drop()
	r.left()
}

// unlinger is called when another process or node wants the lock.
func (r *resource) unlinger() {
	r.domain.mu.Lock()
	lingers := r.lingering
	if lingers {
		r.disturbed()
		r.beginRelease()
	}
	r.domain.mu.Unlock()
	if lingers {
		r.giveUp()
	}
}

// sweep gives back what was not used since the last time.
func (d *Domain) sweep() {
	d.mu.Lock()
	var unused []*resource
	for r := range d.lingers.all {
		switch {
		case r.used:
			r.used = false
		case !r.lingering:
			r.forgetLinger() // it is held for long
		default:
			d.habits.of(&r.file).forget()
			r.beginRelease()
			unused = append(unused, r)
		}
	}
	if d.lingers.runs = len(d.lingers.all) > 0; d.lingers.runs {
		d.lingers.sweeper.Reset(lingerFor)
	}
	d.mu.Unlock()
	for _, r := range unused {
		r.giveUp()
	}
}

// giveUpLingering gives back the lock of that name if it lingers. One that is being given back already has left when
// it returns.
func (d *Domain) giveUpLingering(name string) {
	d.mu.Lock()
	r := d.resources[name]
	if r == nil || !r.lingering && !r.leaving {
		d.mu.Unlock()
		return
	}
	lingers := r.lingering
	if lingers {
		r.beginRelease()
	}
	if r.gone == nil {
		r.gone = make(chan struct{})
	}
	gone := r.gone
	d.mu.Unlock()
	if lingers {
		r.giveUp()
	}
	<-gone
}
