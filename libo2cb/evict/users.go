// SPDX-License-Identifier: Apache-2.0

package evict

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/internal/procfs"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
)

// Ladder holds how long [Run] waits after each kind of action before it escalates.
type Ladder struct {
	Ask       time.Duration // for a process to release a lock
	Terminate time.Duration // for a process to exit after SIGTERM
	Kill      time.Duration // for the kernel to remove a killed process, and to release a mount
}

// DefaultGrace is the default grace period of the command-line tool.
const DefaultGrace = 10 * time.Second

// killGrace is how long the kernel may take to remove a killed process.
const killGrace = 5 * time.Second

// NewLadder returns a ladder that gives processes the time grace to exit after SIGTERM, and half as
// long before that to release their locks. If grace is 0, there is no pause between the actions.
func NewLadder(grace time.Duration) Ladder {
	return Ladder{Ask: grace / 2, Terminate: grace, Kill: killGrace}
}

// Act is a kind of action that Run takes.
type Act string

// The kinds of action, in the order in which Run takes them.
const (
	Ask       Act = "ask"       // touch the lock files that a process has open
	Terminate Act = "terminate" // send SIGTERM
	Kill      Act = "kill"      // send SIGKILL
	Leave     Act = "leave"     // leave a lock domain
	Unmount   Act = "unmount"
	Stop      Act = "stop" // stop a heartbeat region that no volume needs any more
)

// Eviction is one action of [Run]. Its JSON form is stable: fields are added, not renamed.
type Eviction struct {
	Act     Act      `json:"act"`
	PID     int      `json:"pid,omitempty"`     // for ask, terminate and kill
	Command string   `json:"command,omitempty"` // the name of its program
	Uses    []string `json:"uses,omitempty"`    // how it uses the cluster, in words
	GraceMS int64    `json:"grace_ms,omitempty"`
	Object  string   `json:"object,omitempty"` // mount point, lock domain or region of the other acts
}

// String returns the act as "terminate process 12 (prog), which has lock x of
// domain y, and wait up to 10s".
func (e Eviction) String() string {
	switch e.Act {
	case Unmount:
		return "unmount " + e.Object
	case Leave:
		return "leave lock domain " + e.Object
	case Stop:
		return "stop heartbeat region " + e.Object
	}
	text := fmt.Sprintf("%s process %d (%s), which has %s", e.Act, e.PID, e.Command, strings.Join(e.Uses, ", "))
	if grace := time.Duration(e.GraceMS) * time.Millisecond; grace > 0 {
		text += fmt.Sprintf(", and wait up to %s", grace)
	}
	return text
}

// finder returns the processes that use the cluster.
type finder func(context.Context) ([]user, error)

// users ends the processes that use the cluster.
type users struct {
	ladder Ladder
	find   finder
	send   func(ctx context.Context, some []user, find finder, sig unix.Signal, tell func(user)) error
	check  func(some []user) error // fails if one of them must not get a signal
	touch  func(ctx context.Context, files []string)
	act    func(Eviction)
}

// rounds limits how often we start over because new processes have appeared. For example, a shell
// starts its next command when the first one was ended.
const rounds = 3

// evictAll asks all users to release their locks, then terminates, then kills them.
func (c *users) evictAll(ctx context.Context) error {
	left, err := c.ask(ctx)
	for range rounds {
		if err != nil || len(left) == 0 {
			return err
		}
		left, err = c.terminateAndKill(ctx, left)
	}
	if err != nil || len(left) == 0 {
		return err
	}
	return fmt.Errorf("new processes start as fast as they are stopped: %s", describeRestarts(left))
}

// ask asks processes for their locks. It also checks that requests that wait in the kernel make
// progress.
func (c *users) ask(ctx context.Context) ([]user, error) {
	before, err := c.find(ctx)
	if err != nil {
		return nil, err
	}
	asked := holding(slices.Clone(before))
	for _, s := range asked {
		c.act(eviction(Ask, s, c.ladder.Ask))
		c.touch(ctx, s.locks)
	}
	waiting := slices.DeleteFunc(slices.Clone(before), func(s user) bool { return len(s.waits) == 0 })
	if len(asked)+len(waiting) == 0 {
		return before, nil
	}
	now, err := c.await(ctx, c.ladder.Ask, func(now []user) bool {
		left := holding(stillPresent(asked, now))
		for _, s := range left { // some may have started to watch their files only now
			c.touch(ctx, s.locks)
		}
		return len(left) == 0 && len(stuck(waiting, now)) == 0
	})
	if err != nil {
		return nil, err
	}
	if s := stuck(waiting, now); len(s) > 0 {
		return nil, &StuckError{Processes: s}
	}
	return now, nil
}

