// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"context"
	"fmt"
	"time"

	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fenceagent"
	"github.com/o2cb-go/o2cb/libo2cb/internal/suspect"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// The times between two checks of a fence device.
const (
	goodDevicePause = 10 * time.Minute
	badDevicePause  = 30 * time.Second
)

// settleTime is how long after a power-off a heartbeat that was under way can still appear on the disk.
const settleTime = 2 * beatTime

// watchDevice checks the fence device of a node until ctx ends. The check runs here, because a command
// that an administrator types has neither this service's environment nor its limits.
func (s *service) watchDevice(ctx context.Context, p peer) {
	var checked, saidOff time.Time
	for pause := time.Duration(0); patience.Sleep(ctx, pause) == nil; pause = calmPause {
		c, _ := s.current()
		state := s.changeState(ctx, p, func(*powerState) {})
		beat := judged(s.heartbeats, func(j *suspect.Judge) time.Time { return j.LastBeat(p.number) })
		back := !saidOff.IsZero() && beat.After(saidOff.Add(settleTime))
		wait := goodDevicePause
		if state.err != nil {
			wait = badDevicePause
		}
		if state.lied || !checked.IsZero() && !back && time.Since(checked) < wait {
			continue
		}
		on, err := s.checkDevice(ctx, p.device)
		if checked, saidOff = time.Now(), (time.Time{}); err == nil && !on {
			saidOff = checked
			if s.beatsAfter(ctx, p.number, checked) {
				saidOff, err = time.Time{}, errSaysOff(p.device, nodeName(c, p.number))
				s.changeState(ctx, p, func(state *powerState) { state.trusted = false })
			}
		}
		if err != nil && ctx.Err() == nil && (state.err == nil || state.err.Error() != err.Error()) {
			s.warn("cannot use the fence device of node %s: %v", nodeName(c, p.number), err)
		}
		// A device that fails now and then is still worth trying when its node dies.
		s.changeState(ctx, p, func(state *powerState) {
			if !state.lied {
				state.trusted, state.err = state.trusted || on, err
			}
		})
	}
}

func (s *service) checkDevice(ctx context.Context, d *fenceagent.Device) (on bool, err error) {
	select {
	case s.checks <- struct{}{}:
		defer func() { <-s.checks }()
	case <-ctx.Done():
		return false, ctx.Err()
	}
	if err := d.Check(ctx); err != nil {
		return false, err
	}
	on, err = d.Status(ctx)
	return on && err == nil, err
}

// beatsAfter waits to see whether a node writes heartbeats after a time at which it was said to be off.
func (s *service) beatsAfter(ctx context.Context, node int, off time.Time) bool {
	return patience.Sleep(ctx, time.Until(off.Add(settleTime+suspect.After))) == nil &&
		judged(s.heartbeats, func(j *suspect.Judge) bool { return j.LastBeat(node).After(off.Add(settleTime)) })
}

func errSaysOff(d *fenceagent.Device, node string) error {
	return fmt.Errorf("%s reports that %s is off, but it is running; correct the plug or the address in %s", d.Agent, node, d.Path)
}

// watchReturn stops trusting a device if the node that it has switched off continues one of its heartbeats.
// After a boot the node has other generations.
func (s *service) watchReturn(ctx context.Context, p peer, off time.Time, blocks map[string]volume.Slot) {
	for patience.Sleep(ctx, suspect.Pause) == nil {
		var same, booted bool
		s.heartbeats.change(ctx, func(*tally) {
			if !s.heartbeats.judge.LastBeat(p.number).After(off.Add(settleTime)) {
				return
			}
			booted = true
			for name, b := range s.heartbeats.judge.Blocks(p.number) {
				same = same || b.Generation != 0 && b.Generation == blocks[name].Generation && b.Sequence != blocks[name].Sequence
			}
		})
		if same {
			c, _ := s.current()
			err := errSaysOff(p.device, nodeName(c, p.number))
			s.changeState(ctx, p, func(state *powerState) { state.trusted, state.lied, state.err = false, true, err })
			s.warn("cannot use the fence device of node %s: %v", nodeName(c, p.number), err)
		}
		if booted {
			return
		}
	}
}
