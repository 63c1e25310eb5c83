// SPDX-License-Identifier: Apache-2.0

package waitthread

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/linux"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
)

// keptFile is a descriptor that a wait thread keeps.
type keptFile struct {
	lockfd.Identity
	owned bool // the pool's user keeps it open; any other number can be reused at any time
}

// isValid reports whether the number still refers to a file that the thread needs. Call it on the
// thread when its table is private, so that the answer cannot change.
func (f keptFile) isValid() bool {
	if f.owned {
		return f.Unchanged()
	}
	if f.FD == unix.Stderr { // it may be redirected, or closed and reused; all locks have FD_CLOEXEC
		if flags, err := unix.FcntlInt(uintptr(f.FD), unix.F_GETFD, 0); err == nil && flags&unix.FD_CLOEXEC == 0 {
			return true
		}
	}
	// The identity is not enough: it may be that of a lock already, and pollers share theirs with inotify(7).
	poller, err := isPoller("/proc/thread-self/fd/" + strconv.Itoa(f.FD))
	return poller || err != nil && f.Unchanged()
}

// isPoller reports whether a link in /proc refers to an epoll(7) or an eventfd(2).
func isPoller(link string) (bool, error) {
	var buf [32]byte
	n, err := unix.Readlink(link, buf[:])
	if err != nil {
		return false, err
	}
	target := string(buf[:n])
	return target == "anon_inode:[eventpoll]" || target == "anon_inode:[eventfd]", nil
}

// keptFiles returns the descriptors that a wait thread keeps, in ascending order. They are the
// needed ones, standard error, and the pollers, which the Go runtime may use on any thread.
func keptFiles(needed ...int) ([]keptFile, error) {
	pollers, err := pollerFiles()
	if err != nil {
		return nil, err
	}
	numbers := append(append(pollers, unix.Stderr), needed...)
	slices.Sort(numbers)
	var kept []keptFile
	for _, fd := range slices.Compact(numbers) {
		if f, err := lockfd.Identify(fd); err == nil { // skip closed descriptors
			kept = append(kept, keptFile{f, slices.Contains(needed, fd)})
		}
	}
	return kept, nil
}

// pollerFiles returns all epoll(7) and eventfd(2) descriptors of the process. The Go runtime's
// poller has one of each (netpoll_epoll.go in package runtime), but does not reveal which.
func pollerFiles() ([]int, error) {
	// The runtime creates its poller with the first timer.
	time.AfterFunc(time.Hour, func() {}).Stop()
	const table = "/proc/self/fd"
	entries, err := os.ReadDir(table)
	if err != nil {
		return nil, err
	}
	var files []int
	for _, e := range entries {
		if poller, _ := isPoller(filepath.Join(table, e.Name())); !poller {
			continue // another kind of file, or closed since the listing
		}
		fd, err := strconv.Atoi(e.Name())
		if err != nil {
			return nil, err
		}
		files = append(files, fd)
	}
	return files, nil
}

// unshareFiles gives the calling thread a private descriptor table that contains only the kept
// descriptors, which must be in ascending order. The kernel copies the table only up to the
// highest of them (close_range(2) with CLOSE_RANGE_UNSHARE, Linux 5.9).
//
// A kept number that now refers to another file is closed too. That file may be a lock, and the
// thread would still hold it after the process is killed.
func unshareFiles(kept []keptFile) error {
	const unshare = 1 << 1 // CLOSE_RANGE_UNSHARE, include/uapi/linux/close_range.h
	err := closeRange(kept[len(kept)-1].FD+1, -1, unshare)
	if err == unix.ENOSYS {
		return unshareOneByOne(kept)
	}
	if err != nil {
		return err
	}
	next := 0
	for _, f := range kept {
		if !f.isValid() {
			continue
		}
		if next < f.FD {
			if err := closeRange(next, f.FD-1, 0); err != nil {
				return err
			}
		}
		next = f.FD + 1
	}
	return closeRange(next, -1, 0)
}

// unshareOneByOne implements unshareFiles on kernels without close_range(2).
func unshareOneByOne(kept []keptFile) error {
	if err := linux.Unshare(linux.CLONE_FILES); err != nil {
		return err
	}
	keeps := func(fd int) bool {
		return slices.ContainsFunc(kept, func(f keptFile) bool { return f.FD == fd && f.isValid() })
	}
	// The table is private now, so this must not fail. Make room for the listing's descriptor.
	spare := 0
	for keeps(spare) {
		spare++
	}
	_ = dlmfs.Close(spare)
	names, err := listRaw("/proc/thread-self/fd")
	if err != nil {
		return err
	}
	for _, name := range names {
		fd, err := strconv.Atoi(name)
		if err != nil {
			return err
		}
		if !keeps(fd) {
			_ = dlmfs.Close(fd) // fails for listRaw's descriptor, which is already closed
		}
	}
	return nil
}

// listRaw lists a directory without package os. Under go test, package os logs file accesses to
// a descriptor that a wait thread does not have.
func listRaw(path string) (names []string, err error) {
	dir, err := unix.Open(path, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	defer dlmfs.Close(dir)
	for buf := make([]byte, 4096); ; {
		n, err := unix.ReadDirent(dir, buf)
		if err != nil || n == 0 {
			return names, err
		}
		_, _, names = unix.ParseDirent(buf[:n], -1, names)
	}
}

// closeRange closes the descriptors from first through last. A last of -1 means no upper limit.
func closeRange(first, last, flags int) error {
	_, _, errno := unix.Syscall(linux.SYS_CLOSE_RANGE, uintptr(uint32(first)), uintptr(uint32(last)), uintptr(flags))
	if errno != 0 {
		return errno
	}
	return nil
}
