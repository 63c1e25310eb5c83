// SPDX-License-Identifier: Apache-2.0

// Package semaphore wraps the System V semaphores with which the programs of a node share a count or exclude each
// other. The kernel keeps semaphores in sets, and a program finds a set by a numeric key. See semget(2), semop(2)
// and semctl(2).
//
// Any user can take a key first, so this package uses only sets that no user except root or the
// current one can change. Own replaces other sets.
//
// Do not use this package for exclusion that C programs do not take part in: flock(2)
// on a file of root's is simpler.
package semaphore

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	create = 0o1000 // IPC_CREAT, include/uapi/linux/ipc.h
	excl   = 0o2000 // IPC_EXCL
	remove = 0      // IPC_RMID
	getPID = 11     // GETPID, include/uapi/linux/sem.h
	getVal = 12     // GETVAL

	// Undo makes the kernel revert a change when the process exits (SEM_UNDO).
	Undo = 0x1000

	mode   = 0o600
	others = 0o066 // the bits that let users other than the owner read or change a set
)

// Change is struct sembuf.
type Change struct {
	Number uint16 // the index of the semaphore in its set
	By     int16  // is added to the semaphore; 0 waits until it is zero
	Flags  int16  // 0 or Undo
}

// timespec is struct __kernel_timespec, with 64 bits on all machines.
type timespec struct{ seconds, nanoseconds int64 }

// Find returns the identifier of the set with the given key. It fails with ENOENT if there is none.
func Find(key int32) (id int, err error) { return get(key, 0, 0) }

func get(key int32, count, flags int) (id int, err error) {
	r, _, errno := unix.Syscall(unix.SYS_SEMGET, uintptr(key), uintptr(count), uintptr(flags))
	if errno != 0 {
		return 0, failed("semget", errno)
	}
	return int(r), nil
}

// ForeignError reports that a set of semaphores belongs to an unauthorized user.
type ForeignError struct {
	Key  int32
	User uint32 // the set's creator
	Err  error  // why it was not replaced; nil when it was
}

// Error returns one line that names the user.
func (e *ForeignError) Error() string {
	text := fmt.Sprintf("the semaphores %#x are not root's but were made by user %d", uint32(e.Key), e.User)
	if e.Err != nil {
		text += fmt.Sprintf(", and could not be replaced (ipcrm -S %#x): %v", uint32(e.Key), e.Err)
	}
	return text
}

// Unwrap returns why the set was not replaced.
func (e *ForeignError) Unwrap() error { return e.Err }

// attempts limits the retries of Own against a user who keeps creating the set.
const attempts = 1000

// Own returns the identifier of the set of count semaphores with the given key, and creates the set
// if necessary. It first removes a set that another user created or may change, or that is too
// small. That set's counts are lost, and foreign reports the removal.
func Own(ctx context.Context, key int32, count int) (id int, foreign *ForeignError, err error) {
	for range attempts {
		if err := ctx.Err(); err != nil {
			return 0, nil, err
		}
		id, err := Find(key)
		if errors.Is(err, unix.ENOENT) {
			id, err = get(key, count, create|excl|mode)
			if errors.Is(err, unix.EEXIST) {
				continue // another process has just created it
			}
			return id, foreign, err
		}
		if err != nil {
			return 0, nil, err
		}
		user, usable, err := examine(id, count)
		if Gone(err) {
			continue
		}
		if err == nil && usable {
			return id, foreign, nil
		}
		// The set cannot be trusted. Remove it, and create it in the next round.
		if err == nil {
			err = Remove(id)
		}
		foreign = &ForeignError{Key: key, User: user}
		if err != nil && !Gone(err) {
			foreign.Err = err
			return 0, nil, foreign
		}
	}
	if foreign == nil {
		return 0, nil, errors.New("another process makes and removes the set each time")
	}
	foreign.Err = errors.New("it is made again each time")
	return 0, nil, foreign
}

// Trusted reports whether only root or this user can have created or changed a set. If the set was
// removed, the error satisfies Gone.
func Trusted(id int) (bool, error) {
	_, usable, err := examine(id, 1)
	return usable, err
}

// status is struct semid64_ds.
type status struct {
	key, uid, gid, cuid, cgid, mode uint32    // struct ipc64_perm
	rest                            [256]byte // room for the other fields, which are not used
}

func read(id int) (*status, error) {
	var s status
	_, _, errno := unix.Syscall6(unix.SYS_SEMCTL, uintptr(id), 0, stat, uintptr(unsafe.Pointer(&s)), 0, 0)
	if errno != 0 {
		return nil, failed("semctl", errno)
	}
	return &s, nil
}

// examine reports whether a set is usable: it has at least count semaphores, and only root or this user can change
// it. user is the one to blame if it is not: the creator, or the owner if the creator is trusted.
func examine(id, count int) (user uint32, usable bool, err error) {
	set, err := read(id)
	if err != nil {
		return 0, false, err
	}
	trusted := func(uid uint32) bool { return uid == 0 || uid == uint32(os.Geteuid()) }
	user = set.cuid
	if trusted(user) {
		user = set.uid
	}
	usable = trusted(set.uid) && trusted(set.cuid) && set.mode&others == 0
	if usable {
		usable, err = has(id, count)
	}
	return user, usable, err
}

