// SPDX-License-Identifier: Apache-2.0

// Package lockfd wraps the system calls that libo2dlm makes on file descriptors:
// flock(2), byte-range locks, poll and close. It also defines the types and errors
// that libo2dlm and its internal packages share.
//
// On dlmfs, opening a file acquires the DLM lock of that name, and closing the last
// descriptor releases it. The DLM excludes only other nodes. Processes of one node
// exclude each other with a flock on the same descriptor.
//
// The package has no state and no mutex of its own. [Close] takes syscall.ForkLock
// for reading.
package lockfd

import (
	"errors"
	"strconv"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/sys/linux"
)

// Mode is the mode of a lock. Its values equal the values of libo2dlm.Level.
type Mode uint8

// The lock modes.
const (
	Shared    Mode = iota + 1 // the DLM's protected read (PR)
	Exclusive                 // the DLM's exclusive (EX)
)

// Access returns the access mode for open(2) that requests a dlmfs lock in mode m.
func (m Mode) Access() int {
	if m == Shared {
		return unix.O_RDONLY
	}
	return unix.O_RDWR
}

// None is the value of a descriptor variable that refers to no file.
const None = -1

// MinRetry and MaxRetry bound the delay between two attempts to open a lock. While
// another process of this node unlinks a lock, open(2) fails with EAGAIN. That lasts
// for one or two network messages.
const (
	MinRetry = time.Millisecond
	MaxRetry = 8 * time.Millisecond
)

// Name is a resource name in the NUL-terminated form that open(2) takes. Keeping it in
// this form saves a conversion in every request.
type Name [dlmfs.MaxName + 1]byte

// Set stores name, which must be at most dlmfs.MaxName bytes long.
func (n *Name) Set(name string) { clear(n[copy(n[:], name):]) }

// OpenPath opens a directory with O_PATH, relative to the directory at. This needs no
// read permission and does not call the file system's open method.
func OpenPath(at int, path string, flags int) (int, error) {
	fd := None
	err := dlmfs.Retry(func() (err error) {
		fd, err = unix.Openat(at, path, linux.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC|flags, 0)
		return err
	})
	return fd, err
}

// Flock acquires or converts the flock that excludes the other processes of this node.
// If flags has unix.LOCK_NB, it fails with EWOULDBLOCK instead of blocking.
func Flock(fd int, mode Mode, flags int) error {
	how := unix.LOCK_EX
	if mode == Shared {
		how = unix.LOCK_SH
	}
	if flags&unix.LOCK_NB == 0 {
		return dlmfs.Retry(func() error { return unix.Flock(fd, how) })
	}
	// This call cannot block, so it bypasses Go's scheduler.
	if _, _, errno := unix.RawSyscall(unix.SYS_FLOCK, uintptr(fd), uintptr(how|unix.LOCK_NB), 0); errno != 0 {
		return errno
	}
	return nil
}

// Close closes a lock's descriptor, which releases the lock. It never blocks.
//
// If another goroutine is forking, the child has a copy of the descriptor. That copy
// holds the lock until exec closes it (O_CLOEXEC). So during a fork Close first calls
// LOCK_UN, which releases the flock for all copies and wakes the waiters on this node.
// At other times the close releases the flock, which saves a system call. A short
// window remains between the end of the fork and the end of the child's exec. In it,
// TryLock may find the lock busy.
func Close(fd int) error {
	if !syscall.ForkLock.TryRLock() { // a fork is in progress
		unix.Flock(fd, unix.LOCK_UN) // fails only with EBADF, which the close reports too
		return dlmfs.Close(fd)
	}
	defer syscall.ForkLock.RUnlock()
	return dlmfs.Close(fd)
}

// Contended reports whether the lock held by fd blocks a request of another node. It
// never blocks, and it reports false for a regular file.
//
// dlmfs signals such a request with POLLIN alone (dlmfs_file_poll in
// fs/ocfs2/dlmfs/dlmfs.c). A file system without a poll method, such as dlmfs before
// Linux 2.6.36, always returns POLLIN|POLLOUT.
func Contended(fd int) bool {
	p := unix.PollFd{Fd: int32(fd), Events: unix.POLLIN | unix.POLLOUT}
	var noWait unix.Timespec
	n, _, errno := unix.RawSyscall6(linux.SYS_PPOLL, uintptr(unsafe.Pointer(&p)), 1, uintptr(unsafe.Pointer(&noWait)), 0, 0, 0)
	return errno == 0 && n == 1 && p.Revents == unix.POLLIN
}

