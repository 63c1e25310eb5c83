// SPDX-License-Identifier: Apache-2.0

package libo2dlm_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm"
)

// quickly is how a Lease is used in a test.
var quickly = &libo2dlm.LeaseOptions{Poll: 5 * time.Millisecond}

func campaign(t *testing.T, l *libo2dlm.Lease, info string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := l.Campaign(ctx, []byte(info)); err != nil {
		t.Fatal(err)
	}
}

func resign(t *testing.T, l *libo2dlm.Lease) {
	t.Helper()
	if err := l.Resign(t.Context()); err != nil {
		t.Error(err)
	}
}

// Three own a lease in turn, and all read the current owner.
func TestLease(t *testing.T) {
	mount := newMount(t)
	var candidates []*libo2dlm.Lease
	for range 3 {
		candidates = append(candidates, join(t, mount, libo2dlm.JoinOptions{}).Lease("service", quickly))
	}
	var last libo2dlm.Token
	if o, err := candidates[0].Owner(t.Context()); !errors.Is(err, libo2dlm.ErrNoOwner) {
		t.Errorf("before the first campaign: %v, %v", o, err)
	}
	for i, l := range candidates {
		name := string(rune('a' + i))
		campaign(t, l, name)
		token, err := l.Token()
		if err != nil || token <= last || !l.Owned() || l.Left() != libo2dlm.LeftNothing {
			t.Errorf("%s: token %v after %v (%v), owned %v, left %v", name, token, last, err, l.Owned(), l.Left())
		}
		last = token
		for _, other := range candidates {
			o, err := other.Owner(t.Context())
			if err != nil || string(o.Info) != name || o.Token != token {
				t.Errorf("the owner is %+v (%v), want %s with token %v", o, err, name, token)
			}
			if r, err := other.Record(t.Context()); err != nil || string(r.Info) != name || r.Token != token {
				t.Errorf("the record is %+v (%v), want %s with token %v", r, err, name, token)
			}
			if owned, err := other.Try(nil); owned || other != l && err != nil {
				t.Errorf("two owners, %v", err)
			}
		}
		if err := l.Proclaim(t.Context(), []byte(name+name)); err != nil {
			t.Error(err)
		}
		if o, err := candidates[0].Owner(t.Context()); err != nil || string(o.Info) != name+name || o.Token != token {
			t.Errorf("after Proclaim the owner is %+v (%v)", o, err)
		}
		resign(t, l)
		resign(t, l) // does nothing
		if o, err := candidates[0].Owner(t.Context()); !errors.Is(err, libo2dlm.ErrNoOwner) {
			t.Errorf("after Resign: %+v, %v", o, err)
		}
		if r, err := candidates[0].Record(t.Context()); !errors.Is(err, libo2dlm.ErrNoOwner) {
			t.Errorf("the record after Resign: %+v, %v", r, err)
		}
	}
}

