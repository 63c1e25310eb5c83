// SPDX-License-Identifier: Apache-2.0

package lockfault

import (
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/internal/sys/thread"
)

// sleeper is a thread that sleeps in an open or an unlink of a lock.
type sleeper struct {
	lock     target
	pid      int
	dir      string // the thread's directory in /proc
	sleeps   string // how often the thread has gone to sleep; the same value later means the same sleep
	unlinks  bool   // the call is an unlink, not an open
	mayQueue bool   // it opens the lock without O_NONBLOCK, or its flags are not known
	foreign  bool   // see isForeignRead
	inDLM    bool   // it is inside the lock manager, which waits for a reply or a recovery
}

// sleepers returns the sleepers of all processes.
func (m machine) sleepers(ctx context.Context) (all []sleeper, err error) {
	err = m.proc.Programs(ctx, func(p procfs.Program) {
		for _, dir := range p.Threads() {
			// Only a thread in uninterruptible sleep, state D, can be a sleeper.
			if stat, err := procfs.ReadStat(dir); err != nil || stat.State != "D" {
				continue
			}
			s := sleeper{pid: p.PID, dir: dir, sleeps: procfs.Sleeps(dir)}
			stack := readStack(dir)
			s.unlinks = strings.Contains(stack, " dlmfs_unlink+")
			if !s.unlinks && !strings.Contains(stack, " dlmfs_file_open+") {
				continue
			}
			s.inDLM = strings.Contains(stack, "[ocfs2_dlm]")
			var flags uint64
			var byPath bool
			s.lock, flags, byPath = readCall(dir)
			s.foreign = !s.unlinks && s.lock.name != "" && isForeignRead(flags, byPath)
			s.mayQueue = !s.unlinks && flags&unix.O_NONBLOCK == 0
			all = append(all, s)
		}
	})
	return all, err
}

// readStack returns the kernel's stack of a thread, or "" if the thread has ended or the kernel shows none.
func readStack(dir string) string {
	stack, _ := smallfile.Read(filepath.Join(dir, "stack"))
	return stack
}

// sleepTime returns how long a thread has not run, or 0 if the kernel does not say.
//
// The scheduler records the last run by the clock of the processor on which the thread ran. These clocks omit
// interrupts and stolen time, and so drift apart. A thread of this process therefore moves to that processor, and
// reads the time of its own last run as the current time.
func sleepTime(dir string) time.Duration {
	const processorField = 39 - 3 // in proc_pid_stat(5), counted from the field after the command
	stat, _ := smallfile.Read(filepath.Join(dir, "stat"))
	fields := strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:])
	then := lastRun(dir)
	if len(fields) <= processorField || then == 0 {
		return 0
	}
	processor, err := strconv.Atoi(fields[processorField])
	if err != nil {
		return 0
	}
	var now time.Duration
	err = thread.Do(func() error {
		var set unix.CPUSet
		set.Set(processor)
		err := unix.SchedSetaffinity(0, &set)
		now = lastRun("/proc/thread-self")
		return err
	})
	if err != nil {
		return 0
	}
	return max(now-then, 0)
}

// lastRun returns when a thread last ran, or 0. See proc_sched_show_task in kernel/sched/debug.c.
func lastRun(dir string) time.Duration {
	text, _ := smallfile.Read(filepath.Join(dir, "sched"))
	for line := range strings.Lines(text) {
		var milliseconds int64
		if _, err := fmt.Sscanf(line, "se.exec_start : %d", &milliseconds); err == nil {
			return time.Duration(milliseconds) * time.Millisecond
		}
	}
	return 0
}
