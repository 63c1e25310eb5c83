// SPDX-License-Identifier: Apache-2.0

package power

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/internal/logtext"
	"github.com/o2cb-go/o2cb/internal/lsm"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

const (
	pollInterval = 100 * time.Millisecond
	// powerOffRetryDelay is the pause after an attempt that has failed.
	powerOffRetryDelay = 5 * time.Second
	// The times between two checks of a fence device.
	deviceCheckInterval = 10 * time.Minute
	deviceRetryInterval = 30 * time.Second
	// settleTime is how long after a power-off a heartbeat that was under way can still appear on the disk.
	settleTime = 2 * liveness.Interval
	// restartPause is the least time between two fences after which a node is started automatically.
	restartPause = time.Hour
	// restartLimit is how long an automatic power-on is retried. Later an administrator may be working on the machine.
	restartLimit = 10 * time.Minute
)

// Report is the state of a node's fence device. Package fence describes the fields.
type Report struct {
	Node, Agent, State, Problem, Fix, LeftOff string
	DrillPending                              bool
	Suspect                                   bool
}

// The states of a fence device.
const (
	Ready     = "ready"
	Unchecked = "unchecked"
	Failed    = "failed"
)

// Service checks the fence devices of the other nodes, and uses them on a suspicion.
type Service struct {
	*watch.Watcher
	log       host.Log
	protected func() bool   // reports whether storage fencing protects all disks of this node
	checks    chan struct{} // limits the agents that check a device at once

	// mu guards the fields below, and the state of each peer. It is never held while an agent runs.
	//
	//   - peers has each other node that has a file. workers has those whose file is usable.
	//   - pinger runs if there is a worker and automatic fencing is not set to never.
	//   - settings is set before the first worker starts. It is replaced, never modified.
	//   - Of a peer, only the field state changes. While state.falseOff is true, state.trusted is false.
	mu       sync.Mutex
	workers  host.Workers[*peer]
	pinger   host.Workers[bool]
	settings *settings.Settings
	peers    map[int]*peer // by the node's number
}

// peer is a node with a fence file. A changed file creates a new peer, so its device is checked again.
type peer struct {
	host.FenceFile
	number int
	name   string
	state  peerState
}

type peerState struct {
	trusted      bool  // the device has reported that the machine is on, and has not been caught in a false report
	falseOff     bool  // it has reported the machine off while it was running; only a changed file or a restart clears this
	err          error // of the last check or attempt
	problem, fix string
	leftOff      string // why the machine was not switched on after this node's last fence of it
	suspect      bool
	drilled      bool
}

// New returns a service that knows no device yet. It logs the fences of all nodes until ctx ends.
func New(ctx context.Context, w *watch.Watcher, log host.Log, protected func() bool) *Service {
	s := &Service{
		Watcher:   w,
		log:       log,
		protected: protected,
		checks:    make(chan struct{}, 4),
		workers:   host.Workers[*peer]{},
		pinger:    host.Workers[bool]{},
	}
	go s.watchNotes(ctx)
	return s
}

// Follow takes the settings, and reads the files of the devices. It reports whether another node has one.
func (s *Service) Follow(ctx context.Context, set *settings.Settings) bool {
	c := s.Online()
	files := s.FenceFiles(c)
	delete(files, c.Local().Number)
	s.mu.Lock()
	defer s.mu.Unlock()
	known := s.peers
	s.settings, s.peers = set, map[int]*peer{}
	var usable []*peer
	for number, f := range files {
		p := known[number]
		if p == nil || p.Device != f.Device || fmt.Sprint(p.Err) != fmt.Sprint(f.Err) {
			p = &peer{FenceFile: f, number: number, name: host.Name(c, number)}
			if f.Err != nil {
				s.unusable(p, f.Err)
			}
		}
		s.peers[number] = p
		if f.Err == nil {
			usable = append(usable, p)
		}
	}
	s.workers.Match(ctx, usable, func(ctx context.Context, p *peer) {
		go s.watchDevice(ctx, p)
		s.watchPeer(ctx, p)
	})
	var pings []bool
	if len(usable) > 0 && set.FenceAfter != settings.Never {
		pings = []bool{true}
	}
	s.pinger.Match(ctx, pings, func(ctx context.Context, _ bool) { s.Ping(ctx) })
	return len(files) > 0
}

