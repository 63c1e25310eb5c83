// SPDX-License-Identifier: Apache-2.0

package dlmtest

import (
	"context"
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
