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

// soon fails the test unless the call that was made before ends with that error. What it waits for does not come.
func soon(t *testing.T, what string, result <-chan error, want error) {
	t.Helper()
	select {
	case err := <-result:
		if !errors.Is(err, want) {
			t.Errorf("%s returned %v, want %v", what, err, want)
		}
	case <-time.After(patience):
		t.Fatalf("%s has not returned", what)
	}
}

func start(call func() error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- call() }()
	return result
}

// Close ends what waits, with and without a context that can end.
func TestCloseEndsWaits(t *testing.T) {
	for name, join := range joiners {
		t.Run(name, func(t *testing.T) {
			mount := newMount(t)
			d, other := join(t, mount, libo2dlm.JoinOptions{}), join(t, mount, libo2dlm.JoinOptions{})
			held := []*libo2dlm.Hold{lock(t, other, "r"), lock(t, other, "s"), lock(t, other, "t")}
			waits := map[string]<-chan error{
				"Lock":                start(func() error { return returns(d.Lock(context.Background(), "r", exc)) }),
				"Lock of a Mutex":     start(func() error { return d.Mutex("s", nil).Lock(context.Background()) }),
				"Lock with a context": start(func() error { return returns(d.Lock(t.Context(), "t", exc)) }),
			}
			eventually(t, "all wait", func() bool { return d.Waiting("r") == 1 && d.Waiting("s") == 1 && d.Waiting("t") == 1 })
			time.Sleep(10 * time.Millisecond) // they wait in the kernel by then, most of the time
			if err := d.Close(); err != nil {
				t.Error(err)
			}
			for what, result := range waits {
				soon(t, what, result, closed)
			}
			for _, h := range held {
				release(t, h)
			}
		})
	}
}

// A Lock whose context has ended says how to find the holder.
func TestEndedWaitSaysWhatToType(t *testing.T) {
	mount := newMount(t)
	d, other := join(t, mount, libo2dlm.JoinOptions{}), join(t, mount, libo2dlm.JoinOptions{})
	d.PretendCluster()
	held := lock(t, other, "r")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	result := start(func() error {
		_, err := d.Lock(ctx, "r", exc)
		return err
	})
	eventually(t, "Lock in the queue", func() bool { return d.Waiting("r") > 0 })
	cancel()
	if err := <-result; !errors.Is(err, context.Canceled) || !strings.HasSuffix(err.Error(), "type on each node: o2cb_ctl locks") {
		t.Errorf("Lock returned %v", err)
	}
	release(t, held)
}

// Close ends campaigns and watches too.
func TestCloseEndsLeases(t *testing.T) {
	mount := newMount(t)
	owner, d := join(t, mount, libo2dlm.JoinOptions{}).Lease("r", quickly), join(t, mount, libo2dlm.JoinOptions{})
	campaign(t, owner, "")
	campaigns := start(func() error { return d.Lease("r", quickly).Campaign(context.Background(), nil) })
	watches := start(func() error {
		var last error
		for _, last = range d.Lease("r", quickly).Watch(context.Background()) {
		}
		return last
	})
	if err := d.Close(); err != nil {
		t.Error(err)
	}
	soon(t, "Campaign", campaigns, closed)
	soon(t, "Watch", watches, closed)
	resign(t, owner)
}

// A program that is stopped while it holds a lease's record blocks no other call.
func TestLeaseWithoutWord(t *testing.T) {
	mount := newMount(t)
	l, other := join(t, mount, libo2dlm.JoinOptions{}).Lease("r", quickly), join(t, mount, libo2dlm.JoinOptions{})
	word := lock(t, other, "r.info")
	if owned, err := l.Try(nil); !owned || err != nil {
		t.Errorf("Try returned %v, %v", owned, err)
	}
	if _, err := l.Token(); !errors.Is(err, busy) {
		t.Errorf("the token of an owner without a word: %v", err)
	}
	soon(t, "Resign", start(func() error { return l.Resign(context.Background()) }), context.DeadlineExceeded) // of the word

	// From another goroutine, as a handler of signals does.
	campaigns := start(func() error { return l.Campaign(context.Background(), nil) })
	eventually(t, "the lease is owned", l.Owned)
	_ = l.Resign(context.Background())
	soon(t, "a Campaign whose lease was resigned", campaigns, released)
	ctx, cancel := context.WithCancel(t.Context())
	campaigns = start(func() error { return l.Campaign(ctx, nil) })
	eventually(t, "the lease is owned", l.Owned)
	cancel()
	soon(t, "a Campaign that has won when its context ends", campaigns, nil)
	release(t, word)
	eventually(t, "there is a token", func() bool {
		_, err := l.Token()
		return err == nil
	})
	resign(t, l)
}
