// SPDX-License-Identifier: Apache-2.0

package libo2dlm

import (
	"errors"
	"fmt"
	"runtime"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/contention"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockdir"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
)

// This file has the two steps that acquire a lock: open requests it from the other nodes, and exclude takes the
// flock against the other processes of this node. It also has the whole request for a plain directory
// (requestPlain). The requests on dlmfs are in request.go and blocking.go.

// Gate returns the name of the lock that serializes exclusive requests for a resource, which avoids a
// deadlock in the kernel. A program that shares locks with this package by other means must hold the gate
// exclusively until its exclusive request is granted, unless the lock is ExclusiveOnly.
//
// For a name of up to 25 bytes, the gate is ".gate." and the name. For a longer name, it is ".gate#" and
// the first 25 hexadecimal digits of the name's SHA-256. A gate has no gate.
func Gate(resource string) string {
	return dlmfs.Gate(dlmfs.LockName(resource))
}

// queueing says what a request does when the lock is not free.
type queueing uint8

const (
	// wait blocks in the kernel until the lock is granted.
	wait queueing = iota
	// dontWait fails with ErrBusy.
	dontWait
	// grace waits while the resource has a waiter. It blocks in the kernel for other nodes,
	// and polls for other processes of this node.
	grace
)

// requestPlain makes a request in a plain directory, where flock(2) alone excludes other processes.
// Both levels pass the gate, so that readers cannot starve a writer.
func (r *resource) requestPlain(q request) (granted, error) {
	if q.caller != nil {
		// This is the goroutine of a call to Lock. It makes only an attempt that cannot block.
		fd, err := r.acquirePlain(q, dontWait)
		if !errors.Is(err, ErrBusy) {
			return plainGrant(fd), err
		}
		q.caller = nil // Close must be able to wake the caller, so another goroutine blocks
		go func() {
			got, err := r.requestPlain(q)
			r.completeDetached(q, got, err)
		}()
		return noGrant, errDetached
	}
	if r.domain.manyRequests() {
		// The runtime would keep this thread idle forever after the wait. It ends
		// a thread whose goroutine exits while locked to it.
		runtime.LockOSThread()
	}
	fd, err := r.acquirePlain(q, q.queueing)
	if q.queueing != dontWait || !errors.Is(err, ErrBusy) {
		return plainGrant(fd), err
	}
	// A try was refused, but the lock may be only cached. Try again until the caller's deadline, or until the
	// grace ends.
	how := grace
	if !q.ownDeadline {
		if limit := r.graceFor(q, errors.Is(err, errAtGate)); limit < 0 {
			how = dontWait // no grace, but a cache may have released the lock by now
		} else {
			defer r.startGrace(q, limit, err).stop()
		}
	}
	fd, err = r.acquirePlain(q, how)
	return plainGrant(fd), err
}

// acquirePlain acquires the lock in a plain directory, and holds the gate while it does.
func (r *resource) acquirePlain(q request, how queueing) (int, error) {
	if !q.gated {
		return r.acquire(q.dir, q.level, how)
	}
	gate, err := r.passGate(q.dir, q.level, how)
	if err != nil {
		return lockfd.None, err
	}
	r.setPlainGate(gate)
	defer func() {
		r.setPlainGate(lockfd.None)
		lockfd.Close(gate)
	}()
	return r.acquire(q.dir, q.level, how)
}

// errAtGate marks the failure of a request that has not passed the gate.
var errAtGate = errors.New("gate")

// passGate locks the gate in a plain directory, until the descriptor is closed. A try for the
// shared level shares the gate, so that such tries do not refuse each other.
func (r *resource) passGate(dir *lockdir.Dir, level Level, how queueing) (int, error) {
	fd, err := r.open(dir, &r.gate, Exclusive, how)
	if err != nil {
		return lockfd.None, fmt.Errorf("%w: %w", errAtGate, err)
	}
	if how != dontWait {
		level = Exclusive
	}
	if err := r.exclude(dir, &r.gate, fd, level, how); err != nil {
		unix.Close(fd)
		if err == lockfd.ErrNoWaiter {
			return lockfd.None, err
		}
		return lockfd.None, fmt.Errorf("%w: %w", errAtGate, err)
	}
	return fd, nil
}

// setPlainGate records the gate that the request holds, so that cancelWait can unlock it.
func (r *resource) setPlainGate(gate int) {
	r.domain.mu.Lock()
	defer r.domain.mu.Unlock()
	r.plainGate = gate
	// The last waiter may have left before the gate was recorded.
	r.cancelWait()
}

// acquire opens the lock's file and takes its flock. It starts again if the file was removed in between.
func (r *resource) acquire(dir *lockdir.Dir, level Level, how queueing) (int, error) {
	for {
		if how == wait && !r.hasWaiter() { // after Close, a test may be removing the directory
			return lockfd.None, lockfd.ErrNoWaiter
		}
		fd, err := r.open(dir, &r.file, level, how)
		if err != nil {
			return lockfd.None, err
		}
		err = r.exclude(dir, &r.file, fd, level, how)
		if err == nil && r.domain.singleNode {
			err = lockdir.CheckLinked(fd, dir.Shared)
		}
		if err == nil {
			return fd, nil
		}
		lockfd.Close(fd)
		if err != lockdir.ErrUnlinked {
			return lockfd.None, err
		}
	}
}

