// SPDX-License-Identifier: Apache-2.0

package libo2dlm_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2dlm"
)

// Exactly one of several callers runs a job that is due.
func TestOnce(t *testing.T) {
	mount := newMount(t)
	var ran atomic.Int64
	for due := range uint64(3) {
		var all sync.WaitGroup
		for range 4 {
			d := join(t, mount, libo2dlm.JoinOptions{})
			all.Go(func() {
				first, err := d.Once(t.Context(), "backup of /srv/web", due+1)
				if err != nil {
					t.Error(err)
				}
				if first {
					ran.Add(1)
				}
			})
		}
		all.Wait()
		if got := ran.Load(); got != int64(due)+1 {
			t.Errorf("after %d times it ran %d times", due+1, got)
		}
	}
	d := join(t, mount, libo2dlm.JoinOptions{})
	if first, err := d.Once(t.Context(), "backup of /srv/web", 2); first || err != nil {
		t.Errorf("an earlier count: %v, %v", first, err)
	}
}

// After one call with a clock that is ahead, the other callers get an error instead of false.
func TestOnceAfterFuture(t *testing.T) {
	d := join(t, newMount(t), libo2dlm.JoinOptions{})
	now := time.Now()
	for _, unit := range []time.Duration{time.Second, time.Millisecond, time.Microsecond, time.Nanosecond} {
		const day = 24 * time.Hour
		for _, test := range []struct {
			due   time.Duration
			first bool
			err   error
		}{
			{0, true, nil}, {0, false, nil}, {-10 * day, false, nil},
			{time.Minute, true, nil}, {0, false, nil},
			{2 * day, true, nil}, {0, false, libo2dlm.ErrCountAhead},
			{4000 * day, true, nil}, {3 * day, false, libo2dlm.ErrCountAhead},
		} {
			n := uint64(now.Add(test.due).UnixNano() / int64(unit))
			if first, err := d.Once(t.Context(), "job"+unit.String(), n); first != test.first || !errors.Is(err, test.err) {
				t.Errorf("Once for %v from now, in units of %v, returned %v, %v", test.due, unit, first, err)
			}
		}
	}
}

// A node that has seen the last count remembers it after the cluster has lost it, until Remove.
func TestOnceAfterLoss(t *testing.T) {
	mount := newMount(t)
	var nodes []*libo2dlm.Domain
	runs := []string{t.TempDir(), t.TempDir()}
	for _, run := range runs {
		d, err := libo2dlm.JoinNode(t.Context(), domain, mount, run, libo2dlm.JoinOptions{NoCache: true})
		fixture.Must(t, err)
		defer d.Close()
		d.PretendCluster()
		nodes = append(nodes, d)
	}
	want := func(when string, d *libo2dlm.Domain, n uint64, wantFirst bool, wantErr error) {
		t.Helper()
		if first, err := d.Once(t.Context(), "job", n); first != wantFirst || !errors.Is(err, wantErr) {
			t.Errorf("%s: Once returned %v, %v", when, first, err)
		}
	}
	now := uint64(time.Now().Unix())
	want("the first call", nodes[0], now, true, nil)
	want("the second call", nodes[1], now, false, nil)
	for _, d := range nodes {
		fixture.Must(t, os.Truncate(filepath.Join(mount, domain, "job"), 0))
		want("after a loss", d, now, false, nil)
	}
	for i, d := range nodes {
		inMemory, _ := filepath.Glob(filepath.Join(runs[i], ".once.*"))
		fixture.Must(t, os.Remove(inMemory[0]))
		fixture.Must(t, os.Truncate(filepath.Join(mount, domain, "job"), 0))
		want("after a reboot", d, now, false, nil)
	}

	want("a count that only one node sees", nodes[0], now+1, true, nil)
	fixture.Must(t, os.Truncate(filepath.Join(mount, domain, "job"), 0))
	want("the other node restores its older copy", nodes[1], now, false, nil)
	want("the newer copy counts", nodes[0], now+1, false, nil)

	want("with a wrong clock", nodes[0], now+1e6, true, nil)
	want("after the wrong clock", nodes[1], now+1, false, libo2dlm.ErrCountAhead)
	if _, err := nodes[1].Once(t.Context(), "job", now+1); !strings.Contains(fmt.Sprint(err), `Domain.Remove("job") on each node`) {
		t.Errorf("the advice is: %v", err)
	}
	for _, d := range nodes {
		fixture.Must(t, d.Remove("job"))
	}
	want("after the advice", nodes[1], now+1, true, nil)
}
