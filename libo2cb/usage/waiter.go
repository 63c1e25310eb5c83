// SPDX-License-Identifier: Apache-2.0

package usage

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
)

// Waiter is a process that waits in the kernel for a lock that another node holds. No signal
// reaches it there, not even SIGKILL. It has no descriptor for that lock yet.
type Waiter struct {
	PID     int    `json:"pid"`
	Command string `json:"command"`

	Thread int    `json:"-"` // the waiting thread; 0 if the process is not waiting
	Sleeps string `json:"-"` // how often the thread has gone to sleep so far
}

// String returns the waiter as "process 12 (prog)".
func (w Waiter) String() string { return fmt.Sprintf("process %d (%s)", w.PID, w.Command) }

// Waiters returns the processes that are blocked opening a lock file: those with a thread in
// uninterruptible sleep in dlmfs_file_open (fs/ocfs2/dlmfs/dlmfs.c). It finds none if
// /proc/PID/stack is unavailable, which needs root and CONFIG_STACKTRACE.
func (v *View) Waiters(ctx context.Context) ([]Waiter, error) {
	var found []Waiter
	err := v.proc.Programs(ctx, func(p procfs.Program) {
		for _, dir := range p.Threads() {
			id, err := strconv.Atoi(filepath.Base(dir))
			if err == nil && waitsForLock(dir) {
				found = append(found, Waiter{
					PID:     p.PID,
					Command: procfs.Command(v.proc.Process(p.PID)),
					Thread:  id,
					Sleeps:  procfs.Sleeps(dir),
				})
			}
		}
	})
	return found, err
}

// waitsForLock reports whether the thread with this directory in /proc is in uninterruptible sleep (state D) while
// it opens a lock file.
func waitsForLock(dir string) bool {
	s, err := procfs.ReadStat(dir)
	if err != nil || s.State != "D" {
		return false
	}
	text, err := os.ReadFile(filepath.Join(dir, "stack"))
	return err == nil && strings.Contains(string(text), "dlmfs_file_open")
}

// Still returns the waiters that appear in both lists and have not woken up in between.
// A thread that has woken up has another value of Sleeps, so it no longer compares equal.
func Still(before, now []Waiter) (same []Waiter) {
	for _, w := range now {
		if slices.Contains(before, w) {
			same = append(same, w)
		}
	}
	return same
}
