// SPDX-License-Identifier: Apache-2.0

package power

import (
	"context"
	"fmt"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// watchReturn stops trusting a device if the node that it has switched off continues one of its heartbeats.
// After a boot the node has other generations.
func (s *Service) watchReturn(ctx context.Context, p *peer, off proof) {
	for range s.Every(ctx, watch.QuickPause) {
		var continued, back bool
		s.Look(func(v *watch.View) {
			back = v.LastBeat(p.number).After(off.at.Add(settleTime))
			for id, b := range v.Blocks(p.number) {
				before := off.blocks[id]
				if b.Generation != 0 && b.Generation == before.Generation && b.Sequence != before.Sequence {
					continued = true
				}
			}
		})
		if back && continued {
			err := errSaysOff(p.FenceFile, p.name)
			s.change(p, func(state *peerState) { state.trusted, state.falseOff, state.err = false, true, err })
			s.unusable(p, err)
		}
		if back {
			return
		}
	}
}

func errSaysOff(f host.FenceFile, node string) error {
	return fmt.Errorf("%s reports that %s is off, but it is running; correct the plug or the address in %s",
		f.Agent, node, f.Path)
}

// watchDevice checks the fence device of a node until ctx ends. The check runs here, because a command
// that an administrator types has neither this service's environment nor its limits.
func (s *Service) watchDevice(ctx context.Context, p *peer) {
	var last deviceCheck
	var restarts restartAttempts
	for range s.Every(ctx, watch.CalmPause) {
		drilled := s.drilled(p)
		fencedNow := watch.Ask(s.Watcher, func(v *watch.View) bool { _, found := v.LastFence(p.number); return found })
		state, set := s.change(p, func(state *peerState) {
			state.drilled = drilled
			if !fencedNow {
				state.leftOff = ""
			}
		})
		fenced := watch.Ask(s.Watcher, func(v *watch.View) time.Time { return s.ownFence(v, p.number) })
		if set.FenceRestart && !fenced.IsZero() && !last.at.IsZero() {
			s.tryRestart(ctx, p, state, fenced, &restarts)
		}
		if s.checkIsDue(p, state, last) {
			last = s.updateTrust(ctx, p, state)
		}
	}
}

// deviceCheck is the last check of a fence device.
type deviceCheck struct {
	at  time.Time // zero before the first check
	off bool      // the device reported that the machine is off, and no heartbeat contradicted it
}

// checkIsDue reports whether the last check is too old, or the machine has been switched on since.
func (s *Service) checkIsDue(p *peer, state peerState, last deviceCheck) bool {
	if state.falseOff {
		return false
	}
	pause := deviceCheckInterval
	if state.err != nil {
		pause = deviceRetryInterval
	}
	if last.at.IsZero() || s.Since(last.at) >= pause {
		return true
	}
	return last.off && s.wroteAfter(p, last.at)
}

// wroteAfter reports whether a node has written a heartbeat that cannot have been in flight when it was reported off.
func (s *Service) wroteAfter(p *peer, off time.Time) bool {
	return watch.Ask(s.Watcher, func(v *watch.View) bool { return v.LastBeat(p.number).After(off.Add(settleTime)) })
}

// updateTrust checks a device, compares its report with the node's heartbeats, and stores the result in the peer.
func (s *Service) updateTrust(ctx context.Context, p *peer, before peerState) deviceCheck {
	on, err := s.checkDevice(ctx, p)
	check := deviceCheck{at: s.Now(), off: err == nil && !on}
	wrong := check.off && s.Sleep(ctx, settleTime+After) == nil && s.wroteAfter(p, check.at)
	if wrong {
		check.off = false
		err = errSaysOff(p.FenceFile, p.name)
	}
	if err != nil && ctx.Err() == nil && fmt.Sprint(before.err) != err.Error() {
		s.unusable(p, err)
	}
	s.change(p, func(state *peerState) {
		if state.falseOff {
			return
		}
		state.err = err
		// Other errors keep the trust: a device that fails now and then is still worth trying when its node dies.
		if wrong {
			state.trusted = false
		} else if on && err == nil {
			state.trusted = true
		}
	})
	return check
}

// drilled reports whether the device has passed its drill. The note of a fence tells the nodes that did not run the command.
func (s *Service) drilled(p *peer) bool {
	noted := watch.Ask(s.Watcher, func(v *watch.View) volume.Fence { b, _ := v.LastFence(p.number); return b.Fence })
	return readRecord(s.Machine, p.name, drillRecord) == p.Target ||
		noted.Drill == p.Target && writeRecord(s.Machine, p.name, drillRecord, p.Target) == nil
}

func (s *Service) checkDevice(ctx context.Context, p *peer) (on bool, err error) {
	select {
	case s.checks <- struct{}{}:
		defer func() { <-s.checks }()
	case <-ctx.Done():
		return false, ctx.Err()
	}
	if err := p.Check(ctx); err != nil {
		return false, err
	}
	if err := p.Untrusted(); err != nil {
		s.log.Warnf("the fence device of %s is used, but %v", p.name, err)
	}
	return p.Status(ctx)
}