func (s *Service) unusable(p *peer, err error) {
	s.log.Warnf("cannot use the fence device of node %s: %v", p.name, lsm.Explain(err))
}

// change calls do, which may be nil, with the state of a peer. It returns the new state and the settings.
func (s *Service) change(p *peer, do func(*peerState)) (peerState, *settings.Settings) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if do != nil {
		do(&p.state)
	}
	return p.state, s.settings
}

// Reports returns the state of each device, by the number of its node.
func (s *Service) Reports() (all []Report) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, number := range slices.Sorted(maps.Keys(s.peers)) {
		p := s.peers[number]
		r := Report{p.name, p.Agent, Failed, p.state.problem, p.state.fix,
			p.state.leftOff, p.Err == nil && !p.state.drilled, p.state.suspect}
		switch err := cmp.Or(p.Err, p.state.err); {
		case err != nil:
			r.Problem, r.Fix = err.Error(), ""
		case r.Problem != "":
		case p.state.trusted:
			r.State = Ready
		default:
			r.State = Unchecked
		}
		all = append(all, r)
	}
	return all
}

// delayOf returns the time in O2CB_FENCE_AFTER, and whether a suspect may be switched off.
func delayOf(set *settings.Settings) (after time.Duration, act bool) {
	seconds, err := strconv.Atoi(cmp.Or(set.FenceAfter, settings.DefaultFenceAfter))
	return time.Duration(seconds) * time.Second, err == nil
}

// watchPeer switches a node off when the rule suspects it, until ctx ends.
func (s *Service) watchPeer(ctx context.Context, p *peer) {
	o := &observer{rule: rule{node: p.number}}
	var retry time.Time
	for range s.Every(ctx, pollInterval) {
		before, set := s.change(p, nil)
		seen := s.observe(o, set)
		state, _ := s.change(p, func(state *peerState) {
			state.suspect, state.problem, state.fix = seen.suspected, seen.problem, seen.fix
		})
		s.logChanges(p, before, seen)
		if !seen.suspected || !seen.mayAct || seen.at.Before(retry) {
			continue
		}
		failure, err := logtext.PowerOffFailed, errors.New("its fence device has not passed the check; type: o2cb_ctl fence --test "+p.name)
		if state.trusted {
			if err = s.switchOff(ctx, p, o.rule, seen.at); err == nil {
				failure, err = logtext.DeclaringFailed, s.declare(ctx, p, seen.blocks, seen.at)
			}
		}
		retry = s.Now().Add(powerOffRetryDelay)
		if err != nil && ctx.Err() == nil {
			s.log.Warnf("%s", failure.With(p.name, err))
		}
	}
}

// observer is the state that observe keeps between two polls of a node.
type observer struct {
	rule     rule
	surveyed *cluster.Cluster // the cluster for which rule.replicated was set
	linkRead time.Time
}

// observation is the result of one poll of a node.
type observation struct {
	at, lastBeat time.Time
	suspected    bool
	mayAct       bool                              // the settings allow switching a suspect off
	blocks       map[cluster.Region]liveness.Block // the heartbeat blocks of a suspect
	problem, fix string                            // why automatic fencing does not work
}

// observe applies the rule to a node once. It switches nothing off.
func (s *Service) observe(o *observer, set *settings.Settings) observation {
	r, c, now := &o.rule, s.Online(), s.Now()
	if c != o.surveyed {
		o.surveyed = c
		r.replicated = slices.ContainsFunc(host.Regions(c), func(r cluster.Region) bool { return onDRBD(s.Machine, r.Device) })
	}
	seen := observation{at: now}
	r.after, seen.mayAct = delayOf(set)
	var unanswered bool
	s.Look(func(v *watch.View) {
		if set.FenceAfter == settings.Never {
			return
		}
		seen.lastBeat = v.LastBeat(r.node)
		seen.problem, seen.fix = r.problem(v)
		if seen.fix != "" {
			seen.problem += "; " + seen.fix
		}
		unanswered = now.Sub(v.Answered[r.node]) > netSilence && now.Sub(seen.lastBeat) < c.Timing.DeadTime()
		seen.suspected = r.silent(v, now)
		if seen.suspected {
			seen.blocks = v.Blocks(r.node)
		}
	})
	// The list of connections is slow on a busy server.
	linkAge := now.Sub(o.linkRead)
	needsRecheck := linkAge >= time.Second && (unanswered || r.linkErr != nil)
	if seen.suspected || linkAge >= deviceCheckInterval || needsRecheck {
		exists, active := r.link(s.Machine, c)
		isLinkSilent := exists && !active
		o.linkRead = now
		seen.suspected = seen.suspected && isLinkSilent && !commandRuns(s.Machine, r.node)
	}
	return seen
}

