// SPDX-License-Identifier: Apache-2.0

// Package lockflag raises, tests and lowers the flag of a lock. A flag shows other nodes that the lock is held, so
// that a call which may give up sends no request for it. The kernel cannot cancel such a request, and it refuses a
// nonblocking one in the same way for a held lock and for a cached one.
//
// A flag is a helper lock with two rules. It gets only nonblocking requests, and each process that closes it also
// removes it. So it is never left cached, and a refusal means that a process has it open.
//
//   - To raise a flag is to open it at the level of the hold.
//   - To lower it is to remove its file after the close.
//   - A flag is stale if its process has ended before it could lower it. Package sweep lowers those. A process opens
//     a flag only while a sweep runs: see [IsSwept].
//
// Exclusion never depends on a flag. A missing flag lets a request into the kernel, and a stale one holds it back.
//
// # Why each call has a wait thread
//
// A flag is usually a new name for the DLM, so its request needs an answer from every node. While a node is dead,
// the calls of this package can block until it is declared dead. A process that is killed meanwhile must still
// release its locks.
//
// Each call has the flag's claim and request mark, against faults 3 and 18 of docs/kernel-faults.md. The other faults
// of locks need a blocking request.
package lockflag

import (
	"errors"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/claim"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockdir"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/waitthread"
)

// Timeout is how long a caller should wait for a call of this package. Live nodes answer in a few milliseconds.
// A wait for another call on this node fails with claim.ErrClaimed after this time.
const Timeout = 500 * time.Millisecond

// Raise opens the flag of a lock, and returns its descriptor. It fails with lockfd.ErrBusy if the flag is open
// elsewhere at a conflicting level, as it is for a moment during a test. Do not call it on a wait thread.
func Raise(dir *lockdir.Dir, lock string, mode lockfd.Mode) (int, error) {
	f := newFlag(dir, dlmfs.Flag(lock))
	return f.onThread(func() (int, error) {
		// A stale flag could have a higher level than this one. The flag of another reader is in use, and stays.
		_ = f.removeIdle()
		fd, _, err := dlmfs.Take(dir.FD, &f.file[0], mode.Access()|unix.O_NONBLOCK)
		if err == unix.ETXTBSY {
			_ = f.removeIdle()
			return lockfd.None, lockfd.ErrBusy
		}
		if err != nil {
			return lockfd.None, err
		}
		// The flock shows the other processes of this node that the flag is in use.
		if lockfd.Flock(fd, mode, unix.LOCK_NB) != nil {
			_ = dlmfs.Close(fd)
			return lockfd.None, lockfd.ErrBusy
		}
		return fd, nil
	})
}

// IsRaised reports whether another node has raised the flag of a lock at a level that excludes mode. It fails if a
// process of this node has raised it.
func IsRaised(dir *lockdir.Dir, lock string, mode lockfd.Mode) (raised bool, err error) {
	f := newFlag(dir, dlmfs.Flag(lock))
	_, err = f.onThread(func() (int, error) {
		// An open would change the level of a flag that is raised here.
		if err := f.removeIdle(); err != nil {
			return lockfd.None, err
		}
		fd, _, err := dlmfs.Take(dir.FD, &f.file[0], mode.Access()|unix.O_NONBLOCK)
		switch err {
		case nil:
			_ = lockfd.Close(fd)
			return lockfd.None, dir.Unlink(f.name, lockfd.Shared)
		case unix.ETXTBSY:
			raised = true
			return lockfd.None, f.unlinkRefused()
		}
		return lockfd.None, err
	})
	return raised, err
}

// Lower removes the flag with the given name, if this node has it. It fails with lockfd.ErrInUse if a process of this
// node has it open.
func Lower(dir *lockdir.Dir, name string) error {
	if !dir.Has(name) {
		return nil
	}
	f := newFlag(dir, name)
	_, err := f.onThread(func() (int, error) { return lockfd.None, f.removeIdle() })
	return err
}

// flag is the file of one flag.
type flag struct {
	dir  *lockdir.Dir
	name string
	file lockfd.Name // name, in the form that open(2) takes
}

func newFlag(dir *lockdir.Dir, name string) *flag {
	f := &flag{dir: dir, name: name}
	f.file.Set(name)
	return f
}

// onThread runs call on a wait thread that has the flag's claim and request mark. It moves the descriptor that call
// returns, if any, to the process.
func (f *flag) onThread(call func() (int, error)) (int, error) {
	thread := f.dir.Threads.Get()
	defer f.dir.Threads.Put(thread)
	thread.Wait.Reset()
	result := thread.Start(func() (waitthread.Files, error) {
		fd, err := f.whileClaimed(thread, call)
		return waitthread.FilesOf(fd), err
	})
	select {
	case <-thread.Done:
	case <-time.After(Timeout):
		thread.Wait.Cancel()
		<-thread.Done
	}
	files, err := result.Files()
	if errors.Is(err, lockfd.ErrNoWaiter) {
		err = claim.ErrClaimed
	}
	return files[0], err
}

// whileClaimed is the part of onThread that runs on the thread.
func (f *flag) whileClaimed(thread *waitthread.Thread, call func() (int, error)) (int, error) {
	at := lockfd.OffsetOf(&f.file)
	claimFD, err := f.dir.Claims.Open(at)
	if err != nil {
		return lockfd.None, err
	}
	defer dlmfs.Close(claimFD)
	onBlock := func() func() { return func() {} }
	if err := thread.Wait.Lock(claimFD, lockfd.Range(unix.F_WRLCK, at, claim.ClaimByte, 1), onBlock); err != nil {
		return lockfd.None, err
	}
	mark, err := f.dir.Claims.Marks.OnThread(thread, at)
	if err != nil {
		return lockfd.None, err
	}
	if err := mark.Await(func() {}); err != nil {
		return lockfd.None, err
	}
	defer mark.Clear()
	return call()
}

// removeIdle removes the flag's file. It fails with lockfd.ErrInUse if a process of this node has raised the flag.
func (f *flag) removeIdle() error {
	fd, err := dlmfs.Open(f.dir.FD, &f.file[0], unix.O_RDONLY|unix.O_NONBLOCK|unix.O_CLOEXEC|unix.O_NOFOLLOW)
	switch err {
	case nil:
	case unix.ENOENT:
		return nil
	case unix.ETXTBSY:
		return f.unlinkRefused()
	default:
		return err
	}
	inUse := lockfd.Flock(fd, lockfd.Exclusive, unix.LOCK_NB) != nil
	_ = lockfd.Close(fd)
	if inUse {
		return lockfd.ErrInUse
	}
	return f.dir.Unlink(f.name, lockfd.Shared)
}

// unlinkRefused removes the file of a flag that another node has. No process of this node can have it open then.
func (f *flag) unlinkRefused() error {
	return dlmfs.Retry(func() error { return unix.Unlinkat(f.dir.FD, f.name, 0) })
}
