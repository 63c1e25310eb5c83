// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/silent"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2dlm"
)

// testCluster is a directory in which members meet. The test calls each poll, so nothing depends on time.
type testCluster struct {
	*testing.T
	mount string
	nodes []string
}

func newCluster(t *testing.T, nodes ...string) *testCluster {
	t.Parallel()
	return &testCluster{t, fixture.TrustedDir(t), nodes}
}

func (c *testCluster) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *testCluster) eventually(what string, is func() bool) {
	c.Helper()
	for began := time.Now(); !is(); time.Sleep(time.Millisecond) {
		if time.Since(began) > time.Minute {
			c.Fatalf("never: %s", what)
		}
	}
}

func (c *testCluster) domain() *libo2dlm.Domain {
	d, err := libo2dlm.Join(c.Context(), "clinit", &libo2dlm.JoinOptions{Mount: c.mount, SingleNode: true})
	c.must(err)
	c.Cleanup(func() { _ = d.Close() })
	return d
}

// testNode is a member and what its daemon plans.
type testNode struct {
	*poller
	c      *testCluster
	groups map[string]GroupPlan
}

// join adds a member that has looked once. Its table has the groups g0, g1 and so on.
func (c *testCluster) join(name string, groups int) *testNode {
	m := New(Options{Node: name, PollInterval: time.Millisecond, Nodes: func() []string { return c.nodes }, Dir: c.TempDir(), Log: silent.Or(nil), Changed: func() {}})
	m.pulseInterval = time.Hour // no lock is slow
	m.active = m.newSession(c.Context(), c.domain())
	n := &testNode{newPoller(m, m.active), c, make(map[string]GroupPlan)}
	for i := range groups {
		n.groups[fmt.Sprint("g", i)] = GroupPlan{}
	}
	c.Cleanup(n.crash)
	n.step()
	return n
}

// step polls once and returns the view.
func (n *testNode) step() View {
	n.poll(Plan{Groups: n.groups, Ordered: true})
	return n.View()
}

// settle lets all nodes read all notifications.
func settle(nodes ...*testNode) {
	for range 3 {
		for _, n := range nodes {
			n.step()
		}
	}
}

// acquire gets the lease of a group.
func (n *testNode) acquire(group string, p GroupPlan) {
	n.c.eventually(n.Node+" has "+group, func() bool {
		n.Acquire(group)
		n.calls.Wait()
		return n.token(group) != 0
	})
	n.groups[group] = p
}

// crash releases the leases and the presence without a notification.
func (n *testNode) crash() {
	for _, h := range n.leases {
		_ = h.lease.Resign(context.Background())
		if h.nameLock != nil { // its request can time out on a busy machine
			_ = h.nameLock.Release()
		}
	}
	clear(n.leases)
	_ = n.ownPresence.Resign(context.Background())
}

// runCommand runs a command while other nodes poll.
func (c *testCluster) runCommand(command func() error, others ...*testNode) (err error) {
	done := make(chan error, 1)
	go func() { done <- command() }()
	for {
		select {
		case err = <-done:
			return err
		case <-time.After(5 * time.Millisecond):
			for _, n := range others {
				n.step()
			}
		}
	}
}

// own takes a lease as a program does that is not a daemon: it writes no notes, and sends no notification.
func (c *testCluster) own(l *libo2dlm.Lease, node string) {
	c.must(l.Campaign(c.Context(), []byte(node)))
	c.Cleanup(func() { _ = l.Resign(context.Background()) })
}

// unidentified adds a peer that has its presence under a name, and whose owner record does not identify it.
func (c *testCluster) unidentified(name string) *session {
	s := &session{domain: c.domain()}
	c.own(s.presence(name), name)
	return s
}
