// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fenceagent"
	"github.com/o2cb-go/o2cb/libo2cb/internal/hbblock"
	"github.com/o2cb-go/o2cb/libo2cb/internal/suspect"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

const (
	judgePause = 100 * time.Millisecond
	// offRetry is the pause after an attempt that has failed.
	offRetry = 5 * time.Second
)

// peer is a node with a usable file. A changed file makes another peer, so its device is checked again.
type peer struct {
	number int
	device *fenceagent.Device
}

// powerState is what the service knows about the device of a peer.
type powerState struct {
	trusted bool  // it has reported that the machine is on, and has not been caught in a false report
	err     error // of the last check or attempt
	lied    bool  // it has reported the machine off while that ran; only a changed file or a restart clears this
	mute    bool  // the node writes heartbeats, and answers no ping
	suspect bool
}

// followFiles starts and stops the goroutines of automatic fencing. The caller holds mu.
func (s *service) followFiles(ctx context.Context, files map[int]fenceFile) {
	delete(files, s.cluster.Local().Number)
	var peers []peer
	for number, f := range files {
		if old, known := s.files[number]; known && old.same(f) {
			f, files[number] = old, old
		} else if f.err != nil {
			s.warn("cannot use the fence device of node %s: %v", nodeName(s.cluster, number), f.err)
		}
		if f.err == nil {
			peers = append(peers, peer{number, f.device})
		}
	}
	s.files = files
	for _, gone := range s.switches.keep(peers) {
		delete(s.states, gone.number)
	}
	for _, p := range peers {
		s.switches.start(ctx, p, func(ctx context.Context) {
			go s.watchDevice(ctx, p)
			s.watchPeer(ctx, p)
		})
	}
	automatic := len(peers) > 0 && s.report.FenceAfter != settings.Never
	s.heartbeats.setQuick(automatic)
	if s.pingers.keep([]bool{automatic}); automatic {
		s.pingers.start(ctx, true, func(ctx context.Context) {
			s.heartbeats.ping(ctx, func() []cluster.Node { c, _ := s.current(); return c.Nodes }, func(err error) { s.update(ctx, func() { s.pingErr = err }) })
		})
	}
}

// current returns the cluster, which is nil before the first survey, and the setting O2CB_FENCE_AFTER.
func (s *service) current() (*cluster.Cluster, string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cluster, s.report.FenceAfter
}

// changeState changes the state of a peer, and returns it.
func (s *service) changeState(ctx context.Context, p peer, change func(*powerState)) (state powerState) {
	s.update(ctx, func() {
		state = s.states[p.number]
		change(&state)
		s.states[p.number] = state
	})
	return state
}

// powerReport returns the fields Devices and Suspects of the report. The caller holds mu.
func (s *service) powerReport() (devices []Device, suspects []string) {
	for _, number := range slices.Sorted(maps.Keys(s.files)) {
		f, state := s.files[number], s.states[number]
		d, err := Device{Node: nodeName(s.cluster, number), State: DeviceFailed}, f.err
		if err == nil {
			d.Agent, err = f.device.Agent, state.err
		}
		switch {
		case err != nil:
			d.Problem = err.Error()
		case state.mute && s.pingErr != nil:
			d.Problem = "this node cannot send pings, so it fences no node automatically: " + s.pingErr.Error()
		case state.mute:
			d.Problem = d.Node + " answers no ping, so it is not fenced automatically; allow ICMP echo between the nodes"
		case state.trusted:
			d.State = DeviceReady
		default:
			d.State = DeviceUnchecked
		}
		if devices = append(devices, d); state.suspect {
			suspects = append(suspects, d.Node)
		}
	}
	return devices, suspects
}

// ruleOf returns the rule for a value of O2CB_FENCE_AFTER, and whether a suspect may be switched off.
func ruleOf(c *cluster.Cluster, setting string) (rule suspect.Rule, act bool) {
	seconds, err := strconv.Atoi(setting)
	replicated := slices.ContainsFunc(c.Regions, func(r cluster.Region) bool { return onDRBD(sysfsName(r.Device)) })
	return suspect.Rule{After: time.Duration(seconds) * time.Second, Replicated: replicated}, err == nil
}

// onDRBD reports whether a device is one of DRBD, or lies on one.
func onDRBD(device string) bool {
	return strings.HasPrefix(device, "drbd") || device != "" && slices.ContainsFunc(devicesBelow(device), onDRBD)
}

