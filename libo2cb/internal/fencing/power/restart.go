// SPDX-License-Identifier: Apache-2.0

package power

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/o2cb-go/o2cb/internal/logtext"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// restartAttempts is the history of the attempts to switch one node on again.
type restartAttempts struct {
	done    time.Time // the last fence after which the node was switched on
	tried   time.Time
	refusal string // the last one that was logged
}

// tryRestart switches a node on, at most once for each fence. It records why the node was left off.
func (s *Service) tryRestart(ctx context.Context, p *peer, state peerState, fenced time.Time, a *restartAttempts) {
	if fenced.Equal(a.done) || s.Since(a.tried) < deviceRetryInterval {
		return
	}
	err := s.restart(ctx, p, state, fenced)
	a.tried = s.Now()
	if err == nil {
		a.done = fenced
		s.change(p, func(state *peerState) { state.leftOff = "" })
		s.log.Warnf("%s", logtext.Restarted.With(p.name))
	} else if why := fmt.Sprint(fenced, err); why != a.refusal {
		a.refusal = why
		s.change(p, func(state *peerState) { state.leftOff = err.Error() })
		s.log.Warnf("%s", logtext.LeftOff.With(p.name, err, p.name))
	}
}

// ownFence returns the time of this node's automatic fence of another, while that node may be started. Otherwise it is zero.
func (s *Service) ownFence(v *watch.View, node int) time.Time {
	noted, found := v.LastFence(node)
	until, _ := RestUntil(v, node)
	own := found && noted.Fence.By == v.Me && noted.Fence.Cause == volume.Silence
	if !own || s.Now().Before(until) {
		return time.Time{}
	}
	// If the note is older than the watch, only the wall clock knows its age.
	at := time.Unix(noted.Fence.Time, 0)
	seenRecently := noted.Seen && s.Since(until) < restartLimit
	if seenRecently || s.Wall().Sub(at).Abs() < restartLimit {
		return at
	}
	return time.Time{}
}

// RestUntil returns when a node that is off may boot: the dead time after its fence or its last heartbeat. A write of the
// fence that is still in flight would otherwise end the new boot's heartbeat. known is false if no region has a block of the node.
func RestUntil(v *watch.View, node int) (until time.Time, known bool) {
	for _, b := range v.Blocks(node) {
		known = true
		if !b.Stopped() {
			until = watch.Latest(until, b.Changed.Add(v.Cluster.Timing.DeadTime()))
		}
	}
	return until, known
}

// restart switches a node on after an automatic fence. It writes the record first, so that the limit holds after any failure.
func (s *Service) restart(ctx context.Context, p *peer, state peerState, fenced time.Time) error {
	switch last := time.Unix(int64(readRecord(s.Machine, p.name, restartRecord)), 0); {
	case state.falseOff:
		return state.err
	case commandRuns(s.Machine, p.number):
		return errors.New("an administrator is fencing it")
	case !s.protected():
		return errors.New("not all disks are protected by storage fencing")
	case !fenced.Equal(last) && fenced.Sub(last).Abs() < restartPause:
		return errors.New("it was switched on less than an hour ago")
	}
	if err := writeRecord(s.Machine, p.name, restartRecord, uint64(fenced.Unix())); err != nil {
		return err
	}
	return p.On(ctx)
}
