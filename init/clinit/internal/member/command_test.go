// SPDX-License-Identifier: Apache-2.0

package member

import (
	"errors"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/board"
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
	if wish, err := a.store.Look(t.Context(), nodeKey("a")); err != nil || wish.Second == 0 || !b.store.Knows(nodeKey("a")) {
		t.Errorf("no other node has %+v: %v", wish, err)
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
	} {
		if _, err := a.Move(t.Context(), move.group, move.to); err == nil || !strings.Contains(err.Error(), move.want) {
			t.Errorf("move %s %s: %v", move.group, move.to, err)
		}
	}
	if g := a.step().Groups["g0"]; g.MoveRequested || g.Target != "" {
		t.Errorf("after the refusals: %+v", g)
	}
}
