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

	// maxThreads limits the threads of one domain's tickets. With the default of MaxWaiters, two
	// domains stay below the Go runtime's limit of 10,000 threads.
	maxThreads = 512
)

// Queues is a process's access to the queues of one domain.
type Queues struct {
	node uint8

	mu      sync.Mutex
	threads map[string]bool // by helper lock; includes those that have outlived their requests
}

// New returns the queues of a domain, as seen from the node with that number.
func New(node uint8) *Queues { return &Queues{node: node, threads: map[string]bool{}} }

// Enter appends a request to the lock's queue, and returns when it is at the front or has to bypass the queue.
// Call leave when the lock is granted or the request has failed. It reports whether another ticket
// waited for this one. If wanted returns false, the ticket leaves earlier and Enter returns.
//
// A ticket's threads can outlive its request. Enter calls retain for each, and the function that retain
// returns when the thread no longer needs dir, possibly much later and on another goroutine.
func (q *Queues) Enter(dir *lockdir.Dir, lock string, wanted func() bool, retain func() (release func())) (leave func() bool) {
	t := &ticket{dir: dir, names: names(dlmfs.Queue(lock)), node: q.node}
	waiter := *t
	entered, done, left, front := make(chan string, 1), make(chan struct{}), make(chan struct{}), make(chan struct{})
	finish := q.start(t, t.names.tail(), retain, func() { t.run(entered, done, wanted); close(left) })
	if finish == nil {
		return Bypassed
	}
	leave = func() bool {
		close(done)
		finish()
		return t.followed
	}
	var predecessor string
	select {
	case predecessor = <-entered:
	case <-time.After(timeout):
		t.thread.Wait.Cancel()
		go leave()
		return Bypassed
	}
	if predecessor == "" {
		return leave
	}
	if finish := q.start(&waiter, predecessor, retain, func() { waiter.await(predecessor); close(front) }); finish != nil {
		go finish()
		select {
		case <-front:
		case <-left:
		}
	}
	return leave
}

// start gives t a thread that requests the named helper lock, and runs call on it. finish waits for call and frees
// the thread. It is nil if admit has refused the thread.
func (q *Queues) start(t *ticket, name string, retain func() func(), call func()) (finish func()) {
	if !q.admit(name) {
		return nil
	}
	release := retain()
	t.thread = t.dir.Threads.Get()
	t.thread.Wait.Reset()
	t.thread.Go(call)
	return func() {
		<-t.thread.Done
		t.dir.Threads.Put(t.thread)
		q.mu.Lock()
		delete(q.threads, name)
		q.mu.Unlock()
		release()
	}
}

// Bypassed is the leave function of a request without a ticket.
func Bypassed() bool { return false }

// admit counts a new thread. It refuses one that would only wait behind a thread that is still in the kernel.
func (q *Queues) admit(name string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.threads) >= maxThreads || q.threads[name] {
		return false
	}
	q.threads[name] = true
	return true
}
