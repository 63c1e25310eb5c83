// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/debugfs"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2cb/internal/o2net"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
)

// Types that describe the users of the cluster. See package usage.
type (
	// Domain is a lock domain that this node has joined.
	Domain = usage.Domain
	// Holder is a process that has something open in a lock domain.
	Holder = usage.Holder
	// Volume is a mounted OCFS2 volume and its users.
	Volume = usage.Volume
	// VolumeUser is a process that keeps a volume from being unmounted.
	VolumeUser = usage.VolumeUser
	// Waiter is a process that waits in the kernel for a lock.
	Waiter = usage.Waiter
	// InUseError lists the users that keep a cluster from going offline, or a heartbeat from
	// stopping. It matches unix.EBUSY.
	InUseError = usage.InUseError
	// Obstacle is a use of the cluster that cannot be ended by force.
	Obstacle = usage.Obstacle
	// LockReport lists the holders and waiters of cluster-wide locks.
	LockReport = usage.LockReport
	// LockDomain is a lock domain that this node has joined, with its locks.
	LockDomain = usage.LockDomain
	// LockResource is a lock that this node knows.
	LockResource = usage.LockResource
	// LockHolder is a process that holds a lock.
	LockHolder = usage.LockHolder
	// LockWaiter is a process that waits for a lock.
	LockWaiter = usage.LockWaiter
	// LockLevel is the mode in which a lock is held or requested.
	LockLevel = usage.LockLevel
	// UnknownDomainError reports that this node has not joined a lock domain.
	UnknownDomainError = usage.UnknownDomainError
)

// The levels of a lock.
const (
	SharedLock    = usage.SharedLock
	ExclusiveLock = usage.ExclusiveLock
)

// ErrDomainsChange means that a process is joining or leaving a lock domain, which can block for as
// long as a node does not respond. It matches unix.EBUSY.
var ErrDomainsChange = usage.ErrDomainsChange

// Locks returns the holders and waiters of the locks on this node. See [usage.View.Locks].
func (m *Manager) Locks(ctx context.Context) (LockReport, error) { return m.LocksIn(ctx, "") }

// LocksIn is like Locks for one domain, or for all if domain is empty. See [usage.View.LocksIn].
func (m *Manager) LocksIn(ctx context.Context, domain string) (r LockReport, err error) {
	if r, err = m.usage.LocksIn(ctx, domain); r.WaitsForNode() {
		r.SilentNodes, _ = patience.AbandonAfter(ctx, time.Second, nil, m.silentNodes) // configfs blocks while a heartbeat starts
	}
	if _, isUnknown := errors.AsType[*UnknownDomainError](err); !isUnknown { // that error needs no context
		explain("locks", &err)
	}
	return r, err
}

// silentNodes returns the nodes that have missed a keepalive message, or that count as alive without a connection.
func (m *Manager) silentNodes() (names []string, err error) {
	c, err := m.Registered()
	if c == nil {
		return nil, err
	}
	silences, err := o2net.Silences(c)
	if err != nil {
		return nil, err
	}
	mount, _ := m.stack.DebugFS()
	live := debugfs.Nodes(mount, "o2hb/livenodes")
	for _, n := range c.Nodes {
		silence, connected := silences[n.Number]
		unreachable := !connected && !n.Local && slices.Contains(live, n.Number)
		if silence > 2*c.Timing.KeepaliveDelay || unreachable {
			names = append(names, n.Name)
		}
	}
	return names, nil
}

// LockNames returns the sorted names of the locks that this node knows, by domain. It omits the
// gates, which are auxiliary locks of libo2dlm. Like Locks, it waits at most a second for each answer of the kernel.
func (m *Manager) LockNames(ctx context.Context) (_ map[string][]string, err error) {
	defer explain("lock names", &err)
	return m.usage.LockNames(ctx)
}
