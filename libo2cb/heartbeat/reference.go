// SPDX-License-Identifier: Apache-2.0

package heartbeat

// This file counts the users of a heartbeat region, so that only the last one stops it. Each user holds a reference.
// The count is a System V semaphore. A second semaphore in the same set is the mutex that lets only one process
// start or stop the region at a time.
//
// The C programs of ocfs2-tools use the same set, so its key and its layout must not change.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/sys/semaphore"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/join"
	"github.com/o2cb-go/o2cb/libo2cb/internal/kept"
)

// Lifetime determines what happens to a reference when the process that took it exits.
type Lifetime int

const (
	// Persistent references stay until they are dropped explicitly. The C programs mount.ocfs2,
	// ocfs2_hb_ctl and o2cb take this kind.
	Persistent Lifetime = iota
	// ProcessBound references are dropped by the kernel when the process exits for any reason. The
	// region keeps running until the next Stop. C programs that lock a volume, such as fsck.ocfs2, take
	// this kind.
	ProcessBound
)

// undoFlag returns the flag of semop(2) that reverts a change when the process exits, or 0.
func (l Lifetime) undoFlag() int16 {
	if l == ProcessBound {
		return semaphore.Undo
	}
	return 0
}

// These constants are the layout of a region's semaphore set. See o2cb_mutex_down, __o2cb_get_ref and
// o2cb_get_semid in libo2cb/o2cb_abi.c of ocfs2-tools 1.8. The C programs create the set with mode 0,
// which only a process with CAP_IPC_OWNER can use.
const (
	semMutex = 0 // 1 while a process starts or stops the region
	semCount = 1 // the number of references
	semTotal = 2 // the number of semaphores in the set
)

// semTimeout limits one wait for a semaphore, so that the context is checked regularly.
const semTimeout = 100 * time.Millisecond

// baseWait is how long a caller waits for another process that starts or stops the same region. lockTimeout adds the
// time that the other process may spend waiting for other nodes.
const baseWait = 2 * time.Minute

// BusyError reports that another process has been starting or stopping a region for too long.
type BusyError struct {
	PID     int // the last process that changed the semaphores
	Command string
}

// Error returns one line that names the process.
func (e *BusyError) Error() string {
	return fmt.Sprintf("process %d (%s) has been starting or stopping the region for more than %s",
		e.PID, e.Command, baseWait)
}

// ForeignError reports that the semaphores of a region, or of the monitor, belong to an unauthorized user.
type ForeignError = semaphore.ForeignError

// semaphoreSet is the semaphore set of one region. The count may be changed only while the mutex is held.
type semaphoreSet struct {
	id int
	// foreign is not nil if this set has replaced one that an unauthorized user could change. The references that C
	// programs had counted in that set are lost.
	foreign *ForeignError
}

// setKey returns the key under which all programs find the set of a region.
func setKey(region string) int32 { return kept.SetKey(region) }

// lockTimeout returns the longest wait for the mutex of a region. It outlasts a healthy start in another process,
// which may wait for a silent node and make several attempts.
func (k *Keeper) lockTimeout(clusterName string) time.Duration {
	c, err := k.kernel.Cluster(clusterName)
	if err != nil {
		c = &cluster.Cluster{Name: clusterName} // The limits of a small cluster apply.
	}
	return baseWait + join.RetryTime(c) + k.withTiming(c).Timing.DeadTime()
}

// lock takes the mutex of a region. It is like lockSet, but warns if the set was replaced.
func (k *Keeper) lock(ctx context.Context, clusterName, region string) (*semaphoreSet, error) {
	s, err := lockSet(ctx, region, k.lockTimeout(clusterName))
	if err != nil {
		return nil, err
	}
	if s.foreign != nil && k.Warn != nil {
		k.Warn(fmt.Errorf("heartbeat region %s: %w; they were replaced", region, s.foreign))
	}
	return s, nil
}

