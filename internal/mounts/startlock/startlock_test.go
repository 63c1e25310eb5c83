// SPDX-License-Identifier: Apache-2.0

package startlock

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
)

// onMachine runs a test with a simulated clock and an empty /run/o2cb.
func onMachine(t *testing.T, test func(t *testing.T, root string)) {
	root := t.TempDir()
	if err := os.MkdirAll(filepath.Join(root, filepath.Dir(file)), 0o755); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) { test(t, root) })
}

func TestTake(t *testing.T) {
	onMachine(t, func(t *testing.T, root string) {
		_, release, err := Take(t.Context(), root, "A")
		if err != nil || !IsHeld(root, "A") || IsHeld(root, "B") || !AnyHeld(root) {
			t.Errorf("only A should be locked: %v", err)
		}
		release()
		if AnyHeld(root) {
			t.Error("the start lock has outlived its release")
		}
	})
}

func TestForbid(t *testing.T) {
	onMachine(t, func(t *testing.T, root string) {
		held, release, _ := Take(t.Context(), root, "A")
		allow := Forbid(root)
		<-held.Done()
		if err := context.Cause(held); !errors.Is(err, ErrGoingOffline) || !AnyHeld(root) {
			t.Errorf("the start lock should be cancelled, and last until its release: %v", err)
		}
		release()
		if _, _, err := Take(t.Context(), root, "B"); !errors.Is(err, ErrGoingOffline) || AnyHeld(root) {
			t.Errorf("a new start lock: %v", err)
		}
		allow()
		_, release, err := Take(t.Context(), root, "B")
		if err != nil {
			t.Fatalf("after allow: %v", err)
		}
		release()
	})
}

func TestStartTakesOverFromStop(t *testing.T) {
	onMachine(t, func(t *testing.T, root string) {
		done := FollowStops(root)
		if dlmfs.IsStarting(root) {
			t.Error("programs wait although an older heartbeat runs")
		}
		endStop := dlmfs.BlockJoins(root)
		err := AwaitFollowers(t.Context(), root)
		endStop()
		if err != nil || !dlmfs.IsStarting(root) {
			t.Errorf("programs do not wait after the stop: %v", err)
		}
		done()
		if dlmfs.IsStarting(root) {
			t.Error("programs wait after the start")
		}
	})
}

func TestStoppedStartRefusesStop(t *testing.T) {
	onMachine(t, func(t *testing.T, root string) {
		defer lock(root, following)()
		if err := AwaitFollowers(t.Context(), root); !errors.Is(err, errNotFollowed) {
			t.Errorf("got %v", err)
		}
	})
}

func TestWithoutRun(t *testing.T) {
	root := t.TempDir()
	defer Forbid(root)()
	defer FollowStops(root)()
	_, release, err := Take(t.Context(), root, "A")
	if err != nil {
		t.Fatal(err)
	}
	release()
	if err := AwaitFollowers(t.Context(), root); err != nil {
		t.Error(err)
	}
}
