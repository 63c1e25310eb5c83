// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// TestFenceFails: a lease stays unfenced until the fence works on the group's disks. Another disk does not matter, and
// neither keeps the node from resigning.
func TestFenceFails(t *testing.T) {
	c := newCluster(t, "alpha")
	n := c.join("alpha", 3)
	var repaired atomic.Bool
	n.Fence = func(ctx context.Context, volumes []string, _ func(string)) error {
		switch {
		case slices.Contains(volumes, "/hung"):
			<-ctx.Done()
			return ctx.Err()
		case slices.Contains(volumes, "/broken") && !repaired.Load():
			return errors.New("the disk refuses")
		}
		return nil
	}
	n.SetPlan(Plan{Volumes: map[string][]string{"g0": {"/hung"}, "g1": {"/broken"}, "g2": {"/srv"}}})
	group := func(name string) Group { return n.View().Groups[name] }
	for _, name := range []string{"g0", "g1", "g2"} {
		c.eventually("it owns "+name, func() bool { n.Acquire(name); return group(name).Owned })
	}
	c.eventually("g2 is fenced", func() bool { return !group("g2").Unfenced })
	c.eventually("g1 has the error", func() bool { return group("g1").FenceError == "the disk refuses" })
	if !group("g0").Unfenced || !group("g1").Unfenced {
		t.Errorf("the view is %+v", n.View().Groups)
	}
	repaired.Store(true)
	c.eventually("g1 is fenced", func() bool { return !group("g1").Unfenced && group("g1").FenceError == "" })
	n.Resign("g0")
	n.calls.Wait()
}

// TestSharedFence: groups that wait together share a call, but not one that has succeeded for an earlier lease.
func TestSharedFence(t *testing.T) {
	for result, want := range map[error]int{nil: 2, errors.New("the disk refuses"): 1} {
		synctest.Test(t, func(t *testing.T) {
			f, calls := new(fences).of(nil), 0
			var groups sync.WaitGroup
			for range 5 {
				leased := time.Now()
				time.Sleep(time.Second)
				groups.Go(func() {
					err := f.join(t.Context(), leased, func() error {
						calls++
						time.Sleep(time.Minute)
						return result
					})
					if !errors.Is(err, result) {
						t.Errorf("got %v, want %v", err, result)
					}
				})
			}
			groups.Wait()
			if calls != want {
				t.Errorf("with the result %v, there were %d calls, want %d", result, calls, want)
			}
		})
	}
}

// The fence for a lease that was resigned says nothing about the owners that the group has had since.
func TestFenceOfEarlierLease(t *testing.T) {
	m := detached()
	m.Fence = func(context.Context, []string, func(string)) error { return nil }
	m.leases["g0"] = &heldLease{}
	m.updateGroup("g0", func(g *Group) { g.Unfenced = true })
	m.awaitFence(t.Context(), "g0", &heldLease{})
	if !m.group("g0").Unfenced {
		t.Error("the later lease counts as fenced")
	}
}

// A group that resigns during a shared fence leaves the others neither fenced nor failed.
func TestCanceledSharedFence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := new(fences).of(nil)
		leased := time.Now()
		time.Sleep(time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		go func() {
			_ = f.join(ctx, leased, func() error {
				<-ctx.Done()
				return ctx.Err()
			})
		}()
		synctest.Wait()
		called := false
		err := f.join(t.Context(), leased, func() error {
			called = true
			return nil
		})
		if err != nil || !called {
			t.Errorf("got %v; it made its own call: %t", err, called)
		}
	})
}