// open opens a lock or its gate. On dlmfs that requests it from the other nodes, and the wait is
// uninterruptible.
func (r *resource) open(dir *lockdir.Dir, name *lockfd.Name, level Level, how queueing) (int, error) {
	flags, err := r.domain.openFlags(how)
	if err != nil {
		return lockfd.None, err
	}
	if how == grace && !r.hasWaiter() {
		return lockfd.None, lockfd.ErrNoWaiter
	}
	for pause := lockfd.MinRetry; ; pause = min(2*pause, lockfd.MaxRetry) {
		fd, created, err := dlmfs.Take(dir.FD, &name[0], level.mode().Access()|flags)
		if created && name == &r.file {
			r.created = true
			if err == unix.ETXTBSY {
				dir.SetNew(r.name, true) // the file exists now, but the DLM has never granted it to this node
			}
		}
		// ENOENT means that the domain's directory was removed, and the caller joins the domain again.
		// EAGAIN means that another process of this node is opening or removing the lock.
		// ETXTBSY is the DLM's refusal of a nonblocking request.
		switch {
		case err == nil || err == unix.ENOENT:
			return fd, err
		case err == unix.EAGAIN && how != dontWait && !r.hasWaiter():
			return lockfd.None, lockfd.ErrNoWaiter
		case err == unix.EAGAIN && how != dontWait:
			time.Sleep(pause)
		case err == unix.ETXTBSY && how == dontWait:
			return lockfd.None, errRefused
		case err == unix.EAGAIN && how == dontWait:
			return lockfd.None, fmt.Errorf("%w: another process of this node is opening or removing it (%w)", ErrBusy, err)
		case err == unix.EMFILE || err == unix.ENFILE:
			return lockfd.None, fmt.Errorf("open: %w; each lock that is held or requested is up to three open files, see ulimit -n", err)
		default:
			return lockfd.None, fmt.Errorf("open: %w", err)
		}
	}
}

// exclude takes the flock on fd, the open lock called name. The flock excludes the other processes
// of this node, which dlmfs treats as one holder.
func (r *resource) exclude(dir *lockdir.Dir, name *lockfd.Name, fd int, level Level, how queueing) error {
	if how == wait && !r.hasWaiter() {
		return lockfd.ErrNoWaiter
	}
	err := lockfd.Flock(fd, level.mode(), unix.LOCK_NB)
	if err != unix.EWOULDBLOCK {
		return err
	}
	// Another process of this node has the flock. Notify it during a wait, because it may only have cached the
	// lock.
	switch how {
	case wait:
		stop := contention.KeepNotifying(dir.FD, name)
		defer stop()
		return lockfd.Flock(fd, level.mode(), 0)
	case grace:
		return r.pollFlock(dir, name, fd, level)
	}
	return fmt.Errorf("%w: another process of this node holds it (%w)", ErrBusy, err)
}

// pollFlock retries the flock, and notifies its holder, until it succeeds or no waiter is left.
func (r *resource) pollFlock(dir *lockdir.Dir, name *lockfd.Name, fd int, level Level) error {
	for pause := lockfd.MinRetry; r.hasWaiter(); pause = min(2*pause, lockfd.MaxRetry) {
		contention.Notify(dir.FD, name)
		time.Sleep(pause)
		if err := lockfd.Flock(fd, level.mode(), unix.LOCK_NB); err != unix.EWOULDBLOCK {
			return err
		}
	}
	return lockfd.ErrNoWaiter
}

// errRefused is the kernel's refusal of a nonblocking request.
var errRefused = fmt.Errorf("%w: another node holds or caches it (%w)", ErrBusy, unix.ETXTBSY)

// errMustQueue is the result of a nonblocking request that cannot be made safely.
var errMustQueue = fmt.Errorf("%w: it was not granted in time", ErrBusy)

// openFlags returns the flags of open(2) for a kind of request, or errMustQueue.
func (d *Domain) openFlags(how queueing) (int, error) {
	switch {
	case how != dontWait:
		return 0, nil
	case d.userStack:
		return 0, errMustQueue
	}
	return unix.O_NONBLOCK, nil
}

// stackFile names the cluster stack that dlmfs uses. A kernel without this file has only o2cb.
const stackFile = "/sys/fs/ocfs2/cluster_stack"

// refusalsHang reports whether nonblocking requests must be avoided. With fs/dlm, a refusal by
// another node reaches user_ast in fs/ocfs2/dlmfs/userdlm.c, which returns without clearing
// USER_LOCK_BUSY. That open then blocks forever, as does every later open of the lock on this node.
func refusalsHang() bool {
	label, err := smallfile.Read(stackFile)
	return err == nil && label != "o2cb"
}
