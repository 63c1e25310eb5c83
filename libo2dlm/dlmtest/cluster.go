// SPDX-License-Identifier: Apache-2.0

// Package dlmtest helps to test programs that use package libo2dlm, without a cluster
// and without root. A test can simulate other nodes that hold or request locks, node
// crashes, lost values and slow requests.
//
//	c := dlmtest.New(t.TempDir())
//	d, err := libo2dlm.Join(ctx, "myapp", c.Options()) // the program under test
//	…
//	other, err := c.Node("myapp")                      // another node
//	…
//	h, err := other.TryLock("reindex", libo2dlm.Exclusive)
//	// now the program cannot get the lock
//
// To test the death of the program's own node, run the program with other.Domain and call [Node.Crash].
//
// A simulated node joins the same directory with libo2dlm.JoinOptions.SingleNode. It holds
// locks, waits for them and notifies their holders like another process of this machine.
// The program sees the same Contended, ErrBusy, ErrValueLost and fencing tokens as on a
// cluster. Three things are not simulated, and need a test on a real cluster:
//
//   - a wait in the kernel that keeps a process from exiting
//   - a lock level that a node's kernel still caches from an earlier hold
//   - the fencing of a node
//
// The race detector knows that a lock orders its holders, also on different nodes. Do not wait for a lock under
// testing/synctest: the wait is a system call, so the fake clock stops and no timeout expires.
//
// To run a program without a cluster, you need only SingleNode, not this package.
package dlmtest

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/libo2dlm"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/testhook"
)

// Cluster is a simulated cluster in a directory.
type Cluster struct{ dir string }

// New returns a cluster in dir, without accessing it. The directory must exist on a local file
// system that supports flock(2), and the caller must remove it afterwards. T.TempDir is suitable.
func New(dir string) *Cluster { return &Cluster{dir} }

// Options returns the options with which the program under test joins the cluster. The caller
// may change all fields except Mount and SingleNode.
func (c *Cluster) Options() *libo2dlm.JoinOptions {
	return &libo2dlm.JoinOptions{Mount: c.dir, SingleNode: true}
}

// Node adds a node that has joined the domain. The node exists until its Crash or Close.
// An error comes from libo2dlm.Join.
func (c *Cluster) Node(domain string) (*Node, error) {
	d, err := libo2dlm.Join(context.Background(), domain, c.Options())
	if err != nil {
		return nil, err
	}
	n := &Node{Domain: d}
	n.kill = testhook.Observe(d, n.track)
	return n, nil
}

// LoseValue discards a lock's value. On a cluster that happens when the node dies that last held
// or cached the lock exclusively. From the next hold on, libo2dlm.Hold.Value returns ErrValueLost,
// and the next token is Restarted. LoseValue fails with libo2dlm.ErrBusy while the lock is held,
// because a live holder keeps the value.
func (c *Cluster) LoseValue(domain, resource string) error {
	n, err := c.Node(domain)
	if err != nil {
		return err
	}
	defer n.Close()
	h, err := n.Domain.TryLock(resource, libo2dlm.Exclusive)
	if err != nil {
		return err
	}
	if err := h.SetRawValue(nil); err != nil {
		_ = h.Release() // report the first error
		return err
	}
	return h.Release()
}

// Stall delays all requests for a lock until resume is called. They are neither granted nor
// refused, as when the network is slow or the lock's master node has just died. A held lock
// stays held, and a Mutex can still use a lock that it has cached. resume may be called more
// than once.
//
// Stall takes the lock's gate (see libo2dlm.Gate), so it first waits for a request in progress.
// It has no effect on a lock declared ExclusiveOnly, which has no gate.
func (c *Cluster) Stall(domain, resource string) (resume func(), err error) {
	fail := func(op string, err error) (func(), error) {
		return nil, fmt.Errorf("stall %q of domain %q: %s: %w", resource, domain, op, err)
	}
	n, err := c.Node(domain) // checks the name and creates the directory
	if err != nil {
		return nil, err
	}
	defer n.Close()
	for {
		path := filepath.Join(c.dir, domain, libo2dlm.Gate(resource))
		fd, err := unix.Open(path, unix.O_RDWR|unix.O_CREAT|unix.O_CLOEXEC|unix.O_NOFOLLOW, 0o600)
		if err != nil {
			return fail("open", err)
		}
		if err := dlmfs.Retry(func() error { return unix.Flock(fd, unix.LOCK_EX) }); err != nil {
			unix.Close(fd)
			return fail("flock", err)
		}
		var st unix.Stat_t
		if err := unix.Fstat(fd, &st); err != nil {
			unix.Close(fd)
			return fail("fstat", err)
		}
		if st.Nlink > 0 {
			return sync.OnceFunc(func() { unix.Close(fd) }), nil
		}
		unix.Close(fd) // the gate was removed during the wait
	}
}

// Node is a simulated node. Pass its Domain to the code that is to run on it. Crash, Kill and Close
// release the locks, mutexes, leases and permits of that code. A Node is safe for concurrent use.
type Node struct {
	*libo2dlm.Domain
	kill func(crash bool) // see testhook.Observe

	mu       sync.Mutex // guards the lists; no call of the domain is made under it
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
