// SPDX-License-Identifier: Apache-2.0

// Package supervise runs the command of "o2cb_ctl lock". It passes signals on, waits for the processes
// that a stopped command leaves behind, and lets them keep the lock if o2cb_ctl is killed.
package supervise

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// Exit statuses of a command that could not be run or was ended by a signal, as
// shells give them. POSIX, Shell Command Language, 2.8.2.
const (
	StatusNotFound    = 127
	StatusNotRunnable = 126
	statusSignal      = 128
)

// StatusSystem is the exit status after a system call has failed: EX_OSERR of sysexits.h.
const StatusSystem = 71

// Run runs a command to its end, however long that takes, and returns its
// exit status. Signals that ask this process to end are passed on to the command,
// which decides what to make of them. It is not started when ctx has ended.
//
// A command that ends by itself may leave a daemon in the background. One that is stopped, by a signal, has not
// left the rest of its job on purpose: that is waited for. When this process dies, the command is killed.
//
// start is called once, with the function that starts the command.
func Run(ctx context.Context, std cli.Streams, argv []string, start func(func() error) error) (status int, err error) {
	// The kernel sends Pdeathsig when the parent *thread* ends.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	signals := Catch(unix.SIGINT, unix.SIGQUIT, unix.SIGTERM, unix.SIGHUP)
	defer signal.Stop(signals)
	if err := ctx.Err(); err != nil {
		return StatusOf(signals), fmt.Errorf("run %q: %w", argv[0], err)
	}
	if err := adoptOrphans(); err != nil {
		return StatusSystem, fmt.Errorf("run %q: prctl: %w", argv[0], err)
	}
	cmd := newCommand(std, argv)
	if err := start(cmd.Start); err != nil {
		return StatusToRun(err), fmt.Errorf("run %q: %w", argv[0], err)
	}
	ended := make(chan struct{})
	var others sync.WaitGroup
	stopped := false
	others.Go(func() { stopped = relay(signals, cmd.Process, ended) })
	others.Go(func() { reapOrphans(cmd.Process.Pid, ended) })
	err = cmd.Wait()
	close(ended)
	others.Wait()
	status, err = statusAfter(cmd, err)
	if stopped || err == nil && cmd.ProcessState.ExitCode() < 0 { // by a signal
		awaitRest(std.Err, argv[0], signals)
	}
	return status, err
}

// StatusToRun returns the exit status for a command that could not be run.
func StatusToRun(err error) int {
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, exec.ErrNotFound) {
		return StatusNotFound
	}
	return StatusNotRunnable
}

// newCommand makes the command. It has no context: nothing but a person or the
// end of this process kills it.
func newCommand(std cli.Streams, argv []string) *exec.Cmd {
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = std.In, std.Out, std.Err
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// relay passes signals on to a process until it has ended, and reports whether there were any. To one that is just
// ending a signal cannot be sent any more, and need not.
func relay(signals <-chan os.Signal, process *os.Process, ended <-chan struct{}) (stopped bool) {
	for {
		select {
		case s := <-signals:
			stopped = true
			if !sentByTerminal(s) {
				_ = process.Signal(s)
			}
		case <-ended:
			return stopped
		}
	}
}

// sentByTerminal reports whether a signal came from the keyboard, which sends it to
// all processes in the foreground: the command, which is in the process group of
// this process, has it already.
func sentByTerminal(s os.Signal) bool {
	return (s == unix.SIGINT || s == unix.SIGQUIT) && inForeground()
}

// inForeground reports whether the process group of this process is the one that
// its terminal sends signals to. tcgetpgrp(3).
func inForeground() bool {
	terminal, err := os.OpenFile("/dev/tty", os.O_RDONLY|unix.O_NOCTTY, 0)
	if err != nil {
		return false // there is none
	}
	defer func() { _ = terminal.Close() }()
	group, err := unix.IoctlGetInt(int(terminal.Fd()), unix.TIOCGPGRP)
	return err == nil && group == unix.Getpgrp()
}

// Catch collects those of the signals that are not ignored, as nohup(1) has it
// with SIGHUP. The caller stops the channel.
func Catch(wanted ...os.Signal) chan os.Signal {
	const plenty = 16
	signals := make(chan os.Signal, plenty)
	for _, s := range wanted {
		if !signal.Ignored(s) {
			signal.Notify(signals, s)
		}
	}
	return signals
}

// StatusOf returns the exit status for a wait that a signal has ended, and stops
// the channel. A signal from before it was caught counts as an interrupt.
func StatusOf(signals chan os.Signal) int {
	signal.Stop(signals) // waits for the delivery of a signal that others have seen
	select {
	case s := <-signals:
		return statusSignal + int(s.(syscall.Signal))
	default:
		return statusSignal + int(unix.SIGINT)
	}
}

// statusAfter turns how a command ended into an exit status.
func statusAfter(cmd *exec.Cmd, err error) (int, error) {
	state := cmd.ProcessState
	if state == nil {
		return StatusNotRunnable, fmt.Errorf("run %q: %w", cmd.Args[0], err)
	}
	if wait := state.Sys().(syscall.WaitStatus); wait.Signaled() {
		return statusSignal + int(wait.Signal()), nil
	}
	return state.ExitCode(), nil
}
