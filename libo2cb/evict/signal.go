// SPDX-License-Identifier: Apache-2.0

// This file has the two ways to reach a process: a signal, and a touch of its lock files. It protects against a signal to
// the wrong process. A target can exit at any moment, and the kernel can then give its ID to an unrelated process.

package evict

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
)

// signalAll sends a signal to those targets that find still returns. It calls announce before each signal.
func signalAll(ctx context.Context, targets []user, find finder, sig unix.Signal, announce func(user)) error {
	// Open a pidfd for each target before the search. A pidfd keeps referring to its process, so a signal through it
	// cannot hit a process that reuses the ID after the search.
	processes := map[int]*os.Process{}
	for _, u := range targets {
		p, err := os.FindProcess(u.pid)
		if err != nil {
			return fmt.Errorf("find process %d (%s): %w", u.pid, u.command, err)
		}
		defer p.Release()
		processes[u.pid] = p
	}

	// A target that has released its locks and files meanwhile is spared.
	now, err := find(ctx)
	if err != nil {
		return err
	}
	for _, u := range stillPresent(targets, now) {
		announce(u)

		// Kernels before 5.3 lack pidfd_open(2), so the signal goes to the ID there. A different start time shows
		// that the ID belongs to another process by now.
		stat, err := procfs.ReadStat(procfs.New("/").Process(u.pid))
		if err == nil && stat.Start != u.start {
			continue
		}

		err = processes[u.pid].Signal(sig)
		if err != nil && !errors.Is(err, os.ErrProcessDone) {
			return fmt.Errorf("send %s to process %d (%s): %w", unix.SignalName(sig), u.pid, u.command, err)
		}
		// A process that was stopped, as with Ctrl-Z, handles SIGTERM only when it continues.
		_ = processes[u.pid].Signal(unix.SIGCONT)
	}
	return nil
}

// touchTimeout limits how long touching a lock file may take. The kernel blocks it only while
// another process removes the file.
const touchTimeout = time.Second

// errTouch is the error after touchTimeout.
var errTouch = errors.New("the lock file is being removed")

// touchAll touches lock files. Programs that watch their lock files take this as a request to
// release the lock. Other programs do not notice it, but get the same grace period.
func touchAll(ctx context.Context, files []string) {
	_, _ = patience.AbandonAfter(ctx, touchTimeout, errTouch, func() (struct{}, error) {
		now := []unix.Timespec{{Nsec: unix.UTIME_NOW}, {Nsec: unix.UTIME_NOW}}
		for _, file := range files {
			// If the file is gone, its lock has been released.
			_ = unix.UtimesNanoAt(unix.AT_FDCWD, file, now, unix.AT_SYMLINK_NOFOLLOW)
		}
		return struct{}{}, nil
	})
}
