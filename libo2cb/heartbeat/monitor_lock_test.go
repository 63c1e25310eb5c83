// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/semaphore"
	"github.com/o2cb-go/o2cb/libo2cb/internal/regiontest"
)

func TestLockMonitor(t *testing.T) {
	key := setKey(regiontest.New(t)) // any other would meet a monitor of this machine
	exists := func() bool { return slices.Contains(semaphoreKeys(t), fmt.Sprint(key)) }
	for range 2 {
		unlock, err := lockMonitor(key, 0)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := lockMonitor(key, 0); !errors.Is(err, ErrMonitorRuns) {
			t.Errorf("a second one: %v", err)
		}
		if !exists() {
			t.Error("there is no semaphore")
		}
		for range 2 {
			if err := unlock(); err != nil {
				t.Errorf("unlock: %v", err)
			}
		}
		if exists() {
			t.Error("the semaphore stays behind")
		}
	}
}

// A monitor that was killed leaves its semaphore at 0, as the C program does
// whenever it ends.
func TestLockMonitorLeftover(t *testing.T) {
	key := setKey(regiontest.New(t))
	if _, _, err := semaphore.Own(t.Context(), key, 1); err != nil {
		t.Fatal(err)
	}
	unlock, err := lockMonitor(key, 0)
	if err != nil {
		t.Fatal(err)
	}
	if err := unlock(); err != nil {
		t.Error(err)
	}
}

func TestAwaitMonitor(t *testing.T) {
	key := setKey(regiontest.New(t))
	unlock, err := lockMonitor(key, 0)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := awaitMonitor(ctx, key); !errors.Is(err, context.Canceled) {
		t.Errorf("of an ended context: %v", err)
	}
	got := make(chan error)
	go func() {
		next, err := awaitMonitor(t.Context(), key)
		if err == nil {
			err = next()
		}
		got <- err
	}()
	select {
	case err := <-got:
		t.Fatalf("it did not wait: %v", err)
	case <-time.After(50 * time.Millisecond):
	}
	if err := unlock(); err != nil {
		t.Error(err)
	}
	if err := <-got; err != nil {
		t.Errorf("after the end of the other: %v", err)
	}
}

func TestMonitorPID(t *testing.T) {
	want := func(when string, key int32, want int) {
		t.Helper()
		if pid, err := monitorPID(key); pid != want || err != nil {
			t.Errorf("%s: %d, %v, want %d", when, pid, err, want)
		}
	}
	for mode, running := range map[uintptr]int{0o600: os.Getpid(), 0o666: 0} { // any user could have raised the second one
		key := setKey(regiontest.New(t))
		want("without a semaphore", key, 0)
		id, _, errno := unix.Syscall(unix.SYS_SEMGET, uintptr(key), 1, unix.IPC_CREAT|mode)
		if errno != 0 {
			t.Fatal(errno)
		}
		if err := semaphore.Do(int(id), semTimeout, semaphore.Change{By: 1}); err != nil {
			t.Fatal(err)
		}
		want("while it runs", key, running)
		if err := semaphore.Do(int(id), semTimeout, semaphore.Change{By: -1}); err != nil {
			t.Fatal(err)
		}
		want("after its exit", key, 0)
	}
}
