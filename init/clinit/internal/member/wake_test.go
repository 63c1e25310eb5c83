// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"testing"
	"time"
)

// cable is the network between two nodes.
type cable struct{ in, out chan []byte }

func (cable) Connected() []string             { return nil }
func (c cable) Send(_ string, message []byte) { c.out <- message }

func (c cable) Receive(ctx context.Context, got func([]byte)) error {
	for {
		select {
		case message := <-c.in:
			got(message)
		case <-ctx.Done():
			return nil
		}
	}
}

// No step of a move waits for a regular poll.
func TestMoveWithoutPolls(t *testing.T) {
	c, a, b := pair(t, 1)
	a.acquire("g0", running)
	settle(a, b)
	toA, toB := make(chan []byte, 100), make(chan []byte, 100)
	a.Network, b.Network = cable{toA, toB}, cable{toB, toA}
	for _, n := range []*testNode{a, b} {
		n.PollInterval, n.plan = time.Hour, Plan{Groups: n.groups}
		n.watchForSplit(n.active, n.ownPresence)
		n.workers.Go(n.sleep)
		t.Cleanup(n.workers.Wait)
	}
	_, err := b.Move(t.Context(), "g0", "b")
	c.must(err)
	c.eventually("the owner is asked", func() bool { return a.group("g0").MoveRequested })
	a.Resign("g0")
	a.resigning.Wait()
	c.eventually("the group is free", func() bool { return b.group("g0").Holder == "" })
	c.eventually("b has it", func() bool { b.Acquire("g0"); b.calls.Wait(); return b.token("g0") != 0 })
	b.SetPlan(Plan{Groups: map[string]GroupPlan{"g0": running}})
	c.eventually("a knows that it runs", func() bool { g := a.group("g0"); return g.Holder == "b" && g.Status == running.Status })
}
