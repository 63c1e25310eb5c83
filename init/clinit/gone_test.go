// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/control"
)

// A daemon closes its socket before it releases the heartbeats, and its lock afterwards.
func TestStoppedWaitsForLock(t *testing.T) {
	t.Parallel()
	r := newRig(t, "")
	lock, err := control.Lock(r.config.Dir, lockName)
	do(t, err)
	defer lock.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if err := r.client.Stopped(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("while the daemon has its lock: got %v, want a timeout", err)
	}
	do(t, lock.Close())
	do(t, r.client.Stopped(r.context()))

	r.start() // the lock of the next daemon does not count
	do(t, r.client.awaitUnlock(r.context()))
}
