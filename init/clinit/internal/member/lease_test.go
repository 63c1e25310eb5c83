// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/internal/board"
	"github.com/o2cb-go/o2cb/init/clinit/owner"
	"github.com/o2cb-go/o2cb/internal/sys/silent"
	"github.com/o2cb-go/o2cb/libo2dlm"
)

// A request to the lock manager can time out on a busy machine. So these tests repeat an action until it has the
// expected result, and check at once only what no timeout can cause.

// detached returns a member that is in no cluster.
func detached() *Member {
	return New(Options{Node: "a", PollInterval: time.Second, Log: silent.Or(nil), Changed: func() {}})
}

// tryAcquire makes one attempt, and returns the group as it is afterwards.
func (n *testNode) tryAcquire(group string) Group {
	n.Acquire(group)
	n.calls.Wait()
	return n.group(group)
}

func (n *testNode) resign(group string) {
	n.Resign(group)
	n.resigning.Wait()
}

// acquireOnce acquires a lease, resigns it, and returns the group as it was in between.
func (n *testNode) acquireOnce(group string) Group {
	defer n.resign(group)
	return n.tryAcquire(group)
}

func TestCallsThatAreIgnored(t *testing.T) {
	a := newCluster(t, "a").join("a", 0)
	outside := detached()
	clearTarget := func(m *Member, group string) { m.ClearTarget(group, "b") }
	for name, test := range map[string]struct {
		member *Member
		group  Group
		call   func(*Member, string)
	}{
		"acquire-owned":    {a.Member, Group{Owned: true}, (*Member).Acquire},
		"acquire-busy":     {a.Member, Group{Busy: true}, (*Member).Acquire},
		"acquire-outside":  {outside, Group{}, (*Member).Acquire},
		"resign-free":      {a.Member, Group{}, (*Member).Resign},
		"failback-owned":   {a.Member, Group{Owned: true}, (*Member).RequestFailback},
		"failback-outside": {outside, Group{}, (*Member).RequestFailback},
		"clear-outside":    {outside, Group{}, clearTarget},
	} {
		test.member.updateGroup(name, func(g *Group) { *g = test.group })
		test.call(test.member, name)
		if got := test.member.group(name); got != test.group {
			t.Errorf("%s: the group has become %+v", name, got)
		}
	}
}

func TestOnlyOneNodeAcquires(t *testing.T) {
	c, a, b := pair(t, 1)
	a.acquire("g0", running)
	if g := b.tryAcquire("g0"); g.Owned || g.Busy || b.heldLease("g0") != nil {
		t.Fatalf("the second node has %+v", g)
	}
	a.resign("g0")
	if g := a.group("g0"); g.Owned || g.Busy || g.Holder != "" {
		t.Errorf("the first node has resigned, and has %+v", g)
	}
	c.eventually("the second node gets a lease that was resigned", func() bool {
		g := b.acquireOnce("g0")
		return g.Owned && !g.Abandoned && !g.Inherited && !g.NameClash && !g.Lost && !g.Unfenced
	})
}

// leaseFile returns the file of a group's lease. An owner signs it, and erases the signature when it resigns.
func (c *testCluster) leaseFile(group string) string {
	return filepath.Join(c.mount, "clinit", "g."+group)
}

// The group may still run on the node from which a program has taken the lease.
func TestLeaseFromAnotherNodeIsNotOwned(t *testing.T) {
	c := newCluster(t, "a")
	a := c.join("a", 0)
	signature := make([]byte, 64)
	copy(signature, "\xd2\x01\x00\x00\x00another boot ID")
	c.must(os.WriteFile(c.leaseFile("g0"), signature, 0o600))
	c.eventually("the lease is refused", func() bool {
		g := a.tryAcquire("g0")
		if g.Owned {
			t.Fatalf("the group would run twice: %+v", g)
		}
		return g.AcquireError == owner.ErrElsewhere.Error()
	})
}

// The processes of a daemon that has died on this node may still run.
func TestLeaseOfDeadDaemonIsInherited(t *testing.T) {
	c := newCluster(t, "a")
	a := c.join("a", 0)
	a.acquire("g0", running)
	signature, err := os.ReadFile(c.leaseFile("g0"))
	c.must(err)
	c.must(os.WriteFile(c.leaseFile("g1"), signature, 0o600))
	a.acquire("g1", running)
	if g := a.group("g1"); !g.Inherited {
		t.Errorf("got %+v", g)
	}
}

// A move may be requested after the last poll, and another node may run a local group of the same name.
func TestAcquireReadsTargetAndNameLock(t *testing.T) {
	c := newCluster(t, "a", "b")
	a := c.join("a", 0)
	// The lock of another process would be refused only after nameLockTimeout.
	local, err := a.domain.Lock(t.Context(), nameLockName("g0"), libo2dlm.Shared)
	c.must(err)
	defer local.Release()
	c.eventually("the target is set", func() bool { return board.Write(t.Context(), a.domain, targetNote("g0"), "b") == nil })
	c.eventually("the new owner knows both", func() bool {
		g := a.acquireOnce("g0")
		return g.Target == "b" && g.NameClash
	})
}

