// SPDX-License-Identifier: Apache-2.0

// Package member connects a node to the other nodes of the cluster. It joins the lock domain, holds the leases of
// groups, and exchanges state with the other daemons. It decides nothing: View returns what it knows, and Acquire,
// Resign and RequestFailback carry out the caller's decisions.
//
// Except to detect a split of the domain (split.go) and to wake each other (wake.go), the daemons communicate only
// through the lock manager:
//   - A note is the value block of a lock: a short text that all nodes can read (notes.go).
//   - The desired state of a group or a node is set by commands, and stored on every node's disk (command.go).
//   - A notification tells the other daemons which group to read again (package news, poller.go).
//   - The presence is a lease that a daemon holds while it is in the cluster (peers.go, presence.go).
//   - The pulse is a note that a daemon changes regularly, to show that it does not hang (pulse.go).
//   - A report has the details that clstat shows about other nodes (report.go).
//
// The package also uses these words:
//   - A group is a set of services from the table, cltab(5). A cluster group runs on one node at a time, and a local
//     group on each node independently.
//   - A lease is the cluster-wide lock of a group. The node that holds it is the group's owner or holder. To resign is
//     to release it. Its token is a number that changes each time the lease is acquired.
//   - The target is the node to which a group was told to move.
//   - A peer is the daemon of another node.
//   - A suspect is a node that may be dying, because its pulse is missing (holder.go).
//   - A session lasts from joining the lock domain until losing it.
//   - A poll is one round of publishing this node's state and reading that of the others.
package member

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/o2cb-go/o2cb/init/clinit/internal/board"
	"github.com/o2cb-go/o2cb/init/clinit/internal/split"
	"github.com/o2cb-go/o2cb/init/clinit/owner"
	"github.com/o2cb-go/o2cb/internal/sys/errorlog"
	"github.com/o2cb-go/o2cb/internal/sys/lsm"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2dlm"
)

// Options configure a Member.
type Options struct {
	Node         string                                          // the name of this node
	PollInterval time.Duration                                   // between two polls of the cluster
	Join         func(context.Context) (*libo2dlm.Domain, error) // joins the lock domain
	Nodes        func() []string                                 // the names of all nodes of the cluster
	Dir          string                                          // on a disk, for the copies of desired states
	RegionsFile  string                                          // records the heartbeat regions in use; "": use none
	Network      split.Network                                   // nil: a split of the domain is not detected
	Log          logrus.FieldLogger

	// Changed is called when View has changed. It must return at once.
	Changed func()
	// Alive reports whether the daemon's main loop has run lately. It must return at once, and may be nil.
	Alive func() bool
	// Vacate reports whether no cluster group is left on this node. If lost is set, the node has lost its heartbeat, and
	// Vacate must kill the groups first.
	Vacate func(lost bool) bool
	// Hazard returns the value for View.Hazard. It may be nil.
	Hazard func() string
	// RunIsFull returns the value for View.RunIsFull. It may be nil.
	RunIsFull func() bool
	// Fence returns when no dead node can write to some volumes; see ConfirmMounted in package fence. It may be nil.
	Fence func(ctx context.Context, mountPoints []string, report func(string)) error
}

// Member is this node's membership in the cluster. It is safe for concurrent use, except that one goroutine must make
// all calls that change a lease (see beginCall).
//
// mu guards the fields below it, and is never held during a call to the lock manager. While it is unlocked:
//   - active is nil exactly when view.Joined is zero.
//   - leases has a group exactly when that group is Owned in view. A lease can outlive its session: it is then
//     Lost, and stays until the caller resigns.
//   - A map that View has returned is never written again.
//   - view.Version has grown with every change of view.
type Member struct {
	Options
	kernel        kernel
	regions       *regionUse
	names         names
	pulseInterval time.Duration  // defaultPulseInterval, except in tests
	joinTried     chan struct{}  // closed after the first attempt to join
	resigning     sync.WaitGroup // the calls of Resign that still run in the background
	failures      errorlog.Filter

	fences    fences      // see awaitFence
	freshJoin atomic.Bool // this node was outside the domain before the next session

	mu     sync.Mutex
	view   View
	plan   Plan
	leases map[string]*heldLease
	active *session // nil: this node is in no cluster

	groupsShared bool // View has returned view.Groups, so the next change must copy it
	groupsEdited bool // the update in progress has changed a group
}

