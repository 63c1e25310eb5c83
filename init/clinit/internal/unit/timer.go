// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/lazy"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
)

// timerDropIn is for the calendar timers of cluster groups. A node knows only its own runs, so after a move systemd
// would catch up on a run that another node has done. Persistent=no does not prevent that: many versions of systemd
// then count from the timer's previous start on this node. With Persistent=yes they count from the time of a stamp
// file, which setStamps sets.
const timerDropIn = `[Timer]
# clinit sets the timer's stamp before each start. See TIMERS in cltab(5).
Persistent=yes
`

// stampDir is where systemd records the last run of each persistent timer.
const stampDir = "/var/lib/systemd/timers"

var setsPersistent = lazy.Regexp(`(?m)^\s*Persistent\s*=`)

// hasTimerDropIn reports whether a timer has timerDropIn, and no later drop-in overrides it.
func (s state) hasTimerDropIn() bool {
	// The last drop-in that sets Persistent= wins.
	for _, path := range slices.Backward(s.related["DropInPaths"]) {
		text, err := os.ReadFile(path)
		isOurs := filepath.Base(path) == dropInName
		if setsPersistent().Match(text) || isOurs && err != nil { // a reload removes ours for a moment
			return isOurs
		}
	}
	return false
}

// Timers carries the last run of a timer from its stop to its next start, which may be on another node. Its methods
// must not block.
type Timers interface {
	// PutTimer records the last run of a timer that has just stopped.
	PutTimer(group, timer string, lastRun time.Time)
	// TakeTimer returns and removes that record. It finds none unless the timer has run nowhere since.
	TakeTimer(group, timer string) (lastRun, stopped time.Time, found bool)
}

// longestPause is for how long a timer may have been stopped, and still catches up. It covers a move or a restart.
// After a longer stop, a job for the night could run in the middle of the day.
const longestPause = 15 * time.Minute

// stamps reads and sets the stamps of one group's timers. A stamp is a file whose time is that of the last run.
type stamps struct {
	dir, group string
	timers     Timers // may be nil
}

func (st stamps) path(timer string) string { return filepath.Join(st.dir, "stamp-"+timer) }

// save records the stamps of the timers among some units, which have run here and are stopped now.
func (st stamps) save(units []state) {
	for _, s := range units {
		if st.timers == nil || !hasType(s.name, "timer") {
			continue
		}
		if info, err := os.Stat(st.path(s.name)); err == nil {
			st.timers.PutTimer(st.group, s.name, info.ModTime())
		}
	}
}

// next returns the stamp with which a timer has to start. It reports false if the timer keeps its stamp. shared is the
// time of its shared stamps, or zero if it has none.
func (st stamps) next(timer state, shared, now time.Time) (time.Time, bool) {
	var lastRun, stopped time.Time
	found := false
	if st.timers != nil {
		lastRun, stopped, found = st.timers.TakeTimer(st.group, timer.name)
	}
	if !shared.IsZero() {
		// Each of these times is that of a run, or of a start that has skipped the runs before it.
		known := []time.Time{shared, lastRun}
		if own, err := os.Stat(st.path(timer.name)); err == nil {
			known = append(known, own.ModTime())
		}
		lastRun = slices.MaxFunc(known, time.Time.Compare)
	}
	// The other node's clock may be ahead. systemd ignores a stamp from the future, and could then repeat an old run.
	if lastRun.After(now) {
		lastRun = now
	}
	switch {
	case !shared.IsZero():
		return lastRun, true
	case !timer.hasTimerDropIn(): // the timer's own Persistent= decides whether it catches up
		return lastRun, found
	case found && now.Sub(stopped) <= longestPause:
		return lastRun, true
	}
	// The pause was long, or another node may have started the run that seems to be missed.
	return now, true
}

// set sets the stamp of a timer. It fails only if an old stamp remains: without any, systemd makes up no run.
func (st stamps) set(timer string, at time.Time) error {
	path := st.path(timer)
	_ = os.MkdirAll(st.dir, 0o755)     // Chtimes reports a failure that matters
	_ = os.WriteFile(path, nil, 0o644) // likewise
	if err := os.Chtimes(path, at, at); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// setStamps sets the stamps of the timers that start with a unit. After an error the unit must not start, because a
// timer could repeat a run.
func (g *graph) setStamps(ctx context.Context, name string, st stamps) error {
	units := append(g.unit(name).units("TriggeredBy", "Wants"), g.members(name)...)
	slices.Sort(units)
	for _, unit := range slices.Compact(units) {
		// A running timer keeps its stamp up to date. A newer one would hide a pending run from the next node.
		if !hasType(unit, "timer") || g.unit(unit).alive() {
			continue
		}
		timer := g.unit(unit)
		var paths []string
		for _, job := range timer.units("Triggers") {
			paths = append(paths, g.unit(job).sharedStamps...)
		}
		shared, err := patience.AbandonOnCancel(ctx, func() (time.Time, error) { return lastSharedRun(timer.name, paths) })
		if err := cmp.Or(g.err, err); err != nil {
			return fmt.Errorf("read the last run of %s: %w", timer.name, err)
		}
		if at, changes := st.next(timer, shared, time.Now()); changes {
			if err := st.set(timer.name, at); err != nil {
				return fmt.Errorf("%s could repeat its last run: %w", timer.name, err)
			}
		}
	}
	return g.err
}
