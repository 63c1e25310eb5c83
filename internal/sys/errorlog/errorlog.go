// SPDX-License-Identifier: Apache-2.0

// Package errorlog logs an error of a daemon's loop once, and not in each round.
package errorlog

import (
	"errors"
	"maps"
	"sync"
	"syscall"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/lsm"
)

// forgetAfter is how long an error must be absent before it counts as new. It is longer than the round of any loop.
const forgetAfter = 10 * time.Minute

// Filter remembers the recent errors of some operations. The zero value is ready, and safe for concurrent use.
type Filter struct {
	Tolerate int // how often an error may occur before it is logged

	mu     sync.Mutex // guards recent
	recent map[failure]series
}

// failure identifies an error for the comparison with earlier ones.
type failure struct{ operation, cause string }

// series counts the repetitions of one failure.
type series struct {
	count int
	last  time.Time
}

// Report logs "operation: err" unless that would be a repetition. It explains a denial by a security module. If err is nil, the
// operation works again, and its errors are forgotten.
func (f *Filter) Report(logf func(format string, args ...any), operation string, err error) {
	if f.record(operation, err) {
		logf("%s: %v", operation, lsm.Explain(err))
	}
}

// record reports whether the error is to be logged now.
func (f *Filter) record(operation string, err error) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	// Forget the errors of an operation that works again, and all errors that have not occurred for a while.
	maps.DeleteFunc(f.recent, func(key failure, s series) bool {
		return err == nil && key.operation == operation || time.Since(s.last) > forgetAfter
	})
	if err == nil {
		return false
	}
	if errno, is := errors.AsType[syscall.Errno](err); is {
		err = errno // the rest of the text can have the name of a temporary file
	}
	if f.recent == nil {
		f.recent = make(map[failure]series)
	}
	key := failure{operation, err.Error()}
	before := f.recent[key].count
	f.recent[key] = series{before + 1, time.Now()}
	return before == f.Tolerate // true only once in each series
}