// watchPeer switches a node off when the rule suspects it, until ctx ends.
func (s *service) watchPeer(ctx context.Context, p peer) {
	var surveyed *cluster.Cluster
	var rule suspect.Rule
	var act, was bool
	var retry, mute time.Time
	for patience.Sleep(ctx, judgePause) == nil {
		c, setting := s.current()
		if c != surveyed { // the setting changes only in a survey
			rule, act = ruleOf(c, setting)
			surveyed = c
		}
		var silence time.Duration
		var suspected bool
		var blocks map[string]volume.Slot
		s.heartbeats.change(ctx, func(*tally) {
			j, now := s.heartbeats.judge, time.Now()
			if setting == settings.Never || !j.Mute(p.number) {
				mute = now
			}
			if silence, suspected = j.Suspects(p.number, now, rule); suspected {
				blocks = j.Blocks(p.number)
			}
		})
		if mute.IsZero() {
			mute = time.Now()
		}
		suspected = suspected && setting != settings.Never && !commandRuns(runDir, p.number)
		state := s.changeState(ctx, p, func(state *powerState) { state.suspect, state.mute = suspected, time.Since(mute) > offRetry })
		name := nodeName(c, p.number)
		if suspected && !was {
			s.warn("suspects node %s: it has written no heartbeat and answered no ping for %.1f s", name, silence.Seconds())
			if !act {
				s.warn("dry run: would switch node %s off", name)
			}
		}
		if was = suspected; !suspected || !act || time.Now().Before(retry) {
			continue
		}
		err := errors.New("its fence device has not passed the check; type: o2cb_ctl fence --test " + name)
		if state.trusted {
			err = s.switchOff(ctx, p, blocks)
		}
		if retry = time.Now().Add(offRetry); err != nil && ctx.Err() == nil {
			s.warn("%s", failureLine(name, err))
		}
	}
}

// undeclared is an error after the agent has switched a node off.
type undeclared struct{ error }

// failureLine returns what the log says about a fence that has failed. o2cb_ctl why looks for its first words.
func failureLine(node string, err error) string {
	if errors.As(err, new(undeclared)) {
		return fmt.Sprintf("has switched node %s off, but cannot declare it dead: %v; the kernel's timeout applies", node, err)
	}
	return fmt.Sprintf("cannot switch node %s off: %v; the kernel's timeout applies", node, err)
}

// switchOff has the agent switch a suspect off, and declares it dead. blocks are from the time of the suspicion.
func (s *service) switchOff(ctx context.Context, p peer, blocks map[string]volume.Slot) error {
	began := time.Now()
	// An agent can take long, or have a delay. A node that comes back in that time is spared if possible.
	agent, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		for patience.Sleep(agent, judgePause) == nil {
			if _, setting := s.current(); setting == settings.Never || setting == settings.DryRun {
				cancel(fmt.Errorf("%s is %s now", settings.FenceAfter, setting))
			}
			if err := judged(s.heartbeats, func(j *suspect.Judge) error { return signOfLife(j, p.number, began) }); err != nil {
				cancel(err)
			}
		}
	}()
	if err := p.device.Off(agent); err != nil {
		if agent.Err() != nil {
			return context.Cause(agent)
		}
		s.changeState(ctx, p, func(state *powerState) { state.err = err })
		return err
	}
	off := time.Now()
	go s.watchReturn(ctx, p, off, blocks)
	if judged(s.heartbeats, func(j *suspect.Judge) bool { return j.LastAnswer(p.number).After(began) }) {
		return undeclared{errAnswered} // if it is off now, the next attempt succeeds
	}
	c, _ := s.current()
	proof := proof{p.number, off, blocks, hbblock.Note{By: c.Local().Number, Time: off.Unix(), Cause: uint8(volume.Silence)}}
	ended, err := proof.declare(ctx, c, func(event string) { s.warn("%s", event) })
	if ended > 0 {
		s.logLater(func() { logToKernel(proof.event(c)) })
	}
	if err != nil {
		return undeclared{err}
	}
	return nil
}

// signOfLife returns what a node has done since some time, or nil. A node that boots answers pings long before
// it writes a heartbeat.
func signOfLife(j *suspect.Judge, node int, since time.Time) error {
	switch {
	case j.LastBeat(node).After(since):
		return errChanged
	case j.LastAnswer(node).After(since):
		return errAnswered
	}
	return nil
}
