// SPDX-License-Identifier: Apache-2.0

package procfs

import (
	"bytes"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
)

// Stat is a part of /proc/PID/stat. proc_pid_stat(5).
type Stat struct {
	State   string // "D" in uninterruptible sleep, "Z" after exit
	Parent  int
	Session int
	Start   string // since boot, in clock ticks; with the pid it identifies a process

	threads int
	kernel  bool // it is a thread of the kernel
}

// kernelThread is PF_KTHREAD of include/linux/sched.h.
const kernelThread = 0x00200000

// ReadStat reads the file stat of the directory of a process or thread.
func ReadStat(dir string) (Stat, error) {
	path := filepath.Join(dir, "stat")
	text, err := head(path)
	if err != nil {
		return Stat{}, err
	}
	// The name of the program, in parentheses, may hold anything.
	fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
	if len(fields) < 20 {
		return Stat{}, fmt.Errorf("%s: %q is not as expected", path, text)
	}
	parent, err := strconv.Atoi(fields[1])
	if err != nil {
		return Stat{}, fmt.Errorf("%s: %w", path, err)
	}
	session, err := strconv.Atoi(fields[3])
	if err != nil {
		return Stat{}, fmt.Errorf("%s: %w", path, err)
	}
	// What is no number is none of the kernel's, and says nothing.
	flags, _ := strconv.ParseUint(fields[6], 10, 32)
	threads, _ := strconv.Atoi(fields[17])
	return Stat{State: fields[0], Parent: parent, Session: session, Start: fields[19], threads: threads, kernel: flags&kernelThread != 0}, nil
}

// Sleeps returns how often the thread in a directory has gone to sleep.
func Sleeps(dir string) string {
	return field(filepath.Join(dir, "status"), "voluntary_ctxt_switches:")
}