// Offset is the position of a lock's two bytes in the claim file (see package claim).
// It is a hash of the lock's name. If two names collide, their users delay each other,
// but each lock still excludes correctly.
type Offset int64

// The parameters of 64-bit FNV-1a.
const (
	fnvOffset = 14695981039346656037
	fnvPrime  = 1099511628211
)

// OffsetOf returns the offset for a lock. All versions of libo2dlm on a node must
// compute the same value.
func OffsetOf(name *Name) Offset {
	h := uint64(fnvOffset)
	for _, b := range name {
		if b == 0 {
			break
		}
		h = (h ^ uint64(b)) * fnvPrime
	}
	return Offset(h >> 2 << 1) // even, and within the 63 bits of a file offset
}

// Range describes a byte-range lock on count bytes that start at at+first. kind is
// unix.F_RDLCK, unix.F_WRLCK or unix.F_UNLCK.
func Range(kind int16, at Offset, first, count int64) unix.Flock_t {
	return unix.Flock_t{Type: kind, Start: int64(at) + first, Len: count}
}

// SetRange locks or unlocks a byte range. The lock belongs to the open file description
// of fd, not to the process. On a conflict SetRange fails with EAGAIN instead of blocking.
func SetRange(fd int, r unix.Flock_t) error { return fcntlRange(fd, linux.F_OFD_SETLK, &r) }

// RangeLocked reports whether another open file description has a lock that conflicts with r.
func RangeLocked(fd int, r unix.Flock_t) bool {
	err := fcntlRange(fd, linux.F_OFD_GETLK, &r)
	return err == nil && r.Type != unix.F_UNLCK
}

// fcntlRange runs a nonblocking byte-range command of fcntl(2).
func fcntlRange(fd, command int, r *unix.Flock_t) error {
	if strconv.IntSize == 32 { // 32-bit systems need fcntl64
		return unix.FcntlFlock(uintptr(fd), command, r)
	}
	if _, _, errno := unix.RawSyscall(unix.SYS_FCNTL, uintptr(fd), uintptr(command), uintptr(unsafe.Pointer(r))); errno != 0 {
		return errno
	}
	return nil
}

// Identity records which file a descriptor refers to. A program may close a descriptor
// and reuse its number for another file, and Unchanged detects that.
type Identity struct {
	FD       int
	Dev, Ino uint64
}

// Identify returns the identity of the file that fd refers to.
func Identify(fd int) (Identity, error) {
	var st unix.Stat_t
	err := dlmfs.Retry(func() error { return unix.Fstat(fd, &st) })
	return Identity{fd, uint64(st.Dev), st.Ino}, err
}

// Unchanged reports whether id.FD still refers to the same file in the calling thread's
// descriptor table.
func (id Identity) Unchanged() bool {
	now, err := Identify(id.FD)
	return err == nil && now == id
}

// Package libo2dlm exports these errors under the same names and documents them.
// They are defined here so that its internal packages can return them.
var (
	ErrBusy           = errors.New("the lock is busy")
	ErrClosed         = errors.New("the domain is closed")
	ErrInUse          = errors.New("still in use")
	ErrReleased       = errors.New("the lock was already released")
	ErrValueLost      = errors.New("the lock has no value: it was never set, or was lost with the node that held the lock")
	ErrForeignValue   = errors.New("the value block was written by something else")
	ErrTooManyWaiters = errors.New("too many lock requests wait in the kernel")
	ErrName           = errors.New("invalid name")
	ErrNotDLMFS       = errors.New("not a dlmfs")
	ErrDLMFS          = errors.New("a dlmfs, which SingleNode must not use")
	ErrOffline        = errors.New("the cluster is not online or no heartbeat region runs")
	ErrUnsafe         = errors.New("another user could take the locks away")
)

// ErrNoWaiter is the result of a request that was cancelled because all its waiters
// have left. It never reaches a caller of libo2dlm.
var ErrNoWaiter = errors.New("no caller waits for the lock any more")
