// SPDX-License-Identifier: Apache-2.0

// Package patience waits for a call that may hang, in the kernel or on user input, and abandons it
// when the caller gives up.
//
// Do not use AbandonOnCancel and AbandonAfter for calls that a context can cancel.
package patience

import (
	"context"
	"errors"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// AbandonOnCancel runs do in a goroutine. If ctx ends first, it returns the context's cause. The
// goroutine and its thread then remain until do returns.
func AbandonOnCancel[T any](ctx context.Context, do func() (T, error)) (T, error) {
	type answer struct {
		value T
		err   error
	}
	done := make(chan answer, 1)
	go func() {
		value, err := do()
		done <- answer{value, err}
	}()
	select {
	case a := <-done:
		return a.value, a.err
	case <-ctx.Done():
		var none T
		return none, context.Cause(ctx)
	}
}

// AbandonAfter is like [AbandonOnCancel], but fails with the error late after a time limit.
func AbandonAfter[T any](ctx context.Context, limit time.Duration, late error, do func() (T, error)) (T, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, late)
	defer cancel()
	return AbandonOnCancel(ctx, do)
}

// Guard protects a loop from a call that it repeats, and that may hang. The loop waits for a hanging call only once.
type Guard struct{ busy atomic.Bool }

var errLate = errors.New("no answer in time")

// Try is like [AbandonAfter], but does not call do while an earlier call has not returned. The error is then EALREADY.
func (g *Guard) Try[T any](limit time.Duration, do func() (T, error)) (value T, err error) {
	if g.busy.Swap(true) {
		return value, syscall.EALREADY
	}
	return AbandonAfter(context.Background(), limit, errLate, func() (T, error) {
		defer g.busy.Store(false)
		return do()
	})
}

// Sleep waits for d. If ctx ends first, it returns the context's cause.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Uninterrupted repeats a system call that a signal interrupted before it did anything.
func Uninterrupted[T any](call func() (T, error)) (T, error) {
	for {
		value, err := call()
		if !errors.Is(err, unix.EINTR) {
			return value, err
		}
	}
}
