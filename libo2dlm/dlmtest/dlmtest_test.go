// SPDX-License-Identifier: Apache-2.0

package dlmtest_test

import (
	"context"
	"errors"
	"testing"

	"github.com/o2cb-go/o2cb/libo2dlm"
	"github.com/o2cb-go/o2cb/libo2dlm/dlmtest"
)

const (
	domain   = "myapp"
	resource = "thing"
)

// program joins the domain as the program under test does.
func program(t *testing.T, c *dlmtest.Cluster) *libo2dlm.Domain {
	t.Helper()
	d, err := libo2dlm.Join(t.Context(), domain, c.Options())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	})
	return d
}

func node(t *testing.T, c *dlmtest.Cluster) *dlmtest.Node {
	t.Helper()
	n, err := c.Node(domain)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	})
	return n
}

func held(t *testing.T, h *libo2dlm.Hold, err error) *libo2dlm.Hold {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Error(err)
	}
}

func TestAnotherNodeHolds(t *testing.T) {
	c := dlmtest.New(t.TempDir())
	d, other := program(t, c), node(t, c)
	h, err := other.TryLock(resource, libo2dlm.Exclusive)
	held(t, h, err)
	for _, level := range []libo2dlm.Level{libo2dlm.Shared, libo2dlm.Exclusive} {
		if _, err := d.TryLock(resource, level); !errors.Is(err, libo2dlm.ErrBusy) {
			t.Errorf("TryLock while another node holds the lock: %v", err)
		}
	}
	check(t, h.Release())
	h, err = d.TryLock(resource, libo2dlm.Exclusive)
	check(t, held(t, h, err).Release())
}

func TestAnotherNodeWants(t *testing.T) {
	c := dlmtest.New(t.TempDir())
	d, other := program(t, c), node(t, c)
	h, err := d.Lock(t.Context(), resource, libo2dlm.Exclusive)
	held(t, h, err)
	wanted := other.Want(resource, libo2dlm.Shared)
	<-h.Contended()
	select {
	case <-wanted.Done():
		t.Error("two holders")
	default:
	}
	check(t, h.Release())
	h, err = wanted.Hold()
	check(t, held(t, h, err).Release())
}

// The program's Mutex hands the lock over to another node.
func TestMutexHandsOver(t *testing.T) {
	c := dlmtest.New(t.TempDir())
	d, other := program(t, c), node(t, c)
	m := d.Mutex(resource, nil)
	check(t, m.Lock(t.Context()))
	wanted := other.Want(resource, libo2dlm.Exclusive)
	m.Unlock()
	h, err := wanted.Hold()
	check(t, held(t, h, err).Release())
}

func TestCancelRequest(t *testing.T) {
	c := dlmtest.New(t.TempDir())
	d, other := program(t, c), node(t, c)
	h, err := d.Lock(t.Context(), resource, libo2dlm.Exclusive)
	held(t, h, err)
	wanted := other.Want(resource, libo2dlm.Exclusive)
	wanted.Cancel()
	if _, err := wanted.Hold(); !errors.Is(err, context.Canceled) {
		t.Errorf("a cancelled request: %v", err)
	}
	check(t, h.Release())
}

func setValue(t *testing.T, h *libo2dlm.Hold, text string) libo2dlm.Token {
	t.Helper()
	check(t, h.SetValue([]byte(text)))
	return h.Token()
}

// A crash releases the node's locks and loses the values of its Exclusive locks.
func TestCrash(t *testing.T) {
	c := dlmtest.New(t.TempDir())
	d, other := program(t, c), node(t, c)
	h, err := other.Lock(t.Context(), resource, libo2dlm.Exclusive)
	before := setValue(t, held(t, h, err), "x")
	h, err = other.Lock(t.Context(), "read", libo2dlm.Exclusive)
	setValue(t, held(t, h, err), "y")
	check(t, h.Downgrade())
	waiting := other.Want("read", libo2dlm.Exclusive) // blocked by its own hold
	check(t, other.Crash())
	if _, err := waiting.Hold(); err == nil {
		t.Error("a dead node was granted a lock")
	}

	h, err = d.TryLock(resource, libo2dlm.Exclusive)
	if _, err := held(t, h, err).Value(); !errors.Is(err, libo2dlm.ErrValueLost) {
		t.Errorf("the value of a dead node: %v", err)
	}
	if token := h.Token(); !token.Restarted() || token <= before {
		t.Errorf("token %v after %v", token, before)
	}
	check(t, h.Release())
	h, err = d.TryLock("read", libo2dlm.Exclusive)
	if value, err := held(t, h, err).Value(); err != nil || string(value) != "y" {
		t.Errorf("the value of a lock that a dead node held Shared: %q, %v", value, err)
	}
	check(t, h.Release())
	if _, err := other.TryLock(resource, libo2dlm.Exclusive); !errors.Is(err, libo2dlm.ErrClosed) {
		t.Errorf("TryLock of a dead node: %v", err)
	}
}

