// SPDX-License-Identifier: Apache-2.0

package dlmtest

import (
	"context"
	"errors"
	"sync"

	"github.com/o2cb-go/o2cb/libo2dlm"
)

// Node is a simulated node. Pass its Domain to the code that is to run on it. Crash, Kill and Close
// release the locks, mutexes, leases and permits of that code. A Node is safe for concurrent use.
type Node struct {
	*libo2dlm.Domain
	kill func(crash bool) // see testhook.Observe

	mu       sync.Mutex // no call of the domain is made under it
	holds    []*libo2dlm.Hold
	leases   []*libo2dlm.Lease
	requests []*Request
}

// track records a new hold or lease of the domain.
func (n *Node) track(created any) {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch v := created.(type) {
	case *libo2dlm.Hold:
		n.holds = append(n.holds, v)
	case *libo2dlm.Lease:
		n.leases = append(n.leases, v)
	}
}

// tracked returns all holds, leases and requests so far, including those that have ended.
func (n *Node) tracked() ([]*libo2dlm.Hold, []*libo2dlm.Lease, []*Request) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.holds, n.leases, n.requests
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
//
// The goroutines of the code on the node keep running, and see a closed domain:
//
//   - Waiting calls and later requests return libo2dlm.ErrClosed, and Domain.Lost is closed.
//   - The methods of a Hold return libo2dlm.ErrReleased, its Token is 0, and Contended is closed.
//   - Lease.Run cancels its work and returns libo2dlm.ErrClosed. Crash does not wait for the work.
func (n *Node) Crash() error {
	n.kill(true) // before the code learns of the crash and releases its locks
	return n.shutdown(allLeases)
}

// Kill simulates a program that ends by SIGKILL or os.Exit on a node that stays up. Its locks are
// released, and so are its leases with PassOn. Its other leases stay on the node until Crash, Close
// or Resign, and no other node can get them. The code on the node sees the same as after Crash.
func (n *Node) Kill() error {
	n.kill(false)
	return n.shutdown((*libo2dlm.Lease).PassesOn)
}

// Close shuts the node down cleanly: it cancels its requests and releases its locks and leases.
// It may be called more than once, and after Crash or Kill.
func (n *Node) Close() error { return n.shutdown(allLeases) }

func allLeases(*libo2dlm.Lease) bool { return true }

// shutdown closes the domain, resigns the leases for which resigns returns true, and releases every hold.
func (n *Node) shutdown(resigns func(*libo2dlm.Lease) bool) (err error) {
	_, _, requests := n.tracked()
	for _, r := range requests {
		r.Cancel()
	}
	_ = n.Domain.Close() // its only error is that locks are still held
	<-n.Lost()
	holds, leases, _ := n.tracked()
	for _, l := range leases {
		if resigns(l) {
			err = errors.Join(err, l.Resign(context.Background()))
		}
	}
	for _, h := range holds {
		if failed := h.Release(); !errors.Is(failed, libo2dlm.ErrReleased) {
			err = errors.Join(err, failed)
		}
	}
	return err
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
