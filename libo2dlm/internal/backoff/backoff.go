// SPDX-License-Identifier: Apache-2.0

// Package backoff remembers how each lock was used lately, so that a domain skips shortcuts that would
// not pay: [CacheScores] for keeping a released lock, and [TryScores] for a non-blocking request.
// A wrong answer only costs time.
//
// The caller's Domain.mu guards CacheScores. TryScores are atomic.
package backoff

import (
	"sync/atomic"
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
)

const (
	// maxGap is the longest time from a release to the next request for which caching pays. The
	// cache saves some microseconds per use, so a slower program would gain less than a percent.
	maxGap = time.Millisecond

	// quickGaps is how many short gaps in a row make a lock worth caching.
	quickGaps = 2

	// skipUses is how many uses go unmeasured after a long gap, because reading the clock can
	// cost a system call. Contention doubles it, up to maxDoublings times.
	skipUses     = 4
	maxDoublings = 10

	// maxScores limits the table. A program that goes through more names repeats none of them soon.
	maxScores = 512
)

// CacheScores decides which locks are used often enough to be cached. The zero value is ready for use.
type CacheScores struct {
	scores map[string]cacheScore
	now    func() time.Time // time.Now when nil
}

// cacheScore is the history of one lock. A gap is the time from a release to the next request.
type cacheScore struct {
	released  time.Time // start of the gap that is being measured, or zero
	quick     int       // short gaps in a row
	skip      int       // releases until the next measurement
	doublings int       // grows with contention; Reset derives skip from it
}

// Released notes that a lock was closed. The first release of a name starts no measurement.
func (c *CacheScores) Released(name string) {
	s, known := c.scores[name]
	if s.skip > 0 {
		s.skip--
	} else if known {
		s.released = c.clock()
	}
	c.store(name, s)
}

// Requested notes a request for a lock that is closed.
func (c *CacheScores) Requested(name string) {
	s := c.scores[name]
	if s.released.IsZero() {
		return
	}
	if s.quick++; c.clock().Sub(s.released) > maxGap {
		s.quick, s.skip = 0, skipUses
	}
	s.released = time.Time{}
	c.store(name, s)
}

// ShouldCache reports whether the lock was lately requested again right after its release.
func (c *CacheScores) ShouldCache(name string) bool { return c.scores[name].quick >= quickGaps }

// Reset starts over for a lock that leaves the cache or was refused by it. If the lock has a waiter, about
// twice as many uses as last time must pass before it can be cached again. Otherwise about half as many must.
func (c *CacheScores) Reset(name string, contended bool) {
	doublings := max(c.scores[name].doublings-1, 0)
	if contended {
		doublings = min(c.scores[name].doublings+1, maxDoublings)
	}
	// The release that follows is not measured: a gap after it says nothing about a new burst.
	c.store(name, cacheScore{doublings: doublings, skip: 1 + skipUses*(1<<doublings-1)})
}

func (c *CacheScores) store(name string, s cacheScore) {
	if c.scores == nil {
		c.scores = map[string]cacheScore{}
	}
	c.scores[name] = s
	if len(c.scores) > maxScores {
		clear(c.scores)
	}
}

func (c *CacheScores) clock() time.Time {
	if c.now != nil {
		return c.now()
	}
	return time.Now()
}

// TryScores remembers the locks for which a non-blocking request was refused lately. Such a lock is
// probably on another node again, and each refusal costs a round trip before the blocking request.
// Names with the same hash share a score.
type TryScores [64]TryScore

// Of returns the score of a lock.
func (s *TryScores) Of(name *lockfd.Name) *TryScore {
	// An offset is always even, so half of the scores would stay unused without the division.
	return &s[uint64(lockfd.OffsetOf(name))/2%uint64(len(s))]
}

// TryScore has the number of consecutive refusals in its high bits. Its low bits count the requests
// that skip the non-blocking attempt.
type TryScore struct{ state atomic.Uint32 }

const (
	skipBits    = 8 // the number of low bits
	maxRefusals = 4 // after that many, 15 requests skip the attempt
)

// ShouldTry reports whether a non-blocking request is worth making.
func (s *TryScore) ShouldTry() bool {
	state := s.state.Load()
	if state&(1<<skipBits-1) == 0 {
		return true
	}
	s.state.Store(state - 1) // a lost update does no harm
	return false
}

// Record notes the result of a non-blocking request.
func (s *TryScore) Record(refused bool) {
	if !refused {
		if s.state.Load() != 0 {
			s.state.Store(0)
		}
		return
	}
	refusals := min(s.state.Load()>>skipBits+1, maxRefusals)
	// After n refusals in a row, the next 2^n-1 requests skip the attempt.
	s.state.Store(refusals<<skipBits | (1<<refusals - 1))
}
