// SPDX-License-Identifier: Apache-2.0

package power

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// This file switches a node on again after an automatic fence, if O2CB_FENCE_RESTART is set. It guards against a boot
// that comes too early, against a loop of fences and boots, and against starting a machine that should stay off.

const (
	// restartPause is the least time between two fences after which a node is started automatically.
	restartPause = time.Hour
	// restartLimit is how long an automatic power-on is retried. Later an administrator may be working on the machine.
	restartLimit = 10 * time.Minute
)

// restartAttempts is the history of the attempts to switch one node on again.
type restartAttempts struct {
	doneFence   time.Time // the last fence after which the node was switched on
	lastAttempt time.Time
	lastLogged  string // identifies the last failure in the log
}

// RestUntil returns when a node that is off may boot. That is one dead time after its fence or its last heartbeat. A write of
// the fence that is still in flight would otherwise end the new boot's heartbeat. known is false if no region has a block of
// the node.
func RestUntil(v *watch.View, node int) (until time.Time, known bool) {
	for _, b := range v.Blocks(node) {
		known = true
		if !b.Stopped() {
			until = watch.Latest(until, b.Changed.Add(v.Cluster.Timing.DeadTime()))
		}
	}
	return until, known
}

// restartableFence returns the time of a node's fence, if this node may now switch it on again. Otherwise it
// returns the zero time.
func (s *Service) restartableFence(v *watch.View, node int) time.Time {
	block, found := v.LastFence(node)
	if !found || block.Fence.By != v.Me {
		// Only the node that has fenced it switches it on.
		return time.Time{}
	}
	if block.Fence.Cause != volume.Silence {
		// After an administrator's fence the node stays off. After watchdog fencing it boots by itself.
		return time.Time{}
	}
	mayBootAt, _ := RestUntil(v, node)
	if s.Now().Before(mayBootAt) {
		return time.Time{}
	}

	fencedAt := time.Unix(block.Fence.Time, 0)
	if block.Seen && s.Since(mayBootAt) < restartLimit {
		return fencedAt
	}
	// If the fence was before the start of the service, only the wall clock knows its age.
	if s.Wall().Sub(fencedAt).Abs() < restartLimit {
		return fencedAt
	}
	return time.Time{}
}

// tryRestart switches a node on, at most once for each fence. If it cannot, it records why the node was left off.
func (s *Service) tryRestart(ctx context.Context, p *peer, state peerState, fencedAt time.Time, a *restartAttempts) {
	if fencedAt.Equal(a.doneFence) || s.Since(a.lastAttempt) < deviceRetryInterval {
		return
	}
	err := s.restart(ctx, p, state, fencedAt)
	a.lastAttempt = s.Now()
	if err == nil {
		a.doneFence = fencedAt
		s.updateState(p, func(state *peerState) { state.leftOff = "" })
		s.log.Warnf("%s", logtext.Restarted.With(p.name))
		return
	}
	failure := fmt.Sprint(fencedAt, err)
	if failure != a.lastLogged {
		a.lastLogged = failure
		s.updateState(p, func(state *peerState) { state.leftOff = err.Error() })
		s.log.Warnf("%s", logtext.LeftOff.With(p.name, err, p.name))
	}
}

// restart switches a node on after an automatic fence, or returns why it stays off.
func (s *Service) restart(ctx context.Context, p *peer, state peerState, fencedAt time.Time) error {
	lastFence := time.Unix(int64(readRecord(s.Machine, p.name, restartRecord)), 0)
	isRetry := fencedAt.Equal(lastFence)
	switch {
	case state.trust == wrongMachine:
		// The device would switch another machine on.
		return state.err
	case commandRuns(s.Machine, p.number):
		return errors.New("an administrator is fencing it")
	case !s.protected():
		return errors.New("not all disks are protected by storage fencing")
	case !isRetry && fencedAt.Sub(lastFence).Abs() < restartPause:
		// Without this, a faulty node could boot, fail and block the cluster again and again.
		return errors.New("it was switched on less than an hour ago")
	}
	// The record is written first, so that restartPause also holds if this process dies during the power-on.
	if err := writeRecord(s.Machine, p.name, restartRecord, uint64(fencedAt.Unix())); err != nil {
		return err
	}
	return p.On(ctx)
}
