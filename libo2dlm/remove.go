// SPDX-License-Identifier: Apache-2.0

package libo2dlm

import (
	"errors"
	"fmt"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
)

// Remove makes this node forget a lock that no process on it holds or waits for.
// Other nodes see it as free at once, and its file is gone. If a Mutex of this process
// only caches the lock, it is released first. When the last node forgets a lock, its value
// is lost and its tokens start over, see Token. A lock that does not exist is not an error.
//
// ErrInUse says that somebody on this node holds the lock or waits for it, or that
// the kernel has not answered within a second, because a node has just died; it
// then goes on in the background. Other nodes that hold the lock keep it.
func (d *Domain) Remove(resource string) error {
	return d.failed(opRemove, resource, d.remove(resource))
}

func (d *Domain) remove(resource string) error {
	if err := checkResource(resource); err != nil {
		return err
	}
	d.giveUpLingering(resource)
	d.mu.Lock()
	if d.closed {
		d.mu.Unlock()
		return ErrClosed
	}
	r := d.resources[resource]
	var cache *Mutex
	if r != nil {
		cache = r.cache
	}
	d.mu.Unlock()
	if r != nil && (cache == nil || !cache.letGoIdle()) {
		return fmt.Errorf("%w: this process holds the lock or waits for it", ErrInUse)
	}
	dir, m, err := d.markToRemove(resource)
	if err != nil {
		return err
	}
	return d.unlinkWithin(tryLimit, dir, resource, m)
}

// markToRemove marks a lock that nobody on this node holds or asks for. It returns the directory
// with a reference.
func (d *Domain) markToRemove(resource string) (dir *directory, m mark, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return nil, mark{}, ErrClosed
	}
	if d.dir.marks == nil {
		d.dir.refs++
		return d.dir, mark{}, nil
	}
	var name lockName
	name.set(resource)
	m, err = d.dir.marks.take(placeOf(&name))
	if err == errMarked {
		err = fmt.Errorf("%w: %w", ErrInUse, err)
	}
	if err != nil {
		return nil, mark{}, err
	}
	d.dir.refs++
	return d.dir, m, nil
}

// drop removes the lock of a hold that has just been closed, and whose mark it has. What
// keeps the lock is somebody's use of it, which is no error.
func (r *resource) drop(m mark) {
	if m.to(Exclusive) != nil { // others hold it shared
		m.drop()
		return
	}
	r.domain.mu.Lock()
	dir := r.dir
	dir.refs++
	r.domain.mu.Unlock()
	_ = r.domain.unlinkWithin(tryLimit, dir, r.name, m)
}

// unlinkWithin removes the lock and its gate, on a goroutine because the kernel
// may wait for other nodes, and returns when it is done or the time is over. It drops the
// mark, and the caller's reference to the directory, when nothing more is done.
func (d *Domain) unlinkWithin(limit time.Duration, dir *directory, resource string, m mark) error {
	done := make(chan error, 1)
	go func() {
		level := Shared
		if !d.gated {
			level = Exclusive
		}
		err := d.unlink(dir, resource, level)
		if err == nil {
			err = d.unlinkGate(dir, resource)
		}
		m.drop()
		d.mu.Lock()
		dir.unref()
		d.mu.Unlock()
		done <- err
	}()
	select {
	case err := <-done:
		return err
	case <-time.After(limit):
		return fmt.Errorf("%w: the kernel has not answered for %v; a node may have died", ErrInUse, limit)
	}
}

// unlinkGate removes the gate of a lock. The request that got a hold may just be
// leaving it. If it stays in use, a new request has it, and keeps it.
func (d *Domain) unlinkGate(dir *directory, resource string) error {
	for pause := firstPause; ; pause *= 2 {
		err := d.unlink(dir, Gate(resource), Exclusive)
		if !errors.Is(err, ErrInUse) {
			return err
		}
		if pause > 2*lastPause {
			return nil
		}
		time.Sleep(pause)
	}
}

// unlink removes a lock that is taken at that level, if nobody on this node has it open.
func (d *Domain) unlink(dir *directory, name string, level Level) error {
	if dir.threads == nil {
		return unlinkPlain(dir, name)
	}
	if err := vacant(dir, name, level); err != nil {
		return unlinked(err)
	}
	err := dlmfs.Retry(func() error { return unix.Unlinkat(dir.fd, name, 0) })
	return unlinked(err)
}

// vacant returns unix.EBUSY while any process of this node has the lock open, be it a
// child between its fork and its exec. Before Linux 5.19 an unlink that is refused for
// that spoils the lock for the whole cluster, and later ones still complain in the
// kernel's log (user_dlm_destroy_lock in fs/ocfs2/dlmfs/userdlm.c).
func vacant(dir *directory, name string, level Level) error {
	var file lockName
	file.set(name)
	flags := level.access() | unix.O_NONBLOCK | unix.O_CLOEXEC | unix.O_NOFOLLOW
	for pause := firstPause; ; pause *= 2 {
		fd, err := dlmfs.Open(dir.fd, &file[0], flags)
		if err == unix.ETXTBSY {
			return nil // another node has it, so nobody here
		}
		if err != nil {
			return err
		}
		if err = leaseAndClose(fd); err != unix.EAGAIN {
			return err
		}
		if pause > lastPause {
			return unix.EBUSY
		}
		time.Sleep(pause)
	}
}

// leaseAndClose closes a descriptor. It returns EAGAIN if there is another one of the
// file on this node, as far as the kernel can tell: since Linux 7.0 only file systems that
// ask for leases have them, dlmfs does not, and a refused unlink does no harm.
func leaseAndClose(fd int) error {
	syscall.ForkLock.RLock() // no child gets a copy now
	defer syscall.ForkLock.RUnlock()
	defer dlmfs.Close(fd)
	_, err := unix.FcntlInt(uintptr(fd), unix.F_SETLEASE, unix.F_WRLCK)
	if err == unix.EINVAL {
		return nil
	}
	return err
}

func unlinked(err error) error {
	switch err {
	case nil, unix.ENOENT:
		return nil
	case unix.EBUSY:
		return fmt.Errorf("unlink: %w: a process of this node has it (%w)", ErrInUse, err)
	}
	return fmt.Errorf("unlink: %w", err)
}

// unlinkPlain removes a plain file if nobody holds its lock. A process that waits for the
// lock finds the file gone when he has it, see checkLinked.
func unlinkPlain(dir *directory, name string) error {
	var file lockName
	file.set(name)
	fd, err := dlmfs.Open(dir.fd, &file[0], unix.O_RDWR|unix.O_CLOEXEC|unix.O_NOFOLLOW)
	if err != nil {
		return unlinked(err)
	}
	defer closeLock(fd)
	switch err := flock(fd, Exclusive, unix.LOCK_NB); err {
	case nil:
	case unix.EWOULDBLOCK:
		return fmt.Errorf("%w: another process has it (%w)", ErrInUse, err)
	default:
		return fmt.Errorf("flock: %w", err)
	}
	if err := checkLinked(fd, false); err != nil {
		return nil // somebody else has removed it
	}
	return unlinked(dlmfs.Retry(func() error { return unix.Unlinkat(dir.fd, name, 0) }))
}