// The owner is asked to resign, and does. A campaign alone does not ask it.
func TestLeaseAsk(t *testing.T) {
	mount := newMount(t)
	a, b := join(t, mount, libo2dlm.JoinOptions{}).Lease("service", quickly), join(t, mount, libo2dlm.JoinOptions{}).Lease("service", quickly)
	if err := b.Ask(t.Context()); !errors.Is(err, libo2dlm.ErrNoOwner) {
		t.Errorf("Ask without an owner returned %v", err)
	}
	for range 2 {
		campaign(t, a, "a")
		won := make(chan struct{})
		go func() {
			campaign(t, b, "b")
			close(won)
		}()
		select {
		case <-a.Asked():
			t.Error("asked by a candidate")
		case <-time.After(20 * quickly.Poll):
		}
		if err := b.Ask(t.Context()); err != nil {
			t.Error(err)
		}
		<-a.Asked()
		resign(t, a)
		<-won
		resign(t, b)
	}
	campaign(t, a, "a")
	before, err := b.Owner(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	resign(t, a)
	campaign(t, a, "a")
	if err := b.AskOwner(t.Context(), before); err != nil {
		t.Error(err)
	}
	select {
	case <-a.Asked():
		t.Error("asked in the place of the owner before")
	case <-time.After(20 * quickly.Poll):
	}
	resign(t, a)
	<-a.Asked() // who owns nothing has nothing to listen for
}

// A candidate that gives up is gone at once, and leaves nothing.
func TestLeaseGiveUp(t *testing.T) {
	mount := newMount(t)
	a, b := join(t, mount, libo2dlm.JoinOptions{}).Lease("service", nil), join(t, mount, libo2dlm.JoinOptions{}).Lease("service", nil)
	campaign(t, a, "")
	ctx, cancel := context.WithCancel(t.Context())
	result := make(chan error)
	go func() { result <- b.Campaign(ctx, nil) }()
	cancel()
	if err := <-result; !errors.Is(err, context.Canceled) {
		t.Errorf("Campaign returned %v", err)
	}
	resign(t, a)
	if owned, err := a.Try(nil); !owned || err != nil {
		t.Errorf("the lease is not free: %v", err)
	}
	resign(t, a)
}

// A watcher misses neither the last owner nor that there is none.
func TestLeaseWatch(t *testing.T) {
	mount := newMount(t)
	l, watcher := join(t, mount, libo2dlm.JoinOptions{}).Lease("service", quickly), join(t, mount, libo2dlm.JoinOptions{}).Lease("service", quickly)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	want := []string{"", "a", "b", ""}
	for o, err := range watcher.Watch(ctx) {
		got := string(o.Info)
		if err != nil && !errors.Is(err, libo2dlm.ErrNoOwner) {
			t.Fatal(err)
		}
		if got != want[0] {
			continue // said in between
		}
		switch want = want[1:]; len(want) {
		case 3:
			campaign(t, l, "a")
		case 2:
			if err := l.Proclaim(ctx, []byte("b")); err != nil {
				t.Error(err)
			}
		case 1:
			resign(t, l)
		case 0:
			return
		}
	}
	t.Errorf("not seen: %q", want)
}

func TestLeaseRefuses(t *testing.T) {
	mount := newMount(t)
	if err := join(t, mount, libo2dlm.JoinOptions{}).Lease("", nil).Campaign(t.Context(), nil); !errors.Is(err, libo2dlm.ErrName) {
		t.Errorf("a bad name: %v", err)
	}
	only := join(t, mount, libo2dlm.JoinOptions{ExclusiveOnly: true}).Lease("r", nil)
	if err := only.Campaign(t.Context(), nil); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("ExclusiveOnly: %v", err)
	}
	l := join(t, mount, libo2dlm.JoinOptions{}).Lease("r", quickly)
	if err := l.Campaign(t.Context(), make([]byte, libo2dlm.MaxValue+1)); err == nil || l.Owned() {
		t.Errorf("too long a record: %v", err)
	}
	if _, err := l.Token(); !errors.Is(err, libo2dlm.ErrNoOwner) {
		t.Errorf("the token of a process that is not the owner: %v", err)
	}
}

// A domain whose lease is owned says so when it is closed, and the lease can be given up
// afterwards.
func TestLeaseOutlivesClose(t *testing.T) {
	mount := newMount(t)
	d, other := join(t, mount, libo2dlm.JoinOptions{}), join(t, mount, libo2dlm.JoinOptions{}).Lease("service", quickly)
	l := d.Lease("service", quickly)
	campaign(t, l, "")
	if err := d.Close(); !errors.Is(err, libo2dlm.ErrInUse) || !strings.Contains(err.Error(), "service") {
		t.Errorf("Close returned %v", err)
	}
	if owned, err := other.Try(nil); owned || err != nil {
		t.Errorf("two owners, %v", err)
	}
	_ = l.Resign(t.Context()) // its word stays behind, of which it tells
	campaign(t, other, "")
	resign(t, other)
}

// A reader that finds the record lost has the owner publish it again. A request to resign survives that.
func TestLeaseRecordRestored(t *testing.T) {
	mount := newMount(t)
	l, d := join(t, mount, libo2dlm.JoinOptions{}).Lease("r", quickly), join(t, mount, libo2dlm.JoinOptions{})
	campaign(t, l, "owner")
	defer resign(t, l)
	reader := d.Lease("r", quickly)
	var before libo2dlm.Owner
	eventually(t, "the record is published", func() bool {
		var err error
		before, err = reader.Owner(t.Context())
		return err == nil
	})
	if err := reader.AskOwner(t.Context(), before); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		h := lock(t, d, "r.info")
		if err := h.SetRawValue(nil); err != nil {
			t.Error(err)
		}
		release(t, h)
		eventually(t, "the record is restored", func() bool {
			o, err := reader.Owner(t.Context())
			return err == nil && string(o.Info) == "owner" && o.Token == before.Token
		})
	}
	<-l.Asked()
}
