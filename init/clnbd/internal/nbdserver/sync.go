// SPDX-License-Identifier: Apache-2.0

package nbdserver

import (
	"slices"
	"sync"
	"sync/atomic"
)

// syncer lets many writes share one fdatasync.
//
// Linux reports a writeback error once for an open file, and does not say which write it has hit. So the
// calls run one at a time, and a failure goes to every write that began before the failure was recorded.
// A second open file would not allow a second call: a flush that fails can lose the disk's whole cache.
type syncer struct {
	call      func() error
	dropCache func()
	failures  atomic.Uint64

	// mu guards the fields below. started is done, or done+1 while a call runs.
	mu            sync.Mutex
	finished      sync.Cond
	started, done uint64 // calls
	last          error  // of the last call that failed
	stale         bool   // the previous call failed
}

func (s *syncer) init(call func() error, dropCache func()) {
	s.call = call
	s.dropCache = dropCache
	s.finished.L = &s.mu
}

// failureCount returns the number of failed calls. Take it before a write, and pass it to sync as the mark.
func (s *syncer) failureCount() uint64 { return s.failures.Load() }

// sync waits for a call that starts from now on. It fails if any call has failed since the mark.
func (s *syncer) sync(mark uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for needed := s.started + 1; s.done < needed; {
		if s.started > s.done {
			s.finished.Wait()
		} else {
			s.run()
		}
	}
	if s.failures.Load() != mark {
		return s.last
	}
	return nil
}

// run makes one call, and releases the mutex during it.
func (s *syncer) run() {
	s.started++
	stale := s.stale
	s.mu.Unlock()
	err := s.call()
	// A page that could not be written counts as clean, and reads would return data that the disk does not
	// have. A page that was dirty again at the failure can be dropped only after the next call.
	if err != nil || stale {
		s.dropCache()
	}
	s.mu.Lock()
	s.stale = err != nil
	if s.stale {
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
	from, to int64
	blockers int           // older spans that overlap
	ready    chan struct{} // nil if there never were any
}

func (s *span) overlaps(o *span) bool { return s.from < o.to && o.from < s.to }

// enqueue does not block. The caller calls wait, and later unlock.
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

// wait returns false if it was cancelled.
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
