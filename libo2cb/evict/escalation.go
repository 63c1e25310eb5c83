// SPDX-License-Identifier: Apache-2.0

// This file ends the users, which are the processes that hold locks or use volumes. It escalates in three stages: a
// request to release the locks, SIGTERM, and SIGKILL. Each stage applies only to the processes that are still users, and
// none gets SIGKILL before it has had SIGTERM and the time to save its data.

package evict

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/usage"
)

const (
	// maxRounds limits how often the escalation starts over because new processes have appeared. For example, a shell
	// starts its next command when the first one was ended.
	maxRounds = 3

	// pollInterval is the pause between two searches for processes, and between retries after EBUSY.
	pollInterval = 100 * time.Millisecond
)

// escalation ends the processes that a finder returns. It reaches the system only through its functions, which tests
// replace.
type escalation struct {
	ladder   Ladder
	find     finder
	check    func(targets []user) error // fails if one of them must not get a signal
	touch    func(ctx context.Context, lockFiles []string)
	signal   func(ctx context.Context, targets []user, find finder, sig unix.Signal, announce func(user)) error
	announce func(Eviction)
}

// newEscalation returns an escalation that acts on this machine.
func (e *evictor) newEscalation(find finder) *escalation {
	return &escalation{
		ladder:   e.Ladder,
		find:     find,
		check:    e.checkSignals,
		touch:    touchAll,
		signal:   signalAll,
		announce: e.announce,
	}
}

// run asks all users to release their locks, then terminates, then kills them. It succeeds only if no user is left,
// because the caller goes on to stop the heartbeats that users rely on.
func (s *escalation) run(ctx context.Context) error {
	left, err := s.ask(ctx)
	if err != nil {
		return err
	}
	for round := 0; len(left) > 0; round++ {
		if round == maxRounds {
			return fmt.Errorf("new processes start as fast as they are stopped: %s", describeRestarts(left))
		}
		left, err = s.terminateAndKill(ctx, left)
		if err != nil {
			return err
		}
	}
	return nil
}

// ask asks the holders of locks to release them, and returns the users that are left. It fails with a [*StuckError] if a
// request for a lock waits in the kernel during the whole grace period.
func (s *escalation) ask(ctx context.Context) ([]user, error) {
	before, err := s.find(ctx)
	if err != nil {
		return nil, err
	}
	asked := lockHolders(before)
	for _, u := range asked {
		s.announce(processAction(Ask, u, s.ladder.Ask))
		s.touch(ctx, u.locks)
	}
	if len(asked) == 0 && !slices.ContainsFunc(before, user.waitsInKernel) {
		return before, nil
	}

	now, err := s.await(ctx, s.ladder.Ask, func(now []user) bool {
		// Ask again each time, because a program may have only just started to watch its lock files.
		stillHolding := lockHolders(stillPresent(asked, now))
		for _, u := range stillHolding {
			s.touch(ctx, u.locks)
		}
		return len(stillHolding) == 0 && len(stuckRequests(before, now)) == 0
	})
	if err != nil {
		return nil, err
	}
	if stuck := stuckRequests(before, now); len(stuck) > 0 {
		// No signal ends such a process, so the cluster cannot go offline. Without this, the other users would be
		// killed for nothing.
		return nil, &StuckError{Processes: stuck}
	}
	return now, nil
}

// stuckRequests returns the requests for locks that wait in the kernel in both searches, and have not woken up in between.
func stuckRequests(before, now []user) (stuck []usage.Waiter) {
	for _, earlier := range before {
		for _, current := range now {
			if earlier.same(current) {
				stuck = append(stuck, usage.Still(earlier.waits, current.waits)...)
			}
		}
	}
	return stuck
}

// terminateAndKill ends the targets, and returns the new users that have appeared meanwhile. It fails with a
// [*StuckError] if a target survives SIGKILL.
func (s *escalation) terminateAndKill(ctx context.Context, targets []user) ([]user, error) {
	// Some targets may have become users after the first check of Run. Without this, the init process or this
	// command's own shell could get a signal.
	if err := s.check(targets); err != nil {
		return nil, err
	}

	now, err := s.signalAndWait(ctx, targets, Terminate, unix.SIGTERM, s.ladder.Terminate)
	if err != nil {
		return nil, err
	}
	// Only the targets that have had SIGTERM may be killed. A new user gets its own grace period in the next round.
	targets = stillPresent(targets, now)
	if len(targets) == 0 {
		return now, nil
	}

	now, err = s.signalAndWait(ctx, targets, Kill, unix.SIGKILL, s.ladder.Kill)
	if err != nil {
		return nil, err
	}
	targets = stillPresent(targets, now)
	if len(targets) == 0 {
		return now, nil
	}

	stuck := &StuckError{}
	for _, u := range targets {
		if u.waitsInKernel() {
			stuck.Processes = append(stuck.Processes, u.waits...)
		} else {
			stuck.Processes = append(stuck.Processes, usage.Waiter{PID: u.pid, Command: u.command})
		}
	}
	return nil, stuck
}

// signalAndWait sends a signal to the targets, and waits up to grace until none of them is a user. It returns all users
// at the end of that wait.
func (s *escalation) signalAndWait(
	ctx context.Context, targets []user, act Act, sig unix.Signal, grace time.Duration,
) ([]user, error) {
	announce := func(u user) { s.announce(processAction(act, u, grace)) }
	if err := s.signal(ctx, targets, s.find, sig, announce); err != nil {
		return nil, err
	}
	return s.await(ctx, grace, func(now []user) bool { return len(stillPresent(targets, now)) == 0 })
}

// await searches for users until done returns true, but at most for grace. It returns the result of the last search.
// The end of grace is not an error.
func (s *escalation) await(ctx context.Context, grace time.Duration, done func(now []user) bool) ([]user, error) {
	deadline := time.NewTimer(grace)
	defer deadline.Stop()
	expired := false
	for {
		now, err := s.find(ctx)
		switch {
		case expired:
			return now, err
		case errors.Is(err, usage.ErrDomainsChange):
			// The kernel does not list the lock domains while a process leaves one. That is to be expected
			// while the users exit, so search again.
		case err != nil:
			return now, err
		case done(now):
			return now, nil
		}
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-deadline.C:
			expired = true // search once more, so that the caller does not act on an old result
		case <-time.After(pollInterval):
		}
	}
}
