// SPDX-License-Identifier: Apache-2.0

package fairqueue

import (
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockdir"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/threadlimit"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/waitthread"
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

	mu      sync.Mutex      // guards threads, which has at most maxThreads entries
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
	// t keeps the place in the queue, and waiter waits for the predecessor. Each has its own thread.
	t := &ticket{dir: dir, names: names(dlmfs.Queue(lock)), node: q.node}
	waiter := *t
	entered := make(chan string, 1) // receives the slot to wait for, or "" if there is none
	done := make(chan struct{})     // closed by leave, to make the ticket leave
	left := make(chan struct{})     // closed when the ticket has left the queue
	front := make(chan struct{})    // closed when the wait for the predecessor has ended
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
		// The ticket may be waiting for a dead node. Bypass the queue, and let the ticket leave in the
		// background.
		t.thread.Wait.Cancel()
		go leave()
		return Bypassed
	}
	if predecessor == "" {
		return leave
	}
	// Wait for the predecessor. If no thread is available for that, the request proceeds at once.
	if finish := q.start(&waiter, predecessor, retain, func() { waiter.await(predecessor); close(front) }); finish != nil {
		go finish()
		select {
		case <-front:
		case <-left:
		}
	}
	return leave
}

// start runs call on a new thread for t. name is the helper lock that call will wait for. The result, finish,
// waits for call to return and frees the thread. It is nil if admit has refused the thread.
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
		threadlimit.Process.Release()
		release()
	}
}

// Bypassed is the leave function of a request without a ticket.
func Bypassed() bool { return false }

// admit counts a new thread that will wait for the named helper lock, and reports whether the thread may start.
// It refuses at a limit of threads. It also refuses if an earlier thread for that name has not finished,
// because the new one would only wait behind it.
func (q *Queues) admit(name string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.threads) >= maxThreads || q.threads[name] || threadlimit.Process.AcquireOnThread() != nil {
		return false
	}
	q.threads[name] = true
	return true
}

// Clusters is the directory in which configfs shows the cluster.
const Clusters = "/sys/kernel/config/cluster"

// LocalNode returns the number of this node, and false if the directory does not show one.
func LocalNode(clusters string) (uint8, bool) {
	flags, _ := filepath.Glob(filepath.Join(clusters, "*/node/*/local")) // the pattern is valid
	for _, flag := range flags {
		if local, _ := smallfile.Read(flag); local != "1" {
			continue
		}
		text, _ := smallfile.Read(filepath.Join(filepath.Dir(flag), "num"))
		if n, err := strconv.ParseUint(text, 10, 8); err == nil {
			return uint8(n), true
		}
	}
	return 0, false
}

// checkInterval is how often a ticket checks that it is still wanted. A caller that retries
// at once after a timeout keeps its place.
const checkInterval = 250 * time.Millisecond

// ticket is one request's place in a queue. Its thread holds the helper locks in a descriptor table of its own. So
// a ticket that is stuck in the kernel keeps neither the claim nor any lock of its process.
type ticket struct {
	dir    *lockdir.Dir
	names  names
	node   uint8
	thread *waitthread.Thread
	held   []int // the descriptors of guard and slot

	followed bool // another ticket waited for the slot when this one left
}

// run enters the queue, and sends the name of the slot to wait for to entered. It keeps the place until done is
// closed or wanted returns false. It runs on the ticket's thread, as do the methods below.
func (t *ticket) run(entered chan<- string, done <-chan struct{}, wanted func() bool) {
	predecessor, err := t.enqueue()
	entered <- predecessor
	for keep := err == nil; keep; {
		select {
		case <-done:
			keep = false
		case <-time.After(checkInterval):
			keep = wanted()
		}
	}
	for _, fd := range slices.Backward(t.held) { // the guard last
		t.followed = t.followed || lockfd.Contended(fd)
		_ = lockfd.Close(fd)
	}
}

// enqueue acquires a slot and writes it to the tail. It returns the slot to wait for, if any.
func (t *ticket) enqueue() (predecessor string, err error) {
	guard, err := t.hold(t.names.guard(t.node))
	if err != nil {
		return "", err
	}
	if err := lockfd.SetRange(guard, lockfd.Range(unix.F_WRLCK, 0, ticketByte, 1)); err != nil {
		return "", err // the node's other ticket may be waiting for a dead node
	}
	fd, err := t.open(t.names.tail(), 0)
	if err != nil {
		return "", err
	}
	defer lockfd.Close(fd)
	block, err := dlmfs.ReadBlock(fd)
	if err != nil {
		return "", err
	}
	own, latest := (*tail)(block).push(t.node)
	if latest != nil {
		// The nonblocking open finds the slot's master. That may need a dead node, so it comes
		// before the tail names this ticket: a successor would wait without a timeout.
		switch slot, err := t.open(t.names.slot(*latest), unix.O_NONBLOCK); err {
		case nil: // the slot is free, so the predecessor has already left
			_ = lockfd.Close(slot)
		case unix.ETXTBSY: // the predecessor still holds its slot
			predecessor = t.names.slot(*latest)
		default:
			return "", err
		}
	}
	if _, err := t.hold(t.names.slot(own)); err != nil {
		return "", err
	}
	return predecessor, dlmfs.WriteBlock(fd, block)
}

// await acquires and releases the predecessor's slot. It runs on a second thread, which has neither the claim nor
// the ticket's slot. After an error the request bypasses the queue.
func (t *ticket) await(predecessor string) {
	guard, err := t.open(t.names.guard(t.node), 0)
	if err != nil {
		return
	}
	defer lockfd.Close(guard)
	// This byte keeps Remove from unlinking the slot during the wait.
	if lockfd.SetRange(guard, lockfd.Range(unix.F_RDLCK, 0, waiterByte, 1)) != nil {
		return
	}
	if slot, err := t.open(predecessor, 0); err == nil {
		_ = lockfd.Close(slot)
	}
}

// hold acquires a helper lock until the ticket leaves.
func (t *ticket) hold(name string) (int, error) {
	fd, err := t.open(name, 0)
	if err == nil {
		t.held = append(t.held, fd)
	}
	return fd, err
}

func (t *ticket) open(name string, flags int) (int, error) {
	var file lockfd.Name
	file.Set(name)
	return t.thread.Wait.Open(t.dir.FD, &file, lockfd.Exclusive, flags)
}
