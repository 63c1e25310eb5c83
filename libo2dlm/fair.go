// SPDX-License-Identifier: Apache-2.0

package libo2dlm

import (
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/claim"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/fairqueue"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockdir"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
)

// lazyQueues returns a function that creates the queues for JoinOptions.Fair at its first call, so a program that
// never has to wait does not read configfs. The function returns nil if this node's number is unknown.
func lazyQueues() func() *fairqueue.Queues {
	return sync.OnceValue(func() *fairqueue.Queues {
		node, ok := fairqueue.LocalNode(fairqueue.Clusters)
		if !ok {
			return nil
		}
		return fairqueue.New(node)
	})
}

// queuesFor returns the queues in which the request takes its turn, or nil if it goes straight to the kernel.
// A try has no time to wait for a turn. A ticket needs a nonblocking open, which only the o2cb stack allows.
func (d *Domain) queuesFor(q request) *fairqueue.Queues {
	if d.fairQueues == nil || q.queueing != wait || d.mustQueue {
		return nil
	}
	return d.fairQueues()
}

// contendedFor is how long a node keeps using the queue after it has seen contention. Twice the
// request's wait is added, to outlast a hold that is as long as those of the other nodes.
// A later request that sees no contention shortens the time to its own.
const contendedFor = 3 * time.Second

// awaitTurn waits until the request is at the front of the lock's queue, if the lock is contended. claims is the
// request's descriptor of the claim file. Without one the node cannot remember, and always uses the queue.
// Call leave after the last open.
func (b *blockingRequest) awaitTurn(claims int) (leave func()) {
	r, d, dir := b.resource, b.resource.domain, b.dir
	b.showWaiter()
	if b.pathFD < 0 {
		// The lock's file does not exist. Creating it would make later requests believe that the DLM knows this node.
		b.pathFD, _ = unix.MemfdCreate(dlmfs.Waiting+d.name+"/"+r.name, unix.MFD_CLOEXEC)
	}
	at, began := lockfd.OffsetOf(&r.file), time.Now()
	leaveQueue := fairqueue.Bypassed
	if claims == lockfd.None || claim.IsContended(claims, at) {
		leaveQueue = b.queues.Enter(dir, r.name, r.hasWaiter, func() func() {
			d.mu.Lock()
			defer d.mu.Unlock()
			dir.Refs++
			return func() { d.releaseDir(dir) }
		})
	}
	return func() {
		claim.SetContended(claims, at, leaveQueue() || b.gateWanted, contendedFor+2*time.Since(began))
	}
}

// removeQueue removes this node's helper locks of a lock, including those that another program has created.
func (d *Domain) removeQueue(dir *lockdir.Dir, resource string) error {
	var queues *fairqueue.Queues
	if d.fairQueues != nil {
		queues = d.fairQueues()
	}
	if dir.Threads == nil || !queues.HasFiles(dir, resource) {
		return nil
	}
	return fairqueue.Remove(dir, resource)
}
