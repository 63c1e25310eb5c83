// SPDX-License-Identifier: Apache-2.0

package power

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/testutil/seeds"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

const (
	tick    = 50 * time.Millisecond
	onset   = 12 * time.Second // of each fault
	forever = time.Hour
)

// span is a fault from the onset plus from, until the onset plus to.
type span struct{ from, to time.Duration }

func (s span) has(t time.Duration) bool { return t >= onset+s.from && t < onset+s.to }

// world is some nodes, one region and their faults.
type world struct {
	nodes  int
	rule   rule
	length time.Duration
	split  span    // no ping arrives
	loss   float64 // of pings, from the onset on
	// By node:
	stopped [3]span // paused or off
	stalled [3]span // neither reads nor writes
	unsaved [3]span // reads, but its writes wait
}

// play returns when each node first suspected each other one, since the onset.
func (w world) play(random *rand.Rand) map[[2]int]time.Duration {
	epoch, first := time.Unix(1e9, 0), map[[2]int]time.Duration{}
	var disks [3][]volume.Slot // as each node sees it
	var nextBeat, nextRead [3]time.Duration
	var views [3]*watch.View
	for n := range w.nodes {
		disks[n], views[n] = make([]volume.Slot, w.nodes), newView(n, "R")
		for m := range w.nodes {
			disks[n][m].Number = m
		}
		nextBeat[n], nextRead[n] = time.Duration(random.Int64N(int64(liveness.Interval))), time.Duration(random.Int64N(int64(watch.QuickInterval)))
	}
	for t := time.Duration(0); t < onset+w.length; t += tick {
		now := epoch.Add(t)
		for n, v := range views[:w.nodes] {
			if w.stopped[n].has(t) {
				continue
			}
			if t >= nextBeat[n] && !w.stalled[n].has(t) && !w.unsaved[n].has(t) {
				nextBeat[n] = t + liveness.Interval + time.Duration(random.Int64N(int64(tick)))
				for m := range w.nodes {
					if m == n || !w.rule.replicated || !w.split.has(t) {
						disks[m][n] = volume.Slot{Number: n, Node: n, Sequence: uint64(now.Unix()), Generation: uint64(n + 1), DeadTime: 62 * time.Second, Valid: true}
					}
				}
			}
			if t >= nextRead[n] {
				nextRead[n] = t + watch.QuickInterval
				if !w.stalled[n].has(t) {
					v.Regions[region("R")].Read(n, disks[n], now, now)
				}
				v.Pinged(now)
				for m := range w.nodes {
					if m != n && !w.stopped[m].has(t) && !w.split.has(t) && (t < onset || random.Float64() >= w.loss) {
						v.Answered[m] = now
					}
				}
			}
			for m := range w.nodes {
				if _, known := first[[2]int{n, m}]; !known {
					if w.rule.node = m; m != n && w.rule.silent(v, now) {
						first[[2]int{n, m}] = t - onset
					}
				}
			}
		}
	}
	return first
}

func runs() int { return seeds.Count(6, 60) }

func TestCalm(t *testing.T) {
	all := func(s span) [3]span { return [3]span{s, s, s} }
	for name, w := range map[string]world{
		"split":                          {split: span{0, forever}},
		"half of the pings are lost":     {loss: 0.5},
		"one disk stalls":                {stalled: [3]span{1: {0, 20 * time.Second}}},
		"the disk stalls for all":        {stalled: all(span{0, 40 * time.Second})},
		"writes stall for all":           {unsaved: all(span{0, 40 * time.Second})},
		"disk and network fail for all":  {stalled: all(span{0, 15 * time.Second}), split: span{0, forever}},
		"one node gets both back later":  {stalled: [3]span{{0, 15 * time.Second}, {0, 25 * time.Second}, {0, 15 * time.Second}}, split: span{0, 25 * time.Second}},
		"all are paused, one for longer": {stopped: [3]span{{0, 10 * time.Second}, {0, 15 * time.Second}, {0, 10 * time.Second}}},
		"a short pause":                  {stopped: [3]span{1: {0, 700 * time.Millisecond}}},
		"a pause below the setting":      {stopped: [3]span{1: {0, 12 * time.Second}}, rule: rule{after: 15 * time.Second}},
	} {
		random := rand.New(rand.NewPCG(1, 2))
		for run := range runs() {
			if w.nodes, w.length = 2+run%2, 50*time.Second; len(w.play(random)) > 0 {
				t.Errorf("%s: a suspicion in run %d", name, run)
				break
			}
		}
	}
}

