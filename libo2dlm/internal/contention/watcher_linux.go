// SPDX-License-Identifier: Apache-2.0

package contention

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
)

// idleTime is how long a watcher without signals keeps its descriptors. A user has only 128 inotify
// instances by default, but a contended Mutex needs the watcher again within milliseconds.
const idleTime = 200 * time.Millisecond

// Watcher fires the signals of a domain when another node or process wants their locks. It has one
// goroutine while it is in use. The zero value is ready for use.
type Watcher struct {
	// Mu guards all fields. A signal is in keys while it is armed, and file is open while keys has an entry.
	Mu      sync.Mutex
	file    *os.File          // the epoll instance, for Go's poller; nil while the watcher is idle
	epoll   int               // the descriptor of file
	inotify int               // lockfd.None until it could be created
	lastKey int32             // the key that was last given to a signal
	keys    map[int32]*Signal // by epoll_event.data
	files   map[int32]*Signal // by inotify's watch descriptor
	idle    *time.Timer       // calls closeIfIdle; nil before its first use
	closing bool              // Close was called
}

// errNoPoll says that dlmfs lacks the capability "bast", as before Linux 2.6.36.
var errNoPoll = errors.New("this kernel's dlmfs does not say when another node wants a lock")

const (
	inotifyKey = 0  // the epoll key of the inotify instance
	noWatch    = -1 // the watch descriptor of a signal that inotify does not serve
)

// Arm makes other nodes and processes fire the signal of the lock in fd. An error says that some of
// them cannot. At the limits of inotify, other nodes still do.
func (w *Watcher) Arm(s *Signal, fd int, singleNode bool) error {
	if s.armed.Load() {
		return nil
	}
	w.Mu.Lock()
	defer w.Mu.Unlock()
	if err := w.open(); err != nil {
		return err
	}
	// Other nodes: dlmfs makes fd readable when one of them wants the lock. An earlier call may have done this
	// part, and then failed at inotify.
	if w.keys[s.key] != s {
		key := w.freeKey()
		err := unix.EpollCtl(w.epoll, unix.EPOLL_CTL_ADD, fd,
			&unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLET&0xffffffff, Fd: key})
		switch {
		case err == nil || err == unix.EPERM && singleNode: // a plain file has no poll, and needs none
		case err == unix.EPERM:
			w.closeLater()
			return errNoPoll
		default:
			w.closeLater()
			return fmt.Errorf("epoll_ctl: %w", err)
		}
		s.fd = fd
		s.key = key
		s.wd = noWatch
		w.keys[key], w.lastKey = s, key
	}
	// Other processes of this node: they open or touch the lock's file.
	if err := w.openInotify(); err != nil {
		return err
	}
	wd, err := unix.InotifyAddWatch(w.inotify, "/proc/thread-self/fd/"+strconv.Itoa(fd), unix.IN_OPEN|unix.IN_ATTRIB)
	if err != nil {
		return fmt.Errorf("inotify_add_watch: %w", err)
	}
	s.wd, w.files[int32(wd)] = int32(wd), s
	s.armed.Store(true)
	return nil
}

// freeKey returns an unused key. Keys wrap around. The caller holds Mu.
func (w *Watcher) freeKey() int32 {
	for key := w.lastKey + 1; ; key++ {
		if key != inotifyKey && w.keys[key] == nil {
			return key
		}
	}
}

// Disarm undoes Arm, also one that has failed. Call it before the lock's descriptor is closed.
func (w *Watcher) Disarm(s *Signal) {
	w.Mu.Lock()
	if w.keys[s.key] != s {
		w.Mu.Unlock()
		return
	}
	s.armed.Store(false)
	delete(w.keys, s.key)
	// These fail only for a plain file, or for a descriptor that the program has closed.
	_ = unix.EpollCtl(w.epoll, unix.EPOLL_CTL_DEL, s.fd, nil)
	if s.wd != noWatch {
		delete(w.files, s.wd)
		_, _ = unix.InotifyRmWatch(w.inotify, uint32(s.wd))
	}
	closing := w.closing
	if !closing {
		w.closeLater()
	}
	w.Mu.Unlock()
	if closing {
		w.closeIfIdle()
	}
}

