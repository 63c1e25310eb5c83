// SPDX-License-Identifier: Apache-2.0

package dlmfs

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/linux"
	"github.com/o2cb-go/o2cb/internal/sys/lsm"
	"github.com/o2cb-go/o2cb/internal/sys/thread"
)

// This file lets the members of a group, O2CB_LOCK_GROUP, use the same locks. A directory is "shared" if it is set
// up for that group. Each file and domain in it must be writable for the group from the moment it is created.

// The modes of a directory and of a file that are shared with the group of O2CB_LOCK_GROUP.
const SharedDirMode, SharedFileMode = unix.S_ISGID | 0o775, 0o660

// GroupID returns the ID of a group, given as a number or as a name in the group file at path. It does
// not ask a directory service, which may be unreachable at boot. An empty group is root's.
func GroupID(path, group string) (int, error) {
	if group == "" {
		return 0, nil
	}
	number := group
	text, _ := os.ReadFile(path) // a number needs no file
	for line := range strings.Lines(string(text)) {
		if fields := strings.Split(line, ":"); len(fields) > 2 && fields[0] == group {
			number = fields[2]
			break
		}
	}
	gid, err := strconv.ParseUint(number, 10, 31)
	if err != nil {
		return 0, fmt.Errorf("%s has no group %q; create it, or write the group's number", path, group)
	}
	return int(gid), nil
}

// IsShared reports whether an open directory has the set-group-ID bit. The bit tells a program to
// make what it creates there writable for the group, whatever its umask is.
func IsShared(dir int) bool {
	var st unix.Stat_t
	return unix.Fstat(dir, &st) == nil && st.Mode&unix.S_ISGID != 0
}

// AwaitShared calls open again while it fails with EACCES, for up to half a second. Another user
// may have created the file or its directory, and not changed the mode yet.
func AwaitShared(open func() (int, error)) (int, error) {
	for pause := time.Millisecond; ; pause *= 2 {
		if fd, err := open(); err != unix.EACCES || pause > 256*time.Millisecond {
			return fd, err
		}
		time.Sleep(pause)
	}
}

// takeShared is Take in a shared domain. It creates the file without opening it, because the open
// waits for the lock, and other users need the final mode during that wait.
func takeShared(dir int, name *byte, flags int) (fd int, created bool, err error) {
	path := unix.BytePtrToString(name)
	fd, err = AwaitShared(func() (int, error) {
		for {
			if err := CreateShared(dir, path); err == nil {
				created = true
			} else if err != unix.EEXIST {
				return -1, err
			}
			fd, err := Open(dir, name, flags)
			// ENOENT means that another process has removed the file, so create it again. But libo2dlm cancels a
			// waiting request by emptying its name, which also gives ENOENT and must end the loop.
			if removed := err == unix.ENOENT && *name != 0; !removed {
				return fd, err
			}
		}
	})
	if err == unix.EACCES && !lsm.IsRoot() {
		err = fmt.Errorf("%w; if this user is in O2CB_LOCK_GROUP, root restores the group's permissions with: o2cb_ctl load", err)
	}
	return fd, created, err
}

// CreateShared creates a file that the group of the directory dir can write. It fails with EEXIST if there is one.
func CreateShared(dir int, name string) error {
	return withoutUmask(func(masked bool) error {
		err := linux.Mknodat(dir, name, unix.S_IFREG|SharedFileMode, 0)
		if err == nil && masked {
			_ = unix.Fchmodat(dir, name, SharedFileMode, 0) // it works for this user, and Take tells the others what to do
		}
		return err
	})
}

// MakeDomain joins a domain by creating its directory in mount. Without a lock group the mode is that of the C library.
func MakeDomain(mount int, name string) error {
	if !IsShared(mount) {
		return Retry(func() error { return unix.Mkdirat(mount, name, 0o755) })
	}
	// The directory inherits the set-group-ID bit. RestrictSUIDSGID of systemd refuses each call that names it.
	return withoutUmask(func(bool) error { return unix.Mkdirat(mount, name, SharedDirMode&^unix.S_ISGID) })
}

// withoutUmask calls create on a thread without a umask, so that a new file has its final mode at once. If the mode
// were set by a later chmod, a kill in between would leave it wrong.
//
// masked tells create that the process's umask still applies, because a seccomp filter has denied the thread its
// own.
func withoutUmask(create func(masked bool) error) error {
	result := make(chan error, 1)
	call := func(masked bool) { result <- Retry(func() error { return create(masked) }) }
	select {
	case idleCreators <- call:
	default: // start another thread, because a busy one may be waiting for a dead node
		thread.Go(func() { runCreator(call) })
	}
	return <-result
}

// idleCreators passes a call to an idle thread of withoutUmask. Starting a thread takes longer than taking a new lock.
var idleCreators = make(chan func(masked bool))

// creatorLifetime is short, because the thread keeps the working directory and the root that it started with.
const creatorLifetime = 100 * time.Millisecond

// runCreator clears the umask of its thread and runs call. It then runs the calls from idleCreators, until
// creatorLifetime has passed.
func runCreator(call func(masked bool)) {
	masked := linux.Unshare(linux.CLONE_FS) != nil
	if !masked {
		unix.Umask(0)
	}
	for expired := time.After(creatorLifetime); ; {
		call(masked)
		select {
		case call = <-idleCreators:
		case <-expired:
			return
		}
	}
}
