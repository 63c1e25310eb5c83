// SPDX-License-Identifier: Apache-2.0

package textfile

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Error records a failed operation on a file.
type Error struct {
	Op   string // "read", "lock", "write", …
	Path string
	Err  error
	Mend string // the fix; may be empty
}

// Error returns operation, path, cause and fix in one line.
func (e *Error) Error() string {
	text := fmt.Sprintf("%s %s: %v", e.Op, e.Path, withoutPath(e.Err))
	if fix := cmp.Or(e.Mend, remedy(e.Path, e.Err)); fix != "" {
		text += ": " + fix
	}
	return text
}

// Unwrap returns the cause, so that errors.Is can match the errno.
func (e *Error) Unwrap() error { return e.Err }

// withoutPath strips the operation and the path from an error of package os, because Error prints
// its own.
func withoutPath(err error) error {
	switch e := err.(type) {
	case *fs.PathError:
		return e.Err
	case *os.LinkError:
		return e.Err
	}
	return err
}

// Errors that are wrapped in an *Error or returned by Resolve.
var (
	// ErrChanged means that the file has changed since it was read.
	ErrChanged = errors.New("the file has changed since it was read")
	// ErrLocked means that another program is editing the file and did not finish in time.
	ErrLocked = errors.New("another program is editing the file")
	// ErrNotRegular means that a path names a directory, a device, a FIFO or a socket.
	ErrNotRegular = errors.New("not a regular file")
	// ErrNoPath means that a path leads to a file without a path of its own, as the links in
	// /dev/fd and /proc/PID/fd can.
	ErrNoPath = errors.New("it leads to a file that has no path of its own")
)

// remedy returns the fix for an errno that concerns the disk or this process, and "" for other
// errors.
func remedy(path string, err error) string {
	switch {
	case errors.Is(err, unix.EROFS):
		return "make the disk writable (mount -o remount,rw " + mountPoint(path) + ")"
	case errors.Is(err, unix.ENOSPC):
		return "make room there (df " + mountPoint(path) + "; df -i " + mountPoint(path) + ")"
	case errors.Is(err, unix.EDQUOT):
		return "the quota of this user is used up there (quota -v)"
	case errors.Is(err, unix.EMFILE):
		return "raise the limit of this process (ulimit -n, or LimitNOFILE= of its unit)"
	case errors.Is(err, unix.ENFILE):
		return "raise the limit of this machine (sysctl fs.file-max)"
	case errors.Is(err, unix.EACCES) && os.Geteuid() != 0:
		return "run the command as root"
	}
	return ""
}

// mountPoint returns the mount point of the file system that contains path, which need not exist.
func mountPoint(path string) string {
	dir, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		return filepath.Dir(path)
	}
	var here unix.Stat_t
	for unix.Stat(dir, &here) != nil && dir != "/" {
		dir = filepath.Dir(dir) // not there yet
	}
	for dir != "/" {
		var above unix.Stat_t
		if unix.Stat(filepath.Dir(dir), &above) != nil || above.Dev != here.Dev {
			return dir
		}
		dir = filepath.Dir(dir)
	}
	return dir
}
