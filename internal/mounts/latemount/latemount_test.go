// SPDX-License-Identifier: Apache-2.0

package latemount

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func newRoot(t *testing.T) string {
	root := t.TempDir()
	if err := os.Mkdir(filepath.Join(root, "run"), 0o755); err != nil {
		t.Fatal(err)
	}
	return root
}

func TestCancel(t *testing.T) {
	root := newRoot(t)
	long, other := MountPoint{root, strings.Repeat("/data", 100)}, MountPoint{root, "/srv"}
	if err := long.Cancel(); err != nil || long.Pending() || !other.Pending() {
		t.Errorf("%v; pending: %t, the other one: %t", err, long.Pending(), other.Pending())
	}
}

// TestStop: a stop waits for an attempt that has begun, and no attempt begins after it.
func TestStop(t *testing.T) {
	p := MountPoint{newRoot(t), "/srv"}
	err := p.Attempt(t.Context(), func() error {
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		return Stop(ctx, p.Root)
	})
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a stop during an attempt returns %v", err)
	}
	err = p.Attempt(t.Context(), func() error { return errors.New("an attempt follows the stop") })
	if err = errors.Join(err, Stop(t.Context(), p.Root)); err != nil {
		t.Error(err)
	}
}

// TestWaitsFor: the text of a process that has ended promises nothing.
func TestWaitsFor(t *testing.T) {
	p := MountPoint{newRoot(t), "/srv"}
	waitLock, err := p.Lock()
	if err != nil {
		t.Fatal(err)
	}
	want := Wait{DiskAbsent, "its disk arrives"}
	if err := p.Announce(want); err != nil || p.WaitsFor() != want {
		t.Errorf("%q, %v", p.WaitsFor(), err)
	}
	waitLock.Close()
	if got := p.WaitsFor(); got != (Wait{}) {
		t.Errorf("without a process: %q", got)
	}
}

// TestFormsOfWait: each form alone is enough. 0.7.0 has only the two files, and the next release only the record.
func TestFormsOfWait(t *testing.T) {
	want := Wait{DiskAbsent, "its disk arrives"}
	for _, lost := range [][]string{{"wait"}, {"reason", "waiting"}} {
		p := MountPoint{newRoot(t), "/srv"}
		waitLock, err := p.Lock()
		if err != nil {
			t.Fatal(err)
		}
		defer waitLock.Close()
		err = p.Announce(want)
		for _, kind := range lost {
			err = errors.Join(err, os.Truncate(p.file(kind), 0))
		}
		if got := p.WaitsFor(); err != nil || got != want {
			t.Errorf("without %s: %q, %v", lost, got, err)
		}
	}
}
