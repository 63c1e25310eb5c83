// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/silent"
	"github.com/o2cb-go/o2cb/libo2dlm"
)

// startSession runs the session of a member that uses the region R1. The channel is closed when the session has ended.
func (c *testCluster) startSession(ctx context.Context, domain *libo2dlm.Domain) (*Member, <-chan struct{}) {
	m := New(Options{
		Node:         "a",
		PollInterval: 10 * time.Millisecond,
		Nodes:        func() []string { return c.nodes },
		Dir:          c.TempDir(),
		RegionsFile:  filepath.Join(c.TempDir(), "regions"),
		Log:          silent.Or(nil),
		Changed:      func() {},
	})
	c.must(m.regions.save([]string{"R1"}, false))
	joined, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		m.runSession(ctx, domain, func() { close(joined) })
	}()
	c.Cleanup(func() { <-ended })
	<-joined
	return m, ended
}

// After the loss of the domain, other nodes can acquire this node's groups. It must stop them before it joins again.
func TestLostDomain(t *testing.T) {
	c := newCluster(t, "a")
	domain := c.domain()
	m, ended := c.startSession(t.Context(), domain)
	c.eventually("the group is owned", func() bool {
		m.Acquire("g0")
		return m.group("g0").Owned
	})
	m.updateGroup("g1", func(g *Group) { g.Holder = "b" })

	_ = domain.Close() // it reports the locks that are held
	c.eventually("the session ends", func() bool { return m.session() == nil })
	if g := m.group("g0"); !g.Owned || !g.Lost {
		t.Errorf("the owned group is %+v", g)
	}
	if g := m.group("g1"); g != (Group{}) {
		t.Errorf("the group of another node is %+v", g)
	}
	if record := loadRegionUse(m.RegionsFile); !record.Lost {
		t.Errorf("the next daemon would stay in the old domain: %+v", record)
	}

	m.Resign("g0")
	m.resigning.Wait()
	<-ended
	if g := m.group("g0"); g.Owned || g.Lost {
		t.Errorf("after Resign, the group is %+v", g)
	}
}

// The next daemon inherits the regions. If they were recorded as lost, it would kill the groups.
func TestExitKeepsRegions(t *testing.T) {
	c := newCluster(t, "a")
	ctx, exit := context.WithCancel(t.Context())
	m, ended := c.startSession(ctx, c.domain())
	exit()
	<-ended
	if record := loadRegionUse(m.RegionsFile); record.Lost || len(record.Used) != 1 {
		t.Errorf("got %+v", record)
	}
}

func TestNextSessionWaitsForResign(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := detached()
		m.leases["g0"] = &heldLease{}
		began := time.Now()
		time.AfterFunc(time.Minute, func() { m.update(func(*View) { clear(m.leases) }) })
		m.awaitResigned(t.Context())
		if waited := time.Since(began); waited < time.Minute {
			t.Errorf("it waited only %v", waited)
		}
	})
}
