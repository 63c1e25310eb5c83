// SPDX-License-Identifier: Apache-2.0

package power

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// This file is the automatic fence. It polls a node, switches it off when it looks dead, and then declares it dead.
// A node that looks dead is called a suspect, and suspect.go has the conditions.
//
// The purpose is a faster failover. Without a fence, the kernels wait for the whole dead time before they recover a
// silent node. A node that is switched off can no longer write, so it is safe to recover it at once.
//
// The code here guards against two mistakes: switching off a node that has come back, and declaring a node dead that
// the fence device has not really switched off.

const (
	// pollInterval is the time between two checks of what is known about a node.
	pollInterval = 100 * time.Millisecond
	// powerOffRetryDelay is the least time between two attempts to fence a node.
	powerOffRetryDelay = 5 * time.Second
)

// watchPeer fences a node whenever it is a suspect, until ctx ends.
func (s *Service) watchPeer(ctx context.Context, p *peer) {
	o := &observer{rule: rule{node: p.number}}
	var nextAttempt time.Time
	for range s.Every(ctx, pollInterval) {
		before := s.stateOf(p)
		seen := s.observe(o, s.currentSettings())
		s.updateState(p, func(state *peerState) {
			state.suspect = seen.suspected
			state.found = seen.found
			state.fix = seen.fix
		})
		s.logChanges(p, before, seen)
		if !seen.suspected || !seen.mayAct || seen.at.Before(nextAttempt) {
			continue
		}
		err := s.fence(ctx, p, o.rule, seen)
		nextAttempt = s.Now().Add(powerOffRetryDelay)
		if err != nil && ctx.Err() == nil {
			s.log.Warnf("%v", err)
		}
	}
}

// observer is the state that observe keeps between two polls of a node.
type observer struct {
	rule     rule
	surveyed *cluster.Cluster // the cluster for which rule.replicated was set
	linkRead time.Time        // when the node's o2net connection was last examined
}

// observation is the result of one poll of a node.
type observation struct {
	at        time.Time
	lastBeat  time.Time // when the node's last heartbeat was read
	suspected bool
	mayAct    bool                              // the settings allow switching a suspect off
	blocks    map[cluster.Region]liveness.Block // the heartbeat blocks of a suspect
	found     string                            // why automatic fencing does not work
	fix       string                            // the advice for found
}

// observe decides once whether a node is a suspect. It switches nothing off.
func (s *Service) observe(o *observer, set *settings.Settings) observation {
	r := &o.rule
	c := s.Online()
	now := s.Now()
	if c != o.surveyed {
		o.surveyed = c
		r.replicated = usesDRBD(s.Machine, c)
	}
	seen := observation{at: now}
	r.after, seen.mayAct = parseFenceAfter(set)

	// First the evidence of the disks and the pings.
	var missesPings bool
	s.Look(func(v *watch.View) {
		if set.FenceAfter == settings.Never {
			return
		}
		seen.lastBeat = v.LastBeat(r.node)
		seen.found, seen.fix = r.problem(v)
		if seen.fix != "" {
			seen.found += "; " + seen.fix
		}
		withinDeadTime := now.Sub(seen.lastBeat) < c.Timing.DeadTime()
		missesPings = withinDeadTime && now.Sub(v.Answered[r.node]) > netSilence
		seen.suspected = r.silent(v, now)
		if seen.suspected {
			seen.blocks = v.Blocks(r.node)
		}
	})

	// Then the o2net connection. Listing the connections is slow on a busy server, so a poll does that only for a
	// suspect, or to keep the result of rule.problem up to date.
	linkAge := now.Sub(o.linkRead)
	routineCheckDue := linkAge >= deviceCheckInterval
	problemCheckDue := linkAge >= time.Second && (missesPings || r.linkErr != nil)
	if !seen.suspected && !routineCheckDue && !problemCheckDue {
		return seen
	}
	link := r.readLink(s.Machine, c)
	o.linkRead = now
	if link != linkSilent {
		// The node sends data, or it was running when it closed the connection. Lost pings alone must not
		// switch it off.
		seen.suspected = false
	}
	if seen.suspected && commandRuns(s.Machine, r.node) {
		// An administrator is switching the node off. If the service recorded that as an automatic fence, it
		// might later switch the node on again.
		seen.suspected = false
	}
	return seen
}

// parseFenceAfter returns the time in O2CB_FENCE_AFTER, and whether a suspect may be switched off. It may not with the
// two values that are not numbers, never and dry-run.
func parseFenceAfter(set *settings.Settings) (after time.Duration, mayAct bool) {
	seconds, err := strconv.Atoi(cmp.Or(set.FenceAfter, settings.DefaultFenceAfter))
	return time.Duration(seconds) * time.Second, err == nil
}

