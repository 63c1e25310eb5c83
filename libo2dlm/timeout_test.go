// SPDX-License-Identifier: Apache-2.0

package libo2dlm_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/libo2dlm"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/threadlimit"
)

// wantCause cancels a waiting Lock, and checks its error.
func wantCause(t *testing.T, d *libo2dlm.Domain, resource, want string) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	result := lockLater(t, ctx, d, resource)
	cancel()
	if err := (<-result).err; !errors.Is(err, context.Canceled) || errors.Is(err, libo2dlm.ErrBusy) || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

func TestTimeoutNamesKnownCause(t *testing.T) {
	mount := newMount(t)
	d := join(t, mount, libo2dlm.JoinOptions{})
	defer release(t, lock(t, d, "held"))
	wantCause(t, d, "held", "this process held")
	blockOpens(t, mount, "slow")
	wantCause(t, d, "slow", "before the lock was granted")
}

// A paused container has the mark for all locks. A request that waits for it continues when the container does.
func TestJoinBesidePausedContainer(t *testing.T) {
	mount := newMount(t)
	join(t, mount, libo2dlm.JoinOptions{})
	paused, err := os.Open(filepath.Join(mount, domain))
	if err != nil {
		t.Fatal(err)
	}
	defer paused.Close()
	if err := lockfd.SetRange(int(paused.Fd()), lockfd.Range(unix.F_RDLCK, 0, dlmfs.RequestField, 2)); err != nil {
		t.Fatal(err)
	}
	d := joinNode(t, mount, libo2dlm.JoinOptions{})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	wantCause(t, d, "a", "paused container")
	eventually(t, "the cancelled request ends", func() bool { return d.Requests() == 0 })
	result := lockLater(t, ctx, d, "b")
	eventually(t, "the request leaves the ordinary thread", func() bool {
		_, _, found := dlmfs.FindMark(int(paused.Fd()), dlmfs.SlotSize, dlmfs.Slots*dlmfs.SlotSize)
		return found
	})
	paused.Close()
	got := <-result
	if got.err != nil {
		t.Fatal(got.err)
	}
	release(t, got.hold)
}

// Each domain stays below MaxWaiters, but together they would crash the process.
func TestDomainsShareThreadLimit(t *testing.T) {
	limit := (threads(t)/10 + 30 + runtime.GOMAXPROCS(0)) * 10
	defer time.Sleep(200 * time.Millisecond) // until the library reads the limit again
	defer debug.SetMaxThreads(debug.SetMaxThreads(limit))
	time.Sleep(200 * time.Millisecond)
	mount := newMount(t)
	holder := join(t, mount, libo2dlm.JoinOptions{})
	var domains []*libo2dlm.Domain
	for range 10 {
		domains = append(domains, join(t, mount, libo2dlm.JoinOptions{ExclusiveOnly: true}))
	}
	results := make(chan error, limit)
	var holds []*libo2dlm.Hold
	for i := range limit / len(domains) {
		holds = append(holds, lock(t, holder, fmt.Sprint(i)))
	}
	for i := range holds {
		for _, d := range domains {
			go func() {
				h, err := d.Lock(t.Context(), fmt.Sprint(i), exc)
				if err == nil {
					err = h.Release()
				}
				results <- err
			}()
		}
	}
	select {
	case err := <-results:
		if !errors.Is(err, libo2dlm.ErrTooManyWaiters) {
			t.Errorf("got %v, want ErrTooManyWaiters", err)
		}
	case <-time.After(patience):
		t.Fatal("no request was refused")
	}
	for _, h := range holds {
		release(t, h)
	}
	for range limit - 1 {
		if err := <-results; err != nil && !errors.Is(err, libo2dlm.ErrTooManyWaiters) {
			t.Error(err)
		}
	}
	release(t, lock(t, holder, "afterwards"))
}

// A burst of requests for free locks needs few threads, so the limit must refuse none.
func TestBurstAtThreadLimit(t *testing.T) {
	d := join(t, newMount(t), libo2dlm.JoinOptions{})
	// Other calls have filled the budget. They end soon.
	others := 0
	for threadlimit.Process.Acquire() == nil {
		others++
	}
	results := make(chan error)
	for i := range 20 {
		go func() {
			h, err := d.Lock(t.Context(), fmt.Sprint(i), exc)
			if err == nil {
				err = h.Release()
			}
			results <- err
		}()
	}
	time.Sleep(20 * time.Millisecond)
	for range others {
		threadlimit.Process.Release()
	}
	for range 20 {
		if err := <-results; err != nil {
			t.Error(err)
		}
	}
}
