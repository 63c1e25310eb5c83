// SPDX-License-Identifier: Apache-2.0

package board

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/testutil/seeds"
	"github.com/o2cb-go/o2cb/libo2dlm"
	"github.com/o2cb-go/o2cb/libo2dlm/dlmtest"
)

const domain = "clinit"

// nodes are those of a cluster that is only a directory, each with a disk of its own.
func nodes(t *testing.T, count int) (*dlmtest.Cluster, []*Store) {
	t.Helper()
	c := dlmtest.New(t.TempDir())
	var all []*Store
	for i := range count {
		d, err := libo2dlm.Join(t.Context(), domain, c.Options())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := d.Close(); err != nil {
				t.Error(err)
			}
		})
		all = append(all, &Store{Domain: d, Dir: t.TempDir(), Node: uint8(i)})
	}
	return c, all
}

func (s *Store) expect(t *testing.T, level string) {
	t.Helper()
	if got, err := s.Look(t.Context(), "web"); got.Level != level || err != nil {
		t.Errorf("node %d sees %+v, %v; want %q", s.Node, got, err, level)
	}
}

// lose has the nodes lose the state that they share. A request that has just ended may still hold it.
func lose(t *testing.T, c *dlmtest.Cluster) {
	t.Helper()
	err := c.LoseValue(domain, "w.web")
	for ; errors.Is(err, libo2dlm.ErrBusy); err = c.LoseValue(domain, "w.web") {
		time.Sleep(time.Millisecond)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// follow has a node look again and again, as each does, until the returned function is called.
func (s *Store) follow(t *testing.T) func() {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			if _, err := s.Look(ctx, "web"); err != nil && ctx.Err() == nil {
				t.Error(err)
			}
			time.Sleep(time.Millisecond)
		}
	}()
	return func() { cancel(); <-done }
}

// TestSet: a state counts everywhere, and Set says whether a second node has it.
func TestSet(t *testing.T) {
	t.Parallel()
	_, all := nodes(t, 2)
	all[0].expect(t, "")
	for _, level := range []string{"first", "second"} {
		if err := all[0].Propose(t.Context(), "web", level); err != nil {
			t.Error(err)
		}
		all[0].expect(t, "first")
	}
	if err := all[0].Set(t.Context(), "web", "run"); !errors.Is(err, ErrAlone) {
		t.Errorf("alone: %v", err)
	}
	all[1].expect(t, "run")
	stop := all[1].follow(t)
	defer stop()
	if err := all[0].Set(t.Context(), "web", "stop"); err != nil {
		t.Error(err)
	}
	all[0].expect(t, "stop")
	for _, frozen := range []bool{true, false} {
		if err := all[0].Freeze(t.Context(), "web", frozen); err != nil {
			t.Error(err)
		}
		if got, err := all[1].Look(t.Context(), "web"); got.Frozen != frozen || got.Level != "stop" || err != nil {
			t.Errorf("frozen %t: %+v, %v", frozen, got, err)
		}
	}
	if err := all[0].Set(t.Context(), "web", strings.Repeat("x", MaxLevel+1)); err == nil {
		t.Error("a level that has no room was taken")
	}
}

// TestLost: a confirmed state is restored after its lock value is lost. A state that was written but never
// confirmed does not replace it.
func TestLost(t *testing.T) {
	c, all := nodes(t, 3)
	stop := all[1].follow(t)
	if err := all[0].Set(t.Context(), "web", "run"); err != nil {
		t.Fatal(err)
	}
	stop()
	lose(t, c)
	all[2].expect(t, "") // it has never seen it
	all[1].expect(t, "run")
	all[2].expect(t, "run")

	// Node 0 sets a state and dies before anybody sees it. Then it comes back.
	if _, err := all[0].write(t.Context(), "web", uint64(time.Now().UnixMicro()), func(state *DesiredState) { state.Level = "late" }); err != nil {
		t.Fatal(err)
	}
	lose(t, c)
	all[1].expect(t, "run")
	all[0].expect(t, "run")
	all[2].expect(t, "run")
}

// TestOnly: an unconfirmed state is restored if no node knows another one.
func TestOnly(t *testing.T) {
	c, all := nodes(t, 2)
	if _, err := all[0].write(t.Context(), "web", uint64(time.Now().UnixMicro()), func(state *DesiredState) { state.Level = "only" }); err != nil {
		t.Fatal(err)
	}
	lose(t, c)
	all[0].expect(t, "only")
	all[1].expect(t, "only")
}

