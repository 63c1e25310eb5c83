// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
)

var (
	seeds  = flag.Uint64("seeds", 30, "how many clusters to play")
	seed   = flag.Uint64("seed", 0, "play this cluster only")
	days   = flag.Int("days", 10, "how long each of them lives")
	gap    = flag.Duration("gap", 0, "mean time between two faults; 0: each cluster has its own")
	story  = flag.Bool("story", false, "tell what happens")
	states = flag.Bool("states", false, "print how often each state has followed which")
)

const day = 24 * time.Hour

// play plays one seed.
func play(seed uint64, length time.Duration, b bug) *world {
	w := newWorld(seed)
	w.bug = b
	if *gap > 0 {
		w.gap = *gap
	}
	if *story {
		w.story = func(line string) { fmt.Println(line) }
	}
	w.play(length)
	return w
}

// worked returns the processor time of this process: others may use the machine too.
func worked() time.Duration {
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &u); err != nil {
		panic(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// TestSeeds plays clusters: none of them runs a group twice, forgets a command or leaves a group lying.
func TestSeeds(t *testing.T) {
	first, last := uint64(1), *seeds
	if *seed != 0 {
		first, last = *seed, *seed
	}
	began, faults, years := worked(), 0, 0.0 // a Duration ends after 292 years
	follows := make(map[[2]decide.State]int)
	found := make(map[string]int)
	for seed := first; seed <= last; seed++ {
		w := play(seed, time.Duration(*days)*day, noBug)
		faults, years = faults+w.faults, years+w.now.Hours()/24/365
		for pair, times := range w.states {
			follows[pair] += times
		}
		if v := w.found; v != nil {
			if found[v.kind]++; found[v.kind] <= 5 {
				t.Errorf("seed %d, %v: %s: %s", seed, w, v.kind, v.text)
			}
		}
	}
	took := worked() - began
	t.Logf("%d clusters, %.1f years, %d faults in %v of processor time: %.0f years and %.0f faults a minute; violations: %v", last-first+1, years, faults,
		took.Round(time.Millisecond), years/took.Minutes(), float64(faults)/took.Minutes(), found)
	if *states {
		var lines []string
		for pair, times := range follows {
			lines = append(lines, fmt.Sprintf("%-10s -> %-10s %d", pair[0], pair[1], times))
		}
		slices.Sort(lines)
		for _, line := range lines {
			fmt.Fprintln(os.Stderr, line)
		}
	}
}

// TestFaultsOnPurpose: a simulator that finds nothing in wrong rules proves nothing.
func TestFaultsOnPurpose(t *testing.T) {
	for _, test := range []struct {
		name string
		bug
		kinds []string
		from  uint64 // a seed not long before the first one that finds it
	}{
		{"the lease is given up while the group still stops", bugEarly, []string{"twice", "leftover"}, 1},
		{"a node is declared dead before it has reset itself", bugTimeout, []string{"twice", "leftover"}, 1},
		{"a node forgets that it has asked for its group back", bugFlag, []string{"flaps", "moved"}, 1},
		{"a check passes although the server does not work", bugBlind, []string{"silent"}, 1},
		{"a node forgets that a group has worked nowhere", bugWander, []string{"wanders"}, 80},
	} {
		const most = 200
		seed := test.from
		w := play(seed, 10*day, test.bug)
		for ; w.found == nil && seed < most; w = play(seed, 10*day, test.bug) {
			seed++
		}
		if w.found == nil || !slices.Contains(test.kinds, w.found.kind) {
			t.Errorf("%s: seed %d finds %+v, want one of %q", test.name, seed, w.found, test.kinds)
			continue
		}
		t.Logf("%s: seed %d, %v: %s: %s", test.name, seed, w, w.found.kind, w.found.text)
	}
}

// TestReplay: a seed tells the same story each time.
func TestReplay(t *testing.T) {
	var stories [2][]string
	for i := range stories {
		w := newWorld(7)
		w.story = func(line string) { stories[i] = append(stories[i], line) }
		w.play(5 * day)
	}
	if len(stories[0]) < 100 || !slices.Equal(stories[0], stories[1]) {
		t.Errorf("two stories of one seed, with %d and %d lines, differ", len(stories[0]), len(stories[1]))
	}
}
