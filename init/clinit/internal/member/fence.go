// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
)

// The last owner of a group may only be paused. So a lease that this node acquires is Unfenced until a fence has
// succeeded on the group's disks, and package decide does not start the group before. The node keeps the lease
// meanwhile: the key of the silent node would hold up any other node too.

// awaitFence repeats the fence for a lease that was just acquired, until it succeeds or the lease is gone.
func (m *Member) awaitFence(ctx context.Context, group string, h *heldLease) {
	leased := time.Now()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-h.resigned:
			cancel()
		case <-ctx.Done():
		}
	}()
	warn := func(message string) { m.Log.Warnf("group %s: %s", group, message) }
	for {
		volumes := m.currentPlan().Volumes[group]
		err := m.fences.of(volumes).join(ctx, leased, func() error { return m.Fence(ctx, volumes, warn) })
		if ctx.Err() != nil {
			return
		}
		m.failures.Report(m.Log.Errorf, "group "+group+" cannot start, because a dead node may still write", err)
		m.update(func(v *View) {
			// This fence says nothing about a lease that was acquired later.
			if m.leases[group] != h {
				return
			}
			g := v.Groups[group]
			g.Unfenced = err != nil
			g.FenceError = ""
			if err != nil {
				g.FenceError = err.Error()
			}
			m.setGroup(group, g)
		})
		if err == nil || patience.Sleep(ctx, m.PollInterval) != nil {
			return
		}
	}
}

// fences has a sharedFence for each list of volumes, so that a disk delays only the groups that use it.
type fences struct {
	mu        sync.Mutex // guards byVolumes
	byVolumes map[string]*sharedFence
}

func (f *fences) of(volumes []string) *sharedFence {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byVolumes == nil {
		f.byVolumes = make(map[string]*sharedFence)
	}
	key := fmt.Sprintf("%q", volumes)
	if f.byVolumes[key] == nil {
		f.byVolumes[key] = &sharedFence{turn: make(chan struct{}, 1)}
	}
	return f.byVolumes[key]
}

// sharedFence lets one call of Fence serve all groups that wait for it. Otherwise each would start a process.
type sharedFence struct {
	turn chan struct{} // a lock whose wait can be canceled; it guards the other fields, and is held during the call

	validBefore time.Time // a fence has succeeded for the leases that were acquired before this time
	failedAt    time.Time // when the last failed call has returned
	failure     error     // its error
}

// join returns the result of a fence for a lease. It calls fence unless the call of another group has that result.
func (f *sharedFence) join(ctx context.Context, leased time.Time, fence func() error) error {
	asked := time.Now()
	select {
	case f.turn <- struct{}{}:
		defer func() { <-f.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	// Only a fence that began after the lease was acquired covers its last owner.
	if f.validBefore.After(leased) {
		return nil
	}
	if f.failedAt.After(asked) {
		return f.failure
	}
	began := time.Now()
	err := fence()
	switch {
	case err == nil:
		f.validBefore = began
	case ctx.Err() == nil: // the cancellation for one group is no failure for the others
		f.failedAt = time.Now()
		f.failure = err
	}
	return err
}