// logChanges logs a problem that has begun or ended, and a new suspicion.
func (s *Service) logChanges(p *peer, before peerState, seen observation) {
	if seen.problem != before.problem {
		s.log.Warnf("%s", cmp.Or(seen.problem, "the problem with the automatic fencing of node "+p.name+" has ended"))
	}
	if seen.suspected && !before.suspect {
		s.log.Warnf("%s", logtext.Suspects.With(p.name, fmt.Sprintf("%.1f", seen.at.Sub(seen.lastBeat).Seconds())))
		if !seen.mayAct {
			s.log.Warnf("%s", logtext.DryRun.With(p.name))
		}
	}
}

// switchOff calls the agent. That can take long, or have a delay. A node that comes back in that time is spared if possible.
func (s *Service) switchOff(ctx context.Context, p *peer, r rule, began time.Time) error {
	agent, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		for s.Sleep(agent, pollInterval) == nil {
			_, set := s.change(p, nil)
			beat := watch.Ask(s.Watcher, func(v *watch.View) time.Time { return v.LastBeat(p.number) })
			_, active := r.link(s.Machine, s.Online())
			switch _, act := delayOf(set); {
			case !act:
				cancel(fmt.Errorf("%s is %s now", settings.FenceAfter, set.FenceAfter))
			case beat.After(began):
				cancel(errChanged)
			case s.answeredAfter(p, began): // a node that boots answers pings long before it writes a heartbeat
				cancel(errAnswered)
			case active:
				cancel(errSentData)
			}
		}
	}()
	err := p.Off(agent)
	if err != nil && agent.Err() != nil {
		return context.Cause(agent)
	} else if err != nil {
		s.change(p, func(state *peerState) { state.err = err })
	}
	return err
}

func (s *Service) answeredAfter(p *peer, t time.Time) bool {
	return watch.Ask(s.Watcher, func(v *watch.View) bool { return v.Answered[p.number].After(t) })
}

// declare declares a node dead that the agent has just switched off. blocks and suspected are from before that.
func (s *Service) declare(ctx context.Context, p *peer, blocks map[cluster.Region]liveness.Block, suspected time.Time) error {
	c := s.Online()
	off := proof{Machine: s.Machine, node: p.number, at: s.Now(), blocks: blocks}
	off.note = volume.Fence{By: c.Local().Number, Time: s.Wall().Unix(), Cause: volume.Silence}
	go s.watchReturn(ctx, p, off)
	if s.answeredAfter(p, suspected) {
		return errAnswered // if it is off now, the next attempt succeeds
	}
	s.Look(func(v *watch.View) {
		// A node with other disks may have begun the fence. Complete it with the same note.
		if noted, found := v.LastFence(p.number); found && noted.Seen && noted.Fence.Cause != volume.Watchdog {
			off.note = noted.Fence
		}
	})
	ended, err := off.declare(ctx, c, func(event string) { s.log.Warnf("%s", event) })
	if ended > 0 {
		go off.logToKernel(c)
	}
	return err
}

// watchNotes logs the fences of other nodes. It runs with or without a fence device.
func (s *Service) watchNotes(ctx context.Context) {
	ended, logged := map[uint64]bool{}, map[string]bool{}
	once := func(id ...any) (first bool) {
		key := fmt.Sprint(id...)
		first = !logged[key]
		logged[key] = true
		return first
	}
	for range s.Every(ctx, watch.QuickPause) {
		s.Look(func(v *watch.View) {
			for _, r := range v.Running {
				for node, b := range r.Blocks {
					switch f := b.Fence; {
					case node == v.Me:
					case b.Fenced():
						ended[f.Generation] = true
						if b.Seen && once(node, f.By, f.Time, f.Cause) {
							s.log.Warnf("%s", fenceMessage(v.Cluster, node, f))
						}
					case b.Beating() && ended[b.Generation] && once(b.Generation):
						s.log.Errorf("%s", logtext.StillWrites.With(host.Name(v.Cluster, node)))
					}
				}
			}
		})
	}
}