// session is the state from joining the cluster until losing it. Several goroutines share it: each field is either
// constant or synchronizes itself.
type session struct {
	domain     *libo2dlm.Domain
	store      *board.Store
	ctx        context.Context // ends with the session
	calls      sync.WaitGroup  // calls in progress that change a lease or its notes
	localLocks localLocks

	unsent nameSet // notifications that have failed, and that the next poll repeats
	dirty  nameSet // groups that the next poll reads even without a notification

	reportRequests chan reportRequest // from the poller to the reporter
	woken          chan struct{}      // requests an early poll

	workers                     sync.WaitGroup
	livePeers                   atomic.Pointer[map[string]peer] // the poller's peers, for other goroutines; the map is never changed
	suspects                    suspects
	pollProgress, pulseProgress progress // of the poller, and of the reader of pulses
}

func (m *Member) newSession(ctx context.Context, domain *libo2dlm.Domain) *session {
	m.names.update(m.Nodes())
	s := &session{domain: domain, ctx: ctx, reportRequests: make(chan reportRequest, 1), woken: make(chan struct{}, 1)}
	s.store = &board.Store{Domain: domain, Dir: m.Dir, Node: m.nodeNumber(), Announce: s.notifyDesired}
	s.livePeers.Store(new(map[string]peer))
	s.pollProgress.touch()
	s.pulseProgress.touch()
	return s
}

// New returns a Member that has not joined yet. Run joins.
func New(o Options) *Member {
	m := &Member{
		Options:       o,
		kernel:        &realKernel{log: o.Log},
		pulseInterval: defaultPulseInterval,
		joinTried:     make(chan struct{}),
		leases:        make(map[string]*heldLease),
	}
	m.view.Groups = make(map[string]Group)
	m.view.RunIsFull = o.RunIsFull != nil && o.RunIsFull() // the first report precedes the first poll
	m.names.own = o.Node
	if o.Node == NodeName() {
		m.names.host = hostName("/")
	}
	m.regions = loadRegionUse(o.RegionsFile)
	return m
}

// SetPlan sets the groups that this node polls, and what it publishes.
func (m *Member) SetPlan(p Plan) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.active != nil && (p.completes(m.plan) || p.Table != m.plan.Table) {
		m.active.wake()
	}
	m.plan = p
}

func (m *Member) currentPlan() Plan {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.plan
}

func (m *Member) session() *session {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.active
}

// joinRetryInterval is the time between two attempts to join the cluster.
const joinRetryInterval = 5 * time.Second

// Run joins the cluster, and joins again whenever this node has lost it, until ctx ends.
func (m *Member) Run(ctx context.Context) {
	defer m.resigning.Wait()
	tried := sync.OnceFunc(func() { close(m.joinTried) })
	defer tried()
	for lastErr := ""; ; {
		domain, err := m.join(ctx)
		if err == nil {
			lastErr = ""
			m.runSession(ctx, domain, tried)
		} else {
			err = lsm.Explain(err)
			m.update(func(v *View) { v.JoinErr = err })
			tried()
			if ctx.Err() == nil && lastErr != err.Error() {
				lastErr = err.Error()
				m.Log.Warnf("cluster groups cannot start on this node yet: %v", err)
			}
		}
		if patience.Sleep(ctx, joinRetryInterval) != nil {
			return
		}
	}
}

// runSession polls the cluster until this node loses it or ctx ends. It calls joined once View shows the session.
func (m *Member) runSession(ctx context.Context, domain *libo2dlm.Domain, joined func()) {
	sessionCtx, end := context.WithCancelCause(ctx)
	s := m.newSession(sessionCtx, domain)
	// End the session as soon as the domain is lost.
	go func() {
		select {
		case <-domain.Lost():
			end(owner.ErrLost) // at once, because calls to the lock manager can block now
		case <-sessionCtx.Done():
		}
	}()
	m.update(func(v *View) {
		*v = View{Joined: time.Now(), RunIsFull: v.RunIsFull, Groups: v.Groups, Nodes: v.Nodes}
		m.active = s
	})
	joined()
	m.startMonitors(s)
	s.workers.Go((&reporter{Member: m, session: s, heads: make(map[string]string)}).run)
	newPoller(m, s).run()
	s.workers.Wait()
	// The session has ended. If the daemon is not exiting, the cause is that the domain was lost.
	if ctx.Err() == nil {
		m.recordRegionsLost()
	}
	m.update(func(v *View) {
		*v = View{JoinErr: owner.ErrLost, RunIsFull: v.RunIsFull, Groups: v.Groups, Nodes: v.Nodes}
		// Forget what the other nodes have published. An owned group stays, marked as Lost, until the caller resigns.
		for name, g := range v.Groups {
			m.setGroup(name, Group{Owned: g.Owned, Lost: g.Owned, Inherited: g.Inherited, Busy: g.Busy})
		}
		m.active = nil
	})
	end(owner.ErrLost)
	m.awaitResigned(ctx)
	s.calls.Wait()
	_ = domain.Close() // it fails if a lease stays with this node
}

