// SPDX-License-Identifier: Apache-2.0

package watchdog

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/internal/logtext"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/keys"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/power"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

const (
	// roundPause is the time between two messages to a node.
	roundPause = 250 * time.Millisecond
	// lingerRounds is how many messages tell the other nodes that this one has stopped watchdog fencing.
	lingerRounds = 2
	// rankDelay is the wait for each answering node with a lower number. It only saves double work.
	rankDelay = 500 * time.Millisecond
	// gapTime is how long a running node may make no promise before that is reported.
	gapTime = 15 * time.Second
	// A deadline that came this close is reported for nearResetLife. The death of another node leaves over two seconds.
	nearReset     = 1500 * time.Millisecond
	nearResetLife = 24 * time.Hour
)

// Report is the state of watchdog fencing. Package fence describes the fields.
type Report struct {
	Problem   *Problem
	Promises  []Promise
	NearReset *NearReset
}

// Problem says why watchdog fencing does not work, and how to fix that.
type Problem struct{ Found, Fix string }

// Promise is the state of another node's promise to this one.
type Promise struct {
	Node       string
	FenceAfter float64
	Problem    *Problem
}

// NearReset records how close this node has come to a reset, and why.
type NearReset struct {
	Time  time.Time
	Left  float64
	Cause string
}

// Service makes and keeps this node's promises, and fences the nodes whose promises have run out. The goroutine that keeps the
// promises waits for no disk, no other node and no log.
type Service struct {
	*watch.Watcher
	log   host.Log
	keys  *keys.Service
	leave func()
	done  chan struct{}

	// mu guards the fields below. It is never held during a call that can block, and is locked before the mutexes of
	// keys and of the Watcher.
	//
	//   - A node's entry in terms is from the same message as its promise.
	//   - While a fence of a node runs, its entry stays the same and it stays condemned.
	mu       sync.Mutex
	promises promises
	terms    map[int]*terms
	timeout  time.Duration // the setting
	refusal  *Problem      // of the settings or of the layout
	served   bool          // a node of the cluster serves a disk of this one
	report   Report
	nearAt   time.Time // of report.NearReset
}

// terms is what this node knows about another one, besides its promise.
type terms struct {
	keys, heartbeats []uint64
	disks            []string  // the IDs of its disks; nil unless this node uses all of them
	covered          time.Time // when it last had a promise, or wrote no heartbeats
	fencing          bool
	failed           bool // the last fence has failed, and that was logged
}

// Start starts a service, which does nothing until the first call of Follow. It ends its promises when ctx ends, and
// needs the Watcher until [Service.Leave] has returned.
func Start(ctx context.Context, w *watch.Watcher, log host.Log, disks *keys.Service) *Service {
	s := &Service{Watcher: w, log: log, keys: disks, done: make(chan struct{}), terms: map[int]*terms{}}
	work, stop := context.WithCancel(context.WithoutCancel(ctx))
	ctx, s.leave = context.WithCancel(ctx)
	k := &keeper{Service: s, backstop: newBackstop(work, w.Machine)}
	s.promises = promises{boot: k.backstop.boot, started: w.Now(), peers: map[int]*peer{}}
	if deadline, found := k.backstop.inherit(); found {
		s.promises.inherit(k.backstop.saved.Nodes, k.backstop.saved.Timeout, deadline)
	}
	go func() {
		defer close(s.done)
		defer stop()
		for pause := k.round(ctx, work); pause > 0; pause = k.round(ctx, work) {
			if ctx.Err() == nil {
				_ = w.Sleep(ctx, pause) // a cancellation starts the next round at once
			} else {
				_ = w.Sleep(work, pause) // work is not cancelled before this goroutine ends
			}
		}
	}()
	return s
}

// Leave waits until no promise binds this node, and softdog has stopped. If the node reaches neither its disks nor
// the other nodes, it resets.
func (s *Service) Leave() {
	s.leave()
	<-s.done
}

// Follow takes the settings, and finds out who serves the disks.
func (s *Service) Follow(set *settings.Settings) {
	var refusal *Problem
	server := ""
	if set.WatchdogFencing != 0 {
		server = s.server()
	}
	switch {
	case server != "":
		refusal = &Problem{
			Found: server + ", so its death would reset the other nodes",
			Fix:   "on every node, type: o2cb_ctl configure --watchdog-fencing=false",
		}
	case set.IfDeclaredDead == settings.Warn:
		refusal = &Problem{
			Found: settings.IfDeclaredDead + " is " + settings.Warn,
			Fix:   "o2cb_ctl configure --if-declared-dead reset",
		}
	case !set.StorageFencing:
		refusal = &Problem{"storage fencing is off", "on every node, type: o2cb_ctl configure --storage-fencing"}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if timeout := time.Duration(set.WatchdogFencing) * time.Second; timeout != s.timeout {
		s.timeout, s.report.NearReset = timeout, nil
	}
	s.refusal, s.served = refusal, server != ""
}

// server says which node of the cluster serves a device of this one, or returns "". A server with an address that this
// node cannot recognise finds that out itself, and then accepts no promise.
func (s *Service) server() string {
	c := s.Online()
	for _, device := range keys.UsedDevices(s.Machine, c) {
		addresses, local := s.Servers(device)
		for _, n := range c.Nodes {
			if n.Local && local || slices.Contains(addresses, n.Address) {
				return "node " + n.Name + " serves " + device
			}
		}
	}
	return ""
}

// Report returns the state at the end of the last round.
func (s *Service) Report() Report {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.Since(s.nearAt) > nearResetLife {
		s.report.NearReset = nil
	}
	return s.report
}

func (s *Service) termsOf(node int) *terms {
	if s.terms[node] == nil {
		s.terms[node] = &terms{covered: s.Now()}
	}
	return s.terms[node]
}

func (s *Service) receive(packet []byte) {
	m, ok := Parse(packet)
	if !ok {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.promises.hear(m, s.Now()) {
		t := s.termsOf(m.From)
		t.keys, t.heartbeats, t.disks = m.Keys, m.Heartbeats, s.keys.DisksWith(m.Keys)
	}
}

// fence makes one attempt to declare a node dead. It blocks while a disk does.
func (s *Service) fence(ctx context.Context, c *cluster.Cluster, r power.Reset) {
	err := r.Declare(ctx, s.Machine, c, func(event string) { s.log.Warnf("%s", event) })
	s.mu.Lock()
	t := s.termsOf(r.Node)
	if err != nil && !t.failed && ctx.Err() == nil {
		s.log.Warnf("%s", logtext.WatchdogFailed.With(host.Name(c, r.Node), err))
	}
	t.failed = err != nil
	s.mu.Unlock()
	_ = s.Sleep(ctx, watch.CalmPause) // by then the note has been read
	s.mu.Lock()
	defer s.mu.Unlock()
	t.fencing = false
}
