// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/evict"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
)

// Types for evicting the users of the cluster. See package evict.
type (
	// Ladder holds how long [Manager.Evict] waits after each stage before it escalates.
	Ladder = evict.Ladder
	// Act is a kind of action that Evict takes.
	Act = evict.Act
	// Eviction is one action of [Manager.Evict].
	Eviction = evict.Eviction
	// ObstacleError lists uses of the cluster that [Manager.Evict] does not end. Nothing was changed.
	ObstacleError = evict.ObstacleError
	// StuckError lists processes that no signal can end.
	StuckError = evict.StuckError
	// EvictError reports a failure after [Manager.Evict] has begun, and what is still in use.
	EvictError = evict.EvictError
)

// The kinds of action, in the order of escalation.
const (
	Ask       = evict.Ask
	Terminate = evict.Terminate
	Kill      = evict.Kill
	Leave     = evict.Leave
	Unmount   = evict.Unmount
	Stop      = evict.Stop
)

// DefaultGrace is the default grace period of the command-line tool.
const DefaultGrace = evict.DefaultGrace

// NewLadder returns a ladder that gives processes the time grace to exit after SIGTERM, and half as
// long before that to release their locks. If grace is 0, there is no pause between the stages.
var NewLadder = evict.NewLadder

// Evict ends all use of the cluster, so that [Manager.Offline] can follow. It cancels the late mounts, which are
// mounts that wait in the background for a disk or for the cluster. It sends SIGTERM to
// each running mount.ocfs2, and waits up to the dead time for these. It then asks processes to
// release their locks, terminates and then kills those that use a volume or a lock domain, and
// unmounts the volumes. In local mode it leaves the lock domains before the unmounts, and stops the
// regions after them. The volumes and regions that the fewest nodes use go first.
// Each stage applies only to the users that remain from the previous one.
//
// The name must be empty or match the kernel's cluster. Evict returns its actions in order, even if
// it fails. If observe is not nil, it is called before each action. Evict needs root.
//
// To ask for a lock, Evict touches the lock's file with utimensat(2), which the holder sees as
// IN_ATTRIB in inotify(7). The holder would also see an open, but that can hang in the kernel.
//
// A process gets SIGTERM and the ladder's grace period before SIGKILL. Only processes that use the
// cluster at that moment are signalled. Evict can fail in these ways:
//
//   - [*ObstacleError]: it would have to signal process 1, this process, its ancestors or its
//     session leader, or to remove a loop device, swap, an NFS server or another file system on a
//     volume. Nothing is changed.
//   - [*StuckError]: a process waited in the kernel for a lock during the whole time that holders
//     had to release theirs. No signal is sent. If another node does not answer, Evict first waits until
//     it does or is declared dead.
//   - [*EvictError]: any error after the first action. That includes the end of ctx, which is
//     checked between actions and during waits.
//
// If the Manager's root belongs to another system, nothing is changed.
//
// While Evict runs, mounts and starts of local heartbeats fail, and programs that use libo2dlm wait with their joins.
// That ends when it returns. [Manager.ForceOffline] leaves no such gap before the cluster is offline.
func (m *Manager) Evict(ctx context.Context, name string, ladder Ladder, observe func(Eviction)) ([]Eviction, error) {
	return m.evict(ctx, name, m.eviction(ladder, observe))
}

// ForceOffline is [Manager.Evict] followed by [Manager.Offline], and returns the results of both. No mount and no
// program that uses libo2dlm can begin to use the cluster in between.
func (m *Manager) ForceOffline(
	ctx context.Context, name string, ladder Ladder, observe func(Eviction),
) ([]Eviction, Report, error) {
	// Offline runs once: inside the eviction, while new users are still held off, or else below.
	offline := sync.OnceValues(func() (Report, error) { return m.Offline(ctx, name) })
	options := m.eviction(ladder, observe)
	options.Then = func() { _, _ = offline() } // its results are returned below
	evicted, err := m.evict(ctx, name, options)
	if err != nil {
		return evicted, Report{}, err
	}
	report, err := offline() // without a cluster it has not run yet, and may have to repair an interrupted change
	return evicted, report, err
}

func (m *Manager) evict(ctx context.Context, name string, options evict.Options) (_ []Eviction, err error) {
	defer explain("evict", &err)
	// Taking the lock waits for a change in progress, and fails early without root.
	_, unlock, err := m.operations.Lock(ctx)
	if err != nil {
		return []Eviction{}, err
	}
	unlock()
	_, have, err := m.operations.Running()
	if err != nil || have == nil {
		return []Eviction{}, err
	}
	if name != "" && name != have.Name {
		return []Eviction{}, &NotOnlineError{Name: name, Online: have.Name}
	}
	return evict.Run(ctx, options)
}

// eviction returns the options with which package evict works on this Manager's system.
func (m *Manager) eviction(ladder Ladder, observe func(Eviction)) evict.Options {
	return evict.Options{
		Root:    m.root,
		Cluster: evictable{m},
		Users:   m.usage,
		DLMFS:   m.stack.DLMFS,
		Ladder:  ladder,
		Observe: observe,
		Log:     m.log,
		Notify:  m.notifyOfWait,
		SilentNodes: func() []string {
			names, _ := patience.AbandonAfter(context.Background(), time.Second, nil, m.silentNodes) // configfs may block
			return names
		},
	}
}

// evictable is the kernel's cluster as package evict sees it.
type evictable struct{ m *Manager }

func (e evictable) Lock(ctx context.Context) (unlock func(), err error) {
	_, unlock, err = e.m.operations.Lock(ctx)
	return unlock, err
}

func (e evictable) Running() (*cluster.Cluster, error) {
	_, have, err := e.m.operations.Running()
	return have, err
}

func (e evictable) StopHeartbeat(ctx context.Context, region string) (stopped bool, err error) {
	_, stopped, err = e.m.StopHeartbeat(ctx, region)
	if errors.Is(err, heartbeat.ErrNotRunning) || errors.Is(err, ErrNoCluster) { // another process was quicker
		return true, nil
	}
	return stopped, err
}
