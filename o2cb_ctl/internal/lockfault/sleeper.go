// SPDX-License-Identifier: Apache-2.0

package lockfault

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/procfs"
	"github.com/o2cb-go/o2cb/internal/smallfile"
	"github.com/o2cb-go/o2cb/internal/thread"
)

// sleeper is a thread that sleeps in an open or an unlink of a lock.
type sleeper struct {
	Lock // zero if it is not known

	pid      int
	dir      string // the thread's directory in /proc
	sleeps   string // it changes when the thread wakes up
	unlinks  bool
	mayQueue bool // it opens the lock without O_NONBLOCK, or its flags are not known
	inDLM    bool // it is inside the lock manager, which waits for a reply or a recovery
}

// mayWant reports whether the thread may sleep for a lock. The domain does not count, because a container can rename it.
func (s sleeper) mayWant(l Lock) bool { return s.Name == "" || s.Name == l.Name }

// sleepers returns the sleepers of all processes.
func (m machine) sleepers(ctx context.Context) (all []sleeper, err error) {
	err = m.proc.Programs(ctx, func(p procfs.Program) {
		for _, dir := range p.Threads() {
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
			s.Lock, flags = readCall(dir)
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

// readCall returns the lock and the flags of the openat(2) or unlinkat(2) in which a thread sleeps.
// It returns zeros for any other call. See proc_pid_syscall(5).
func readCall(dir string) (lock Lock, flags uint64) {
	text, _ := smallfile.Read(filepath.Join(dir, "syscall")) // Sscanf then fails
	var call, at, address uint64
	if _, err := fmt.Sscanf(text, "%d %v %v %v", &call, &at, &address, &flags); err != nil {
		return Lock{}, 0
	}
	if call != unix.SYS_OPENAT && call != unix.SYS_UNLINKAT {
		return Lock{}, 0
	}
	path := readString(dir, address)
	if path == "" {
		return Lock{}, 0
	}
	if !filepath.IsAbs(path) {
		link := "cwd"
		if fd := int32(at); fd != unix.AT_FDCWD {
			link = fmt.Sprint("fd/", fd)
		}
		parent, err := os.Readlink(filepath.Join(dir, link))
		if err != nil {
			return Lock{}, 0
		}
		path = filepath.Join(parent, path)
	}
	return Lock{filepath.Base(filepath.Dir(path)), filepath.Base(path)}, flags
}

// readString returns a path from the memory of a thread, or "".
func readString(dir string, address uint64) string {
	memory, err := os.Open(filepath.Join(dir, "mem"))
	if err != nil {
		return ""
	}
	defer memory.Close()
	text := make([]byte, unix.PathMax)
	n, _ := memory.ReadAt(text, int64(address)) // the mapping may end soon after the path
	return unix.ByteSliceToString(text[:n])
}

// sleepTime returns how long a thread has not run, or 0 if the kernel does not say.
//
// The scheduler notes the last run by the clock of that processor. These clocks omit interrupts and stolen
// time, and so drift apart. A thread of this process therefore moves there to read the current time.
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
