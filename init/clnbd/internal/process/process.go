// SPDX-License-Identifier: Apache-2.0

// Package process finds and kills the processes of one nbd-server. Its first process listens, and forks
// one process for each connection. These continue to serve when the first process is killed.
package process

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/procfs"
)

// Process is a process of nbd-server.
type Process struct {
	PID   int
	dir   string // in /proc
	start string // distinguishes it from a later process with the same ID
}

// All returns the processes of this user that run nbd-server with a configuration file.
func All(root, conf string) ([]Process, error) {
	var all []Process
	proc := procfs.New(root)
	err := proc.Each(context.Background(), func(pid int) {
		// The name is checked first: reading the arguments of a process that waits for a disk can block.
		if procfs.Command(proc.Process(pid)) != "nbd-server" {
			return
		}
		if p, ok := Find(root, conf, pid); ok {
			all = append(all, p)
		}
	})
	if err != nil {
		return nil, fmt.Errorf("list the processes of nbd-server: %w", err)
	}
	return all, nil
}

// Find returns the process with an ID, if it belongs to this user and has that configuration file.
func Find(root, conf string, pid int) (Process, bool) {
	p := Process{PID: pid, dir: procfs.New(root).Process(pid)}
	var owner unix.Stat_t
	stat, err := procfs.ReadStat(p.dir)
	if err != nil || unix.Stat(p.dir, &owner) != nil || int(owner.Uid) != os.Geteuid() {
		return Process{}, false
	}
	p.start = stat.Start
	for _, thread := range p.threads() {
		line, _ := os.ReadFile(filepath.Join(thread, "cmdline")) // empty while the thread exits
		args := strings.Split(string(line), "\x00")
		if i := slices.Index(args, "-C"); i >= 0 && i+1 < len(args) {
			return p, names(args[i+1], conf)
		}
	}
	return Process{}, false
}

// names reports whether an argument names the file conf. Earlier versions of clnbd passed a relative
// path on, and nbd-server has left the directory to which it was relative.
func names(arg, conf string) bool {
	return arg == conf || !filepath.IsAbs(arg) && strings.HasSuffix(conf, filepath.Join("/", arg))
}

// threads returns the directories of the threads that have not exited. After SIGKILL, a thread that
// waits for the disk remains, and its write can still arrive there.
func (p Process) threads() []string {
	if stat, err := procfs.ReadStat(p.dir); err != nil || stat.Start != p.start {
		return nil
	}
	var living []string
	entries, _ := os.ReadDir(filepath.Join(p.dir, "task")) // none if it has just exited
	for _, e := range entries {
		dir := filepath.Join(p.dir, "task", e.Name())
		if stat, err := procfs.ReadStat(dir); err == nil && stat.State != "Z" && stat.State != "X" {
			living = append(living, dir)
		}
	}
	return living
}

// Ready reports whether a first process has opened all its sockets. nbd-server writes its pid file
// before that, and installs its signal handlers after it (setup_servers in nbd-server.c).
func (p Process) Ready() bool {
	status, _ := os.ReadFile(filepath.Join(p.dir, "status")) // empty if it has exited
	for line := range strings.Lines(string(status)) {
		if mask, found := strings.CutPrefix(strings.TrimSpace(line), "SigCgt:\t"); found {
			caught, err := strconv.ParseUint(mask[max(0, len(mask)-8):], 16, 32)
			return err == nil && caught&(1<<(unix.SIGTERM-1)) != 0
		}
	}
	return false
}

// Kill kills processes and waits for them. It returns those that still exist after the timeout.
func Kill(all []Process, timeout time.Duration) ([]Process, error) {
	exited := func(p Process) bool { return len(p.threads()) == 0 }
	left := slices.DeleteFunc(slices.Clone(all), exited)
	var failed error
	for _, p := range left {
		// SIGTERM would wait for a stopped process to continue. nbd-server has nothing to save.
		if err := unix.Kill(p.PID, unix.SIGKILL); err != nil && !errors.Is(err, unix.ESRCH) {
			failed = errors.Join(failed, fmt.Errorf("kill process %d: %w", p.PID, err))
		}
	}
	for deadline := time.Now().Add(timeout); ; time.Sleep(20 * time.Millisecond) {
		if left = slices.DeleteFunc(left, exited); len(left) == 0 || time.Now().After(deadline) {
			return left, failed
		}
	}
}
