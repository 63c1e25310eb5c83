// SPDX-License-Identifier: Apache-2.0

package watchdog

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/keys"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// This file starts and stops watchdog fencing, applies its settings, and receives the messages of the other nodes.
//
// In those messages, each node promises to reset itself soon after it has lost both its disks and the network. The other
// nodes rely on that promise when they declare it dead. So the service must take over the promises of a killed process
// when it starts, and must not end while another node relies on one.

// Service makes and keeps this node's promises, and fences the nodes whose promises have run out.
type Service struct {
	*watch.Watcher
	log          host.Log
	keys         *keys.Service
	requestLeave context.CancelFunc
	done         chan struct{} // is closed when the main loop has ended

	// mu guards the fields below. It is never held during a call that can block, and is locked before the mutexes of
	// keys and of the Watcher.
	//
	//   - The keys and heartbeats in a node's nodeInfo are from the same message as its promise.
	//   - While an attempt to fence a node runs, they do not change, and no message goes to that node.
	mu             sync.Mutex
	promises       promises
	nodes          map[int]*nodeInfo // by the node's number
	timeout        time.Duration     // the setting; 0 if watchdog fencing is off
	refusal        *Problem          // why the other settings, or the place of a disk, rule out a promise
	nodeServesDisk bool              // a node of the cluster serves a disk of this one
	report         Report
	nearResetAt    time.Time // when report.NearReset happened, by the monotonic clock
}

// nodeInfo is what this node knows about another one, besides its promise.
type nodeInfo struct {
	// These are from the node's last message.
	keys       []uint64 // its reservation key on each of its disks
	heartbeats []uint64 // identifies the heartbeats to which its promise refers
	disks      []string // the IDs of the disks with those keys; nil unless this node uses all of them

	fenceRunning  bool      // an attempt to fence it is running
	failureLogged bool      // the last attempt has failed, and that was logged
	lastInOrder   time.Time // when it last had a promise, or needed none; only for the report
}

// Start starts a service, which makes no promise until the first call of Follow. It begins to end its promises when
// ctx ends, and needs the Watcher until [Service.Leave] has returned.
func Start(ctx context.Context, w *watch.Watcher, log host.Log, disks *keys.Service) *Service {
	// The service stops in two steps, because another node may rely on a promise when ctx ends. The end of leaveCtx
	// only asks the main loop to leave. The loop keeps exchanging messages until no promise binds, and its
	// goroutines run with workCtx until then.
	leaveCtx, requestLeave := context.WithCancel(ctx)
	workCtx, stopWork := context.WithCancel(context.WithoutCancel(ctx))

	dog := newSoftdog(workCtx, w.Machine)
	s := &Service{
		Watcher:      w,
		log:          log,
		keys:         disks,
		requestLeave: requestLeave,
		done:         make(chan struct{}),
		promises:     promises{boot: dog.boot, started: w.Now(), peers: map[int]*peer{}},
		nodes:        map[int]*nodeInfo{},
	}
	if deadline, found := dog.inherit(); found {
		// The last process was killed while other nodes relied on its promises. Without this, the first round would
		// stop softdog, and those nodes could declare this one dead while it runs.
		s.promises.inherit(dog.saved.Nodes, dog.saved.Timeout, deadline)
	}

	l := &loop{Service: s, softdog: dog, leaveCtx: leaveCtx, workCtx: workCtx}
	go func() {
		defer close(s.done)
		defer stopWork()
		l.run()
	}()
	return s
}

// Leave waits until no promise binds this node, and softdog has stopped. If the node reaches neither its disks nor
// the other nodes, it resets.
func (s *Service) Leave() {
	s.requestLeave()
	<-s.done
}

// Follow applies new settings, and finds out whether they and the disks allow a promise.
func (s *Service) Follow(set *settings.Settings) {
	servedDisk := ""
	if set.WatchdogFencing != 0 {
		servedDisk = s.describeServedDisk()
	}
	var refusal *Problem
	switch {
	case servedDisk != "":
		// If that node died, the others would lose a disk and a peer at once, and would have to reset.
		refusal = &Problem{
			Found: servedDisk + ", so its death would reset the other nodes",
			Fix:   "on every node, type: o2cb_ctl configure --watchdog-fencing=false",
		}
	case set.IfDeclaredDead == settings.Warn:
		// The administrator does not want the service to reset this node.
		refusal = &Problem{
			Found: settings.IfDeclaredDead + " is " + settings.Warn,
			Fix:   "o2cb_ctl configure --if-declared-dead reset",
		}
	case !set.StorageFencing:
		// A paused machine does not reset itself. Only storage fencing keeps it from writing when it resumes. The default
		// is not enough, because it leaves disks unprotected without a report.
		refusal = &Problem{
			Found: settings.StorageFencing + " is not true",
			Fix:   "on every node, type: o2cb_ctl configure --storage-fencing",
		}
	}
	timeout := time.Duration(set.WatchdogFencing) * time.Second

	s.mu.Lock()
	defer s.mu.Unlock()
	if timeout != s.timeout {
		s.timeout = timeout
		s.report.NearReset = nil // it was about the old timeout
	}
	s.refusal = refusal
	s.nodeServesDisk = servedDisk != ""
}

// describeServedDisk says which node of the cluster serves a device of this one over the network, or returns "".
//
// A node may serve a device at an address that this one does not recognise. That node finds it out itself, and then
// accepts no promise.
func (s *Service) describeServedDisk() string {
	c := s.Online()
	for _, device := range keys.UsedDevices(s.Machine, c) {
		servers, servedLocally := s.Servers(device)
		for _, n := range c.Nodes {
			if (n.Local && servedLocally) || slices.Contains(servers, n.Address) {
				return "node " + n.Name + " serves " + device
			}
		}
	}
	return ""
}

// infoOf returns the entry of a node, and creates it if necessary. The caller holds mu.
func (s *Service) infoOf(node int) *nodeInfo {
	if s.nodes[node] == nil {
		s.nodes[node] = &nodeInfo{lastInOrder: s.Now()}
	}
	return s.nodes[node]
}

// receivePacket processes the data of an ICMP echo request, if that is a message of watchdog fencing.
func (s *Service) receivePacket(packet []byte) {
	m, ok := Parse(packet)
	if !ok {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.promises.receive(m, s.Now()) {
		// The keys in an ignored message may be outdated, or belong to another boot than the promise. A fence
		// would then remove the wrong ones.
		return
	}
	info := s.infoOf(m.From)
	info.keys = m.Keys
	info.heartbeats = m.Heartbeats
	info.disks = s.keys.DisksWith(m.Keys)
}