// TestAnyOrder: in any order of writes, reads and losses, an older state never replaces a confirmed one.
func TestAnyOrder(t *testing.T) {
	random := rand.New(rand.NewPCG(5, 6))
	c, all := nodes(t, 3)
	var told uint64 // the highest serial that a second node has
	for step := range seeds.Count(100, 500) {
		n := all[random.IntN(len(all))]
		switch random.IntN(5) {
		case 0:
			if _, err := n.write(t.Context(), "web", uint64(time.Now().UnixMicro()), func(state *DesiredState) { state.Level = fmt.Sprint("level", step) }); err != nil {
				t.Fatal(err)
			}
		case 1:
			lose(t, c)
			// The node that has it brings it back before anybody makes another.
			for _, n := range all {
				if _, err := n.Look(t.Context(), "web"); err != nil {
					t.Fatal(err)
				}
			}
		default:
			got, err := n.Look(t.Context(), "web")
			if err != nil {
				t.Fatal(err)
			}
			if got.Serial < told {
				t.Fatalf("step %d: node %d sees %+v after %d", step, n.Node, got, told)
			}
			if got.Second != 0 {
				told = got.Serial
			}
		}
	}
}

// restarted returns the states of a node after a reboot: its disk is the same, its memory is not.
func (s *Store) restarted() *Store { return &Store{Domain: s.Domain, Dir: s.Dir, Node: s.Node} }

// TestAlone: what was typed on a node while all others were off applies after its reboot, from the
// first look.
func TestAlone(t *testing.T) {
	t.Parallel()
	c, all := nodes(t, 2)
	stop := all[1].follow(t)
	if err := all[0].Set(t.Context(), "web", "run"); err != nil {
		t.Fatal(err)
	}
	stop() // it is off from here on
	for _, level := range []string{"more", "stop"} {
		if err := all[0].Set(t.Context(), "web", level); !errors.Is(err, ErrAlone) {
			t.Fatal(err)
		}
	}
	lose(t, c)
	n := all[0].restarted()
	for range 20 {
		n.expect(t, "stop")
	}
	all[1].expect(t, "stop")
}

// TestReturns: the same, and the other node is back first, with what it remembers.
func TestReturns(t *testing.T) {
	t.Parallel()
	c, all := nodes(t, 2)
	stop := all[1].follow(t)
	if err := all[0].Set(t.Context(), "web", "run"); err != nil {
		t.Fatal(err)
	}
	stop()
	if err := all[0].Set(t.Context(), "web", "stop"); !errors.Is(err, ErrAlone) {
		t.Fatal(err)
	}
	lose(t, c)
	all[1].expect(t, "run")
	for _, n := range []*Store{all[0].restarted(), all[1]} {
		n.expect(t, "stop")
	}
}

// TestProposed: a level from the table never replaces one that was typed, even if the nodes that know the typed one
// start later.
func TestProposed(t *testing.T) {
	c, all := nodes(t, 3)
	stop := all[1].follow(t)
	if err := all[0].Set(t.Context(), "web", "stop"); err != nil {
		t.Fatal(err)
	}
	stop()
	lose(t, c)
	if err := all[2].Propose(t.Context(), "web", "run"); err != nil { // it is new, and remembers nothing
		t.Fatal(err)
	}
	all[2].expect(t, "run")
	for _, n := range all {
		_, _ = n.Look(t.Context(), "web")
	}
	for _, n := range all {
		n.expect(t, "stop")
	}
}

// TestFullDisk: a node that cannot store a state follows it, says so, and does not tell the others that
// it has a copy.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	_, all := nodes(t, 2)
	full := filepath.Join(all[1].Dir, ".w.web.lock")
	if err := os.Mkdir(full, 0o755); err != nil {
		t.Fatal(err)
	}
	stop := all[1].follow(t)
	if err := all[0].Set(t.Context(), "web", "stop"); !errors.Is(err, ErrAlone) {
		t.Errorf("with one copy: %v", err)
	}
	stop()
	all[1].expect(t, "stop")
	if all[1].Unsaved() == nil {
		t.Error("the full disk is a secret")
	}
	stop = all[0].follow(t)
	if err := all[1].Set(t.Context(), "web", "more"); err != nil {
		t.Errorf("typed where the disk is full, and stored elsewhere: %v", err)
	}
	stop()
	all[0].expect(t, "more")
	if err := os.Remove(full); err != nil {
		t.Fatal(err)
	}
	all[1].expect(t, "more")
	if got, err := all[0].Look(t.Context(), "web"); err != nil || got.Second == 0 || all[1].Unsaved() != nil {
		t.Errorf("with room again: %+v, %v, %v", got, err, all[1].Unsaved())
	}
}

// TestManyNodesPropose: in a cold start all nodes propose the same level. Only the first proposal and one
// acknowledgement may cost an exclusive lock for all to read again.
func TestManyNodesPropose(t *testing.T) {
	t.Parallel()
	_, all := nodes(t, 4)
	announced := 0
	for _, n := range all {
		n.Announce = func(context.Context, string) error { announced++; return nil }
		if err := n.Propose(t.Context(), "web", "run"); err != nil {
			t.Fatal(err)
		}
	}
	if announced != 1 {
		t.Errorf("%d proposals were announced, want 1", announced)
	}
	all[1].expect(t, "run")
	reader, err := all[0].Domain.Lock(t.Context(), "w.web", libo2dlm.Shared)
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Release()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	if got, err := all[2].Look(ctx, "web"); got.Level != "run" || err != nil || !all[2].Knows("web") {
		t.Errorf("a third node does not store its copy beside a reader: %+v, %v", got, err)
	}
}
