// SPDX-License-Identifier: Apache-2.0

package member

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/o2cb-go/o2cb/init/clinit/internal/board"
	"github.com/o2cb-go/o2cb/init/clinit/owner"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

// many is so many groups that the rotation does not reach the last one, g9, during a test.
const many = 60

var running = GroupPlan{Status: "run DONE", Steady: true, Revision: 1}

func pair(t *testing.T, groups int) (c *testCluster, a, b *testNode) {
	c = newCluster(t, "a", "b")
	a, b = c.join("a", groups), c.join("b", groups)
	settle(a, b)
	return c, a, b
}

// Idle polls take no more locks with more groups, whether these are here, elsewhere or nowhere, and they
// leave the view as it is.
func TestIdleCost(t *testing.T) {
	c := newCluster(t, "a", "b")
	a, b := c.join("a", 0), c.join("b", 0)
	taken := func() uint64 { s := a.domain.Stats(); return s.Grants + s.CacheHits }
	cost := func(from, to int) uint64 {
		for i := from; i < to; i++ {
			name := fmt.Sprint("g", i)
			a.groups[name], b.groups[name] = GroupPlan{}, GroupPlan{}
			if i%3 < 2 {
				[]*testNode{a, b}[i%3].acquire(name, running)
			}
		}
		settle(a, b)
		locks, edition := taken(), a.View().Version
		for range 4 * slowPolls {
			a.step()
		}
		if a.View().Version != edition {
			t.Error("idle looks change the view")
		}
		return taken() - locks
	}
	if few, more := cost(0, 10), cost(10, 100); few == 0 || more > few*3/2 {
		t.Errorf("%d locks with 10 groups, and %d with 100", few, more)
	}
}

// Each kind of change reaches the other node with its next poll.
func TestNotifications(t *testing.T) {
	c, a, b := pair(t, many)
	seen := func() Group { return b.step().Groups["g9"] }
	a.acquire("g9", GroupPlan{})
	if a.step(); seen().Holder != "a" {
		t.Error("the new owner is not known")
	}
	a.groups["g9"] = running
	if a.step(); seen().Status != "run DONE" {
		t.Error("the state is not known")
	}
	if err := a.SetLevel(t.Context(), "g9", "more"); !errors.Is(err, board.ErrAlone) || seen().Desired.Level != "more" {
		t.Errorf("the level is not known: %v", err)
	}
	_, err := b.Move(t.Context(), "g9", "b")
	c.must(err)
	if got := a.step().Groups["g9"].Target; got != "b" {
		t.Errorf("the target is %q", got)
	}
	c.eventually("the owner is asked", func() bool { return a.group("g9").MoveRequested })
	seen()
	a.ClearTarget("g9", "b")
	a.calls.Wait()
	if a.step(); seen().Target != "" {
		t.Error("the target stays")
	}
	a.Resign("g9")
	a.resigning.Wait()
	if g := seen(); g.Holder != "" || g.Status != "" {
		t.Errorf("the group is not free: %+v", g)
	}
}

func TestMoveByOtherProgram(t *testing.T) {
	c, a, b := pair(t, many)
	a.acquire("g9", running)
	settle(a, b)
	_, err := (&owner.Keeper{Domain: c.domain(), Group: "g9"}).Move(t.Context(), "")
	c.must(err)
	a.step()
	c.eventually("the owner is asked", func() bool { return a.group("g9").MoveRequested })
}

// The groups of a node that dies are free at the next poll.
func TestOwnerDies(t *testing.T) {
	_, a, b := pair(t, many)
	a.acquire("g9", running)
	settle(a, b)
	a.crash()
	if v := b.step(); v.Groups["g9"].Holder != "" || !slices.Equal(v.Missing(), []string{"a"}) {
		t.Errorf("holder %q, missing %q", v.Groups["g9"].Holder, v.Missing())
	}
}

// The rotation finds a change without a notification, and the owner repeats a note that was lost.
func TestRotation(t *testing.T) {
	c, a, b := pair(t, 12)
	a.acquire("g9", running)
	settle(a, b)
	c.must(board.Write(t.Context(), c.domain(), targetNote("g8"), "a"))
	c.must(board.Write(t.Context(), c.domain(), stateNote("g9"), ""))
	for range 3 * slowPolls {
		a.step()
		b.step()
	}
	note, err := board.Read(t.Context(), b.domain, stateNote("g9"))
	if got := b.group("g8").Target; got != "a" || note != "run DONE" || err != nil {
		t.Errorf("target %q, state %q, %v", got, note, err)
	}
}

func TestLevelAtBoot(t *testing.T) {
	c := newCluster(t, "a", "b")
	a, b := c.join("a", many), c.join("b", many)
	a.groups["g9"] = GroupPlan{Boot: "run"}
	for range bootLevelPolls - 2 {
		a.step()
	}
	if got := b.step().Groups["g9"].Desired.Level; got != "" {
		t.Errorf("level %q before the other nodes had time to bring one back", got)
	}
	a.step()
	if here, there := a.step().Groups["g9"].Desired.Level, b.step().Groups["g9"].Desired.Level; here != "run" || there != "run" {
		t.Errorf("levels %q and %q", here, there)
	}
}

