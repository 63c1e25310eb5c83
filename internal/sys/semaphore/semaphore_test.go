// SPDX-License-Identifier: Apache-2.0

package semaphore

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// newKey returns the number of a set that is not there, and removes it after the test.
func newKey(t *testing.T) int32 {
	key := rand.Int32N(1<<30) + 1
	t.Cleanup(func() {
		if id, err := Find(key); err == nil {
			_ = Remove(id)
		}
	})
	return key
}

func TestOwn(t *testing.T) {
	key := newKey(t)
	if _, err := Find(key); !errors.Is(err, unix.ENOENT) {
		t.Fatalf("Find() before: %v", err)
	}
	first, foreign, err := Own(t.Context(), key, 2)
	if err != nil || foreign != nil {
		t.Fatalf("Own() = %v, %v", foreign, err)
	}
	if err := Do(first, time.Second, Change{Number: 1, By: 3}); err != nil {
		t.Fatal(err)
	}
	again, foreign, err := Own(t.Context(), key, 2)
	if n, _ := Value(again, 1); err != nil || foreign != nil || again != first || n != 3 {
		t.Errorf("the same again: %d with %d, %v, %v", again, n, foreign, err)
	}
	if trusted, err := Trusted(first); !trusted || err != nil {
		t.Errorf("Trusted() = %v, %v", trusted, err)
	}
}

// A set that others may change, or with too few semaphores, is replaced.
func TestOwnReplaces(t *testing.T) {
	for name, make := range map[string]struct{ count, mode int }{"for everybody": {2, 0o666}, "too few": {1, 0o600}, "for a group": {2, 0o620}} {
		key := newKey(t)
		before, err := get(key, make.count, create|excl|make.mode)
		if err != nil {
			t.Fatal(err)
		}
		id, foreign, err := Own(t.Context(), key, 2)
		if err != nil || foreign == nil || id == before || !strings.Contains(foreign.Error(), "made by user") {
			t.Errorf("%s: %d after %d, %v, %v", name, id, before, foreign, err)
		}
		if _, err := Value(before, 0); !Gone(err) {
			t.Errorf("%s: the old set is there: %v", name, err)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, _, err := Own(ctx, newKey(t), 1); !errors.Is(err, context.Canceled) {
		t.Errorf("Own() of an ended context: %v", err)
	}
}

// Another process may remove a set while Own examines it. Own must not call the set foreign then: its caller
// would count a user that does not exist.
func TestOwnWhileOthersRemove(t *testing.T) {
	key := newKey(t)
	gone, _, err := Own(t.Context(), key, 2)
	if err != nil {
		t.Fatal(err)
	}
	if err := Remove(gone); err != nil {
		t.Fatal(err)
	}
	if _, err := has(gone, 2); !Gone(err) {
		t.Errorf("the semaphores of a set that is gone: error %v", err)
	}
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for range 5000 {
				id, foreign, err := Own(t.Context(), key, 2)
				if err != nil || foreign != nil {
					t.Errorf("Own() = %v, %v", foreign, err)
					return
				}
				_ = Remove(id) // another one may have been quicker
			}
		})
	}
	wg.Wait()
}
