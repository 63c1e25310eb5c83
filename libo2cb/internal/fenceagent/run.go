// SPDX-License-Identifier: Apache-2.0

package fenceagent

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"
	"unicode"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/internal/sys/trust"
)

// This file runs a fence agent as a child process, and interprets its exit status and output.

// result is what an agent has answered.
type result struct {
	off            bool // the answer to the action status
	stdout, stderr output
}

// accept reports whether an agent's exit status is a valid answer, and sets r.off.
//
// Status 0 means success, and for the action "status" it means that the machine is on. For that action, 2 means
// "off". But a shell or an interpreter that cannot run the agent also exits with 2, and taking that for "off" would
// declare a running node dead. So 2 counts only if the agent has printed "Status: OFF", or if it has printed neither
// an error nor "Status: ON". Status 0 together with "Status: OFF" is a contradiction, and is not accepted.
func (r *result) accept(action string, status int) bool {
	saysOff := action == "status" && r.stdout.hasLine("Status: OFF")
	uncontradicted := len(r.stderr.text) == 0 && !r.stdout.hasLine("Status: ON")
	exitsAsOff := action == "status" && status == 2
	r.off = exitsAsOff && (saysOff || uncontradicted)
	return r.off || status == 0 && !saysOff
}

const (
	// pipeGrace is how long to wait for the end of the output: a process that the agent has left may keep it open.
	pipeGrace = time.Second
	// killGrace is how long to wait for a killed agent, which may hang in the kernel.
	killGrace  = 2 * time.Second
	maxOutput  = 256 << 10 // of each stream; the largest metadata has 20 KiB
	maxMessage = 300       // characters of the output in an error
)

// run calls an agent. It fails unless the agent exits by itself, and its answer is valid.
func (d *Device) run(ctx context.Context, c *checked, action, input string, limit time.Duration) (*result, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("no answer within %.0f s", limit.Seconds()))
	defer cancel()
	r := new(result)
	cmd := agentCommand(ctx, c.program)
	cmd.Stdout, cmd.Stderr = &r.stdout, &r.stderr
	done := make(chan error, 1)
	go func() { done <- d.execute(cmd, action, input) }()
	var err error
	select {
	case err = <-done:
	case <-ctx.Done():
		// The end of ctx kills the agent. Wait a little for it to exit.
		select {
		case err = <-done:
		case <-time.After(killGrace):
			return nil, fmt.Errorf("%s, action %s: %w; the agent cannot be killed",
				d.name(), action, context.Cause(ctx))
		}
	}
	switch {
	case ctx.Err() != nil:
		err = context.Cause(ctx)
	case cmd.ProcessState != nil && r.accept(action, cmd.ProcessState.ExitCode()):
		return r, nil
	case errors.Is(err, fs.ErrNotExist):
		err = fmt.Errorf("%s or the interpreter in its first line is missing", c.program)
	case errors.Is(err, syscall.ENOEXEC):
		err = fmt.Errorf("%s has no #! line at its beginning", c.program)
	}
	return nil, fmt.Errorf("%s, action %s: %w%s%s",
		d.name(), action, cmp.Or(err, errors.New("exit status 0")), d.errorDetail(r), c.hints(r))
}

// agentCommand returns the command for an agent. It passes no arguments, because every user can read a command line.
func agentCommand(ctx context.Context, program string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program)
	cmd.Dir = "/" // not on a volume, which blocks until the node is fenced
	// No proxy, no PYTHONPATH: a test in a shell must do what the service does. HOME has the keys of ssh and of clouds.
	cmd.Env = []string{
		"PATH=/usr/sbin:/usr/bin:/sbin:/bin:/usr/local/sbin:/usr/local/bin",
		"HOME=/root",
		"LC_ALL=C.UTF-8",
	}
	cmd.WaitDelay = pipeGrace
	// In its own session the agent has no terminal on which to prompt. It dies with us, so that it cannot switch a
	// node later.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd
}

// execute starts an agent, writes its input, and waits for it. It checks the agent's owner each time, because the
// last Check may be ten minutes old.
func (d *Device) execute(cmd *exec.Cmd, action, input string) error {
	if v, is := errors.AsType[*trust.Violation](trust.CheckAlone(d.root, cmd.Path)); is {
		return v
	}
	runtime.LockOSThread() // the kernel sends Pdeathsig when the thread that started the process exits
	defer runtime.UnlockOSThread()
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	dropPriority(cmd.Process.Pid, action == "off")
	// The action comes first, because the default is reboot. An agent that has not read its input fails by itself.
	_, _ = io.WriteString(stdin, inputLine("action", action)+input)
	_ = stdin.Close()
	return cmd.Wait()
}

// dropPriority removes the privileges that an agent inherits from the service: protection from the OOM killer, and a
// raised priority unless the call is urgent. An agent works without this, so errors are ignored.
func dropPriority(pid int, urgent bool) {
	path := fmt.Sprintf("/proc/%d/oom_score_adj", pid)
	if score, _ := smallfile.Read(path); strings.HasPrefix(score, "-") {
		_ = smallfile.Set(path, "0")
	}
	const normal = 20 // the system call returns 20 minus the nice value
	if priority, err := unix.Getpriority(unix.PRIO_PROCESS, pid); err == nil && priority > normal && !urgent {
		_ = unix.Setpriority(unix.PRIO_PGRP, pid, 0)
	}
}

// output keeps the beginning of what an agent prints.
type output struct {
	text []byte
	full bool // maxOutput was reached, and further output is dropped
}

// Write implements io.Writer. It drops a line that does not fit: half of a password would not be recognised.
func (o *output) Write(text []byte) (int, error) {
	if !o.full {
		o.text = append(o.text, text...)
	}
	if len(o.text) > maxOutput {
		o.text, o.full = o.text[:bytes.LastIndexByte(o.text[:maxOutput], '\n')+1], true
	}
	return len(text), nil
}

func (o *output) hasLine(want string) bool {
	return slices.ContainsFunc(strings.Split(string(o.text), "\n"), func(line string) bool {
		return strings.TrimSpace(line) == want
	})
}

// errorDetail returns a colon and the line of the output that most likely has the cause, without secrets, or "".
func (d *Device) errorDetail(r *result) string {
	// Take the last meaningful line of standard error, or else of standard output. Secrets are removed before the
	// line is changed or shortened, because they would not be recognized afterwards.
	for _, o := range []*output{&r.stderr, &r.stdout} {
		for _, line := range slices.Backward(strings.Split(d.scrub(string(o.text)), "\n")) {
			if _, message, found := strings.Cut(line, " ERROR: "); found { // after the time
				line = message
			}
			line = strings.Join(strings.FieldsFunc(line, func(r rune) bool {
				return r == ' ' || !unicode.IsPrint(r)
			}), " ")
			if line == "" || strings.HasPrefix(line, "Please use '-h'") {
				continue
			}
			if runes := []rune(line); len(runes) > maxMessage { // Python puts the cause at the end
				line = string(runes[:maxMessage/2]) + " ... " + string(runes[len(runes)-maxMessage/2:])
			}
			return ": " + line
		}
	}
	return ""
}
