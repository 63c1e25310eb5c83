// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/internal/board"
	"github.com/o2cb-go/o2cb/init/clinit/owner"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2dlm"
)

// The tables of the nodes can differ: a group can be a cluster group on one node, and a local group on another. The
// name lock keeps the two from running at the same time. The owner of the cluster group holds it exclusively. Nodes
// that run a local group of that name share it.

func nameLockName(group string) string { return libo2dlm.Name("t." + group) }

// The timeouts for a node that only caches a name lock to release it, and for FindClashes to join the cluster.
const (
	nameLockTimeout = 5 * time.Second
	joinTimeout     = 5 * time.Second
)

// tryNameLock takes the name lock of a group. busy means that another node holds it at a conflicting level.
func tryNameLock(
	ctx context.Context, domain *libo2dlm.Domain, name string, level libo2dlm.Level,
) (h *libo2dlm.Hold, busy bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, nameLockTimeout)
	defer cancel()
	h, err = domain.TryLockContext(ctx, nameLockName(name), level)
	if errors.Is(err, libo2dlm.ErrBusy) {
		return nil, true, nil
	}
	return h, false, err
}

// askOwner asks for the owner of a lease, and repeats that while it is unknown. A free lease gives that answer too, if
// the lock manager takes a second or another process asks at the same moment.
func askOwner(ctx context.Context, ask func(context.Context) (string, error)) error {
	const attempts, pause = 5, 200 * time.Millisecond
	for attempt := 1; ; attempt++ {
		_, err := ask(ctx)
		if !errors.Is(err, libo2dlm.ErrOwnerUnknown) || attempt == attempts || patience.Sleep(ctx, pause) != nil {
			return err
		}
	}
}

// isClusterGroup reports whether another node runs a cluster group of that name.
func isClusterGroup(ctx context.Context, domain *libo2dlm.Domain, name string) (bool, error) {
	k := owner.Keeper{Domain: domain, Group: name}
	if err := askOwner(ctx, k.Owner); err == nil || errors.Is(err, libo2dlm.ErrOwnerUnknown) {
		return true, nil // its daemon may be dead, and hold no lock
	} else if !errors.Is(err, libo2dlm.ErrNoOwner) {
		return false, nil // the name is not valid for a cluster group
	}
	h, busy, err := tryNameLock(ctx, domain, name, libo2dlm.Shared)
	if h != nil {
		err = h.Release()
	}
	return busy, err
}

// FindClashes returns those of the local groups in names that run as cluster groups on another node. hasClusterGroups
// says that this node's table has cluster groups.
//
// To find out, it has to join the lock domain, and a node in a lock domain must not lose its heartbeat. So a node
// without cluster groups checks only the names for which it has stored a desired state.
//
// unchecked are the names with such a state, if the cluster has not answered in time. They must not start yet. The
// other groups have never been cluster groups here, so a slow cluster does not hold them up.
func (m *Member) FindClashes(ctx context.Context, names []string, hasClusterGroups bool) (clashes, unchecked []string) {
	store := &board.Store{Dir: m.Dir}
	known := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !store.Knows(name) })
	if !hasClusterGroups {
		names = known
	}
	if len(names) == 0 {
		return nil, nil
	}
	joinCtx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	domain, err := m.joinUnlessUnsafe(joinCtx)
	if err != nil && joinCtx.Err() != nil {
		return nil, known
	} else if err != nil {
		return nil, nil // the cluster is offline on this node
	}
	defer domain.Close()
	ctx, cancel = context.WithTimeout(ctx, callTimeout) // not the rest of the join's time: a late answer counts as a clash
	defer cancel()
	for _, name := range names {
		is, err := isClusterGroup(ctx, domain, name)
		if err != nil {
			m.Log.Warnf("group %s: cannot check whether a cluster group has the same name: %v", name, err)
		}
		if is {
			clashes = append(clashes, name)
		}
	}
	return clashes, nil
}

// startGrace is how long a local group may take to start after ReserveLocal.
const startGrace = 10 * time.Second

// localLocks are the name locks of the local groups that this node runs or is about to start.
//
// mu guards both fields, and is held while a lock is requested. So each group has at most one lock, and held stays
// empty once closed is set.
type localLocks struct {
	mu     sync.Mutex
	held   map[string]localLock
	closed bool // the session has ended: a lock taken now would never be released
}

type localLock struct {
	lock  *libo2dlm.Hold
	since time.Time // when the lock was taken or last renewed
}

// expire releases the locks of groups that do not run and are not about to start.
func (l *localLocks) expire(running []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for name, h := range l.held {
		if !slices.Contains(running, name) && time.Since(h.since) > startGrace {
			_ = h.lock.Release()
			delete(l.held, name)
		}
	}
}

// renew keeps the lock of a group, if it is held, for another startGrace.
func (l *localLocks) renew(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if h, held := l.held[name]; held {
		l.held[name] = localLock{h.lock, time.Now()}
	}
}

// close releases all locks.
func (l *localLocks) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, h := range l.held {
		_ = h.lock.Release()
	}
	l.held, l.closed = nil, true
}

// ReserveLocal takes the name lock of a local group that is about to start. It reports whether a cluster group of
// that name runs already. Outside a cluster it does nothing.
func (m *Member) ReserveLocal(ctx context.Context, group string) (busy bool) {
	if s := m.session(); s != nil {
		s.localLocks.renew(group)         // the poller does not know yet that the group starts again
		busy, _ = s.lockLocal(ctx, group) // after an error the next poll tries again
	}
	return busy
}

// lockLocal takes the shared name lock of a local group, unless this node has it. busy means that the owner of a
// cluster group holds it.
func (s *session) lockLocal(ctx context.Context, group string) (busy bool, err error) {
	s.localLocks.mu.Lock()
	defer s.localLocks.mu.Unlock()
	if _, held := s.localLocks.held[group]; held || s.localLocks.closed {
		return false, nil
	}
	h, busy, err := tryNameLock(ctx, s.domain, group, libo2dlm.Shared)
	if h != nil {
		if s.localLocks.held == nil {
			s.localLocks.held = make(map[string]localLock)
		}
		s.localLocks.held[group] = localLock{h, time.Now()}
	}
	return busy, err
}

// holdLocalLocks holds the name locks of the running local groups, and updates View.Clashes.
func (pl *poller) holdLocalLocks(running []string) {
	pl.localLocks.expire(running)
	var clashes []string
	for _, name := range running {
		busy, err := pl.lockLocal(pl.ctx, name)
		if err != nil {
			pl.warn("group "+name, err)
		}
		if busy {
			clashes = append(clashes, name)
		}
	}
	if !slices.Equal(clashes, pl.viewWithoutGroups().Clashes) {
		pl.update(func(v *View) { v.Clashes = clashes })
	}
}

// close releases the name locks and the presence.
func (pl *poller) close() {
	pl.localLocks.close()
	if pl.ownPresence != nil && pl.ownPresence.Owned() {
		ctx, cancel := context.WithTimeout(context.Background(), nameLockTimeout)
		defer cancel()
		_ = pl.ownPresence.Resign(ctx) // it is released even after an error
		_ = pl.notify(ctx, nodesTopic)
	}
}
