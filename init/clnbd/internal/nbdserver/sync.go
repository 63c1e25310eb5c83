// SPDX-License-Identifier: Apache-2.0

package nbdserver

import (
	"slices"
	"sync"
	"sync/atomic"
)

// This file coordinates concurrent writes to one disk. A syncer makes them durable, and a rangeLock keeps those that
// overlap in order.

// syncer lets many writes share one fdatasync.
//
// Linux reports a writeback error once for an open file, and does not say which write it has hit. So the
// calls run one at a time, and a failure goes to every write that began before the failure was recorded.
// A second open file would not allow a second call: a flush that fails can lose the disk's whole cache.
type syncer struct {
	call      func() error  // runs fdatasync; "a call" below means one run of it
	dropCache func()        // removes the disk's clean pages from the page cache
	failures  atomic.Uint64 // the number of calls that have failed

	// mu guards the fields below. started is done, or done+1 while a call runs.
	mu             sync.Mutex
	finished       sync.Cond // signalled at the end of each call
	started, done  uint64    // the numbers of calls that have started and ended
	last           error     // the error of the last call that failed
	previousFailed bool      // the next call must drop the cache again; see run
}

func (s *syncer) init(call func() error, dropCache func()) {
	s.call = call
	s.dropCache = dropCache
	s.finished.L = &s.mu
}

// failureCount returns the number of failed calls. Take it before a write, and pass it to sync.
func (s *syncer) failureCount() uint64 { return s.failures.Load() }

// sync waits for a call that starts from now on. It fails if any call has failed since failureCount returned failuresBefore.
func (s *syncer) sync(failuresBefore uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	// A call that is running already may have missed the caller's write, so only the next one counts. The first
	// waiter that finds no call running makes it for all.
	for needed := s.started + 1; s.done < needed; {
		if s.started > s.done {
			s.finished.Wait()
		} else {
			s.run()
		}
	}
	if s.failures.Load() != failuresBefore {
		return s.last
	}
	return nil
}

// run makes one call. The caller holds mu, which run releases during the call.
func (s *syncer) run() {
	s.started++
	previousFailed := s.previousFailed
	s.mu.Unlock()
	err := s.call()
	// A page that could not be written counts as clean, and reads would return data that the disk does not
	// have. A page that was dirty again at the failure can be dropped only after the next call.
	if err != nil || previousFailed {
		s.dropCache()
	}
	s.mu.Lock()
	s.previousFailed = err != nil
	if s.previousFailed {
		s.last = err
		s.failures.Add(1)
	}
	s.done++
	s.finished.Broadcast()
}

// rangeLock runs overlapping writes in the order of their arrival. A write that a client repeats on a new
// connection thus waits for its first copy. It also protects the read-modify-write of a partial block.
type rangeLock struct {
	mu    sync.Mutex
	spans []*span // oldest first; mu guards it and each span's blockers
}

// span is an entry in the queue of a rangeLock.
type span struct {
	from, to int64         // byte offsets; to is exclusive
	blockers int           // older spans that overlap
	ready    chan struct{} // closed when blockers falls to 0; nil if it was 0 from the start
}

func (s *span) overlaps(o *span) bool { return s.from < o.to && o.from < s.to }

// enqueue adds a range to the end of the queue, without blocking. The caller then calls wait, and later unlock, even
// if the wait was cancelled.
func (l *rangeLock) enqueue(from, to int64) *span {
	s := &span{from: from, to: to}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, older := range l.spans {
		if s.overlaps(older) {
			s.blockers++
		}
	}
	if s.blockers > 0 {
		s.ready = make(chan struct{})
	}
	l.spans = append(l.spans, s)
	return s
}

// wait blocks until all older spans that overlap s are unlocked. It returns false if cancel is closed first.
func (s *span) wait(cancel <-chan struct{}) bool {
	if s.ready == nil {
		return true
	}
	select {
	case <-s.ready:
		return true
	case <-cancel:
		return false
	}
}

// unlock removes a span from the queue, and wakes the spans that waited only for it.
func (l *rangeLock) unlock(s *span) {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.Index(l.spans, s)
	l.spans = slices.Delete(l.spans, i, i+1)
	for _, newer := range l.spans[i:] {
		if newer.overlaps(s) {
			if newer.blockers--; newer.blockers == 0 {
				close(newer.ready)
			}
		}
	}
}
