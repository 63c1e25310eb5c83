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
	"github.com/o2cb-go/o2cb/internal/control"
)

// End stops the groups that an earlier daemon has left running, and waits for them. It does nothing
// if a daemon is running or nothing was left. It returns ErrStuck if that daemon could not record its groups.
func End(c Config) error { return end(c, ErrHalting) }

// EndExceptFrozen is like End, but the frozen groups keep running.
func EndExceptFrozen(c Config) error { return end(c, nil) }

func end(c Config, cause error) error {
	saved, err := c.withDefaults().loadState()
	if saved == nil {
		return err
	}
	if saved.Lost {
		return c.withDefaults().lostStateError()
	}
	onlyFrozenLeft := saved.Ended && saved.Kept != nil
	if onlyFrozenLeft && cause == nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(context.Background())
	cancel(cause)
	if err := Run(ctx, c); !errors.Is(err, ErrRunning) {
		return err
	}
	return nil
}

// lostStateError returns why End cannot stop the groups, or nil if a daemon is running.
func (c Config) lostStateError() error {
	lock, err := control.Claim(c.Dir, lockName)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return nil
	}
	if err == nil {
		_ = lock.Close()
	}
	return fmt.Errorf("%w: the last daemon could not record its groups in %s; make room there, start clinit, and stop it again", ErrStuck, c.Dir)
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
		if (g.Ending || g.Final) && !g.Over() {
			cause := cmp.Or(g.Failed, "a process has survived SIGKILL, and probably waits for a disk or a file server")
			all = append(all, fmt.Sprintf("%s: %s", g.Name, cause))
		}
	}
	if len(all) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %s", ErrStuck, strings.Join(all, "; "))
}
