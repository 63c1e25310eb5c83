// SPDX-License-Identifier: Apache-2.0

package textfile

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/linux"
	"github.com/o2cb-go/o2cb/internal/sys/lockfile"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// Wait is how long Acquire waits for another editor when its context has no deadline.
const Wait = 30 * time.Second

// Lock is an exclusive lock that allows its holder to replace a file.
type Lock struct {
	target string
	held   *os.File
}

// Acquire waits until it holds the lock for target, a path returned by Resolve. The lock excludes
// editors in this and other processes. Acquire creates the last directory of the path with mode
// 0755 if it is missing, and likewise a directory etc just above it. It removes the leftovers of
// killed editors. The lock file, .NAME.lock, stays next to the file.
//
// The error is an *Error. It wraps ErrLocked if another editor does not finish before ctx ends, or
// within Wait if ctx has no deadline. It wraps ErrNotRegular if target is not a regular file.
func Acquire(ctx context.Context, target string) (*Lock, error) {
	// Do not create a lock file next to a device.
	if info, err := os.Lstat(target); err == nil && !info.Mode().IsRegular() {
		return nil, &Error{Op: "write", Path: target, Err: fmt.Errorf("%w but %s", ErrNotRegular, kindOf(info.Mode()))}
	}
	if err := makeDirectory(filepath.Dir(target)); err != nil {
		return nil, &Error{Op: "create directory", Path: filepath.Dir(target), Err: err}
	}
	held, err := lock(ctx, target)
	if err != nil {
		return nil, err
	}
	removeStaleTemps(target)
	return &Lock{target: target, held: held}, nil
}

// Release releases the lock.
func (l *Lock) Release() {
	_ = l.held.Close() // nothing was written through it
}

// makeDirectory creates dir if it is missing, and syncs its parent. It also creates the etc of an
// empty root. Any other missing parent is an error, because the path is probably misspelt.
func makeDirectory(dir string) error {
	if parent := filepath.Dir(dir); filepath.Base(parent) == "etc" {
		if err := makeDirectory(parent); err != nil {
			return err
		}
	}
	if made, err := smallfile.MakeDirectory(dir); !made || err != nil {
		return err
	}
	return syncDirectory(filepath.Dir(dir))
}

// lockPath returns the lock file for target. The target itself cannot be locked, because every save
// replaces it. The lock file is never removed: a process that is waiting for it would then hold a
// lock that excludes no other editor.
func lockPath(target string) string {
	return filepath.Join(filepath.Dir(target), "."+filepath.Base(target)+".lock")
}

// lock waits for the lock of target, and returns the open lock file. The lock is released when that
// file is closed or the process exits.
//
// It is an open file description lock (F_OFD_SETLK in fcntl(2), Linux 3.15):
// unlike a POSIX lock it also excludes other goroutines of this process.
func lock(ctx context.Context, target string) (*os.File, error) {
	if _, bounded := ctx.Deadline(); !bounded {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, Wait)
		defer cancel()
	}
	path := lockPath(target)
	f, err := lockfile.Take(func() (*os.File, error) { return lockfile.Open(path) }, func(f *os.File) error {
		if err := wait(ctx, f); err != nil {
			return err
		}
		return ensureOwnerAccess(f)
	})
	if err != nil {
		failed := &Error{Op: "lock", Path: path, Err: err}
		if errors.Is(err, ErrLocked) {
			failed.Mend = "fuser " + path + " shows which"
		}
		return nil, failed
	}
	return f, nil
}

// wait acquires the lock on f. It polls, because ctx could not cancel a wait in the kernel.
func wait(ctx context.Context, f *os.File) error {
	const shortest, longest = time.Millisecond, 50 * time.Millisecond
	for delay := shortest; ; delay = min(2*delay, longest) {
		err := unix.FcntlFlock(f.Fd(), linux.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK})
		// EAGAIN and EACCES both mean that another editor holds the lock.
		if !errors.Is(err, unix.EAGAIN) && !errors.Is(err, unix.EACCES) && !errors.Is(err, unix.EINTR) {
			return err
		}
		if patience.Sleep(ctx, delay) != nil {
			return fmt.Errorf("%w (%w)", ErrLocked, ctx.Err())
		}
	}
}

// ensureOwnerAccess makes the lock file readable and writable for its owner, whatever the umask was
// at its creation.
func ensureOwnerAccess(f *os.File) error {
	info, err := f.Stat()
	if err != nil || info.Mode().Perm()&0o600 == 0o600 {
		return err
	}
	return f.Chmod(0o600)
}
