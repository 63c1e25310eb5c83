// SPDX-License-Identifier: Apache-2.0

// Package lockfile opens the lock files with which root's processes exclude each other.
//
// A process that can open such a file can lock it indefinitely. A file that belongs neither to root
// nor to the owner of its directory, as after a careless chown, is therefore replaced: its owner
// may have it open.
//
// Do not use it for files whose content matters.
package lockfile

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
)

// Open opens a lock file, and creates it if necessary. It does not follow a symbolic link. After
// locking the file, call [Current] to check that it has not been replaced.
func Open(path string) (*os.File, error) {
	for {
		// O_NONBLOCK keeps the open from blocking if the path is a FIFO.
		f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0o600)
		if err != nil {
			return nil, err
		}
		current, err := Current(f)
		// Return the file only if it is still at its path and has a trusted owner. Otherwise try again.
		if err == nil && current && foreign(f) {
			err = os.Remove(path)
		} else if err == nil && current {
			return f, nil
		}
		f.Close()
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
}

// Current reports whether f is still the file at its path. A lock on a replaced file excludes no
// other process.
func Current(f *os.File) (bool, error) {
	held, err := f.Stat()
	if err != nil {
		return false, err
	}
	named, err := os.Lstat(f.Name())
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil && os.SameFile(held, named), err
}

// foreign reports whether a file belongs to a user other than root, the directory's owner and this process's user.
func foreign(f *os.File) bool {
	file, known := owner(f.Name())
	dir, _ := owner(filepath.Dir(f.Name()))
	trustedOwner := file == 0 || file == dir || int(file) == os.Geteuid()
	return known && !trustedOwner
}

func owner(path string) (uid uint32, known bool) {
	info, err := os.Lstat(path)
	if err != nil {
		return 0, false
	}
	st, known := info.Sys().(*syscall.Stat_t)
	return st.Uid, known
}

// deathLimit is how long a process that was killed may take to end.
const deathLimit = time.Second

// LockSole locks the file that makes a daemon the only instance, until the file is closed. It waits
// up to a second, in case the holder has just been killed, and then fails with unix.EWOULDBLOCK.
func LockSole(f *os.File) error {
	for began := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if !errors.Is(err, unix.EWOULDBLOCK) || time.Since(began) > deathLimit {
			return err
		}
	}
}

// IsLocked reports whether a file has a lock that conflicts with the mode how of flock(2). If it has none, IsLocked
// holds that lock for a moment.
func IsLocked(path string, how int) (bool, error) {
	f, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	err = unix.Flock(int(f.Fd()), how|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return true, nil
	}
	return false, err
}

// Public reports whether users can open, and so lock, a regular file that they are not meant to write.
// It does not count the owner, root's group, or a group that may write.
func Public(path string) bool {
	var file, dir unix.Stat_t
	path, err := filepath.EvalSymlinks(path)
	if err != nil || unix.Stat(path, &file) != nil || file.Mode&unix.S_IFMT != unix.S_IFREG {
		return false
	}
	// A directory on the way that only its owner can enter protects the file.
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		if unix.Stat(filepath.Dir(path), &dir) == nil && dir.Mode&0o011 == 0 {
			return false
		}
	}
	othersHaveAccess := file.Mode&0o006 != 0
	groupOnlyReads := file.Mode&0o060 == 0o040
	return othersHaveAccess || (groupOnlyReads && file.Gid != 0)
}

// pause is the time between two attempts: flock(2) can wait only without a context.
const pause = 20 * time.Millisecond

// Wait locks a file with flock(2) in the mode how, waiting for its holder. If ctx ends first, it
// returns the context's cause.
func Wait(ctx context.Context, f *os.File, how int) error {
	for {
		err := unix.Flock(int(f.Fd()), how|unix.LOCK_NB)
		if err == nil {
			return nil
		}
		if !errors.Is(err, unix.EWOULDBLOCK) && !errors.Is(err, unix.EINTR) {
			return &os.PathError{Op: "flock", Path: f.Name(), Err: err}
		}
		if err := patience.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}

// Take opens and locks a file, and retries if the file was replaced in between. The lock lasts
// until the file is closed.
func Take(open func() (*os.File, error), lock func(*os.File) error) (*os.File, error) {
	for {
		f, err := open()
		if err != nil {
			return nil, err
		}
		current := false
		if err = lock(f); err == nil {
			current, err = Current(f)
		}
		if current {
			return f, nil
		}
		f.Close()
		if err != nil {
			return nil, err
		}
	}
}

// Holder returns the PID that is written in a lock file, or "unknown".
func Holder(f *os.File) string {
	buf := make([]byte, 32)
	n, _ := f.ReadAt(buf, 0)
	if pid := strings.TrimSpace(string(buf[:n])); pid != "" {
		return pid
	}
	return "unknown"
}
