// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/internal/testutil/seeds"
)

// bug is a fault that is injected on purpose, from outside the product.
type bug int

const (
	noBug        bug = iota
	bugEarly         // the machine reports that a process is gone while it still stops
	bugTimeout       // a node is declared dead before it has reset itself
	bugFlag          // a node forgets that it has asked for its group back
	bugBlind         // a check passes although the server does not work
	bugWander        // a node forgets that a group has worked nowhere
	bugNoStall       // a stall is never reported
	bugNoLimit       // a stop line loses its time limit
	bugNoSurvey      // a survey finds nothing
	bugNoTrouble     // the trouble of a group does not reach the other nodes
)

// sabotage edits the records of a daemon after it has acted.
func (d *daemon) sabotage() {
	switch b := d.w.bug; {
	case b == bugNoLimit:
		for _, g := range d.engine.Record().Groups {
			for _, r := range g.Runs {
				if g.Level == group.StopLevel {
					r.Line.Timeout = 1000 * day
				}
			}
		}
	case b == bugFlag && d.watch.forgot != d.w.now, b == bugWander && d.watch.gaveUp:
		records := d.placement.Records()
		for name, r := range records {
			r.Memory.FailbackDone = r.Memory.FailbackDone && b != bugFlag
			r.Memory.Unrecovered = r.Memory.Unrecovered && b != bugWander
			r.Memory.Failed = r.Memory.Failed && b != bugWander
			records[name] = r
		}
		d.watch.gaveUp, d.watch.forgot, d.waits = false, d.w.now, nil
		d.newPlacement(records)
	}
}

// TestFaultsOnPurpose: a simulator that finds nothing in wrong rules proves nothing. Each case makes the
// faults frequent that expose its bug, so it does not depend on a lucky seed.
func TestFaultsOnPurpose(t *testing.T) {
	moves := func(w *world, i, g int, _ time.Duration) { w.move(i, g) }
	worksNowhere := func(w *world, _, g int, _ time.Duration) {
		w.breakServer(w.rng.Perm(len(w.nodes)), g, brokenServer{is: true, lasting: true}, time.Hour)
	}
	for _, test := range []struct {
		name string
		bug
		kinds []string
		gap   time.Duration
		focus []fault
	}{
		{"a process is reported gone while it still stops", bugEarly, []string{"twice", "leftover"}, time.Minute, []fault{moves}},
		{"a node is declared dead before it has reset itself", bugTimeout, []string{"twice", "leftover"}, 3 * time.Minute, []fault{(*world).hasSlowDisk}},
		{"a node forgets that it has asked for its group back", bugFlag, []string{"flaps", "moved"}, 15 * time.Minute, []fault{moves}},
		{"a check passes although the server does not work", bugBlind, []string{"silent"}, 15 * time.Minute, []fault{worksNowhere}},
		{"a node forgets that a group has worked nowhere", bugWander, []string{"wanders"}, 30 * time.Minute, []fault{worksNowhere}},
		{"without the stall a healthy service is stopped", bugNoStall, []string{"meddles"}, 3 * time.Minute, []fault{(*world).losesPower}},
		{"without the stall a healthy node resets itself", bugNoStall, []string{"last", "resets"}, 3 * time.Minute, []fault{(*world).losesPower}},
		{"a stop line has no time limit", bugNoLimit, []string{"hangs"}, 6 * time.Minute, []fault{(*world).stopHangs}},
		{"a survey finds nothing", bugNoSurvey, []string{"stray"}, 3 * time.Minute, []fault{(*world).getsStray}},
		{"the other nodes do not hear of trouble", bugNoTrouble, []string{"lies"}, 3 * time.Minute, []fault{(*world).losesUnit, (*world).randomCommand}},
	} {
		t.Run(test.name, func(t *testing.T) {
			const tries = 100
			for seed := range uint64(tries) {
				w := newWorld(seed)
				if !seeds.All() && len(w.groups) > 1 { // a small world costs less, and has the same bugs
					continue
				}
				w.bug, w.sought, w.gap, w.focus = test.bug, test.kinds, test.gap, test.focus
				w.expose()
				if w.play(3 * time.Hour); w.found != nil {
					t.Logf("try %d, %v: %s: %s", seed+1, w, w.found.kind, w.found.text)
					return
				}
			}
			t.Errorf("none of %d seeds finds one of %q", tries, test.kinds)
		})
	}
}

// expose gives the groups the settings that the bugs are about.
func (w *world) expose() {
	for g := range w.groups {
		s := &w.groups[g]
		s.boot, s.reset, s.interval, s.failures = true, w.bug == bugNoStall, 10*time.Second, 0
		if w.bug == bugNoTrouble {
			s.unit, s.interval = true, 0
		}
		for i := range w.nodes {
			w.nodes[i].entries[g] = entry{prefer: nodeNames[:1], failback: true}
		}
	}
	for i := range w.nodes {
		w.edit(i)
	}
}
