// SPDX-License-Identifier: Apache-2.0

package split

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm"
)

// pair is a network of two daemons. Daemon a misses daemon b.
type pair struct {
	a, b      *Detector
	connected []string
	token     libo2dlm.Token // of b; 0: it holds no presence
	isFree    func() bool
	toA       func(message []byte)
}

func newPair() *pair {
	p := &pair{connected: []string{"b"}, token: 1, isFree: func() bool { return true }}
	p.a = New(Options{Node: "a", Network: p, IsFree: func(context.Context, string) bool { return p.isFree() }})
	p.b = New(Options{Node: "b", Network: p, Own: func() (Presence, bool) { return Presence{"b", p.token, Side{1, 1, "b"}}, p.token != 0 }})
	p.toA = p.a.receive
	return p
}

func (p *pair) Connected() []string                         { return p.connected }
func (p *pair) Receive(context.Context, func([]byte)) error { return nil }

func (p *pair) Send(node string, message []byte) {
	if node == "a" {
		p.toA(message)
	} else {
		p.b.receive(message)
	}
}

func (p *pair) isSplit(t *testing.T) bool {
	return slices.Contains(p.a.Check(t.Context(), []string{"b"}), "b")
}

func TestNoEvidence(t *testing.T) {
	for name, prepare := range map[string]func(*pair){
		"b is dead":                  func(p *pair) { p.connected = nil },
		"b does not answer":          func(p *pair) { p.toA = func([]byte) {} },
		"b has not joined yet":       func(p *pair) { p.token = 0 },
		"b has just joined":          func(p *pair) { p.isFree = func() bool { return false } },
		"b leaves after its answer":  func(p *pair) { p.isFree = func() bool { p.token = 0; return true } },
		"b restarts between answers": func(p *pair) { p.isFree = func() bool { p.token++; return true } },
		"the answer is cut short":    func(p *pair) { p.toA = func(m []byte) { p.a.receive(m[:len(m)-1]) } },
		"b leaves, and its answer arrives twice": func(p *pair) {
			p.toA = func(m []byte) { p.a.receive(m); p.a.receive(m); p.token = 0 }
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newPair()
			if prepare(p); p.isSplit(t) {
				t.Errorf("%s: that counts as a split", name)
			}
		})
	}
}

func TestEvidenceLasts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair()
		if !p.isSplit(t) {
			t.Fatal("the split is not found")
		}
		if got := p.a.Check(t.Context(), nil); got != nil {
			t.Errorf("b is present, and the result is %v", got)
		}
		p.isSplit(t)
		if p.token = 0; !p.isSplit(t) {
			t.Error("the end of b's daemon has removed the evidence")
		}
		if p.connected = nil; p.isSplit(t) {
			t.Error("the evidence outlasts node b")
		}
	})
}

// A daemon that has joined alone finds the split before a volume can be mounted. A dead node never blocks it.
func TestSplitBeforeConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, alone := newPair(), true
		p.connected, p.a.Alone = nil, func() bool { return alone }
		if !p.isSplit(t) {
			t.Error("the split is not found")
		}
		if p.token = 0; !p.isSplit(t) {
			t.Error("one missing answer has removed the evidence")
		}
		if time.Sleep(answerLifetime); p.isSplit(t) {
			t.Error("the evidence outlasts node b")
		}
		if p.token, alone = 1, false; p.isSplit(t) {
			t.Error("a member that was declared dead prevents the failover")
		}
	})
}

func TestSideToReboot(t *testing.T) {
	for _, c := range []struct{ stays, reboots Side }{
		{Side{2, 0, "b"}, Side{1, 5, "a"}},
		{Side{1, 1, "b"}, Side{1, 0, "a"}},
		{Side{1, 1, "a"}, Side{1, 1, "b"}},
	} {
		if c.stays.yieldsTo(c.reboots) || !c.reboots.yieldsTo(c.stays) {
			t.Errorf("%+v: the sides choose otherwise", c)
		}
	}
}
