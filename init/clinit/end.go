// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/group"
)

// End stops the groups that an earlier daemon has left running, and waits for them. It does nothing
// if a daemon is running or nothing was left.
func End(c Config) error { return end(c, ErrHalting) }

// EndExceptFrozen is like End, but the frozen groups keep running.
func EndExceptFrozen(c Config) error { return end(c, nil) }

func end(c Config, cause error) error {
	d := daemon{Config: c.complete()}
	if was, err := d.load(); was == nil || cause == nil && was.Ended && was.Kept != nil { // all others have been stopped
		return err
	}
	ctx, cancel := context.WithCancelCause(context.Background())
	cancel(cause)
	if err := Run(ctx, c); !errors.Is(err, ErrRunning) {
		return err
	}
	return nil
}

// Kept returns the groups that the last daemon has left running because they, or groups that need them, are frozen.
// It returns nil while a daemon runs. Only the daemon's user and root can call it.
func Kept(c Config) []string {
	d := daemon{Config: c.complete()}
	if _, err := ReadReport(c); !errors.Is(err, ErrNoDaemon) {
		return nil
	}
	if was, _ := d.load(); was != nil {
		return was.Kept
	}
	return nil
}

// halt stops all groups; then the loop ends. A second call can only stop more.
func (d *daemon) halt(keepFrozen bool) {
	if d.halting && (keepFrozen || !d.keepsFrozen) {
		return
	}
	d.Log.Info("stopping all groups")
	d.Notify("STOPPING=1\n" + extendBy)
	d.halting, d.keepsFrozen, d.dirty = true, keepFrozen, true
	d.placement.End(keepFrozen)
}

// over reports whether all groups have been stopped, as far as they can be.
func (d *daemon) over() bool {
	if !d.halting || !d.placement.Ended() {
		return false
	}
	if d.allOver.IsZero() {
		d.allOver = time.Now()
	}
	// The leases of what has ended are given up before the daemon ends, if the cluster answers.
	return time.Since(d.allOver) > releaseLimit || !d.placement.Busy()
}

// finish leaves nothing that looks like a daemon.
func (d *daemon) finish() error {
	_ = d.onStatus(func() error { return os.Remove(d.Status) })
	_ = os.Remove(d.reportPath())
	d.ended = true
	kept, err := d.placement.Kept(), stuck(d.engine.Record().Groups)
	if len(kept) == 0 && err == nil {
		return d.forget()
	}
	if len(kept) > 0 {
		d.Log.Warnf("these groups are frozen or needed by a frozen one, and keep running without the daemon: %s. To stop them: clinit -k", strings.Join(kept, ", "))
	}
	// The next daemon has them, and does not end all the others.
	d.halting = false
	d.engine.Forget()
	return errors.Join(err, d.save())
}

// stuck returns an ErrStuck that names the groups which were to end and have not, or nil.
func stuck(groups []*group.Group) error {
	var all []string
	for _, g := range groups {
		if (g.Ending || g.Final) && !g.Over() {
			all = append(all, fmt.Sprintf("%s: %s", g.Name, cmp.Or(g.Failed, "a process outlives SIGKILL, it waits for a device or a file server")))
		}
	}
	if len(all) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %s", ErrStuck, strings.Join(all, "; "))
}
