// SPDX-License-Identifier: Apache-2.0

package overlaps

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

var (
	seed    = flag.Uint64("seed", 0, "the seed of TestRandom; 0 chooses one")
	draws   = flag.Int("draws", 300, "how many draws TestRandom plays")
	oneDraw = flag.String("draw", "mounted:a | 0 umount:a | 1 mount:a | 2 join", "the draw of TestOneDraw")
	program = flag.String("program", "", "the absolute path of another o2cb_ctl")
)

func TestMain(m *testing.M) {
	lab.Main(m, map[string]func([]string) int{"hold": hold, "join": join, "watch": watch})
}

// sideBySide is how many clusters run at once. They mostly wait.
const sideBySide = 9

type namedDraw struct {
	name string
	draw
}

// playAll does not use t.Parallel, whose limit is the number of processors.
func playAll(t *testing.T, all []namedDraw) {
	var games sync.WaitGroup
	places := make(chan struct{}, sideBySide)
	for _, d := range all {
		places <- struct{}{}
		games.Go(func() {
			defer func() { <-places }()
			t.Run(d.name, func(t *testing.T) { play(t, d.draw) })
		})
	}
	games.Wait()
}

// TestFixed plays draws that have broken a rule.
func TestFixed(t *testing.T) {
	var all []namedDraw
	for _, fixed := range [][2]string{
		{"stop-during-mount", " | 0 mount:a | 5 stop-heartbeat:a"},
		{"hb-ctl-during-mount", " | 0 mount:a | 5 hb-ctl:a"},
		{"force-during-mount", " | 0 mount:a | 5 force"},
		{"force-during-mount-all", " | 0 mount-all | 5 force | 3 join"},
		{"join-during-force", "mounted:p mounted:a | 0 force | 11 join"},
		{"join-during-global-force", "global mounted:a | 0 force | 2 join"},
		{"force-during-blocked-join", "mounted:a | 0 pause:17 | 0.5 join | 2 force"},
		{"file-opened-during-force", "mounted:a mounted:b | 0 force | 2 join:a"},
		{"interrupted-force", "mounted:p mounted:a | 0 force interrupt:2 | 13 join"},
		{"stop-before-first-heartbeat", "large beating:b | 0 mount:a | 1 stop-heartbeat:b | 9.5 pause:20 | 9 join"},
		{"stop-after-first-heartbeat", "beating:b | 0 mount:a | 2.5 pause:20 | 2.5 stop-heartbeat:b | 6 join"},
	} {
		all = append(all, namedDraw{fixed[0], parseDraw(t, fixed[1])})
	}
	playAll(t, all)
}

func TestRandom(t *testing.T) {
	rig.Soak(t) // CI runs TestFixed
	if *seed == 0 {
		*seed = rand.Uint64N(1e9)
	}
	t.Logf("-seed %d", *seed)
	random := rand.New(rand.NewPCG(*seed, 0))
	var all []namedDraw
	for i := range *draws {
		all = append(all, namedDraw{fmt.Sprint(i), drawAtRandom(random)})
	}
	playAll(t, all)
}

func TestOneDraw(t *testing.T) {
	if !isFlagSet("draw") {
		rig.Soak(t) // CI runs TestFixed
	}
	play(t, parseDraw(t, *oneDraw))
}

func isFlagSet(name string) (set bool) {
	flag.Visit(func(f *flag.Flag) { set = set || f.Name == name })
	return set
}
