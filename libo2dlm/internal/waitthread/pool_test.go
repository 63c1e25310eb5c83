// SPDX-License-Identifier: Apache-2.0

package waitthread

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
)

// newTestPool returns a pool for a temporary directory, and the directory's descriptor.
func newTestPool(t *testing.T) (*Pool, int) {
	t.Helper()
	dir, err := lockfd.OpenPath(unix.AT_FDCWD, t.TempDir(), 0)
	if err != nil {
		t.Fatal(err)
	}
	pool, err := NewPool(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		pool.Close()
		unix.Close(dir)
	})
	return pool, dir
}

// idleCount returns the number of idle threads.
func (p *Pool) idleCount() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.idle)
}

// A wait thread has none of the process's files. A file that it opens moves to the process's table.
func TestPrivateTable(t *testing.T) {
	pool, dir := newTestPool(t)
	file, err := os.Create(filepath.Join(t.TempDir(), "file"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	thread := pool.Get()
	defer pool.Put(thread)
	var name lockfd.Name
	name.Set("lock")
	var threadFD int
	var seen error
	fds, err := thread.Fetch(func() (Files, error) {
		_, seen = unix.FcntlInt(file.Fd(), unix.F_GETFD, 0)
		threadFD, _, err = dlmfs.Take(dir, &name[0], lockfd.Exclusive.Access())
		return FilesOf(threadFD), err
	})
	if err != nil {
		t.Fatal(err)
	}
	fd := fds[0]
	defer unix.Close(fd)
	if seen != unix.EBADF {
		t.Errorf("the thread has a file of the process: %v", seen)
	}
	if _, err := unix.Write(fd, []byte("value")); err != nil {
		t.Errorf("the process cannot use the file that the thread opened: %v", err)
	}
	var left error
	thread.do(func() { _, left = unix.FcntlInt(uintptr(threadFD), unix.F_GETFD, 0) })
	if left != unix.EBADF {
		t.Errorf("the thread still has the descriptor that it sent: %v", left)
	}
}

// A failed call does not affect the next one.
func TestFetchAfterError(t *testing.T) {
	pool, _ := newTestPool(t)
	thread := pool.Get()
	defer pool.Put(thread)
	refused := errors.New("refused")
	if fds, err := thread.Fetch(func() (Files, error) { return Files{}, refused }); err != refused || fds[0] != lockfd.None {
		t.Errorf("got %v, %v", fds, err)
	}
	for _, n := range []int{1, 2} {
		fds, err := thread.Fetch(func() (Files, error) { return openNull(n) })
		if err != nil {
			t.Fatal(err)
		}
		for _, fd := range fds[:n] {
			if err := unix.Close(fd); err != nil {
				t.Errorf("%v: %v", fds, err)
			}
		}
	}
}

// openNull opens /dev/null n times.
func openNull(n int) (fds Files, err error) {
	fds = FilesOf()
	for i := range n {
		if fds[i], err = unix.Open("/dev/null", unix.O_RDONLY|unix.O_CLOEXEC, 0); err != nil {
			return fds, err
		}
	}
	return fds, nil
}

// If the process's table is full, Fetch fails with EMFILE and leaves no stale message in the socket.
func TestFetchWithFullTable(t *testing.T) {
	pool, _ := newTestPool(t)
	thread := pool.Get()
	defer pool.Put(thread)
	null := func() (int, error) { return unix.Open("/dev/null", unix.O_RDONLY|unix.O_CLOEXEC, 0) }
	var old unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &old); err != nil {
		t.Fatal(err)
	}
	var free int
	thread.do(func() { free, _ = null() })
	var fills []int
	defer func() {
		for _, fd := range fills {
			unix.Close(fd)
		}
	}()
	for { // use up all numbers below the limit
		fd, err := null()
		if err != nil {
			t.Fatal(err)
		}
		fills = append(fills, fd)
		if fd > free+8 {
			break
		}
	}
	full := unix.Rlimit{Cur: uint64(fills[len(fills)-1] + 1), Max: old.Max}
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &full); err != nil {
		t.Fatal(err)
	}
	_, err := thread.Fetch(func() (Files, error) { return FilesOf(free), nil })
	if again := unix.Setrlimit(unix.RLIMIT_NOFILE, &old); again != nil {
		t.Fatal(again)
	}
	if !errors.Is(err, unix.EMFILE) {
		t.Errorf("got %v, want EMFILE", err)
	}
	fds, err := thread.Fetch(func() (Files, error) { return openNull(1) })
	if err != nil {
		t.Fatal(err)
	}
	unix.Close(fds[0])
}

