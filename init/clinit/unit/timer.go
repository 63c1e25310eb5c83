// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/o2cb-go/o2cb/internal/lazy"
)

// timerDropIn is for the calendar timers of cluster groups. A node knows only its own runs, so after a move systemd
// would catch up on a run that another node has done. Persistent=no does not prevent that: many versions of systemd
// then count from the timer's previous start on this node. With Persistent=yes they count from the time of a stamp
// file, which skipMissedRuns sets.
const timerDropIn = `[Timer]
# clinit renews the timer's stamp before each start, so missed runs are skipped. See TIMERS in cltab(5).
Persistent=yes
`

// stampDir is where systemd records the last run of each persistent timer.
const stampDir = "/var/lib/systemd/timers"

var setsPersistent = lazy.Regexp(`(?m)^\s*Persistent\s*=`)

// skipsMissedRuns reports whether a timer has timerDropIn, and no later drop-in overrides it.
func (s state) skipsMissedRuns() bool {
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

// skipMissedRuns renews the stamps in dir of the timers that start with a unit.
func (g *graph) skipMissedRuns(name, dir string) error {
	for _, timer := range append(g.unit(name).units("TriggeredBy", "Wants"), name) {
		if !hasType(timer, "timer") || !g.unit(timer).skipsMissedRuns() {
			continue
		}
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, "stamp-"+g.unit(timer).name), nil, 0o644); err != nil {
			return err
		}
	}
	return g.err
}