// has reports whether a set has at least count semaphores.
func has(id, count int) (bool, error) {
	_, err := ask(id, count-1, getVal)
	if !errors.Is(err, unix.EINVAL) {
		return err == nil, err
	}
	// It has fewer, or it was removed a moment ago.
	_, err = read(id)
	return false, err
}

// Do applies all changes or none. It fails with EAGAIN after waiting for limit, and retries if a
// signal interrupts it.
//
// It blocks the thread in the kernel. Changes with Undo are reverted when
// the process ends: Go makes its threads with CLONE_SYSVSEM (runtime/os_linux.go),
// as the C library does, so that the undo list belongs to the process, not to
// the thread that happens to run here.
func Do(id int, limit time.Duration, changes ...Change) error {
	deadline := time.Now().Add(limit)
	for {
		left := max(0, time.Until(deadline))
		timeout := timespec{int64(left / time.Second), int64(left % time.Second)}
		_, _, errno := unix.Syscall6(sysSemTimedOp, uintptr(id),
			uintptr(unsafe.Pointer(unsafe.SliceData(changes))), uintptr(len(changes)), uintptr(unsafe.Pointer(&timeout)), 0, 0)
		runtime.KeepAlive(changes)
		switch {
		case errno == 0:
			return nil
		case !errors.Is(errno, unix.EINTR):
			return failed("semop", errno)
		}
	}
}

// Value returns the value of one semaphore of a set.
func Value(id, number int) (int, error) { return ask(id, number, getVal) }

// PID returns the process that last changed one semaphore of a set.
func PID(id, number int) (int, error) { return ask(id, number, getPID) }

// ask calls semctl(2) with a command that takes no argument.
func ask(id, number, command int) (int, error) {
	r, _, errno := unix.Syscall6(unix.SYS_SEMCTL, uintptr(id), uintptr(number), uintptr(command), 0, 0, 0)
	if errno != 0 {
		return 0, failed("semctl", errno)
	}
	return int(r), nil
}

// Remove destroys a set. A process that waits for it gets EIDRM.
func Remove(id int) error {
	_, err := ask(id, 0, remove)
	return err
}

// Gone reports whether a set was removed: EIDRM while waiting for it, EINVAL when its
// identifier was used after that.
func Gone(err error) bool { return errors.Is(err, unix.EIDRM) || errors.Is(err, unix.EINVAL) }

// callError is a system call that has failed. It explains the errno, whose usual text misleads: ENOSPC, for
// example, means a limit on semaphores and not a full disk.
type callError struct {
	call   string // "semget", "semop" or "semctl"
	reason string // what the errno means for semaphores, and what to do; may be empty
	errno  unix.Errno
}

// Error returns one line with the call and the reason.
func (e *callError) Error() string {
	if e.reason == "" {
		return fmt.Sprintf("%s: %v", e.call, e.errno)
	}
	return fmt.Sprintf("%s: %s (%v)", e.call, e.reason, unix.ErrnoName(e.errno))
}

// Unwrap returns the errno.
func (e *callError) Unwrap() error { return e.errno }

// limits has the kernel's limits on semaphores. proc_sys_kernel(5).
const limits = "/proc/sys/kernel/sem"

func failed(call string, errno unix.Errno) error {
	return &callError{call, reason(call, errno), errno}
}

// reason explains an errno and says what to do, or returns "". See semget(2), semop(2) and semctl(2).
func reason(call string, errno unix.Errno) string {
	switch {
	case errno == unix.ENOSPC && call == "semget":
		text, _ := os.ReadFile(limits)
		return noSets(strings.Fields(string(text)))
	case errno == unix.ENOMEM:
		return "the kernel has no memory left for semaphores: free some, or raise MemoryMax= of the unit that runs this"
	case errno == unix.EACCES, errno == unix.EPERM:
		return "the semaphores are root's: run the command as root"
	case errno == unix.ERANGE:
		return "the semaphore has reached its limit of 32767 users: stop some of them"
	case errno == unix.ENOSYS:
		return "on this processor, the system call needs Linux 5.1 or later: update the kernel"
	case errno == unix.EIDRM:
		return "another process has just removed the semaphores: run the command again"
	}
	return ""
}

// noSets returns the reason for ENOSPC. current has the four values of kernel.sem: the limits on the semaphores in
// one set, in all sets and in one call, and on the number of sets.
func noSets(current []string) string {
	const text = "the system has reached its limit of semaphore sets"
	const all, sets = "1024000000", "32000" // the defaults of Linux
	if len(current) != 4 {
		return text + ": raise kernel.sem, or remove unused ones (ipcs -s, ipcrm -s ID)"
	}
	return fmt.Sprintf("%s: kernel.sem is %q; raise it (sysctl -w kernel.sem=%q), or remove unused ones (ipcs -s, ipcrm -s ID)",
		text, strings.Join(current, " "), strings.Join([]string{current[0], all, current[2], sets}, " "))
}
