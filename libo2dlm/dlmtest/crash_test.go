// SPDX-License-Identifier: Apache-2.0

package dlmtest_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm"
	"github.com/o2cb-go/o2cb/libo2dlm/dlmtest"
)

func is(t *testing.T, what string, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Errorf("%s: %v, want %v", what, err, want)
	}
}

// Code that has only the node's Domain loses all that it holds, and learns of it.
func TestCodeOnANode(t *testing.T) {
	for name, end := range map[string]func(*dlmtest.Node) error{"crash": (*dlmtest.Node).Crash, "kill": (*dlmtest.Node).Kill, "close": (*dlmtest.Node).Close} {
		t.Run(name, func(t *testing.T) {
			c, ctx := dlmtest.New(t.TempDir()), t.Context()
			survivor, n := program(t, c), node(t, c)
			d := n.Domain
			h, err := d.Lock(ctx, "lock", libo2dlm.Exclusive)
			setValue(t, held(t, h, err), "x")
			contended := h.Contended()
			m := d.Mutex("mutex", nil)
			check(t, errors.Join(m.Lock(ctx), m.SetValue([]byte("x"))))
			permit, err := d.Semaphore("semaphore", 1).Acquire(ctx)
			check(t, err)
			waited := make(chan error)
			go func() {
				_, err := d.Lock(ctx, "lock", libo2dlm.Shared)
				waited <- err
			}()

			check(t, end(n))
			for _, lock := range []string{"lock", "mutex"} {
				theirs, err := survivor.Lock(ctx, lock, libo2dlm.Exclusive)
				if _, err := held(t, theirs, err).Value(); errors.Is(err, libo2dlm.ErrValueLost) != (name == "crash") {
					t.Errorf("the value of %s: %v", lock, err)
				}
				check(t, theirs.Release())
			}
			theirs, err := survivor.Semaphore("semaphore", 1).Acquire(ctx)
			check(t, errors.Join(err, theirs.Release()))

			<-contended
			<-d.Lost()
			is(t, "a waiting Lock", <-waited, libo2dlm.ErrClosed)
			is(t, "SetValue", h.SetValue(nil), libo2dlm.ErrReleased)
			is(t, "Release", h.Release(), libo2dlm.ErrReleased)
			is(t, "SetValue of the mutex", m.SetValue(nil), libo2dlm.ErrReleased)
			m.Unlock()
			is(t, "Lock of the mutex", m.Lock(ctx), libo2dlm.ErrClosed)
			check(t, permit.Release())
			check(t, d.Close())
		})
	}
}

// A worker that reacts to the end of its node cannot write any more.
func TestDeadNodeCannotWrite(t *testing.T) {
	for name, end := range map[string]func(*dlmtest.Node) error{"crash": (*dlmtest.Node).Crash, "kill": (*dlmtest.Node).Kill} {
		c := dlmtest.New(t.TempDir())
		survivor, n := program(t, c), node(t, c)
		var workers sync.WaitGroup
		const locks = 20
		for i := range locks {
			h, err := n.Lock(t.Context(), fmt.Sprint(i), libo2dlm.Exclusive)
			setValue(t, held(t, h, err), "early")
			lost, contended := n.Lost(), h.Contended()
			workers.Go(func() {
				select {
				case <-lost:
				case <-contended:
				}
				is(t, name+": SetValue", h.SetValue([]byte("late")), libo2dlm.ErrReleased)
				_ = h.Release()
			})
		}
		check(t, end(n))
		workers.Wait()
		for i := range locks {
			h, err := survivor.Lock(t.Context(), fmt.Sprint(i), libo2dlm.Exclusive)
			value, err := held(t, h, err).Value()
			if name == "crash" {
				is(t, "the value after a crash", err, libo2dlm.ErrValueLost)
			} else if string(value) != "early" {
				t.Errorf("the value after a kill is %q: %v", value, err)
			}
			check(t, h.Release())
		}
	}
}

// The next leader starts although the work of the crashed one has not returned.
func TestLeaderCrashes(t *testing.T) {
	c := dlmtest.New(t.TempDir())
	survivor, n := program(t, c), node(t, c)
	options := &libo2dlm.LeaseOptions{Poll: time.Millisecond}
	lease := n.Domain.Lease(resource, options)
	leads, finish, ended := make(chan context.Context), make(chan struct{}), make(chan error)
	go func() {
		ended <- lease.Run(t.Context(), []byte("first"), func(ctx context.Context) error {
			leads <- ctx
			<-finish
			return ctx.Err()
		})
	}()
	work := <-leads
	check(t, n.Crash())
	next := survivor.Lease(resource, options)
	check(t, next.Campaign(t.Context(), []byte("second")))
	<-work.Done()
	is(t, "the cause", context.Cause(work), libo2dlm.ErrClosed)
	_, err := lease.Token()
	is(t, "Token", err, libo2dlm.ErrNoOwner)
	close(finish)
	is(t, "Run", <-ended, libo2dlm.ErrClosed)
	if owner, err := next.Owner(t.Context()); err != nil || string(owner.Info) != "second" {
		t.Errorf("the owner is %q: %v", owner.Info, err)
	}
	check(t, next.Resign(t.Context()))
}

// A pool of workers crashes at any point of its work. They all end, and every key is free.
func TestPoolCrashes(t *testing.T) {
	const keys = 3
	for jobs := range 20 {
		c, ctx := dlmtest.New(t.TempDir()), t.Context()
		survivor, n := program(t, c), node(t, c)
		var workers sync.WaitGroup
		done := make(chan struct{}, jobs)
		for i := range 3 * keys {
			key := libo2dlm.Name(fmt.Sprint("customer/", i%keys))
			job := func() error {
				h, err := n.Domain.Lock(ctx, key, libo2dlm.Exclusive)
				if err == nil {
					_ = h.ReleaseAndDrop()
				}
				return err
			}
			if m := n.Domain.Mutex(key, &libo2dlm.MutexOptions{HoldOff: -1}); i < keys {
				job = func() error {
					err := m.Lock(ctx)
					if err == nil {
						m.Unlock()
					}
					return err
				}
			}
			workers.Go(func() {
				err := job()
				for ; err == nil; err = job() {
					select {
					case done <- struct{}{}:
					default:
					}
				}
				is(t, "a worker", err, libo2dlm.ErrClosed)
			})
		}
		for range jobs {
			<-done
		}
		check(t, n.Crash())
		for i := range keys {
			h, err := survivor.Lock(ctx, libo2dlm.Name(fmt.Sprint("customer/", i)), libo2dlm.Exclusive)
			check(t, held(t, h, err).Release())
		}
		workers.Wait()
	}
}
