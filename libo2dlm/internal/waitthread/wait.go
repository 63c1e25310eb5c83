// SPDX-License-Identifier: Apache-2.0

package waitthread

import (
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
)

// Wait makes the blocking system calls of a wait thread, and lets another goroutine cancel them.
//
// The arguments of the call are stored in the Wait. When a signal interrupts the call, the kernel
// restarts it and reads them again. So Cancel replaces them with arguments that do not block, and
// sends a signal. A wait for another process of this node ends at once. An open(2) on dlmfs ignores
// signals until the grant, so a wait for another node ends only then, without keeping the lock.
type Wait struct {
	mu        sync.Mutex
	cancelled bool

	tid   int          // the wait thread; 0 until it has started
	name  lockfd.Name  // argument of open(2); an empty name fails with ENOENT
	bytes unix.Flock_t // argument of fcntl(2); F_UNLCK never blocks
}

// Reset clears an earlier cancellation. Call it before each request.
func (w *Wait) Reset() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cancelled = false
}

// bind records the calling thread as the one that Cancel signals.
func (w *Wait) bind() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.tid = unix.Gettid()
}

// Cancel makes the current request's calls of Open and Lock return lockfd.ErrNoWaiter instead of
// blocking. It does not wait for them. A call that has just been granted may still succeed.
func (w *Wait) Cancel() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.cancelled {
		return
	}
	w.cancelled = true
	w.name = lockfd.Name{}
	w.bytes.Type = unix.F_UNLCK
	if w.tid == 0 { // the thread sees the flag when it starts
		return
	}
	// The Go runtime handles SIGURG with SA_RESTART and tolerates it at any time. If the
	// signal cannot be sent, the wait continues.
	_ = unix.Tgkill(unix.Getpid(), w.tid, unix.SIGURG)
}

func (w *Wait) isCancelled() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.cancelled
}

// prepare calls setArgs with w.mu held, unless the request was cancelled.
func (w *Wait) prepare(setArgs func()) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.cancelled {
		return lockfd.ErrNoWaiter
	}
	setArgs()
	return nil
}

// Open opens the lock called name in the directory dir, and blocks until it is granted.
func (w *Wait) Open(dir int, name *lockfd.Name, mode lockfd.Mode, flags int) (int, error) {
	for delay := lockfd.MinRetry; ; delay = min(2*delay, lockfd.MaxRetry) {
		if err := w.prepare(func() { w.name = *name }); err != nil {
			return lockfd.None, err
		}
		switch fd, _, err := dlmfs.Take(dir, &w.name[0], mode.Access()|flags); {
		case err == nil:
			return fd, nil
		case w.isCancelled():
			return lockfd.None, lockfd.ErrNoWaiter
		case err != unix.EAGAIN:
			return lockfd.None, err
		}
		time.Sleep(delay) // the lock is being unlinked
	}
}

// Lock acquires a byte-range lock in the claim file fd. If it has to block, it first calls onBlock,
// and calls the function that onBlock returns when the wait is over.
func (w *Wait) Lock(fd int, bytes unix.Flock_t, onBlock func() func()) error {
	err := lockfd.SetRange(fd, bytes)
	if err != unix.EAGAIN && err != unix.EACCES {
		return err
	}
	defer onBlock()()
	if err := w.prepare(func() { w.bytes = bytes }); err != nil {
		return err
	}
	err = dlmfs.Retry(func() error { return unix.FcntlFlock(uintptr(fd), unix.F_OFD_SETLKW, &w.bytes) })
	if w.isCancelled() {
		return lockfd.ErrNoWaiter
	}
	return err
}
