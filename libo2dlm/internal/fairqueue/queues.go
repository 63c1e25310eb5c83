// SPDX-License-Identifier: Apache-2.0

package fairqueue

import (
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockdir"
)

const (
	// timeout is how long a request waits for its ticket. Live nodes answer in a few milliseconds.
	timeout = 500 * time.Millisecond

	// maxTickets limits the threads of one domain's tickets. With the default of MaxWaiters, two
	// domains stay below the Go runtime's limit of 10,000 threads.
	maxTickets = 512
)

// Queues is a process's access to the queues of one domain.
type Queues struct {
	node uint8

	mu      sync.Mutex
	tickets map[names]bool // includes those that timed out and are still in the kernel
}

// New returns the queues of a domain, as seen from the node with that number.
func New(node uint8) *Queues { return &Queues{node: node, tickets: map[names]bool{}} }

// Enter appends a request to the lock's queue. The request is at the front when it has acquired and released
// the lock called predecessor. That name is empty if the request is first or has to bypass the queue.
// Call leave when the lock is granted or the request has failed. It reports whether another ticket
// waited for this one. The ticket leaves earlier if wanted returns false.
//
// A ticket can outlive its request. Enter calls release when it no longer needs dir, possibly much later and
// on another goroutine.
func (q *Queues) Enter(dir *lockdir.Dir, lock string, wanted func() bool, release func()) (predecessor string, leave func() bool) {
	n := names(dlmfs.Queue(lock))
	if !q.admit(n) {
		release()
		return "", Bypassed
	}
	t := &ticket{dir: dir, names: n, node: q.node, thread: dir.Threads.Get()}
	entered, done := make(chan string, 1), make(chan struct{})
	t.thread.Wait.Reset()
	t.thread.Go(func() { t.run(entered, done, wanted) })
	leave = func() bool {
		close(done)
		<-t.thread.Done
		dir.Threads.Put(t.thread)
		q.mu.Lock()
		delete(q.tickets, n)
		q.mu.Unlock()
		release()
		return t.followed
	}
	select {
	case predecessor = <-entered:
		return predecessor, leave
	case <-time.After(timeout):
		t.thread.Wait.Cancel()
		go leave()
		return "", Bypassed
	}
}

// Bypassed is the leave function of a request without a ticket.
func Bypassed() bool { return false }

// admit counts a new ticket. It refuses one that would only wait behind a ticket that has timed out.
func (q *Queues) admit(n names) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.tickets) >= maxTickets || q.tickets[n] {
		return false
	}
	q.tickets[n] = true
	return true
}
