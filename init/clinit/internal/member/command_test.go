// SPDX-License-Identifier: Apache-2.0

package member

import (
	"errors"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/internal/board"
	"github.com/o2cb-go/o2cb/init/clinit/internal/split"
)

// A node stores the drain of another one, whose daemon would otherwise warn that it is alone with it.
func TestDrainIsStoredElsewhere(t *testing.T) {
	_, a, b := pair(t, 1)
	if err := a.Drain(t.Context(), "", true); !errors.Is(err, board.ErrAlone) {
		t.Errorf("before the other node has looked: %v", err)
	}
	if b.step().Drained {
		t.Error("the other node is drained")
	}
	if desired, err := a.store.Look(t.Context(), nodeKey("a")); err != nil || desired.Second == 0 || !b.store.Knows(nodeKey("a")) {
		t.Errorf("no other node has %+v: %v", desired, err)
	}
}

// A move to any other node cancels an earlier one to the owner.
func TestMoveAfterMoveToOwner(t *testing.T) {
	_, a, b := pair(t, 1)
	a.acquire("g0", running)
	for _, to := range []string{"a", ""} {
		settle(a, b)
		if _, err := b.Move(t.Context(), "g0", to); err != nil {
			t.Fatal(err)
		}
		if settle(a, b); a.step().Groups["g0"].Target != to {
			t.Errorf("after the move to %q: %+v", to, a.step().Groups["g0"])
		}
	}
}

// A node publishes an edit of its table at once, and a move reads that without waiting for the poller.
func TestCompareTables(t *testing.T) {
	_, a, b := pair(t, 1)
	settle(a, b)
	if a.CompareTables(t.Context()); len(a.View().Nodes[0].Differs) != 0 {
		t.Errorf("with equal tables: %+v", a.View().Nodes)
	}
	b.poll(Plan{Groups: b.groups, Ordered: true, Table: ":::cluster:g0\n"})
	if a.CompareTables(t.Context()); len(a.View().Nodes[0].Differs) != 1 {
		t.Errorf("after an edit: %+v", a.View().Nodes)
	}
}

// A move that cannot work is refused, and the group is left alone.
func TestMoveIsRefused(t *testing.T) {
	c := newCluster(t, "a", "drained", "hung", "absent")
	a, drained, hung := c.join("a", 2), c.join("drained", 2), c.join("hung", 2)
	a.acquire("g0", running)
	hung.acquire("g1", running)
	if err := c.runCommand(func() error { return drained.Drain(t.Context(), "", true) }, a); !errors.Is(err, board.ErrAlone) {
		c.must(err)
	}
	settle(a, hung)
	a.update(func(v *View) { v.setHung([]string{"hung"}) })
	for _, move := range []struct{ group, to, want string }{
		{"g0", "drained", "node drained is drained; to let it run groups again, type: clinit undrain drained"},
		{"g0", "absent", "not in the cluster on node absent; type there: clform"},
		{"g0", "hung", "on node hung is stopped or hangs"},
		{"g1", "", "on node hung is stopped or hangs"},
		{"g2", "", "no node runs it now; to see why, type: clstat --why g2"},
	} {
		if _, err := a.Move(t.Context(), move.group, move.to); err == nil || !strings.Contains(err.Error(), move.want) {
			t.Errorf("move %s %s: %v", move.group, move.to, err)
		}
	}
	if g := a.step().Groups["g0"]; g.MoveRequested || g.Target != "" {
		t.Errorf("after the refusals: %+v", g)
	}
}

// A move is refused if the daemon that holds the lease has left the cluster. Another program still gets the request.
func TestMoveWithoutDaemon(t *testing.T) {
	c, a, b := pair(t, 2)
	b.acquire("g0", running)
	settle(a, b)
	c.must(b.ownPresence.Resign(t.Context()))
	if _, err := a.Move(t.Context(), "g0", "a"); err == nil || !strings.Contains(err.Error(), "clinit does not run on its node b") {
		t.Errorf("move to another node: %v", err)
	}
	if g := a.step().Groups["g0"]; g.Target != "" {
		t.Errorf("after the refusal: %+v", g)
	}

	program := &session{domain: c.domain()}
	c.own(program.lease("g1"), "b")
	if _, err := a.Move(t.Context(), "g1", "a"); err != nil {
		t.Errorf("move of a program's group: %v", err)
	}
}

// connections is a network with connections to these nodes. It has no other function.
type connections struct {
	split.Network
	nodes []string
}

func (c connections) Connected() []string { return c.nodes }

// A missing node is unconnected unless its kernel is in the cluster.
func TestUnconnected(t *testing.T) {
	a := newCluster(t, "a", "starting", "off").join("a", 1)
	a.Network = connections{nodes: []string{"starting"}}
	a.updatePeers(allNodes)
	if got := a.View().Unconnected; len(got) != 1 || got[0] != "off" {
		t.Errorf("got %q", got)
	}
}

func TestFrozenGroupIsNotMoved(t *testing.T) {
	c := newCluster(t, "a")
	a := c.join("a", 0)
	c.eventually("the group is frozen", func() bool {
		err := a.Freeze(t.Context(), "g0", true)
		return err == nil || errors.Is(err, board.ErrAlone)
	})
	c.eventually("the move is refused", func() bool {
		_, err := a.Move(t.Context(), "g0", "a")
		return err != nil && strings.Contains(err.Error(), "it is frozen")
	})
}
