// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2dlm"
)

// joined returns the poller of a member that is in a cluster.
func joined(t *testing.T) *poller {
	t.Helper()
	domain, err := libo2dlm.Join(t.Context(), "clinit", &libo2dlm.JoinOptions{Mount: fixture.TrustedDir(t), SingleNode: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = domain.Close() })
	m := New(Options{Changed: func() {}})
	m.active = &session{domain: domain, ctx: t.Context()}
	return &poller{Member: m, session: m.active}
}

// guarded reports whether the cluster is kept from running the group.
func guarded(t *testing.T, l *poller, group string) bool {
	t.Helper()
	h, busy, err := tryNameLock(t.Context(), l.domain, group, libo2dlm.Exclusive)
	if h != nil {
		err = h.Release()
	}
	if err != nil {
		t.Fatal(err)
	}
	return busy
}

// A group that starts again keeps its lock, although the poller has just seen it stopped.
func TestReserveDuringPoll(t *testing.T) {
	l := joined(t)
	defer l.close()
	l.ReserveLocal(t.Context(), "web")
	l.localLocks.held["web"] = localLock{l.localLocks.held["web"].lock, time.Now().Add(-time.Hour)}
	l.ReserveLocal(t.Context(), "web")
	l.holdLocalLocks(nil)
	if !guarded(t, l, "web") {
		t.Error("the cluster can start the group while this node starts it too")
	}
}

// A ReserveLocal that has found the session before its end leaves no lock behind.
func TestReserveDuringClose(t *testing.T) {
	l := joined(t)
	l.close()
	l.ReserveLocal(t.Context(), "web")
	if guarded(t, l, "web") {
		t.Error("a lock of the ended session is held")
	}
}

// One slow answer must not keep a local group from starting. An owner that stays unknown does.
func TestUnknownOwnerIsAskedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for unknown, want := range map[int]error{0: libo2dlm.ErrNoOwner, 2: libo2dlm.ErrNoOwner, 1000: libo2dlm.ErrOwnerUnknown} {
			asked := 0
			err := askOwner(t.Context(), func(context.Context) (string, error) {
				if asked++; asked <= unknown {
					return "", libo2dlm.ErrOwnerUnknown
				}
				return "", libo2dlm.ErrNoOwner
			})
			if err != want {
				t.Errorf("with %d unclear answers: %v, want %v", unknown, err, want)
			}
		}
	})
}

// A local group neither starts nor runs unnoticed beside a cluster group of the same name.
func TestLocalGroupBesideClusterGroup(t *testing.T) {
	c := newCluster(t, "a")
	a := c.join("a", 0)
	// The lock of another process would be refused only after nameLockTimeout.
	h, err := a.domain.Lock(t.Context(), nameLockName("web"), libo2dlm.Exclusive)
	c.must(err)
	defer h.Release()
	c.eventually("the start is refused", func() bool { return a.ReserveLocal(t.Context(), "web") })
	c.eventually("the clash is in the view", func() bool {
		a.holdLocalLocks([]string{"web"})
		return len(a.View().Clashes) == 1
	})

	other := &session{domain: c.domain()}
	c.own(other.lease("mail"), "b") // a lease without a name lock, as a dead daemon leaves it
	for name, want := range map[string]bool{"web": true, "mail": true, "free": false} {
		c.eventually("the answer for "+name+" is right", func() bool {
			is, err := isClusterGroup(t.Context(), a.domain, name)
			return is == want && err == nil
		})
	}
}

// The cluster may start a group only when the local one neither runs nor is about to start.
func TestLocalLocksExpire(t *testing.T) {
	l := joined(t)
	defer l.close()
	l.localLocks.held = map[string]localLock{}
	// The start lies in the future, so that its grace period cannot end during the test.
	for name, age := range map[string]time.Duration{"running": time.Hour, "starting": -time.Hour, "stopped": time.Hour} {
		h, err := l.domain.Lock(t.Context(), nameLockName(name), libo2dlm.Shared)
		if err != nil {
			t.Fatal(err)
		}
		l.localLocks.held[name] = localLock{h, time.Now().Add(-age)}
	}
	l.localLocks.expire([]string{"running"})
	for name, want := range map[string]bool{"running": true, "starting": true, "stopped": false} {
		if _, held := l.localLocks.held[name]; held != want {
			t.Errorf("%s: held is %t", name, held)
		}
	}
}

// A node in a lock domain must not lose its heartbeat. So a node joins only if a clash is possible.
func TestFindClashes(t *testing.T) {
	c := newCluster(t, "a")
	a := c.join("a", 0)
	other := &session{domain: c.domain()}
	c.own(other.lease("web"), "b")
	joins := 0
	a.Join = func(context.Context) (*libo2dlm.Domain, error) {
		joins++
		return c.domain(), nil
	}
	a.kernel = &fakeKernel{}
	expect := func(what string, hasClusterGroups bool, wantClashes, wantJoins int) {
		t.Helper()
		joins = 0
		if got, _ := a.FindClashes(t.Context(), []string{"web"}, hasClusterGroups); len(got) != wantClashes || joins != wantJoins {
			t.Errorf("%s: %q after %d joins", what, got, joins)
		}
	}
	expect("without cluster groups", false, 0, 0)
	expect("with cluster groups", true, 1, 1)
	c.must(a.store.Propose(t.Context(), "web", "run"))
	expect("with a stored state", false, 1, 1)

	// A former cluster group waits for a cluster that does not answer. Other groups do not.
	ctx, cancel := context.WithCancel(t.Context())
	a.Join = func(context.Context) (*libo2dlm.Domain, error) {
		cancel()
		return nil, context.DeadlineExceeded
	}
	if _, unchecked := a.FindClashes(ctx, []string{"web", "cron"}, true); len(unchecked) != 1 || unchecked[0] != "web" {
		t.Errorf("without an answer, %q are unchecked", unchecked)
	}
}