// logChanges logs a problem that has begun or ended, and a new suspicion.
func (s *Service) logChanges(p *peer, before peerState, seen observation) {
	if seen.found != before.found {
		s.log.Warnf("%s", cmp.Or(seen.found, "the problem with the automatic fencing of node "+p.name+" has ended"))
	}
	if seen.suspected && !before.suspect {
		silence := seen.at.Sub(seen.lastBeat)
		s.log.Warnf("%s", logtext.Suspects.With(p.name, fmt.Sprintf("%.1f", silence.Seconds())))
		if !seen.mayAct {
			s.log.Warnf("%s", logtext.DryRun.With(p.name))
		}
	}
}

// fence makes one attempt to switch a suspect off and to declare it dead. Its error is a complete message for the log.
func (s *Service) fence(ctx context.Context, p *peer, r rule, seen observation) error {
	if s.stateOf(p).trust != trusted {
		// The device may control another machine. Its report would then prove nothing about the suspect.
		err := errors.New("its fence device has not passed the check; type: o2cb_ctl fence --test " + p.name)
		return errors.New(logtext.PowerOffFailed.With(p.name, err))
	}
	if err := s.switchOff(ctx, p, r, seen.at); err != nil {
		return errors.New(logtext.PowerOffFailed.With(p.name, err))
	}
	if err := s.declare(ctx, p, seen); err != nil {
		return errors.New(logtext.DeclaringFailed.With(p.name, err))
	}
	return nil
}

// switchOff calls the agent of the node's fence device. The agent can be slow, or have a configured delay. If the
// node comes back in that time, the call is cancelled, so that the node stays on if possible.
//
// r is a copy, because the goroutine below updates it and can outlive the call.
func (s *Service) switchOff(ctx context.Context, p *peer, r rule, suspectedAt time.Time) error {
	agentCtx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		for s.Sleep(agentCtx, pollInterval) == nil {
			if reason := s.reasonToCancel(p, &r, suspectedAt); reason != nil {
				cancel(reason)
			}
		}
	}()

	err := p.Off(agentCtx)
	if err == nil {
		return nil
	}
	if agentCtx.Err() != nil {
		// The call was cancelled, so the device is not at fault.
		return context.Cause(agentCtx)
	}
	s.updateState(p, func(state *peerState) { state.err = err })
	return err
}

// reasonToCancel returns why a suspect must no longer be switched off, or nil.
func (s *Service) reasonToCancel(p *peer, r *rule, suspectedAt time.Time) error {
	set := s.currentSettings()
	lastBeat := s.lastBeat(p)
	link := r.readLink(s.Machine, s.Online())
	_, mayAct := parseFenceAfter(set)
	switch {
	case !mayAct:
		return fmt.Errorf("%s is %s now", settings.FenceAfter, set.FenceAfter)
	case lastBeat.After(suspectedAt):
		return errChanged
	case s.answeredAfter(p, suspectedAt):
		// A node that boots answers pings long before it writes a heartbeat.
		return errAnswered
	case link == linkActive:
		return errSentData
	}
	return nil
}

// declare declares a node dead that the agent has just switched off. seen is the poll that made it a suspect.
func (s *Service) declare(ctx context.Context, p *peer, seen observation) error {
	c := s.Online()
	off := proof{
		Machine: s.Machine,
		node:    p.number,
		at:      s.Now(),
		blocks:  seen.blocks,
		note:    volume.Fence{By: c.Local().Number, Time: s.Wall().Unix(), Cause: volume.Silence},
	}
	// watchReturn marks the device as unusable if the node continues its old heartbeat, which proves that it was never
	// off. Such a node may also answer pings, and the check below then returns early. So watchReturn has to start first.
	go s.watchReturn(ctx, p, off)
	if s.answeredAfter(p, seen.at) {
		// The node may still run, because the device may have switched another machine off. If it is off by now,
		// the next attempt succeeds.
		return errAnswered
	}

	// Another node may have begun the fence on the disks that it shares with the suspect. This node then writes the
	// same record to the remaining ones, so that all disks show one fence.
	//
	// The record of a fence by watchdog is not copied. It says that the machine was reset and boots by itself, but the
	// machine is now off. With that record, no node would switch it on again (see restartableFence).
	s.Look(func(v *watch.View) {
		block, found := v.LastFence(p.number)
		if found && block.Seen && block.Fence.Cause != volume.Watchdog {
			off.note = block.Fence
		}
	})
	ended, err := off.declare(ctx, c, func(event string) { s.log.Warnf("%s", event) })
	if ended > 0 {
		go off.logToKernel(c)
	}
	return err
}

// lastBeat returns when a node was last seen to write a heartbeat, or the zero time.
func (s *Service) lastBeat(p *peer) time.Time {
	return s.Ask(func(v *watch.View) time.Time { return v.LastBeat(p.number) })
}

// answeredAfter reports whether a node has answered a ping after t.
func (s *Service) answeredAfter(p *peer, t time.Time) bool {
	return s.Ask(func(v *watch.View) bool { return v.Answered[p.number].After(t) })
}