// open creates the epoll instance and starts the goroutine. The caller holds Mu.
func (w *Watcher) open() error {
	if w.file != nil {
		return nil
	}
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return fmt.Errorf("epoll_create1: %w", err)
	}
	// Go's poller accepts only non-blocking files.
	if err := unix.SetNonblock(epoll, true); err != nil {
		unix.Close(epoll)
		return fmt.Errorf("epoll: %w", err)
	}
	w.epoll = epoll
	w.inotify = lockfd.None
	w.lastKey = inotifyKey
	w.keys, w.files = map[int32]*Signal{}, map[int32]*Signal{}
	w.file = os.NewFile(uintptr(epoll), "epoll")
	go w.run(w.file)
	return nil
}

// openInotify creates the inotify instance. The caller holds Mu.
func (w *Watcher) openInotify() error {
	if w.inotify != lockfd.None {
		return nil
	}
	fd, err := inotifyInit(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	if err != nil {
		return fmt.Errorf("inotify_init1: %w; see fs.inotify.max_user_instances", err)
	}
	if err := unix.EpollCtl(w.epoll, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: inotifyKey}); err != nil {
		unix.Close(fd)
		return fmt.Errorf("epoll_ctl: %w", err)
	}
	w.inotify = fd
	return nil
}

// inotifyInit is a variable because a test cannot use up the user's instances without harm to other tests.
var inotifyInit = unix.InotifyInit1

// Close frees the watcher's descriptors as soon as it has no signal.
func (w *Watcher) Close() {
	w.Mu.Lock()
	w.closing = true
	w.Mu.Unlock()
	w.closeIfIdle()
}

// closeLater frees the descriptors if no signal is armed within idleTime. The caller holds Mu.
func (w *Watcher) closeLater() {
	switch {
	case len(w.keys) > 0: // the watcher is still in use
	case w.idle == nil:
		w.idle = time.AfterFunc(idleTime, w.closeIfIdle)
	default:
		w.idle.Reset(idleTime)
	}
}

// closeIfIdle frees the descriptors if no signal is armed, which also ends the goroutine.
func (w *Watcher) closeIfIdle() {
	w.Mu.Lock()
	file, inotify := w.file, w.inotify
	if file == nil || len(w.keys) > 0 {
		w.Mu.Unlock()
		return
	}
	w.file = nil
	w.Mu.Unlock()
	file.Close() // waits for drain, which needs Mu
	if inotify != lockfd.None {
		unix.Close(inotify)
	}
}

// run handles events until the file is closed.
func (w *Watcher) run(file *os.File) {
	raw, err := file.SyscallConn()
	if err != nil {
		return // closed already
	}
	// Read calls the function whenever the epoll instance is readable, until the function returns true.
	_ = raw.Read(func(uintptr) bool { return !w.drain(file) })
}

// drain handles the pending events, and reports whether to wait for more.
func (w *Watcher) drain(file *os.File) bool {
	var events [64]unix.EpollEvent
	for {
		w.Mu.Lock()
		if w.file != file { // closeIfIdle has closed this instance
			w.Mu.Unlock()
			return false
		}
		n, err := unix.EpollWait(w.epoll, events[:], 0)
		for _, e := range events[:max(n, 0)] {
			if e.Fd == inotifyKey {
				w.readNotifications()
			} else if s := w.keys[e.Fd]; s != nil {
				s.Fire()
			}
		}
		w.Mu.Unlock()
		if err != unix.EINTR && n <= 0 {
			return true
		}
	}
}

// readNotifications reads the events of inotify. The caller holds Mu.
//
// Each is a struct inotify_event (inotify(7)): wd, mask, cookie and len, of 32 bits each in the
// machine's byte order, and then a name of len bytes.
func (w *Watcher) readNotifications() {
	var buf [64 * unix.SizeofInotifyEvent]byte
	for {
		n, err := unix.Read(w.inotify, buf[:])
		if err == unix.EINTR {
			continue
		}
		if err != nil || n <= 0 {
			return
		}
		for p := buf[:n]; len(p) >= unix.SizeofInotifyEvent; {
			wd := int32(binary.NativeEndian.Uint32(p))
			mask := binary.NativeEndian.Uint32(p[4:])
			nameLen := int(binary.NativeEndian.Uint32(p[12:]))
			p = p[min(len(p), unix.SizeofInotifyEvent+nameLen):]
			w.notified(wd, mask)
		}
	}
}

// notified fires the signal for one event of inotify. The caller holds Mu.
func (w *Watcher) notified(wd int32, mask uint32) {
	switch {
	case mask&unix.IN_Q_OVERFLOW != 0:
		for _, s := range w.files {
			s.fireLocal() // the lost event may have been for any of them
		}
	case mask&(unix.IN_OPEN|unix.IN_ATTRIB) != 0:
		if s := w.files[wd]; s != nil {
			s.fireLocal()
		}
	}
}