func TestDeath(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for run := range runs() {
		victim := run % 3
		w := world{nodes: 3, length: 15 * time.Second}
		w.stopped[victim] = span{0, forever}
		first := w.play(random)
		lower, higher := min((victim+1)%3, (victim+2)%3), max((victim+1)%3, (victim+2)%3)
		early, late := first[[2]int{lower, victim}], first[[2]int{higher, victim}]
		if len(first) != 2 || early < 700*time.Millisecond || early > 5200*time.Millisecond || late < 5700*time.Millisecond || late < early+2*time.Second {
			t.Fatalf("node %d died: %v", victim, first)
		}
	}
}

// A node that has lost its disk and its network sees the others fall silent, and must not judge them.
func TestIsolatedNode(t *testing.T) {
	random := rand.New(rand.NewPCG(5, 6))
	for run := range runs() {
		victim := run % 2
		w := world{nodes: 2, length: 30 * time.Second, split: span{0, forever}}
		if w.stalled[victim] = (span{0, forever}); run%4 > 1 {
			w.stalled, w.unsaved = w.unsaved, w.stalled
		}
		if first := w.play(random); len(first) != 1 || first[[2]int{1 - victim, victim}] == 0 {
			t.Fatalf("node %d is isolated: %v", victim, first)
		}
	}
}

// In a split of DRBD each node writes to its own copy. Both must not switch each other off.
func TestReplicatedSplit(t *testing.T) {
	random := rand.New(rand.NewPCG(7, 8))
	for range runs() {
		first := world{nodes: 2, length: 30 * time.Second, split: span{0, forever}, rule: rule{replicated: true}}.play(random)
		if len(first) != 2 || first[[2]int{1, 0}] < first[[2]int{0, 1}]+10*time.Second {
			t.Fatal(first)
		}
	}
}

// In a split, DRBD blocks writes until it gives its peer up. The two nodes do that at different times, and each
// then waits out its own stall once more.
func TestReplicatedSplitWithStalls(t *testing.T) {
	random := rand.New(rand.NewPCG(11, 12))
	for range runs() {
		stall := 8*time.Second + time.Duration(random.Int64N(int64(3*time.Second)))
		first := world{nodes: 2, length: 50 * time.Second, split: span{0, forever}, rule: rule{replicated: true},
			unsaved: [3]span{{0, stall + 2*time.Second}, {0, stall}}}.play(random)
		if len(first) != 2 || first[[2]int{1, 0}] < first[[2]int{0, 1}]+5*time.Second {
			t.Fatalf("after stalls of %v and 2 s more: %v", stall, first)
		}
	}
}

func region(name string) cluster.Region { return cluster.Region{Name: name, Device: name} }

func newView(me int, regions ...string) *watch.View {
	v := &watch.View{Cluster: &cluster.Cluster{Timing: cluster.DefaultTiming()}, Me: me, Regions: map[cluster.Region]*watch.Region{}, Answered: map[int]time.Time{}}
	for _, name := range regions {
		v.Regions[region(name)] = &watch.Region{}
	}
	return v
}

// watched returns the view of node 0 after 20 s in which two regions were read. Node 1 has answered pings for the
// first ten. block returns its block at a second.
func watched(pings bool, block func(region string, second uint64) volume.Slot) (*watch.View, time.Time) {
	v, now := newView(0, "R", "S"), time.Unix(0, 0)
	for range 80 {
		now = now.Add(watch.QuickInterval)
		second := uint64(now.Unix()) &^ 1
		for id, r := range v.Regions {
			r.Read(0, []volume.Slot{{Sequence: second, Generation: 7, DeadTime: time.Minute, Valid: true}, block(id.Name, second)}, now, now)
		}
		if v.Pinged(now); pings && second < 10 {
			v.Answered[1] = now
		}
	}
	return v, now
}