// The pool reuses up to maxIdle threads and stops them after idleTimeout.
func TestIdleThreads(t *testing.T) {
	pool, _ := newTestPool(t)
	var all []*Thread
	for range maxIdle + 2 {
		all = append(all, pool.Get())
	}
	for _, thread := range all {
		pool.Put(thread)
	}
	if n := pool.idleCount(); n != maxIdle {
		t.Errorf("%d threads are kept, want %d", n, maxIdle)
	}
	again := pool.Get()
	if again != all[maxIdle-1] {
		t.Error("the thread that ran last is not reused")
	}
	pool.Put(again)
	for deadline := time.Now().Add(time.Minute); pool.idleCount() != 0; time.Sleep(idleTimeout / 10) {
		if time.Now().After(deadline) {
			t.Fatalf("%d threads are kept after a minute without work", pool.idleCount())
		}
	}
}

// A thread does not keep a descriptor whose number was reused. The new file may be a lock, which the
// thread would still hold after the process is killed.
func TestReusedNumberIsNotKept(t *testing.T) {
	poller, err := unix.Eventfd(0, unix.EFD_CLOEXEC) // not the Go runtime's
	if err != nil {
		t.Fatal(err)
	}
	pool, dir := newTestPool(t)
	var name lockfd.Name
	name.Set("lock")
	fd, _, err := dlmfs.Take(dir, &name[0], lockfd.Exclusive.Access())
	if err != nil {
		t.Fatal(err)
	}
	if err := unix.Dup3(fd, poller, unix.O_CLOEXEC); err != nil {
		t.Fatal(err)
	}
	unix.Close(fd)
	defer unix.Close(poller)
	thread := pool.Get()
	defer pool.Put(thread)
	thread.do(func() { _, err = unix.FcntlInt(uintptr(poller), unix.F_GETFD, 0) })
	if err != unix.EBADF {
		t.Errorf("the thread has the lock: %v", err)
	}
}

// Kernels before 5.9 have no close_range(2).
func TestUnshareOneByOne(t *testing.T) {
	pool, dir := newTestPool(t)
	file, err := os.Create(filepath.Join(t.TempDir(), "file"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	kept, err := keptFiles(append([]int{int(file.Fd())}, pool.socket.needed...)...)
	if err != nil {
		t.Fatal(err)
	}
	thread := newThread(&fdSocket{kept: kept}) // it keeps the file
	defer thread.stop()
	thread.do(func() {
		if _, err := unix.FcntlInt(file.Fd(), unix.F_GETFD, 0); err != nil {
			t.Errorf("the thread lacks the file: %v", err)
		}
		if err := unshareOneByOne(pool.socket.kept); err != nil {
			t.Error(err)
		}
		if _, err := unix.FcntlInt(file.Fd(), unix.F_GETFD, 0); err != unix.EBADF {
			t.Errorf("the thread has a file of the process: %v", err)
		}
		if _, err := unix.FcntlInt(uintptr(dir), unix.F_GETFD, 0); err != nil {
			t.Errorf("the thread has lost the directory: %v", err)
		}
	})
	if _, err := unix.FcntlInt(file.Fd(), unix.F_GETFD, 0); err != nil {
		t.Errorf("the process has lost its file: %v", err)
	}
}

// Listing the descriptors needs a free one, which the copy of a full table does not have.
func TestUnshareOneByOneWithFullTable(t *testing.T) {
	pool, _ := newTestPool(t)
	var old unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &old); err != nil {
		t.Fatal(err)
	}
	thread := newThread(pool.socket)
	defer thread.stop()
	var err error
	thread.do(func() {
		var fds Files
		if fds, err = openNull(1); err != nil { // it gets the lowest free number
			return
		}
		err = errors.Join(
			unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: uint64(fds[0]) + 1, Max: old.Max}),
			unshareOneByOne(pool.socket.kept),
			unix.Setrlimit(unix.RLIMIT_NOFILE, &old),
		)
	})
	if err != nil {
		t.Error(err)
	}
}

// A poller's number can be reused while NewPool lists the pollers, or by a file with the same inode.
func TestOnlyPollersAreKept(t *testing.T) {
	pool, dir := newTestPool(t)
	lock, _, err := dlmfs.Take(dir, &[]byte("lock\x00")[0], lockfd.Exclusive.Access())
	if err != nil {
		t.Fatal(err)
	}
	timer, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_CLOEXEC)
	if err != nil {
		t.Fatal(err)
	}
	for _, fd := range []int{lock, timer} {
		defer unix.Close(fd)
		id, err := lockfd.Identify(fd)
		if err != nil {
			t.Fatal(err)
		}
		kept := append(slices.Clone(pool.socket.kept), keptFile{Identity: id})
		slices.SortFunc(kept, func(a, b keptFile) int { return a.FD - b.FD })
		thread := newThread(&fdSocket{kept: kept})
		thread.do(func() {
			for _, f := range kept {
				if has := f.Unchanged(); has != (f.FD != fd) {
					t.Errorf("descriptor %d was reused; the thread has %d: %v", fd, f.FD, has)
				}
			}
		})
		thread.stop()
	}
}
