// SPDX-License-Identifier: Apache-2.0

package heartbeat

// This file makes sure that only one heartbeat monitor runs on a machine. The monitor, o2hbmonitor, warns of late
// heartbeats. The lock is the System V semaphore that the C program of that name uses, so the two exclude each other.

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/sys/semaphore"
)

// monitorKey is the key of a semaphore that is 1 while a monitor runs, and otherwise 0.
// See islocked and getlock in o2monitor/o2hbmonitor.c of ocfs2-tools 1.8.
const monitorKey = 0x6f326862 // O2HB_SEM_MAGIC_KEY, "o2hb"

// ErrMonitorRuns means that another monitor, from this project or the C program, is watching this
// machine's heartbeat.
var ErrMonitorRuns = errors.New("another monitor is running already")

// LockMonitor makes this process the only monitor on this machine, which also excludes the C
// program o2hbmonitor. It never waits. The function unlock releases the lock and removes its
// semaphore, and may be called more than once. The kernel releases the lock if the process dies.
//
// A semaphore that another user has created is replaced. The error is ErrMonitorRuns or wraps an
// errno, which is EACCES if the semaphore exists and belongs to root.
func LockMonitor() (unlock func() error, err error) {
	return lockMonitor(monitorKey, 0)
}

// AwaitMonitor is like LockMonitor, but waits for another monitor to exit. If ctx ends, it returns
// ctx's error within a second.
func AwaitMonitor(ctx context.Context) (unlock func() error, err error) {
	return awaitMonitor(ctx, monitorKey)
}

// awaitMonitor is AwaitMonitor for the semaphore with the given key.
func awaitMonitor(ctx context.Context, key int32) (unlock func() error, err error) {
	for ctx.Err() == nil {
		unlock, err = lockMonitor(key, time.Second)
		if !errors.Is(err, ErrMonitorRuns) {
			return unlock, err
		}
	}
	return nil, ctx.Err()
}

// lockMonitor takes the monitor's semaphore. It waits up to limit for another monitor to exit.
func lockMonitor(key int32, limit time.Duration) (unlock func() error, err error) {
	for {
		id, _, err := semaphore.Own(context.Background(), key, 1)
		if err != nil {
			return nil, fmt.Errorf("heartbeat: lock out other monitors: semget %#x: %w", key, err)
		}
		// Wait until the semaphore is 0, and raise it to 1, in one atomic operation.
		err = semaphore.Do(id, limit,
			semaphore.Change{Number: 0, By: 0, Flags: semaphore.Undo},
			semaphore.Change{Number: 0, By: 1, Flags: semaphore.Undo})
		switch {
		case err == nil:
			s := &semaphoreSet{id: id}
			return sync.OnceValue(s.destroy), nil
		case errors.Is(err, unix.EAGAIN):
			return nil, fmt.Errorf("heartbeat: %w", ErrMonitorRuns)
		case semaphore.Gone(err):
			// The other monitor has just exited and removed the semaphore. The next round creates a new one.
		default:
			return nil, fmt.Errorf("heartbeat: lock out other monitors: semop %#x: %w", key, err)
		}
	}
}

// MonitorPID returns the PID of this machine's heartbeat monitor according to the semaphore, or 0
// if there is none. It also finds the C program. It does not create the semaphore.
func MonitorPID() (int, error) { return monitorPID(monitorKey) }

// monitorPID is MonitorPID for the semaphore with the given key.
func monitorPID(key int32) (int, error) {
	id, err := semaphore.Find(key)
	if errors.Is(err, unix.ENOENT) {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("heartbeat: look for a monitor: semget %#x: %w", key, err)
	}
	running, err := isMonitorLocked(id)
	if semaphore.Gone(err) {
		return 0, nil // The monitor has just exited.
	}
	if err != nil || !running {
		return 0, err
	}
	pid, err := semaphore.PID(id, 0)
	if err != nil {
		return 0, fmt.Errorf("heartbeat: look for a monitor: semctl %#x: %w", key, err)
	}
	return pid, nil
}

// isMonitorLocked reports whether a monitor holds the semaphore id.
func isMonitorLocked(id int) (bool, error) {
	trusted, err := semaphore.Trusted(id)
	if err != nil {
		return false, err
	}
	if !trusted {
		// Any user can create a semaphore with this key, and could then pose as the monitor.
		return false, nil
	}
	value, err := semaphore.Value(id, 0)
	return value != 0, err
}

// IsMonitor reports whether a process is named o2hbmonitor. Use it to check the result of
// [MonitorPID], because that process may have exited and its PID may have been reused.
func IsMonitor(pid int) bool {
	return procfs.Command(procfs.New("/").Process(pid)) == "o2hbmonitor"
}
