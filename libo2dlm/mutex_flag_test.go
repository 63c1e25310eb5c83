// SPDX-License-Identifier: Apache-2.0

package libo2dlm_test

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2dlm"
)

// longWrite locks m until it has raised its flag. Neither flag nor gate may stay after the Unlock.
func longWrite(t *testing.T, m *libo2dlm.Mutex, mount, lock string) {
	t.Helper()
	mustLock(t, m)
	eventually(t, "the flag is raised", func() bool { return slices.Contains(openBelow(t, mount), flagOf(mount, lock)) })
	m.Unlock()
	eventually(t, "flag and gate have gone", func() bool {
		return !hasFlagFile(mount, lock) && !slices.Contains(openBelow(t, mount), filepath.Join(mount, domain, libo2dlm.Gate(lock)))
	})
}

// A writer gets a flag whether the lock is new, watched or parked. Within the hold-off the lock stays cached.
func TestMutexFlagFollowsWriter(t *testing.T) {
	mount := sweptMount(t)
	d := joinNode(t, mount, libo2dlm.JoinOptions{})
	m := d.Mutex("m", &libo2dlm.MutexOptions{HoldOff: time.Hour, Idle: -1})
	longWrite(t, m, mount, "m")
	longWrite(t, m, mount, "m")
	wantNoFlag(t, d, mount, "m") // the ticker has ended, so m is parked
	longWrite(t, m, mount, "m")
	if grants := d.Stats().Grants; grants != 1 {
		t.Errorf("the lock was granted %d times within the hold-off", grants)
	}
}

// A flag may hide a waiter that polls, so the lock is released after a write that had one.
func TestMutexReleasesAfterFlag(t *testing.T) {
	mount := sweptMount(t)
	d := joinNode(t, mount, libo2dlm.JoinOptions{})
	m := d.Mutex("m", &libo2dlm.MutexOptions{HoldOff: -1, Idle: -1})
	for _, cached := range []bool{false, true} {
		if cached {
			mustLock(t, m)
			m.Unlock()
		}
		longWrite(t, m, mount, "m")
		if d.Stats().Held != 0 {
			t.Errorf("the lock is still cached; the writer found it cached: %v", cached)
		}
	}
}

// An idle Mutex keeps its lock without a ticker, and serves each kind of call from the cache.
func TestIdleMutexDoesNotTick(t *testing.T) {
	mount := sweptMount(t)
	d := joinNode(t, mount, libo2dlm.JoinOptions{TryGrace: -1})
	m := d.Mutex("m", &libo2dlm.MutexOptions{HoldOff: time.Hour, Idle: -1})
	mustLock(t, m)
	m.Unlock()
	eventually(t, "the ticker ends", func() bool { return !d.IsTicking() })
	fixture.Must(t, m.RLock(t.Context()))
	m.RUnlock()
	if d.IsTicking() {
		t.Error("a reader has started the ticker")
	}
	fixture.Must(t, m.Try(exc))
	m.Unlock()
	if grants := d.Stats().Grants; grants != 1 {
		t.Errorf("the lock was granted %d times", grants)
	}
}

// Readers that get the grant of a writer which has given up keep neither its gate nor a flag.
func TestMutexReaderInheritsNoFlag(t *testing.T) {
	mount := sweptMount(t)
	d, other := joinNode(t, mount, libo2dlm.JoinOptions{}), joinNode(t, mount, libo2dlm.JoinOptions{})
	h := lock(t, other, "m")
	m := d.Mutex("m", nil)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	wrote, read := make(chan error), make(chan error)
	go func() { wrote <- m.Lock(ctx) }()
	eventually(t, "the writer waits", func() bool { return d.Stats().Waiters == 1 })
	go func() { read <- m.RLock(t.Context()) }()
	eventually(t, "the reader waits", func() bool { return d.Stats().Waiters == 2 })
	cancel()
	if err := <-wrote; !errors.Is(err, context.Canceled) {
		t.Fatalf("Lock returned %v", err)
	}
	release(t, h)
	fixture.Must(t, <-read)
	defer m.RUnlock()
	wantNoFlag(t, d, mount, "m")
}