// nodeNumber returns the number with which this node's serials end; see decide.Next. It is not always unique.
func (m *Member) nodeNumber() uint8 {
	if at := slices.Index(m.Nodes(), m.Node); at >= 0 {
		return uint8(at % 255)
	}
	return 0
}

// Wait waits for the first attempt to join. It returns nil if this node is a member, and otherwise the reason.
func (m *Member) Wait(ctx context.Context) error {
	select {
	case <-m.joinTried:
	case <-time.After(callTimeout):
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	switch v := m.View(); {
	case m.session() != nil:
		return nil
	case v.JoinErr != nil:
		return v.JoinErr
	}
	return errors.New("clinit has not tried to join yet; to see why, type: o2cb_ctl status")
}

// View returns a snapshot of what this node knows about the cluster.
func (m *Member) View() View {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.groupsShared = true
	return m.view
}

// viewWithoutGroups is cheaper than View: the next update need not copy the groups.
func (m *Member) viewWithoutGroups() View {
	m.mu.Lock()
	defer m.mu.Unlock()
	v := m.view
	v.Groups = nil
	return v
}

func (m *Member) group(name string) Group {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.view.Groups[name]
}

// update applies do to the view, and calls Changed if that made a difference. do runs with mu held, and may change
// groups only through setGroup.
func (m *Member) update(do func(*View)) {
	m.mu.Lock()
	prev := m.view
	m.groupsEdited = false
	do(&m.view)
	m.view.Version = prev.Version
	same := !m.groupsEdited && reflect.DeepEqual(prev, m.view) // it does not walk a map that both share
	if !same {
		m.view.Version++
	}
	m.mu.Unlock()
	if !same {
		m.Changed()
	}
}

// setGroup replaces a group. It may only be called within update.
func (m *Member) setGroup(name string, g Group) {
	if m.view.Groups[name] == g {
		return
	}
	if m.groupsShared {
		m.view.Groups, m.groupsShared = maps.Clone(m.view.Groups), false
	}
	m.view.Groups[name], m.groupsEdited = g, true
}

// updateGroup applies do to one group of the view.
func (m *Member) updateGroup(name string, do func(*Group)) {
	m.update(func(v *View) {
		g := v.Groups[name]
		do(&g)
		m.setGroup(name, g)
	})
}

func (m *Member) heldLease(group string) *heldLease {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.leases[group]
}

// beginCall marks a group as Busy, unless it is already or may returns false. It reports whether it did. The caller
// must then clear Busy, and call s.calls.Done if s is not nil.
//
// It checks and sets Busy in two critical sections, so only one goroutine may call it.
func (m *Member) beginCall(group string, may func(*Group) bool) (s *session, ok bool) {
	m.mu.Lock()
	g := m.view.Groups[group]
	s = m.active
	ok = !g.Busy && may(&g)
	if ok && s != nil {
		s.calls.Add(1)
	}
	m.mu.Unlock()
	if ok {
		m.updateGroup(group, func(g *Group) { g.Busy = true; g.calls++ })
	}
	return s, ok
}

// awaitResigned waits until the caller has resigned all leases of a lost session, or until ctx ends.
func (m *Member) awaitResigned(ctx context.Context) {
	for ctx.Err() == nil {
		m.mu.Lock()
		left := len(m.leases)
		m.mu.Unlock()
		if left == 0 {
			return
		}
		_ = patience.Sleep(ctx, m.PollInterval) // the loop checks ctx
	}
}