// lockSet finds or creates the set with the given name, and takes its mutex. If this process dies, the kernel releases
// the mutex. The name is that of a region, or of another lock that needs only the mutex.
func lockSet(ctx context.Context, name string, timeout time.Duration) (*semaphoreSet, error) {
	key := setKey(name)
	if key == 0 {
		// This key is IPC_PRIVATE. Each process would get its own set, and the mutex would exclude no other.
		return nil, unix.EINVAL
	}
	var replaced *ForeignError
	deadline := time.Now().Add(timeout)
	for {
		// Any user can create a set with this key first, and could then falsify the count. Own replaces such a set.
		// It also fails when ctx has ended.
		id, foreign, err := semaphore.Own(ctx, key, semTotal)
		if err != nil {
			return nil, err
		}
		if foreign != nil {
			replaced = foreign
		}

		// Wait until the mutex is 0, and raise it to 1, in one atomic operation.
		err = semaphore.Do(id, semTimeout,
			semaphore.Change{Number: semMutex, By: 0, Flags: semaphore.Undo},
			semaphore.Change{Number: semMutex, By: 1, Flags: semaphore.Undo})
		switch {
		case err == nil:
			return &semaphoreSet{id: id, foreign: replaced}, nil
		case errors.Is(err, unix.EAGAIN):
			// Another process holds the mutex.
			if time.Now().After(deadline) {
				pid, _ := semaphore.PID(id, semMutex)
				return nil, &BusyError{PID: pid, Command: procfs.Command(procfs.New("/").Process(pid))}
			}
		case semaphore.Gone(err):
			// The holder has destroyed the set. The next round creates a new one.
		default:
			return nil, err
		}
	}
}

// unlock releases the mutex. It is no error if the set has been destroyed.
func (s *semaphoreSet) unlock() error {
	err := semaphore.Do(s.id, semTimeout, semaphore.Change{Number: semMutex, By: -1, Flags: semaphore.Undo})
	if semaphore.Gone(err) {
		return nil
	}
	return err
}

// destroy removes the set with its mutex and its references. A process that waits for the mutex then creates a new set.
func (s *semaphoreSet) destroy() error {
	err := semaphore.Remove(s.id)
	if semaphore.Gone(err) {
		return nil
	}
	return err
}

// unlockOrDestroy releases the mutex of a region. It destroys the set instead if that was created only for the mutex.
func (k *Keeper) unlockOrDestroy(s *semaphoreSet, clusterName, region string) error {
	references, err := s.references()
	if err != nil || references != 0 {
		// Destroying the set would lose the references of other users.
		return s.unlock()
	}
	c, err := k.kernel.Cluster(clusterName)
	if err != nil || isRunning(c, region) {
		return s.unlock()
	}
	return s.destroy()
}

// references returns the number of references.
func (s *semaphoreSet) references() (int, error) {
	return semaphore.Value(s.id, semCount)
}

// addReference counts one more user.
func (s *semaphoreSet) addReference(l Lifetime) error {
	return semaphore.Do(s.id, semTimeout, semaphore.Change{Number: semCount, By: 1, Flags: l.undoFlag()})
}

// dropReference counts one user less. l must be the lifetime with which the reference was added.
func (s *semaphoreSet) dropReference(l Lifetime) error {
	return semaphore.Do(s.id, semTimeout, semaphore.Change{Number: semCount, By: -1, Flags: l.undoFlag()})
}

// restoreLostReference counts the user that had started a running region, if its reference was lost with a replaced set.
// Without this, the next stop would end the heartbeat on which that user relies.
func (s *semaphoreSet) restoreLostReference() error {
	if s.foreign == nil {
		return nil
	}
	return s.addReference(Persistent)
}

// countReferences returns the number of references of a region. counted is false if the region has no set, or one that
// an unauthorized user can change. It never creates a set.
func countReferences(region string) (n int, counted bool, err error) {
	key := setKey(region)
	if key == 0 {
		return 0, false, nil // This key is IPC_PRIVATE, which names no existing set.
	}
	id, err := semaphore.Find(key)
	if err != nil {
		return 0, false, ignoreMissingSet(err)
	}
	trusted, err := semaphore.Trusted(id)
	if err != nil || !trusted {
		return 0, false, ignoreMissingSet(err)
	}
	n, err = semaphore.Value(id, semCount)
	if err != nil {
		return 0, false, ignoreMissingSet(err)
	}
	return n, true, nil
}

// ignoreMissingSet returns nil if err says that a set does not exist, or was destroyed a moment ago. Otherwise it returns err.
func ignoreMissingSet(err error) error {
	if errors.Is(err, unix.ENOENT) || semaphore.Gone(err) {
		return nil
	}
	return err
}