// A desired state that a node restores from its disk reaches a node that has read the group just before.
func TestRestoredDesiredState(t *testing.T) {
	c, a, b := pair(t, many)
	earlier := board.Store{Domain: (&testCluster{T: t, mount: fixture.TrustedDir(t)}).domain(), Dir: a.Dir}
	c.must(earlier.Propose(t.Context(), "g9", "more"))
	a.dirty.add("g9")
	a.step()
	if got := b.step().Groups["g9"].Desired.Level; got != "more" {
		t.Errorf("level %q", got)
	}
}

// Of two nodes that tell something at the same time, at least one knows of the other when Told has its turn.
func TestPublished(t *testing.T) {
	c, a, b := pair(t, many)
	a.acquire("g8", running)
	b.acquire("g9", running)
	settle(a, b)
	for turn := uint64(2); turn < 40; turn++ {
		says := fmt.Sprint("level", turn, " DONE")
		tell := func(n *testNode, own, other string) bool {
			n.groups[own] = GroupPlan{Status: says, Revision: turn}
			for {
				if v := n.step(); v.Published[own] == turn {
					return v.Groups[other].Status == says
				}
			}
		}
		first := make(chan bool)
		go func() { first <- tell(a, "g8", "g9") }()
		if second := tell(b, "g9", "g8"); !<-first && !second {
			c.Fatalf("turn %d: neither node knows of the other", turn)
		}
	}
}

// Told waits for a group whose reading was overtaken by a call about its lease.
func TestPublishedWaits(t *testing.T) {
	_, a, b := pair(t, many)
	a.acquire("g8", running)
	b.acquire("g9", running)
	b.step()
	a.updateGroup("g9", func(g *Group) { g.Busy = true })
	if told := a.step().Published; len(told) > 0 {
		t.Errorf("told %v", told)
	}
	a.updateGroup("g9", func(g *Group) { g.Busy = false })
	if v := a.step(); v.Published["g8"] != 1 || v.Groups["g9"].Status != "run DONE" {
		t.Errorf("told %v, there %q", v.Published, v.Groups["g9"].Status)
	}
}

// The details come with the state, and are never taken for those of the next owner.
func TestDetails(t *testing.T) {
	c, a, b := pair(t, many)
	a.acquire("g9", GroupPlan{Status: "run DONE", Trouble: "line server ended with status 1", Crashes: 3})
	a.step()
	if g := b.step().Groups["g9"]; g.Status != "run DONE" || g.Trouble != "line server ended with status 1" || !g.Unsteady || g.Crashes != 3 {
		t.Errorf("%+v", g)
	}
	a.groups["g9"] = GroupPlan{Status: "run DONE", Trouble: "it is sick", Steady: true}
	a.step()
	if g := b.step().Groups["g9"]; g.Trouble != "it is sick" || g.Unsteady || g.Crashes != 0 {
		t.Errorf("with the same state: %+v", g)
	}
	a.crash()
	c.own(c.unidentified("a").lease("g9"), "a")
	if g := b.step().Groups["g9"]; g.Status != "" || g.Trouble != "" {
		t.Errorf("a new owner has the status of the previous one: %+v", g)
	}
}

// A new owner that still waits for the fence is not shown with the state of the dead one.
func TestStateOfDeadOwner(t *testing.T) {
	c := newCluster(t, "a", "b", "c")
	a, b, third := c.join("a", 1), c.join("b", 1), c.join("c", 1)
	a.acquire("g0", running)
	settle(a, b, third)
	a.crash()
	c.own(b.lease("g0"), "b")
	if g := third.step().Groups["g0"]; g.Holder != "b" || g.Status != "" {
		t.Errorf("%+v", g)
	}
}

func FuzzDetail(f *testing.F) {
	f.Add("", 0, true)
	f.Add("line server ended with status 1", -1, false)
	for pad := range 4 {
		f.Add(strings.Repeat("x", pad)+strings.Repeat("😀", 20), 1<<20, true)
	}
	f.Fuzz(func(t *testing.T, trouble string, crashes int, steady bool) {
		decodeDetail(trouble, 7, new(Group))
		var g Group
		note := encodeDetail(7, GroupPlan{Trouble: trouble, Crashes: crashes, Steady: steady})
		if len(note) > board.MaxNote || decodeDetail(note, 8, &g) || !decodeDetail(note, 7, &g) || g.Unsteady == steady || (g.Crashes > 0) != (crashes > 0) ||
			!strings.HasPrefix(trouble, strings.TrimSuffix(g.Trouble, ellipsis)) || utf8.ValidString(trouble) && !utf8.ValidString(g.Trouble) {
			t.Errorf("%q is read as %+v", note, g)
		}
	})
}

// A peer whose owner record does not identify it may take and free a group without a notification.
func TestBesideUnidentifiedPeer(t *testing.T) {
	c := newCluster(t, "a", "b")
	b := c.unidentified("b")
	a := c.join("a", many)
	settle(a)
	lease := b.lease("g9")
	c.own(lease, "b")
	if got := a.step().Groups["g9"].Holder; got != "b" {
		t.Errorf("holder %q", got)
	}
	c.must(lease.Resign(t.Context()))
	if got := a.step().Groups["g9"].Holder; got != "" {
		t.Errorf("holder %q of a free group", got)
	}
}

// A view that a caller has does not change.
func TestViewIsKept(t *testing.T) {
	a := newCluster(t, "a").join("a", 1)
	before := a.View()
	a.acquire("g0", running)
	if now := a.View(); before.Groups["g0"].Owned || !now.Groups["g0"].Owned || now.Version == before.Version {
		t.Errorf("before %+v, now %+v", before, now)
	}
}
