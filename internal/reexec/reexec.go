// SPDX-License-Identifier: Apache-2.0

// Package reexec runs this program again for a job that can hang in the kernel, or has to outlive
// this process. A process that hangs there cannot be killed, so it is another one, which can be
// left behind.
//
// A job is registered where it is written: grep for reexec.Register to see them all.
package reexec

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Program is this very program, also when its file was replaced meanwhile.
const Program = "/proc/self/exe"

// Register does a job and ends this process, if it was started for that. Else it returns.
//
// The name is how the job's command line begins in ps(1): one word, or the name of a program and a
// verb. Call Register in an init function. The job then works in every program that imports the
// package, and has the packages that it imports, but nothing of main.
func Register(name string, job func(args []string) error) {
	words := strings.Fields(name)
	if filepath.Base(os.Args[0]) != words[0] || len(os.Args) < len(words) || !slices.Equal(os.Args[1:len(words)], words[1:]) || MoreRights() {
		return
	}
	SetName(words[0])
	if err := job(os.Args[len(words):]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// Command returns the command that runs this program for a job, or under another of its names.
func Command(name string, args ...string) *exec.Cmd {
	return &exec.Cmd{Path: Program, Args: append(strings.Fields(name), args...)}
}

// StartPiped starts a command with pipes to its standard input and output.
func StartPiped(cmd *exec.Cmd) (in io.WriteCloser, out io.Reader, err error) {
	if in, err = cmd.StdinPipe(); err != nil {
		return nil, nil, err
	}
	if out, err = cmd.StdoutPipe(); err != nil {
		return nil, nil, err
	}
	return in, out, cmd.Start()
}

// MoreRights reports whether the program runs with more rights than the user who has started it.
// That user chooses its command line, so it does no jobs.
func MoreRights() bool { return os.Getuid() != os.Geteuid() || os.Getgid() != os.Getegid() }

// SetName sets what ps(1) and killall(1) call this process. It would be "exe" otherwise. Each thread
// has a name of its own. Nothing in this program depends on them. proc(5), /proc/pid/comm.
func SetName(name string) {
	threads, _ := filepath.Glob("/proc/self/task/*/comm")
	for _, thread := range threads {
		_ = os.WriteFile(thread, []byte(name), 0)
	}
}
