// SPDX-License-Identifier: Apache-2.0

package libo2dlm_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2dlm"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockflag"
)

// goroutinesIn returns how many goroutines are in a call of the function.
func goroutinesIn(function string) int {
	stacks := make([]byte, 1<<20)
	return bytes.Count(stacks[:runtime.Stack(stacks, true)], []byte(function+"("))
}

// blockFlag makes the calls on a lock's flag block, as a dead node does, until the test ends.
func blockFlag(t *testing.T, d *libo2dlm.Domain, lock string) {
	t.Helper()
	unblock, err := d.ClaimFlag(lock)
	fixture.Must(t, err)
	t.Cleanup(unblock)
}

// Short holds start no check for a stale flag while the last one is blocked.
func TestOneStaleCheckAtATime(t *testing.T) {
	mount := sweptMount(t)
	d := joinNode(t, mount, libo2dlm.JoinOptions{NoCache: true})
	fixture.Must(t, os.WriteFile(flagOf(mount, "r"), nil, 0o600))
	blockFlag(t, d, "r")
	most := 0
	for began := time.Now(); most == 0 || time.Since(began) < lockflag.Timeout; time.Sleep(5 * time.Millisecond) {
		release(t, lock(t, d, "r"))
		most = max(most, goroutinesIn("lockflag.Lower"))
	}
	if most != 1 {
		t.Errorf("%d checks were blocked at the same time", most)
	}
}

// The release of many locks takes only a few threads while their flags cannot be lowered.
func TestBlockedChoresShareThreads(t *testing.T) {
	mount := sweptMount(t)
	d := joinNode(t, mount, libo2dlm.JoinOptions{})
	var holds []*libo2dlm.Hold
	for i := range 4 * libo2dlm.SlotsPerKind {
		name := fmt.Sprint("r", i)
		holds = append(holds, lock(t, d, name))
	}
	for i := range holds {
		awaitFlag(t, d, mount, fmt.Sprint("r", i))
		blockFlag(t, d, fmt.Sprint("r", i))
	}
	var all sync.WaitGroup
	for _, h := range holds {
		all.Go(func() { release(t, h) })
	}
	all.Wait()
	if n := goroutinesIn("lockflag.Lower"); n > libo2dlm.SlotsPerKind {
		t.Errorf("%d flags are being lowered at the same time", n)
	}
}

// A Join that is retried does not open the directory again while an earlier attempt is blocked.
func TestRetriedJoinTakesOneThread(t *testing.T) {
	mount := newMount(t)
	for range 3 {
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		unblock, err := libo2dlm.JoinBlocked(ctx, domain, mount)
		cancel()
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("Join returned %v", err)
		}
		defer unblock()
		eventually(t, "the first attempt blocks", func() bool { return goroutinesIn("openDir") > 0 })
	}
	if n := goroutinesIn("openDir"); n != 1 {
		t.Errorf("%d attempts are blocked", n)
	}
}

// While a dead node blocks the tests of flags, calls with a deadline do not queue for a test that cannot start. Each would
// otherwise take three timeouts, and only four could wait at the same time.
func TestBlockedTestsDelayNoLock(t *testing.T) {
	const locks = 40
	mount := sweptMount(t)
	writer, err := libo2dlm.JoinNode(t.Context(), domain, mount, filepath.Join(mount, "other-node"), libo2dlm.JoinOptions{})
	fixture.Must(t, err)
	defer writer.Close()
	d := joinNode(t, mount, libo2dlm.JoinOptions{})
	for i := range locks {
		m := writer.Mutex(fmt.Sprint("r", i), &libo2dlm.MutexOptions{Idle: -1})
		fixture.Must(t, m.Lock(t.Context()))
		m.Unlock()
	}
	defer d.BlockFirstTests()()

	ctx, cancel := context.WithTimeout(t.Context(), 20*lockflag.Timeout)
	defer cancel()
	var all sync.WaitGroup
	for i := range locks {
		all.Go(func() {
			m := d.Mutex(fmt.Sprint("r", i), nil)
			if err := m.Lock(ctx); err != nil {
				t.Error(err)
				return
			}
			m.Unlock()
		})
	}
	all.Wait()
}
