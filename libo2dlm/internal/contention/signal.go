// SPDX-License-Identifier: Apache-2.0

// Package contention tells the holder of a lock that another party wants it. This is the blocking
// callback (BAST) of the kernel's DLM, extended to the processes of one node.
//
// Each held lock has a [Signal]. A domain's [Watcher] fires it when poll(2) reports a request of another
// node, or when inotify(7) reports that another process has opened or touched the lock's file. A
// waiter touches the file with [Notify].
//
// Watcher.Mu guards the watcher's tables and each signal's place in them. Signal.mu guards the rest of
// a signal, and is locked last.
package contention

import (
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/linux"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
)

// Signal tells the holder of a lock that there is a waiter. Waiters of this process fire it directly.
// Other processes and nodes fire it only while it is armed in a Watcher.
type Signal struct {
	// mu guards this group. A channel in done is closed if and only if fired is set. Only Reset clears fired.
	mu       sync.Mutex
	fired    bool
	notified time.Time     // when another process last asked
	done     chan struct{} // closed when it fires; nil until the first Listen
	callback func()        // set by OnFire; nil once it has been started

	armed atomic.Bool // Watcher.Arm has succeeded; read without Watcher.Mu

	// Its place in the watcher, guarded by Watcher.Mu.
	fd  int   // the lock's descriptor
	key int32 // identifies the signal in epoll events
	wd  int32 // inotify's watch descriptor, or noWatch
}

// Reset prepares the signal for a new grant. It wakes the listeners of the old one, because nothing
// else would.
func (s *Signal) Reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.done != nil && !s.fired {
		close(s.done)
	}
	s.fired = false
	s.notified = time.Time{}
	s.done = nil
	s.callback = nil
}

// NextHolder prepares the signal for another holder of the same grant, and wakes the listeners of the
// last one. It reports false, and does nothing, if the signal has fired.
func (s *Signal) NextHolder() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.fired && s.done != nil {
		close(s.done)
		s.done = nil
	}
	return !s.fired
}

// Listen returns a channel that is closed once the signal has fired.
func (s *Signal) Listen() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.done == nil {
		s.done = make(chan struct{})
		if s.fired {
			close(s.done)
		}
	}
	return s.done
}

// OnFire runs f in its own goroutine once the signal has fired.
func (s *Signal) OnFire(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fired {
		go f()
		return
	}
	s.callback = f
}

// Fire fires the signal.
func (s *Signal) Fire() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fired {
		return
	}
	s.fired = true
	if s.done != nil {
		close(s.done)
	}
	if s.callback != nil {
		go s.callback()
		s.callback = nil
	}
}

// fireLocal fires the signal for another process of this node.
func (s *Signal) fireLocal() {
	s.mu.Lock()
	s.notified = time.Now()
	s.mu.Unlock()
	s.Fire()
}

// Fired reports whether there has been a waiter since the grant.
func (s *Signal) Fired() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.fired
}

// HasListener reports whether Listen or OnFire was called.
func (s *Signal) HasListener() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.done != nil || s.callback != nil
}

// WantedElsewhere reports whether another node or process still waits for the lock in fd. The signal
// must be armed. A process that waits has notified the holder recently.
func (s *Signal) WantedElsewhere(fd int) bool {
	s.mu.Lock()
	fired, notified := s.fired, s.notified
	s.mu.Unlock()
	return fired && (time.Since(notified) < 2*MaxNotifyInterval || lockfd.Contended(fd))
}

// The kernel tells a holder that another node wants its lock, but not that another process of its
// node does. So such a waiter notifies the holder through inotify(7).
//
// The waiter's open is the first notification (IN_OPEN), but the holder may not have listened yet.
// The later ones touch the file (IN_ATTRIB). Another open would be a request of its own, and could
// block behind another node.
const (
	firstNotifyInterval = 5 * time.Millisecond
	MaxNotifyInterval   = 500 * time.Millisecond
)

// Notify touches the named lock in the directory. It ignores errors, because a waiter repeats it. It uses
// the name, because the lock's descriptor may be in the table of a dedicated thread.
func Notify(dir int, name *lockfd.Name) {
	// A null pointer for the times sets them to the current time (utimensat(2)).
	_, _, _ = unix.Syscall6(linux.SYS_UTIMENSAT, uintptr(dir), uintptr(unsafe.Pointer(name)), 0, unix.AT_SYMLINK_NOFOLLOW, 0, 0)
}

// KeepNotifying calls Notify at growing intervals. It does not use the directory after stop has returned.
func KeepNotifying(dir int, name *lockfd.Name) (stop func()) {
	k := &notifier{dir: dir, name: name, pause: firstNotifyInterval}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.timer = time.AfterFunc(k.pause, k.notify)
	return k.stop
}

// notifier is the state of one KeepNotifying.
type notifier struct {
	mu      sync.Mutex // guards all fields; dir and name are not used once stopped is set
	dir     int
	name    *lockfd.Name
	pause   time.Duration
	stopped bool
	timer   *time.Timer
}

func (k *notifier) notify() {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.stopped {
		return
	}
	Notify(k.dir, k.name)
	k.pause = min(2*k.pause, MaxNotifyInterval)
	k.timer.Reset(k.pause)
}

func (k *notifier) stop() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.stopped = true
	k.timer.Stop()
}
