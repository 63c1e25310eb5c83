// SPDX-License-Identifier: Apache-2.0

package libo2dlm

import (
	"fmt"
	"path/filepath"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/smallfile"
)

// marksDirectory has a file for each domain, in which the processes of this node mark
// the locks that they ask for or hold.
const marksDirectory = "/run/o2cb/dlm"

// marks is the file of a domain's marks. Marks are locks on bytes of it that belong to
// the open file (F_OFD_SETLK in fcntl(2), Linux 3.15), so they end with their process,
// or with the thread that still waits for a process that was killed. Each lock has two
// bytes, whose meaning mark_doc.go explains.
type marks struct {
	dir  int // O_PATH
	name string
	file *markFile // in which this process marks what it asks for itself
}

// markFile is one open file of marks.
type markFile struct {
	fd    int
	own   bool         // of one hold; a thread apart may have a copy
	users atomic.Int32 // closed with the last one
}

func openMarks(directory, domain string) (*marks, error) {
	for _, dir := range []string{filepath.Dir(directory), directory} {
		// If it cannot be made, the open below says so.
		if made, err := smallfile.MakeDirectory(dir); made && err != nil {
			return nil, err
		}
	}
	dir, err := openPath(unix.AT_FDCWD, directory, 0)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", directory, err)
	}
	m := &marks{dir: dir, name: domain}
	fd, err := m.open()
	if err != nil {
		unix.Close(dir)
		return nil, err
	}
	m.file = newMarkFile(fd, false)
	return m, nil
}

func newMarkFile(fd int, own bool) *markFile {
	f := &markFile{fd: fd, own: own}
	f.users.Store(1)
	return f
}

// open opens the file once more. Only who may take locks of others may mark them.
func (m *marks) open() (fd int, err error) {
	err = dlmfs.Retry(func() error {
		fd, err = unix.Openat(m.dir, m.name, unix.O_RDWR|unix.O_CREAT|unix.O_CLOEXEC|unix.O_NOFOLLOW, 0o600)
		return err
	})
	if err != nil {
		return noFile, fmt.Errorf("open the marks of the domain: %w", err)
	}
	return fd, nil
}

// has reports whether a file is that of the marks.
func (m *marks) has(f keptFile) bool {
	if m == nil {
		return false
	}
	mine, err := keep(m.file.fd)
	return err == nil && mine.dev == f.dev && mine.ino == f.ino
}

func (m *marks) close() {
	if m != nil {
		unix.Close(m.dir)
		m.file.leave()
	}
}

// leave ends one use of the file.
func (f *markFile) leave() {
	if f.users.Add(-1) == 0 {
		_ = dlmfs.Close(f.fd)
	}
}

// place is where the two bytes of a lock are: at a hash of its name. Two names with one
// place would get in each other's way and go on to exclude the right ones.
type place int64

// FNV-1a, 64 bits.
const (
	fnvOffset = 14695981039346656037
	fnvPrime  = 1099511628211
)

func placeOf(name *lockName) place {
	h := uint64(fnvOffset)
	for _, b := range name {
		if b == 0 {
			break
		}
		h = (h ^ uint64(b)) * fnvPrime
	}
	return place(h >> 2 << 1) // an offset has 63 bits
}

// The bytes of a lock, counted from its place.
const (
	markByte = 0 // locked by who asks or holds
	turnByte = 1 // locked by who is the next to ask
)

func span(kind int16, at place, first, count int64) unix.Flock_t {
	return unix.Flock_t{Type: kind, Start: int64(at) + first, Len: count}
}

// setSpan locks or unlocks bytes, or fails with EAGAIN at once.
func setSpan(fd int, s unix.Flock_t) error { return fcntlSpan(fd, unix.F_OFD_SETLK, &s) }

// taken reports whether somebody else has locked a byte that s would lock.
func taken(fd int, s unix.Flock_t) bool {
	err := fcntlSpan(fd, unix.F_OFD_GETLK, &s)
	return err == nil && s.Type != unix.F_UNLCK
}

// kindOf is how a holder of that level marks its lock.
func kindOf(level Level) int16 {
	if level == Shared {
		return unix.F_RDLCK
	}
	return unix.F_WRLCK
}

// mark is this process's mark on a lock; the zero mark is none.
type mark struct {
	file *markFile
	at   place
}

// errMarked is why a lock cannot be marked.
var errMarked = fmt.Errorf("%w: another process of this node holds it or asks for it", ErrBusy)

// take marks a lock that no other process of the node has marked.
func (m *marks) take(at place) (mark, error) {
	err := setSpan(m.file.fd, span(unix.F_WRLCK, at, markByte, 1))
	if err == unix.EAGAIN || err == unix.EACCES {
		return mark{}, errMarked
	}
	if err != nil {
		return mark{}, fmt.Errorf("mark the lock: fcntl: %w", err)
	}
	m.file.users.Add(1)
	return mark{m.file, at}, nil
}

// takeSoon is take for callers who must not be refused by those who only ask, which takes
// a moment.
func (m *marks) takeSoon(at place) (mark, error) {
	for pause := firstPause / 8; ; pause *= 2 {
		time.Sleep(pause)
		mark, err := m.take(at)
		if err != errMarked || pause > firstPause {
			return mark, err
		}
	}
}

// to makes the mark that of another level. Down it cannot fail; up it fails with
// errMarked, and stays as it is, while another process has marked the lock.
func (m mark) to(level Level) error {
	if m.file == nil {
		return nil
	}
	if setSpan(m.file.fd, span(kindOf(level), m.at, markByte, 1)) != nil {
		return errMarked
	}
	return nil
}

// drop ends the mark.
func (m mark) drop() {
	if m.file == nil {
		return
	}
	if !m.file.own { // else it ends with the last copy of the file
		_ = setSpan(m.file.fd, span(unix.F_UNLCK, m.at, markByte, 1))
	}
	m.file.leave()
}

// owned returns the mark in a file of its own, which others than this process can have as
// well. It is a shared one then, which is enough beside a lock that is held: it keeps
// everybody from asking at once. On an error the mark is as before.
func (m mark) owned(of *marks) (mark, error) {
	if m.file == nil || m.file.own {
		return m, nil
	}
	fd, err := of.open()
	if err != nil {
		return m, err
	}
	_ = m.to(Shared) // never fails on the way down
	own := mark{newMarkFile(fd, true), m.at}
	if err := own.to(Shared); err != nil {
		own.drop()
		return m, err
	}
	m.drop()
	return own, nil
}