// A lease that arrives after the end of its session must not start the group.
func TestAcquireAfterEndOfSession(t *testing.T) {
	c := newCluster(t, "a")
	a := c.join("a", 0)
	lease := a.lease("g0")
	c.own(lease, "a")
	ctx, end := context.WithCancel(t.Context())
	end()
	a.finishAcquire(a.newSession(ctx, a.domain), "g0", lease, false)
	defer a.resign("g0")
	if g := a.group("g0"); !g.Lost {
		t.Errorf("got %+v", g)
	}
}

// Neither a failback nor the end of an earlier move may replace the target that a command has set.
func TestOtherTargetStays(t *testing.T) {
	c := newCluster(t, "a", "b", "c")
	a := c.join("a", 0)
	c.eventually("the target is set", func() bool { return board.Write(t.Context(), a.domain, targetNote("g0"), "c") == nil })
	a.updateGroup("g0", func(g *Group) { g.Target = "c" })
	for name, call := range map[string]func(){
		"RequestFailback": func() { a.RequestFailback("g0") },
		"ClearTarget":     func() { a.ClearTarget("g0", "b") },
	} {
		call()
		a.calls.Wait()
		var note string
		c.eventually("the target is read", func() bool {
			var err error
			note, err = board.Read(t.Context(), a.domain, targetNote("g0"))
			return err == nil
		})
		if g := a.group("g0"); note != "c" || g.Target != "c" {
			t.Errorf("after %s, the target is %q, and %q in the view", name, note, g.Target)
		}
	}
}

func TestFailbackAsksTheOwner(t *testing.T) {
	c, a, b := pair(t, 1)
	a.acquire("g0", running)
	c.eventually("the owner is asked to move the group to b", func() bool {
		_ = board.Write(t.Context(), b.domain, targetNote("g0"), "") // an attempt that has timed out may have left the target
		b.RequestFailback("g0")
		b.calls.Wait()
		g := a.step().Groups["g0"]
		return g.MoveRequested && g.Target == "b"
	})
}

// The end of a back-off must not clear a later error, which may say that the group runs on another node.
func TestBackOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := detached()
		m.backOff("g0", errors.New("no memory"))
		m.backOff("g1", errors.New("no memory"))
		if m.group("g0").AcquireError == "" {
			t.Error("the error is not in the view")
		}
		m.updateGroup("g1", func(g *Group) { g.AcquireError = owner.ErrElsewhere.Error() })
		time.Sleep((retryPolls + 1) * m.PollInterval)
		if v := m.View(); v.Groups["g0"].AcquireError != "" || v.Groups["g1"].AcquireError == "" {
			t.Errorf("got %+v", v.Groups)
		}
	})
}

// A poll must not overwrite what a call has found out in the meantime, or who the owner is.
func TestMergeKeepsNewerHolder(t *testing.T) {
	for _, test := range []struct {
		name       string
		view, read Group
		want       string
	}{
		{name: "no call", want: "read"},
		{name: "this node is the owner", view: Group{Owned: true}, want: "view"},
		{name: "a call runs", view: Group{Busy: true}, want: "view"},
		{name: "a call ran when the reading began", read: Group{Busy: true}, want: "view"},
		{name: "a call ran during the reading", view: Group{calls: 1}, want: "view"},
	} {
		test.view.Holder = "view"
		test.read.Holder = "read"
		if got, _ := test.view.merge(test.read); got.Holder != test.want {
			t.Errorf("%s: the holder is from the %s", test.name, got.Holder)
		}
	}
}

// The same holds for the reading of a single holder. The lease is free, and the view has changed since prev.
func TestCheckOwnerKeepsNewerHolder(t *testing.T) {
	a := newCluster(t, "a").join("a", 0)
	for name, view := range map[string]Group{
		"owned":  {Holder: "a", Owned: true},
		"busy":   {Holder: "a", Busy: true},
		"called": {Holder: "a", calls: 1},
	} {
		a.updateGroup(name, func(g *Group) { *g = view })
		a.checkOwner(name, Group{Holder: "b"})
		if got := a.group(name); got != view {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

// A lease that cannot be read must not look free.
func TestUnreadableHolderIsUnknown(t *testing.T) {
	a := newCluster(t, "a").join("a", 0)
	closed := a.c.domain()
	a.c.must(closed.Close())
	pl := newPoller(a.Member, a.newSession(t.Context(), closed))
	if node, _, unknown := pl.findHolder("g0"); node != "" || !unknown {
		t.Errorf("got %q, unknown: %t", node, unknown)
	}
}
