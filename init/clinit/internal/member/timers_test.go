// SPDX-License-Identifier: Apache-2.0

package member

import (
	"testing"
	"time"
)

// TestTimersMove: the record of a stopped timer reaches the next start, and no later one.
func TestTimersMove(t *testing.T) {
	c := newCluster(t, "alpha", "beta")
	alpha, beta := c.join("alpha", 1), c.join("beta", 1)
	resign := func(n *testNode) {
		n.Resign("g0")
		n.resigning.Wait()
	}
	move := func(from, to *testNode) {
		resign(from)
		to.acquire("g0", GroupPlan{})
	}
	ran := time.UnixMicro(1e15 + 1)
	expect := func(what string, n *testNode, timer string, want bool) {
		t.Helper()
		lastRun, stopped, found := n.TakeTimer("g0", timer)
		if found != want || found && (!lastRun.Equal(ran) || time.Since(stopped).Abs() > time.Hour) {
			t.Errorf("%s: %s ran at %v and stopped at %v, found: %t", what, timer, lastRun, stopped, found)
		}
	}

	alpha.PutTimer("g0", "a.timer", ran)
	expect("without the lease", alpha, "a.timer", false)
	alpha.acquire("g0", GroupPlan{})
	alpha.PutTimer("g0", "a.timer", ran)
	expect("a restart", alpha, "a.timer", true)
	expect("a second start", alpha, "a.timer", false)

	alpha.PutTimer("g0", "a.timer", ran)
	alpha.PutTimer("g0", "b.timer", ran)
	move(alpha, beta)
	expect("a move", beta, "a.timer", true)
	move(beta, alpha)
	expect("started by the last owner", alpha, "a.timer", false)
	expect("not started by the last owner", alpha, "b.timer", true)

	// An owner starts the timer, and writes no record.
	alpha.PutTimer("g0", "a.timer", ran)
	move(alpha, beta)
	clear(beta.heldLease("g0").timers)
	move(beta, alpha)
	expect("after an older owner", alpha, "a.timer", false)
}