// The lease of a crashed node is released. The lease of a killed program is released only with PassOn.
func TestLeaseOfNode(t *testing.T) {
	for _, test := range []struct {
		name   string
		passOn bool
		end    func(*dlmtest.Node) error
		want   bool
	}{
		{"crash", false, (*dlmtest.Node).Crash, true},
		{"crash, passes on", true, (*dlmtest.Node).Crash, true},
		{"kill", false, (*dlmtest.Node).Kill, false},
		{"kill, passes on", true, (*dlmtest.Node).Kill, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := dlmtest.New(t.TempDir())
			options := &libo2dlm.LeaseOptions{PassOn: test.passOn}
			other, l := node(t, c), program(t, c).Lease(resource, options)
			check(t, other.Lease(resource, options).Campaign(t.Context(), nil))
			if owned, err := l.Try(nil); owned || err != nil {
				t.Errorf("Try while the lease is owned: %v, %v", owned, err)
			}
			check(t, test.end(other))
			if owned, err := l.Try(nil); owned != test.want || err != nil {
				t.Errorf("afterwards the program has the lease: %v, %v", owned, err)
			}
			check(t, other.Close())
			if !test.want {
				check(t, l.Campaign(t.Context(), nil))
			}
			check(t, l.Resign(t.Context()))
		})
	}
}

func TestLoseValue(t *testing.T) {
	c := dlmtest.New(t.TempDir())
	d := program(t, c)
	h, err := d.Lock(t.Context(), resource, libo2dlm.Exclusive)
	setValue(t, held(t, h, err), "x")
	if err := c.LoseValue(domain, resource); !errors.Is(err, libo2dlm.ErrBusy) {
		t.Errorf("the value of a held lock: %v", err)
	}
	check(t, h.Release())
	check(t, c.LoseValue(domain, resource))
	h, err = d.Lock(t.Context(), resource, libo2dlm.Shared)
	if _, err := held(t, h, err).Value(); !errors.Is(err, libo2dlm.ErrValueLost) {
		t.Errorf("a lost value: %v", err)
	}
	check(t, h.Release())
	if err := c.LoseValue(domain, ""); !errors.Is(err, libo2dlm.ErrName) {
		t.Errorf("an invalid name: %v", err)
	}
	if err := c.LoseValue("", resource); !errors.Is(err, libo2dlm.ErrName) {
		t.Errorf("no domain: %v", err)
	}
}

// Requests for a stalled lock are answered only after resume.
func TestStall(t *testing.T) {
	c := dlmtest.New(t.TempDir())
	d, other := program(t, c), node(t, c)
	m := d.Mutex("cached", nil)
	check(t, m.Lock(t.Context()))
	m.Unlock()

	resume, err := c.Stall(domain, resource)
	if err != nil {
		t.Fatal(err)
	}
	again, err := c.Stall(domain, "cached")
	if err != nil {
		t.Fatal(err)
	}
	check(t, m.Lock(t.Context()))
	m.Unlock()
	again()

	one, two := other.Want(resource, libo2dlm.Shared), other.Want("free", libo2dlm.Exclusive)
	h, err := two.Hold()
	check(t, held(t, h, err).Release())
	if _, err := d.TryLock(resource, libo2dlm.Exclusive); !errors.Is(err, libo2dlm.ErrBusy) {
		t.Errorf("TryLock of a stalled lock: %v", err)
	}
	select {
	case <-one.Done():
		t.Error("a stalled request was answered")
	default:
	}
	resume()
	resume()
	h, err = one.Hold()
	check(t, held(t, h, err).Release())
	if _, err := c.Stall("", resource); !errors.Is(err, libo2dlm.ErrName) {
		t.Errorf("Stall of no domain: %v", err)
	}
}

func TestClusterNeedsItsDirectory(t *testing.T) {
	c := dlmtest.New(t.TempDir() + "/nothing")
	if _, err := c.Node(domain); err == nil {
		t.Error("a node without a directory")
	}
	if err := c.LoseValue(domain, resource); err == nil {
		t.Error("LoseValue without a directory")
	}
	if _, err := c.Stall(domain, resource); err == nil {
		t.Error("Stall without a directory")
	}
}