// holding returns the processes that hold locks. It modifies all.
func holding(all []user) []user {
	return slices.DeleteFunc(all, func(s user) bool { return len(s.locks) == 0 })
}

// stuck returns the lock requests that are waiting in both snapshots.
func stuck(before, now []user) (same []usage.Waiter) {
	for _, b := range before {
		for _, n := range stillPresent([]user{b}, now) {
			same = append(same, usage.Still(b.waits, n.waits)...)
		}
	}
	return same
}

// terminateAndKill terminates and then kills the given processes, and returns those that use the cluster
// afterwards.
func (c *users) terminateAndKill(ctx context.Context, targets []user) ([]user, error) {
	if err := c.check(targets); err != nil { // new ones may have appeared
		return nil, err
	}
	for _, rung := range []struct {
		act   Act
		sig   unix.Signal
		grace time.Duration
	}{{Terminate, unix.SIGTERM, c.ladder.Terminate}, {Kill, unix.SIGKILL, c.ladder.Kill}} {
		err := c.send(ctx, targets, c.find, rung.sig, func(s user) { c.act(eviction(rung.act, s, rung.grace)) })
		if err != nil {
			return nil, err
		}
		now, err := c.await(ctx, rung.grace, func(now []user) bool { return len(stillPresent(targets, now)) == 0 })
		if err != nil {
			return nil, err
		}
		if targets = stillPresent(targets, now); len(targets) == 0 {
			return now, nil
		}
	}
	e := &StuckError{}
	for _, s := range targets {
		if len(s.waits) > 0 {
			e.Processes = append(e.Processes, s.waits...)
		} else {
			e.Processes = append(e.Processes, usage.Waiter{PID: s.pid, Command: s.command})
		}
	}
	return nil, e
}

func eviction(act Act, s user, grace time.Duration) Eviction {
	return Eviction{Act: act, PID: s.pid, Command: s.command, Uses: s.uses, GraceMS: grace.Milliseconds()}
}

// pollInterval is the pause between two checks for processes, and between retries after EBUSY.
const pollInterval = 100 * time.Millisecond

// await waits until done returns true for the processes that use the cluster, but at most for
// grace, and returns these processes.
func (c *users) await(ctx context.Context, grace time.Duration, done func(now []user) bool) ([]user, error) {
	deadline := time.NewTimer(grace)
	defer deadline.Stop()
	for expired := false; ; {
		now, err := c.find(ctx)
		switch {
		case errors.Is(err, usage.ErrDomainsChange) && !expired:
		// The processes may be exiting just now, so retry.
		case err != nil || expired || done(now):
			return now, err
		}
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-deadline.C:
			expired = true
		case <-time.After(pollInterval):
		}
	}
}

// signalAll sends a signal to the given processes if they still use the cluster. It calls tell before
// each signal.
//
// It opens a pidfd for each process before that check, so it cannot hit a process that has reused the
// ID. Kernels before 5.3 lack pidfd_open(2), so it also compares the start time just before the signal.
func signalAll(ctx context.Context, some []user, find finder, sig unix.Signal, tell func(user)) error {
	processes := map[int]*os.Process{}
	for _, s := range some {
		p, err := os.FindProcess(s.pid)
		if err != nil {
			return fmt.Errorf("find process %d (%s): %w", s.pid, s.command, err)
		}
		defer p.Release()
		processes[s.pid] = p
	}
	now, err := find(ctx)
	if err != nil {
		return err
	}
	for _, s := range stillPresent(some, now) {
		tell(s)
		if is, err := procfs.ReadStat(procfs.New("/").Process(s.pid)); err == nil && is.Start != s.start {
			continue
		}
		if err := processes[s.pid].Signal(sig); err != nil && !errors.Is(err, os.ErrProcessDone) {
			return fmt.Errorf("send %s to process %d (%s): %w", unix.SignalName(sig), s.pid, s.command, err)
		}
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
	_, _ = patience.Do(ctx, touchTimeout, errTouch, func() (struct{}, error) {
		now := []unix.Timespec{{Nsec: unix.UTIME_NOW}, {Nsec: unix.UTIME_NOW}}
		for _, file := range files {
			// If the file is gone, its lock has been released.
			_ = unix.UtimesNanoAt(unix.AT_FDCWD, file, now, unix.AT_SYMLINK_NOFOLLOW)
		}
		return struct{}{}, nil
	})
}