func TestEvidence(t *testing.T) {
	beat := func(second, generation uint64) volume.Slot {
		return volume.Slot{Number: 1, Node: 1, Sequence: second, Generation: generation, Valid: true}
	}
	dies := func(_ string, second uint64) volume.Slot { return beat(min(second, 10), 9) }
	suspects := (&rule{node: 1}).silent
	if !suspects(watched(true, dies)) {
		t.Fatal("a dead node is not suspected")
	}
	if suspects(watched(false, dies)) {
		t.Error("suspects a node that has never answered a ping")
	}
	for name, block := range map[string]func(string, uint64) volume.Slot{
		"was never seen alive": func(string, uint64) volume.Slot { return beat(1, 9) },
		"has got the number of an old node": func(_ string, second uint64) volume.Slot {
			if second < 8 {
				return volume.Slot{Number: 2}
			}
			return beat(1, 9)
		},
		"has stopped cleanly": func(_ string, second uint64) volume.Slot {
			return beat(min(second, 10), 10-min(second, 10))
		},
		"still writes to one region": func(region string, second uint64) volume.Slot {
			if region == "S" {
				return beat(second, 9)
			}
			return dies(region, second)
		},
		"writes damaged blocks": func(_ string, second uint64) volume.Slot {
			b := beat(second, 9)
			b.Valid = second <= 10
			return b
		},
	} {
		if suspects(watched(true, block)) {
			t.Errorf("suspects a node that %s", name)
		}
	}
	v, now := watched(true, dies)
	if v.Regions[region("T")] = new(watch.Region); suspects(v, now) || silentOnDisks(v, 1, time.Time{}, now, After) {
		t.Error("judges without having read a region")
	}
}

func TestNoSuspicionWithoutOwnPings(t *testing.T) {
	v, now := watched(true, func(_ string, second uint64) volume.Slot {
		return volume.Slot{Number: 1, Node: 1, Sequence: min(second, 10), Generation: 9, Valid: true}
	})
	v.LastPing = now.Add(-2 * watch.SlowReading)
	if (&rule{node: 1}).silent(v, now) {
		t.Error("suspects a node that it has not pinged lately")
	}
}

// Each value is the age of an event, in seconds. The silence has to last five.
func TestSilentOnDisks(t *testing.T) {
	for name, tt := range map[string]struct {
		change, ownBeat, reading float64
		stopped, damaged, want   bool
		invalid, unwritten       bool
	}{
		"silent":                        {change: 10, ownBeat: 1, want: true},
		"not for long enough":           {change: 4, ownBeat: 1},
		"the own heartbeat is late":     {change: 10, ownBeat: 4},
		"the own heartbeat is not new":  {change: 5, ownBeat: 2.75},
		"the reading is old":            {change: 10, ownBeat: 2, reading: 2},
		"it has just stopped":           {change: 2, ownBeat: 1, stopped: true, want: true},
		"it has never written here":     {change: 2, ownBeat: 1, unwritten: true, want: true},
		"its block was never valid":     {change: 2, ownBeat: 1, stopped: true, invalid: true},
		"it may be starting once again": {change: 10, ownBeat: 1, stopped: true, damaged: true},
	} {
		now, v := time.Unix(100, 0), newView(0, "R")
		r := v.Regions[region("R")]
		ago := func(seconds float64) time.Time { return now.Add(-time.Duration(seconds * float64(time.Second))) }
		for sequence := range uint64(2) {
			r.Observe(0, []volume.Slot{{Valid: true, Generation: 7, Sequence: sequence}}, ago(tt.ownBeat), ago(tt.ownBeat))
		}
		r.Observe(0, nil, ago(tt.reading), ago(tt.reading))
		b := liveness.Block{Slot: volume.Slot{Valid: true, Generation: 9}, Changed: ago(tt.change)}
		if tt.stopped {
			b.Generation = 0
		}
		if tt.damaged {
			b.Damaged = now
		}
		b.Valid = !tt.invalid
		r.Blocks[1] = b
		if tt.unwritten {
			delete(r.Blocks, 1)
			r.Recovered = now
		}
		if got := silentOnDisks(v, 1, time.Time{}, now, 5*time.Second); got != tt.want {
			t.Errorf("%s: silent: %t", name, got)
		}
	}
}

// Node 2 suspects node 1. Only a node that still answers can act first, and on DRBD the suspect itself.
func TestHeadStart(t *testing.T) {
	now := time.Unix(100, 0)
	long := now.Add(-time.Minute)
	for name, tt := range map[string]struct {
		answered   map[int]time.Time
		replicated bool
		want       time.Duration
	}{
		"node 0 answers":      {answered: map[int]time.Time{0: now, 1: long}, want: rankDelay},
		"node 0 is dead too":  {answered: map[int]time.Time{0: long, 1: long}},
		"only higher numbers": {answered: map[int]time.Time{1: now, 3: now}},
		"on DRBD":             {answered: map[int]time.Time{0: now, 1: long}, replicated: true, want: rankDelay + replicaDelay},
	} {
		v := newView(2)
		v.Answered = tt.answered
		if got := (&rule{node: 1, replicated: tt.replicated}).delay(v, now); got != tt.want {
			t.Errorf("%s: it waits %v, want %v", name, got, tt.want)
		}
	}
}
