// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/internal/sys/control"
)

// Groups keep running when their daemon is killed, and frozen groups also when it is stopped. The functions in this
// file find such groups in the state file (see state.go) and stop them. Without that, a shutdown would take the volumes
// and the cluster away from running services.

// End stops the groups that an earlier daemon has left running, and waits for them. It does nothing
// if a daemon is running or nothing was left. It returns ErrStuck if that daemon could not record its groups.
func End(c Config) error {
	saved, err := c.withDefaults().loadState()
	if err != nil {
		return err
	}
	return haltLeftGroups(c, saved, ErrHalting)
}

// EndExceptFrozen is like End, but the frozen groups keep running.
func EndExceptFrozen(c Config) error {
	saved, err := c.withDefaults().loadState()
	if err != nil {
		return err
	}
	if saved.phase() == phaseEnded && saved.Kept != nil {
		return nil // the last daemon has already completed a halt that spared the frozen groups
	}
	return haltLeftGroups(c, saved, context.Canceled)
}

// haltLeftGroups stops the groups of a saved state, which may be nil. cause has the same meaning as for Run:
// ErrHalting stops all groups, and context.Canceled spares the frozen ones.
func haltLeftGroups(c Config, saved *state, cause error) error {
	switch saved.phase() {
	case phaseNone:
		return nil
	case phaseLost:
		// The state does not say which groups run. Success would tell the caller that they have stopped.
		return c.withDefaults().lostStateError()
	}

	// Only a daemon can run the stop lines and release the leases. So this process becomes a daemon whose halt is
	// requested from the beginning: with a canceled context, Run adopts the groups, boots none, halts, and returns.
	ctx, cancel := context.WithCancelCause(context.Background())
	cancel(cause)
	err := Run(ctx, c)
	if errors.Is(err, ErrRunning) {
		return nil // the groups belong to a running daemon
	}
	return err
}

// lostStateError returns why End cannot stop the groups, or nil if a daemon is running.
func (c Config) lostStateError() error {
	lock, err := control.Lock(c.Dir, lockName)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return nil
	}
	if err == nil {
		_ = lock.Close()
	}
	return fmt.Errorf("%w: the last daemon could not record its groups in %s; make room there, start clinit, and stop it again",
		ErrStuck, c.Dir)
}

// Kept returns the groups that the last daemon has left running because they, or groups that need them, are frozen.
// It returns nil while a daemon runs. Only the daemon's user and root can call it.
func Kept(c Config) []string {
	if _, err := ReadReport(c); !errors.Is(err, ErrNoDaemon) {
		return nil
	}
	if saved, _ := c.withDefaults().loadState(); saved != nil {
		return saved.Kept
	}
	return nil
}

// stuckError returns an ErrStuck that names the groups which should have stopped and have not, or nil.
func stuckError(groups []*group.Group) error {
	var all []string
	for _, g := range groups {
		shouldHaveStopped := g.Ending || g.Final
		if shouldHaveStopped && !g.Over() {
			cause := cmp.Or(g.Failed, "a process has survived SIGKILL, and probably waits for a disk or a file server")
			all = append(all, fmt.Sprintf("%s: %s", g.Name, cause))
		}
	}
	if len(all) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %s", ErrStuck, strings.Join(all, "; "))
}
