// SPDX-License-Identifier: Apache-2.0

package chaos

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// A C program, linked to the library of ocfs2-tools, and ours on other nodes take
// turns with one lock. Each finds in its value block how many turns there were
// before, and adds its own: together they see each number once, and each of them
// sees them grow. (One C program on a node: their library does not keep the
// programs of a node apart.)
func testTorture(tb lab.TB, c *lab.Cluster) {
	const turns, rounds = 1500, 15
	theirs, ours := rig.CompileLocks(context.Background(), tb, "testdata/torture.c"), build(tb, none)
	var running []*lab.Process
	for i, n := range c.Nodes() {
		program, args := ours, []string{installed(ours), "torture"}
		if i < 2 {
			program, args = theirs, []string{installed(theirs)}
		}
		n.Push(program, installed(program))
		running = append(running, n.Start(lab.Command{Args: append(args, "torture", "lock", fmt.Sprint(turns), fmt.Sprint(len(c.Nodes())))}))
	}
	// Nobody leaves before all are done: when the node that masters a lock leaves while others
	// only ask for it, its value is lost (dlm_prepare_lvb_for_migration in
	// fs/ocfs2/dlm/dlmrecovery.c keeps that of a lock that somebody has).
	for _, p := range running {
		p.WaitLine("done")
	}
	for _, n := range c.Nodes() {
		n.MustShell("touch /tmp/leave")
	}
	seen := map[int]bool{}
	changes, last := 0, -1
	who := map[int]int{}
	for i, p := range running {
		r := p.Wait()
		if r.Status != 0 {
			tb.Fatalf("%s: status %d: %s", p.Stdout(), r.Status, r.Stderr)
		}
		before := 0
		for line := range strings.Lines(strings.TrimSuffix(r.Stdout, "done\n")) {
			turn, err := strconv.Atoi(strings.TrimSpace(line))
			if err != nil {
				tb.Fatalf("%v", err)
			}
			if seen[turn] || turn <= before || turn > turns*len(running) {
				tb.Fatalf("node %d had turn %d after %d; somebody else had it: %v", i, turn, before, seen[turn])
			}
			seen[turn], before, who[turn] = true, turn, i
		}
	}
	if len(seen) != turns*len(running) {
		tb.Errorf("%d turns, want %d", len(seen), turns*len(running))
	}
	for turn := range len(seen) {
		if who[turn+1] != last {
			changes, last = changes+1, who[turn+1]
		}
	}
	tb.Logf("%d turns; the lock changed nodes %d times", len(seen), changes)
	// On a fast machine a program could end before the next one starts, so they wait for each other after each round.
	if changes < rounds*(len(running)-1) {
		tb.Errorf("the lock changed nodes only %d times: the programs did not run side by side", changes)
	}
}
