// SPDX-License-Identifier: Apache-2.0

package dlmfs

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/linux"
)

// A mark is a read lock on one byte of a domain's directory. Processes that share nothing but dlmfs, such as those
// of different containers, keep their requests apart with marks: see libo2dlm/internal/claim. All versions must
// agree on this layout.
//
// The offsets are divided into slots. Slot 0 is about the whole domain, and each other slot is about one lock. A
// slot has one field for each kind of mark. A field has one byte for each claim file, which stands for the
// processes that share one ClaimDir.
const (
	FieldSize int64 = 1 << 24
	SlotSize        = 8 * FieldSize
	Slots           = math.MaxInt64 / SlotSize
)

// The offsets of the fields in a slot.
const (
	RequestField = 0 * FieldSize // a request or an unlink may be in the kernel; in slot 0, for any lock
	UseField     = 1 * FieldSize // a process holds or wants the lock; in slot 0, it has joined the domain
	TicketField  = 2 * FieldSize // the queue for RequestField; its bytes are places in the queue, not claim files
	HintFields   = 3 * FieldSize // two fields: the lock may be only cached, by Lock or by a Mutex
)

// ErrNotAdmitted means that a process has kept its mark for all locks since this one joined the domain.
var ErrNotAdmitted = errors.New("a stopped process or a paused container of this node blocks the domain; " +
	"resume it, and share " + ClaimDir + " with all containers")

// FindMark returns the range of one mark between the offsets from and to. It ignores the marks that were set
// through dir itself. If the kernel does not answer, or reports a lock without an end, the whole range counts as
// marked.
func FindMark(dir int, from, to int64) (start, end int64, found bool) {
	if from >= to {
		return 0, 0, false
	}
	lock := unix.Flock_t{Type: unix.F_WRLCK, Start: from, Len: to - from}
	if unix.FcntlFlock(uintptr(dir), linux.F_OFD_GETLK, &lock) != nil || lock.Len == 0 {
		return from, to, true
	}
	return lock.Start, lock.Start + lock.Len, lock.Type != unix.F_UNLCK
}

// hasRequest reports whether a mark between two offsets is in a RequestField.
func hasRequest(dir int, from, to int64) bool {
	start, end, found := FindMark(dir, from, to)
	if !found {
		return false
	}
	// The kernel reports an arbitrary mark of the range. If that is in another field, search on both sides of it.
	return start%SlotSize < UseField || hasRequest(dir, from, start) || hasRequest(dir, end, to)
}

// requestTimeout is how long excludeRequests waits for the requests that have begun.
const requestTimeout = 2 * time.Second

// excludeRequests sets all marks of a domain, so that libo2dlm starts no request until release is called.
// It fails with EBUSY if a request stays in the kernel.
func excludeRequests(domain string) (release func(), err error) {
	dir, err := Open(unix.AT_FDCWD, &append([]byte(domain), 0)[0], unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: domain, Err: err}
	}
	release = func() { _ = unix.Close(dir) } // not this package's Close: the last close of a removed domain blocks
	// A lock with the length 0 covers all offsets.
	if err := unix.FcntlFlock(uintptr(dir), linux.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_RDLCK}); err != nil {
		release()
		return nil, &fs.PathError{Op: "fcntl", Path: domain, Err: err}
	}
	for began := time.Now(); hasRequest(dir, 0, math.MaxInt64); time.Sleep(requestTimeout / 100) {
		if time.Since(began) > requestTimeout {
			release()
			return nil, fmt.Errorf("a process requests one of its locks: %w", unix.EBUSY)
		}
	}
	return release, nil
}
