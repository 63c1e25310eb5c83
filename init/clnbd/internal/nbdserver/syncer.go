// SPDX-License-Identifier: Apache-2.0

package nbdserver

import (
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

	mu            sync.Mutex
	finished      sync.Cond
	started, done uint64 // calls
	last          error  // of the last call that failed
	stale         bool   // the previous call failed
}

func (s *syncer) init(call func() error, dropCache func()) {
	s.call, s.dropCache, s.finished.L = call, dropCache, &s.mu
}

// mark is called before a write. Its result is for sync.
func (s *syncer) mark() uint64 { return s.failures.Load() }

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
	if s.stale = err != nil; s.stale {
		s.last = err
		s.failures.Add(1)
	}
	s.done++
	s.finished.Broadcast()
}
