// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
	"github.com/o2cb-go/o2cb/internal/testutil/seeds"
)

var (
	count  = flag.Int("seeds", 0, "how many clusters each random test plays; 0: its own number")
	from   = flag.Uint64("from", 1, "the seed of the first one")
	seed   = flag.Uint64("seed", 0, "play this cluster only")
	days   = flag.Float64("days", 0.5, "how long each of them lives")
	gap    = flag.Duration("gap", 0, "mean time between two faults; 0: each cluster has its own")
	kinds  = flag.String("kinds", "", "report only these kinds of violations, such as hangs,endless")
	story  = flag.Bool("story", false, "tell what happens")
	states = flag.Bool("states", false, "print how often each state has followed which")
)

const day = 24 * time.Hour

func TestMain(m *testing.M) {
	debug.SetGCPercent(800) // a world is small, and allocates at each step
	m.Run()
}

// seedRange returns the seeds of a random test. The flags override its own numbers.
func seedRange(few, all int) (first, last uint64) {
	if *seed != 0 {
		return *seed, *seed
	}
	return *from, *from + uint64(cmp.Or(*count, seeds.Count(few, all))) - 1
}

// play plays one seed.
func play(seed uint64, length time.Duration, sought []string) *world {
	w := newWorld(seed)
	w.sought = sought
	if *gap > 0 {
		w.gap = *gap
	}
	if *story {
		w.story = func(line string) { fmt.Println(line) }
		fmt.Print(w.nodes[0].file.text)
	}
	w.play(length)
	return w
}

// cpuTime returns the processor time of this process: others may use the machine too.
func cpuTime() time.Duration {
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &u); err != nil {
		panic(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// situations are the keys of world.counts.
var situations = []string{"calm clusters", "daemons that left frozen groups", "evictions", "groups with their leader", "resets for a stuck group", "slow stops",
	"starts after another group", "stops before another group", "successful waits"}

// TestSeeds plays clusters, and checks all invariants.
func TestSeeds(t *testing.T) {
	first, last := seedRange(5, 50)
	var sought []string
	if *kinds != "" {
		sought = strings.Split(*kinds, ",")
	}
	began, faults, played := cpuTime(), 0, 0.0
	follows := make(map[[2]decide.State]int)
	found, counts := make(map[string]int), make(map[string]int)
	for seed := first; seed <= last; seed++ {
		w := play(seed, time.Duration(*days*float64(day)), sought)
		faults, played = faults+w.faults, played+w.now.Hours()/24
		for pair, times := range w.states {
			follows[pair] += times
		}
		for what, times := range w.counts {
			counts[what] += times
		}
		if v := w.found; v != nil {
			if found[v.kind]++; found[v.kind] <= 5 {
				t.Errorf("seed %d, %v: %s: %s", seed, w, v.kind, v.text)
			}
		}
	}
	took := cpuTime() - began
	t.Logf("%d clusters, %.0f days and %d faults in %v of processor time; violations: %v", last-first+1, played, faults, took.Round(time.Millisecond), found)
	for _, what := range situations {
		if t.Logf("%s: %d", what, counts[what]); counts[what] == 0 && played >= 20 && !t.Failed() {
			t.Errorf("no %s in %.0f days: an invariant was never checked", what, played)
		}
	}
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

// TestKnownSeeds plays the clusters that have once found a fault.
func TestKnownSeeds(t *testing.T) {
	for seed, fault := range map[uint64]string{
		50059: "a group starts beside a conflicting one that is frozen, and whose record is lost",
		50108: "no failback after a stop of the daemon that has left its state file",
		50254: "a group starts beside a conflicting one that is frozen, and whose record is lost",

		// These were faults of the invariants.
		60014: "a frozen colocated group keeps its primary on a drained node",
		60817: "a wait lasts for the start period after a crash",
		61336: "a group waits for a frozen one whose record is lost",
	} {
		if w := play(seed, day/2, nil); w.found != nil {
			t.Errorf("seed %d, %v: %s: %s; it has once found this: %s", seed, w, w.found.kind, w.found.text, fault)
		}
	}
}

// TestReplay: a seed tells the same story each time.
func TestReplay(t *testing.T) {
	var stories [2][]string
	for i := range stories {
		w := newWorld(7)
		w.story = func(line string) { stories[i] = append(stories[i], line) }
		w.play(time.Duration(seeds.Count(1, 3)) * time.Hour)
	}
	if len(stories[0]) < 100 || !slices.Equal(stories[0], stories[1]) {
		t.Errorf("two stories of one seed, with %d and %d lines, differ", len(stories[0]), len(stories[1]))
	}
}
