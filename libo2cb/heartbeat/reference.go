// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/procfs"
	"github.com/o2cb-go/o2cb/internal/semaphore"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/join"
	"github.com/o2cb-go/o2cb/libo2cb/internal/kept"
)

// Lifetime determines what happens to a reference when the process that took it exits.
type Lifetime int

const (
	// Persistent references stay until they are dropped explicitly. All C programs take this kind.
	Persistent Lifetime = iota
	// ProcessBound references are dropped by the kernel when the process exits for any reason. The
	// region keeps running until the next Stop.
	ProcessBound
)

// undo returns the flag of semop(2) that reverts a change when the process exits, or 0.
func (l Lifetime) undo() int16 {
	if l == ProcessBound {
		return semaphore.Undo
	}
	return 0
}

// Layout of a region's semaphore set: o2cb_mutex_down, __o2cb_get_ref and
// o2cb_get_semid in libo2cb/o2cb_abi.c of ocfs2-tools 1.8. C creates the set
// with mode 0, which only CAP_IPC_OWNER can use.
const (
	semMutex = 0 // 1 while a process starts or stops the region
	semCount = 1 // references
	semTotal = 2
)

// semTimeout limits one wait for a semaphore, so that the context is checked regularly.
const semTimeout = 100 * time.Millisecond

// baseWait is how long a caller waits for another process that starts or stops the same region, apart from the time
// that this process may wait for other nodes.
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

// set is the semaphore set of one region, with its mutex held.
type set struct {
	id int
	// foreign is set if this set has replaced one of another user. The references that C programs had counted
	// in that set are lost.
	foreign *ForeignError
}

// setKey is the key under which all programs find the set of a region.
func setKey(region string) int32 { return kept.SetKey(region) }

// lockTimeout returns the longest wait for the mutex of a region.
func (k *Keeper) lockTimeout(clusterName string) time.Duration {
	c, err := k.kernel.Cluster(clusterName)
	if err != nil {
		c = &cluster.Cluster{Name: clusterName}
	}
	return baseWait + join.RetryTime(c) + k.withTiming(c).Timing.DeadTime()
}

// lock is like lockSet, but warns if the set was replaced.
func (k *Keeper) lock(ctx context.Context, clusterName, region string) (*set, error) {
	s, err := lockSet(ctx, region, k.lockTimeout(clusterName))
	if err == nil && s.foreign != nil && k.Warn != nil {
		k.Warn(fmt.Errorf("heartbeat region %s: %w; they were replaced", region, s.foreign))
	}
	return s, err
}

// lockSet finds or makes the set of a region and takes its mutex. A set that another
// user can change is replaced. If this process dies, the kernel releases the mutex.
func lockSet(ctx context.Context, region string, timeout time.Duration) (*set, error) {
	key := setKey(region)
	if key == 0 {
		// IPC_PRIVATE: each semget would make another set.
		return nil, unix.EINVAL
	}
	var replaced *ForeignError
	for deadline := time.Now().Add(timeout); ; {
		id, foreign, err := semaphore.Own(ctx, key, semTotal)
		if err != nil {
			return nil, err
		}
		replaced = cmp.Or(foreign, replaced)
		err = semaphore.Do(id, semTimeout,
			semaphore.Change{Number: semMutex, By: 0, Flags: semaphore.Undo},
			semaphore.Change{Number: semMutex, By: 1, Flags: semaphore.Undo})
		switch {
		case err == nil:
			return &set{id, replaced}, nil
		case errors.Is(err, unix.EAGAIN): // held by another process
			if time.Now().After(deadline) {
				pid, _ := semaphore.PID(id, semMutex)
				return nil, &BusyError{PID: pid, Command: procfs.Command(procfs.New("/").Process(pid))}
			}
		case semaphore.Gone(err):
		default:
			return nil, err
		}
	}
}

// unlock releases the mutex. It is no error if the set has been removed.
func (s *set) unlock() error {
	err := semaphore.Do(s.id, semTimeout, semaphore.Change{Number: semMutex, By: -1, Flags: semaphore.Undo})
	if semaphore.Gone(err) {
		return nil
	}
	return err
}

// count returns the number of references.
func (s *set) count() (int, error) { return semaphore.Value(s.id, semCount) }

// take adds a reference.
func (s *set) take(l Lifetime) error {
	return semaphore.Do(s.id, semTimeout, semaphore.Change{Number: semCount, By: 1, Flags: l.undo()})
}

// restore counts the user who had started a running region before its set was replaced.
func (s *set) restore() error {
	if s.foreign == nil {
		return nil
	}
	return s.take(Persistent)
}

// drop removes a reference. l must be the lifetime with which it was taken.
func (s *set) drop(l Lifetime) error {
	return semaphore.Do(s.id, semTimeout, semaphore.Change{Number: semCount, By: -1, Flags: l.undo()})
}

// remove destroys the set, mutex and references included. A process that waits for the
// mutex looks for the set again.
func (s *set) remove() error {
	if err := semaphore.Remove(s.id); err != nil && !semaphore.Gone(err) {
		return err
	}
	return nil
}

// countReferences returns the number of references of a region; ok is false
// when it has no set that can be trusted. It never makes one.
func countReferences(region string) (n int, ok bool, err error) {
	key := setKey(region)
	if key == 0 {
		return 0, false, nil
	}
	id, err := semaphore.Find(key)
	if err == nil {
		ok, err = semaphore.Trusted(id)
	}
	if err == nil && ok {
		n, err = semaphore.Value(id, semCount)
	}
	if errors.Is(err, unix.ENOENT) || semaphore.Gone(err) {
		return 0, false, nil
	}
	return n, ok && err == nil, err
}
