// SPDX-License-Identifier: Apache-2.0

package dlmfs

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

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

// Make creates a lock's file on dlmfs, which sends no message. It fails with EEXIST if the file exists.
func Make(dir int, name *byte) error {
	path := unix.BytePtrToString(name)
	err := Retry(func() error { return unix.Mknodat(dir, path, unix.S_IFREG|lockMode, 0) })
	if err == nil && IsShared(dir) {
		_ = unix.Fchmodat(dir, path, SharedFileMode, 0) // the lock works for this user in any case
	}
	return err
}

// takeShared is Take in a shared domain. It creates the file without opening it, because the open
// waits for the lock, and other users need the final mode during that wait.
func takeShared(dir int, name *byte, flags int) (fd int, created bool, err error) {
	fd, err = AwaitShared(func() (int, error) {
		for {
			if err := Make(dir, name); err == nil {
				created = true
			} else if err != unix.EEXIST {
				return -1, err
			}
			if fd, err := Open(dir, name, flags); err != unix.ENOENT { // ENOENT: removed in between
				return fd, err
			}
		}
	})
	return fd, created, err
}
