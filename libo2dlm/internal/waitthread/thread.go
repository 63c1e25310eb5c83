// SPDX-License-Identifier: Apache-2.0

package waitthread

import (
	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/thread"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
)

// Thread is a wait thread. It runs one call at a time. Its descriptor table starts with
// the descriptors given to [NewPool] and the ones that the Go runtime needs on every thread.
type Thread struct {
	Done chan struct{} // receives a value at the end of each call
	Wait Wait          // makes the blocking system calls of a call, so that they can be cancelled

	calls    chan func()
	socket   *fdSocket
	unshared bool // the thread has a private table; set before its first call
}

// newThread starts a thread. The caller must stop it.
func newThread(s *fdSocket) *Thread {
	t := &Thread{calls: make(chan func()), Done: make(chan struct{}, 1), socket: s}
	thread.Go(t.run)
	return t
}

// run serves calls until stop.
func (t *Thread) run() {
	t.unshared = unshareFiles(t.socket.kept) == nil
	t.Wait.bind()
	for call := range t.calls {
		call()
		t.Done <- struct{}{}
	}
	if t.unshared {
		// The Go runtime's descriptors stay open: it may poll once more on this thread.
		for _, fd := range t.socket.needed {
			_ = dlmfs.Close(fd)
		}
	}
	close(t.Done)
}

// stop ends the thread, and returns when it has closed the descriptors given to NewPool.
func (t *Thread) stop() {
	close(t.calls)
	<-t.Done
}

// do runs call on the thread. Descriptors that call opens stay in the thread's table.
func (t *Thread) do(call func()) {
	t.calls <- call
	<-t.Done
}

// Go runs call on the thread without waiting for it. The caller must receive from t.Done.
func (t *Thread) Go(call func()) { t.calls <- call }

// Fetch runs open on the thread and moves the descriptors that it returns to the process's
// table. The second one may be lockfd.None. If open fails, it must leave nothing open.
func (t *Thread) Fetch(open func() (fds [2]int, err error)) (fds [2]int, err error) {
	r := t.Start(open)
	<-t.Done
	return r.Files()
}

// Start is like Fetch, but does not wait. The caller must receive from t.Done and then call
// Files exactly once. Until then the pool's other threads cannot deliver their descriptors.
func (t *Thread) Start(open func() (fds [2]int, err error)) *Result {
	r := &Result{thread: t}
	t.calls <- func() {
		if r.fds, r.err = open(); r.err == nil && t.unshared {
			r.err = t.socket.send(r.fds)
		}
	}
	return r
}

// Result is the result of [Thread.Start].
type Result struct {
	thread *Thread
	fds    [2]int // in the thread's table
	err    error
}

// Files returns the descriptors, which are now in the process's table.
func (r *Result) Files() ([2]int, error) {
	switch {
	case r.err != nil:
		return [2]int{lockfd.None, lockfd.None}, r.err // the thread's numbers may name other files here
	case !r.thread.unshared:
		return r.fds, nil
	}
	return r.thread.socket.receive()
}

// Lend copies fd into the thread's table and returns its number there. A later call on the
// thread must close the copy.
func (t *Thread) Lend(fd int) (threadFD int, err error) {
	t.do(func() {}) // wait until t.unshared is set
	if !t.unshared {
		return unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
	}
	return t.socket.copyTo(t, fd)
}
