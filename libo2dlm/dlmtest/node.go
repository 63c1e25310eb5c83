// SPDX-License-Identifier: Apache-2.0

package dlmtest

import (
	"context"
	"errors"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2dlm"
)

// Node is a simulated node. It has all methods of a libo2dlm.Domain. It tracks the locks and
// leases from its own Lock, TryLock, Want and Lease methods, and releases them in Crash, Kill
// and Close. It is safe for concurrent use.
type Node struct {
	*libo2dlm.Domain

	mu       sync.Mutex
	holds    []*libo2dlm.Hold
	requests []*Request
	leases   map[*libo2dlm.Lease]struct{}
}

// Lock calls libo2dlm.Domain.Lock and tracks the hold.
func (n *Node) Lock(ctx context.Context, resource string, level libo2dlm.Level) (*libo2dlm.Hold, error) {
	return n.track(n.Domain.Lock(ctx, resource, level))
}

// TryLock calls libo2dlm.Domain.TryLock and tracks the hold.
func (n *Node) TryLock(resource string, level libo2dlm.Level) (*libo2dlm.Hold, error) {
	return n.track(n.Domain.TryLock(resource, level))
}

func (n *Node) track(h *libo2dlm.Hold, err error) (*libo2dlm.Hold, error) {
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.holds = append(n.holds, h)
	return h, nil
}

// Lease calls libo2dlm.Domain.Lease and tracks the lease.
func (n *Node) Lease(name string, o *libo2dlm.LeaseOptions) *libo2dlm.Lease {
	l := n.Domain.Lease(name, o)
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.leases == nil {
		n.leases = map[*libo2dlm.Lease]struct{}{}
	}
	n.leases[l] = struct{}{}
	return l
}

// Want requests a lock in the background and returns at once. Within half a second the holder's
// libo2dlm.Hold.Contended channel is closed. A Mutex hands the lock over.
func (n *Node) Want(resource string, level libo2dlm.Level) *Request {
	ctx, cancel := context.WithCancel(context.Background())
	r := &Request{cancel: cancel, done: make(chan struct{})}
	n.mu.Lock()
	n.requests = append(n.requests, r)
	n.mu.Unlock()
	go func() {
		defer close(r.done)
		r.hold, r.err = n.Lock(ctx, resource, level)
	}()
	return r
}

// Crash simulates the death of the node and closes it. Its requests are cancelled, its locks and
// leases are released, and the values of its Exclusive locks are lost. This happens at once,
// whereas a real cluster must first declare the node dead.
func (n *Node) Crash() error {
	return n.shutdown(allLeases, func(h *libo2dlm.Hold) error {
		err := h.SetRawValue(nil)
		if errors.Is(err, unix.EBADF) {
			return nil // the hold is Shared, so other nodes have the value too
		}
		return err
	})
}

// Kill simulates a program that ends by SIGKILL or os.Exit on a node that stays up. Its locks are
// released, and so are its leases with PassOn. Its other leases stay on the node until Crash or
// Close, and no other node can get them.
func (n *Node) Kill() error {
	err := n.shutdown((*libo2dlm.Lease).PassesOn, keepValue)
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.leases) > 0 && errors.Is(err, libo2dlm.ErrInUse) {
		return nil
	}
	return err
}

// Close shuts the node down cleanly: it cancels its requests and releases its locks and leases.
// It may be called more than once, and after Crash or Kill.
func (n *Node) Close() error { return n.shutdown(allLeases, keepValue) }

func allLeases(*libo2dlm.Lease) bool { return true }

func keepValue(*libo2dlm.Hold) error { return nil }

// shutdown cancels the node's requests, resigns the leases for which resigns returns true, and
// releases every hold after calling beforeRelease on it.
func (n *Node) shutdown(resigns func(*libo2dlm.Lease) bool, beforeRelease func(*libo2dlm.Hold) error) error {
	n.mu.Lock()
	requests := n.requests
	n.requests = nil
	n.mu.Unlock()
	for _, r := range requests {
		r.cancel()
		<-r.done
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	var errs []error
	for l := range n.leases {
		if resigns(l) {
			errs = append(errs, l.Resign(context.Background()))
			delete(n.leases, l)
		}
	}
	for _, h := range n.holds {
		err := beforeRelease(h)
		if errors.Is(err, libo2dlm.ErrReleased) {
			continue
		}
		errs = append(errs, err)
		if err := h.Release(); !errors.Is(err, libo2dlm.ErrReleased) {
			errs = append(errs, err)
		}
	}
	n.holds = nil
	return errors.Join(append(errs, n.Domain.Close())...)
}

// Request is a lock request started by [Node.Want].
type Request struct {
	cancel context.CancelFunc
	done   chan struct{}
	hold   *libo2dlm.Hold
	err    error
}

// Done returns a channel that is closed when the request has been granted or has
// failed.
func (r *Request) Done() <-chan struct{} { return r.done }

// Hold waits for the request to finish, and returns the hold or the error.
func (r *Request) Hold() (*libo2dlm.Hold, error) {
	<-r.done
	return r.hold, r.err
}

// Cancel cancels the request. A lock that was already granted stays held.
func (r *Request) Cancel() {
	r.cancel()
	<-r.done
}

// closeOnce returns a function that closes a descriptor when it is first called.
func closeOnce(fd int) func() {
	return sync.OnceFunc(func() { unix.Close(fd) })
}
