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

// End stops the groups that a killed daemon has left running, and waits for them. It does nothing
// if a daemon is running or nothing was left.
func End(c Config) error {
	d := daemon{Config: c.complete()}
	if was, err := d.load(); was == nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if err := Run(ctx, c); !errors.Is(err, ErrRunning) {
		return err
	}
	return nil
}

// halt stops all groups; then the loop ends.
func (d *daemon) halt() {
	if d.halting {
		return
	}
	d.Log.Info("stopping all groups")
	d.Notify("STOPPING=1\n" + extendBy)
	d.halting, d.dirty = true, true
	d.placement.End()
}

// over reports whether all groups have been stopped, as far as they can be.
func (d *daemon) over() bool {
	if !d.halting || !d.engine.Ended() {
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
	if err := stuck(d.engine.Record().Groups); err != nil {
		// The next daemon has them, and does not end all the others.
		d.halting = false
		return errors.Join(err, d.save())
	}
	return d.forget()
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
