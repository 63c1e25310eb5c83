// SPDX-License-Identifier: Apache-2.0

package power

import (
	"context"
	"fmt"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
)

// This file decides whether the service trusts a fence device. The type trust lists the states.
//
// It protects against a fence file with a wrong address or plug. Such a device switches another machine off and reports
// success, and the node would be declared dead while it runs. So the reports of a device are compared with the
// node's heartbeats.

const (
	// deviceCheckInterval is the time between two checks of a device that works.
	deviceCheckInterval = 10 * time.Minute
	// deviceRetryInterval is the time until the next check, or the next power-on, after a failure.
	deviceRetryInterval = 30 * time.Second
	// settleTime is how long after a power-off a heartbeat that was in flight can still appear on the disk.
	settleTime = 2 * liveness.Interval
)

// deviceCheck is the last check of a fence device.
type deviceCheck struct {
	at  time.Time // zero before the first check
	off bool      // the device reported that the machine is off, and no heartbeat contradicted it
}

// watchDevice checks the fence device of a node until ctx ends. If the settings ask for it, it also switches the node
// on again after an automatic fence.
//
// The service runs its own checks, because a command that an administrator types has neither the service's
// environment nor its limits.
func (s *Service) watchDevice(ctx context.Context, p *peer) {
	var last deviceCheck
	var restarts restartAttempts
	for range s.Every(ctx, watch.IdleInterval) {
		drilled := s.drilled(p)
		_, isFenced := s.lastFence(p)
		s.updateState(p, func(state *peerState) {
			state.drilled = drilled
			if !isFenced {
				state.leftOff = ""
			}
		})
		state := s.stateOf(p)
		set := s.currentSettings()

		fencedAt := s.Ask(func(v *watch.View) time.Time { return s.restartableFence(v, p.number) })
		wasChecked := !last.at.IsZero()
		if set.FenceRestart && !fencedAt.IsZero() && wasChecked {
			s.tryRestart(ctx, p, state, fencedAt, &restarts)
		}
		if s.checkIsDue(p, state, last) {
			last = s.updateTrust(ctx, p, state)
		}
	}
}

// checkIsDue reports whether the last check is too old, or the machine has been switched on since.
func (s *Service) checkIsDue(p *peer, state peerState, last deviceCheck) bool {
	if state.trust == wrongMachine {
		// A check could report that the other machine is on, which proves nothing.
		return false
	}
	interval := deviceCheckInterval
	if state.err != nil {
		interval = deviceRetryInterval
	}
	if last.at.IsZero() || s.Since(last.at) >= interval {
		return true
	}
	return last.off && s.wroteAfter(p, last.at)
}

// updateTrust checks a device, compares its report with the node's heartbeats, and stores the result in the peer.
func (s *Service) updateTrust(ctx context.Context, p *peer, before peerState) deviceCheck {
	on, err := s.checkDevice(ctx, p)
	check := deviceCheck{at: s.Now(), off: err == nil && !on}

	// If the device reports that the machine is off, wait until a running node would have written a heartbeat.
	contradicted := false
	if check.off && s.Sleep(ctx, settleTime+After) == nil {
		contradicted = s.wroteAfter(p, check.at)
	}
	if contradicted {
		check.off = false
		err = errSaysOff(p.FenceFile, p.name)
	}
	if err != nil && ctx.Err() == nil && fmt.Sprint(before.err) != err.Error() {
		s.logUnusable(p, err)
	}

	s.updateState(p, func(state *peerState) {
		if state.trust == wrongMachine {
			// watchReturn has found that out during the check, and the check must not undo it.
			return
		}
		state.err = err
		switch {
		case contradicted:
			// The device would confirm a power-off at once, although the node runs.
			state.trust = unverified
		case on && err == nil:
			state.trust = trusted
		default:
			// The trust stays as it is. A device that fails now and then is still worth trying when its node dies.
		}
	})
	return check
}

// checkDevice validates a device's file and agent, and then asks whether the machine is on.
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
		// Other users can change the agent. That is only a warning, because a node that cannot be fenced blocks
		// the cluster.
		s.log.Warnf("the fence device of %s is used, but %v", p.name, err)
	}
	return p.Status(ctx)
}

// watchReturn waits until a node that its device has switched off writes heartbeats again. After a boot they have new
// generations. If the node continues an old heartbeat instead, it was never off.
func (s *Service) watchReturn(ctx context.Context, p *peer, off proof) {
	for range s.Every(ctx, watch.QuickInterval) {
		var back, continued bool
		s.Look(func(v *watch.View) {
			back = v.LastBeat(p.number).After(off.at.Add(settleTime))
			for region, now := range v.Blocks(p.number) {
				before := off.blocks[region]
				sameHeartbeat := now.Generation != 0 && now.Generation == before.Generation
				if sameHeartbeat && now.Sequence != before.Sequence {
					continued = true
				}
			}
		})
		if !back {
			continue
		}
		if continued {
			// Without this, the node's next pause would switch the wrong machine off again.
			err := errSaysOff(p.FenceFile, p.name)
			s.updateState(p, func(state *peerState) {
				state.trust = wrongMachine
				state.err = err
			})
			s.logUnusable(p, err)
		}
		return
	}
}

// drilled reports whether the device has passed its drill, in which an administrator switches the running node off.
// If the command ran on another node, this one learns of the drill from the node's heartbeat block, and records it.
func (s *Service) drilled(p *peer) bool {
	block, _ := s.lastFence(p)
	if readRecord(s.Machine, p.name, drillRecord) == p.Target {
		return true
	}
	if block.Fence.Drill != p.Target {
		// There was no drill, or it was with another address or plug.
		return false
	}
	return writeRecord(s.Machine, p.name, drillRecord, p.Target) == nil
}

// lastFence returns the result of [watch.View.LastFence] for a peer.
func (s *Service) lastFence(p *peer) (block liveness.Block, found bool) {
	s.Look(func(v *watch.View) { block, found = v.LastFence(p.number) })
	return block, found
}

// wroteAfter reports whether a node has written a heartbeat that cannot have been in flight when it was reported off.
func (s *Service) wroteAfter(p *peer, off time.Time) bool {
	return s.lastBeat(p).After(off.Add(settleTime))
}

func errSaysOff(f host.FenceFile, node string) error {
	return fmt.Errorf("%s reports that %s is off, but it is running; correct the plug or the address in %s",
		f.Agent, node, f.Path)
}
