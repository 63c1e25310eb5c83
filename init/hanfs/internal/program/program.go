// SPDX-License-Identifier: Apache-2.0

// Package program runs other programs, and waits with a limit.
//
// A program starts on the caller's thread, so it inherits the namespaces of that thread. Limits
// count steps of 100 ms instead of reading the clock: a pause of the machine does not use them up.
package program

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"
)

// VolumeLimit is the limit for a program that may wait for OCFS2. It is well above the time that
// the cluster needs to recover from the death of a node.
const VolumeLimit = 10 * time.Minute

const step = 100 * time.Millisecond

// ErrTimeout is the error of a program that has not ended within its limit.
var ErrTimeout = errors.New("timed out")

// Poll calls done until it returns true, and reports whether that happened within the limit.
func Poll(limit time.Duration, done func() bool) bool {
	for left := limit; !done(); left -= step {
		if left <= 0 {
			return false
		}
		time.Sleep(step)
	}
	return true
}

// Run is a program that has been started.
type Run struct {
	cmd            *exec.Cmd
	stdout, stderr bytes.Buffer
	ended          chan struct{}
	err            error
}

// Start starts a command and collects its output. If the command cannot be started, Wait returns that error.
func Start(cmd *exec.Cmd) *Run {
	r := &Run{cmd: cmd, ended: make(chan struct{})}
	cmd.Stdout, cmd.Stderr = &r.stdout, &r.stderr
	r.err = cmd.Start()
	if r.err != nil {
		close(r.ended)
		return r
	}
	go func() {
		r.err = cmd.Wait()
		close(r.ended)
	}()
	return r
}

// Wait returns the output of the program. After ErrTimeout the program still runs, and Wait can be
// called again. Any other error includes the program's messages.
func (r *Run) Wait(limit time.Duration) (stdout, stderr string, err error) {
	name := strings.Join(r.cmd.Args, " ")
	for left := limit; left > 0; left -= step {
		select {
		case <-r.ended:
			stdout, stderr = r.stdout.String(), r.stderr.String()
			if r.err != nil {
				err = fmt.Errorf("%s: %s", name, cmp.Or(strings.TrimSpace(stderr), r.err.Error()))
			}
			return stdout, stderr, err
		case <-time.After(step):
		}
	}
	return "", "", fmt.Errorf("%s: %w after %v", name, ErrTimeout, limit)
}

// Finish is like Wait, but kills the program at the limit. It does not wait for a killed program to exit,
// because that program may be in an uninterruptible sleep.
func (r *Run) Finish(limit time.Duration) (stdout, stderr string, err error) {
	if stdout, stderr, err = r.Wait(limit); errors.Is(err, ErrTimeout) && r.cmd.Process != nil {
		_ = r.cmd.Process.Kill() // it may have ended just now
	}
	return stdout, stderr, err
}

// Output runs a program and returns its standard output.
func Output(limit time.Duration, name string, args ...string) (string, error) {
	stdout, _, err := Start(exec.Command(name, args...)).Finish(limit)
	return stdout, err
}

// Do runs a program and discards its output.
func Do(limit time.Duration, name string, args ...string) error {
	_, err := Output(limit, name, args...)
	return err
}
