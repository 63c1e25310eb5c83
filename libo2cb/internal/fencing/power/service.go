// SPDX-License-Identifier: Apache-2.0

package power

import (
	"context"
	"fmt"
	"sync"

	"github.com/o2cb-go/o2cb/internal/sys/lsm"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// This file has the state that the goroutines of the service share, and starts those goroutines. Each other node with
// a usable fence device gets two: one checks the device (device.go), and one fences the node (automatic.go).

// maxParallelChecks is how many agents may check a device at the same time.
const maxParallelChecks = 4

// Service checks the fence devices of the other nodes, and switches a node off that looks dead.
type Service struct {
	*watch.Watcher
	log       host.Log
	protected func() bool   // reports whether storage fencing protects all disks of this node
	checks    chan struct{} // a semaphore for the checks of devices

	// mu guards the fields below, and the state of each peer. It is never held while an agent runs.
	//
	//   - peers has each other node that has a fence file. workers has those whose file is usable.
	//   - The pings run if there is a worker and automatic fencing is not set to never.
	//   - settings is set before the first worker starts. It is replaced, never modified.
	//   - Of a peer, only the field state changes.
	mu          sync.Mutex
	workers     host.Workers[*peer]
	cancelPings context.CancelFunc // nil unless the pings run
	settings    *settings.Settings
	peers       map[int]*peer // by the node's number
}

// peer is another node that has a fence file, which describes its fence device.
type peer struct {
	host.FenceFile
	number int
	name   string
	state  peerState
}

// peerState is what the service has found out about a node and its fence device.
type peerState struct {
	trust   trust
	err     error  // of the device's last check, or of the last attempt to use it
	drilled bool   // an administrator has switched the running node off with this device
	suspect bool   // the node looks dead
	found   string // why the node would not be fenced automatically, although its device may work
	fix     string // the advice for found
	leftOff string // why the machine was not switched on after this node's last fence of it
}

// trust says whether the service may use a fence device. A device with a wrong address or plug would switch another
// machine off, and the running node would then be declared dead.
//
//	unverified -> trusted       a check reports that the machine is on
//	trusted    -> unverified    a check reports that it is off, but the node writes heartbeats
//	any state  -> wrongMachine  the device has switched it off, but the node continues its heartbeat
//
// wrongMachine is final. Only a changed fence file or a restart of the service begins again with unverified.
type trust int

const (
	unverified   trust = iota // the device is checked, but switches nothing off
	trusted                   // the device switches a suspect off
	wrongMachine              // the device is neither checked nor used
)

// New returns a service that knows no device yet. It logs the fences of all nodes until ctx ends.
func New(ctx context.Context, w *watch.Watcher, log host.Log, protected func() bool) *Service {
	s := &Service{
		Watcher:   w,
		log:       log,
		protected: protected,
		checks:    make(chan struct{}, maxParallelChecks),
		workers:   host.Workers[*peer]{},
	}
	go s.logFences(ctx)
	return s
}

// Follow applies new settings, and reads the fence files again. It reports whether another node has such a file.
func (s *Service) Follow(ctx context.Context, set *settings.Settings) bool {
	c := s.Online()
	files := s.FenceFiles(c)
	delete(files, c.Local().Number)

	s.mu.Lock()
	defer s.mu.Unlock()
	s.settings = set
	oldPeers := s.peers
	s.peers = map[int]*peer{}
	var usable []*peer
	for number, file := range files {
		p := oldPeers[number]
		if p == nil || !p.hasFile(file) {
			// A changed file may name another machine, so it must not inherit the trust in the old one.
			p = &peer{FenceFile: file, number: number, name: host.Name(c, number)}
			if file.Err != nil {
				s.logUnusable(p, file.Err)
			}
		}
		s.peers[number] = p
		if file.Err == nil {
			usable = append(usable, p)
		}
	}
	s.workers.Match(ctx, usable, func(ctx context.Context, p *peer) {
		go s.watchDevice(ctx, p)
		s.watchPeer(ctx, p)
	})

	// The service needs the pings only to suspect a node.
	if len(usable) > 0 && set.FenceAfter != settings.Never {
		s.startPings(ctx)
	} else {
		s.stopPings()
	}
	return len(files) > 0
}

// hasFile reports whether a new reading of the peer's fence file has the same result as the last one.
func (p *peer) hasFile(file host.FenceFile) bool {
	return p.Device == file.Device && fmt.Sprint(p.Err) == fmt.Sprint(file.Err)
}

// startPings starts to ping the other nodes, unless the pings run already. The caller holds mu.
func (s *Service) startPings(ctx context.Context) {
	if s.cancelPings != nil {
		return
	}
	ctx, s.cancelPings = context.WithCancel(ctx)
	go s.Ping(ctx)
}

// stopPings stops the pings, if they run. The caller holds mu.
func (s *Service) stopPings() {
	if s.cancelPings == nil {
		return
	}
	s.cancelPings()
	s.cancelPings = nil
}

// currentSettings returns the settings of the last call of Follow.
func (s *Service) currentSettings() *settings.Settings {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.settings
}

// stateOf returns a copy of a peer's state.
func (s *Service) stateOf(p *peer) peerState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return p.state
}

// updateState lets change modify a peer's state, with mu held.
func (s *Service) updateState(p *peer, change func(*peerState)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&p.state)
}

func (s *Service) logUnusable(p *peer, err error) {
	s.log.Warnf("cannot use the fence device of node %s: %v", p.name, lsm.Explain(err))
}
