// SPDX-License-Identifier: Apache-2.0

package operation

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/diskfull"
	"github.com/o2cb-go/o2cb/internal/sys/lockfile"
	"github.com/o2cb-go/o2cb/internal/sys/lsm"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/sys/rootpath"
)

// lockFile makes processes that change the cluster wait for each other. It is never removed,
// because a lock on a removed file excludes no other process. The kernel releases the lock when its
// process dies.
const lockFile = "run/o2cb/lock"

func (r *Runner) lockPath() string { return rootpath.JoinNoFollow(r.Root, lockFile) }

// LockWait is how long a change waits for the change of another process before it fails with
// [ErrLocked]. [Runner].Wait overrides it.
const LockWait = time.Minute

// ErrLocked means that another process is still changing the cluster.
var ErrLocked = errors.New("another process is changing the cluster")

// Lock waits until no other process changes the cluster or starts a heartbeat. It returns a context
// for the work that needs the lock, and a function that releases it.
func (r *Runner) Lock(ctx context.Context) (locked context.Context, unlock func(), err error) {
	return r.flock(ctx, unix.LOCK_EX)
}

// LockShared is like Lock, but several processes can hold it at the same time.
func (r *Runner) LockShared(ctx context.Context) (locked context.Context, unlock func(), err error) {
	return r.flock(ctx, unix.LOCK_SH)
}

// lockKey is the key of the lock file in a context.
type lockKey struct{}

// LockOf returns the lock that a Runner holds while it calls a [Starter] with ctx, and nil in any
// other context. A child process that inherits this descriptor keeps the lock if this process is
// killed.
func LockOf(ctx context.Context) *os.File {
	f, _ := ctx.Value(lockKey{}).(*os.File)
	return f
}

// flock takes the lock file; how is LOCK_EX or LOCK_SH of flock(2).
func (r *Runner) flock(ctx context.Context, how int) (locked context.Context, unlock func(), err error) {
	if procfs.New(r.Root).Image() { // a success would hide a wrong root
		return nil, nil, fmt.Errorf("%w below %s: %s: %w; correct --root, or use --dry-run",
			rootpath.ErrNoKernel, r.Root, r.path("proc/self"), unix.ENOENT)
	}
	limited, cancel := context.WithTimeoutCause(ctx, r.Wait, ErrLocked)
	defer cancel()
	f, err := r.TakeLock(limited, how)
	if err != nil {
		return nil, nil, withAccessFix(err)
	}
	// The PID only appears in the messages of waiting processes, so a failure to write it is
	// ignored.
	if err := f.Truncate(0); err == nil {
		fmt.Fprintln(f, os.Getpid())
	}
	return context.WithValue(ctx, lockKey{}, f), func() { f.Close() }, nil
}

// TakeLock waits for the lock file; how is LOCK_EX or LOCK_SH of flock(2).
func (r *Runner) TakeLock(ctx context.Context, how int) (*os.File, error) {
	return lockfile.Take(r.openLock, func(f *os.File) error {
		err := lockfile.Wait(ctx, f, how)
		if err != nil && ctx.Err() != nil {
			err = fmt.Errorf("lock %s, held by process %s: %w", f.Name(), lockfile.Holder(f), err)
		}
		return err
	})
}

// fallbackLockDir is a directory that only root can open, and so lock.
const fallbackLockDir = "proc/1/fd"

// openLock opens the file that is locked. If /run cannot be written, it opens the existing lock
// file, or else a directory: umount must be able to stop a heartbeat then, too.
func (r *Runner) openLock() (*os.File, error) {
	f, err := openLock(r.lockPath())
	if !diskfull.Is(err) {
		return f, err
	}
	if f, err := os.OpenFile(r.lockPath(), os.O_RDONLY|unix.O_NOFOLLOW, 0); err == nil {
		return f, nil
	}
	if f, err := os.Open(r.path(fallbackLockDir)); err == nil {
		return f, nil
	}
	return nil, err
}

// openLock opens the lock file. All users can read its directory, whatever the caller's umask(2),
// because status needs no privilege. Only root can open the file itself: a process that can open it
// can lock it, and so block an umount.
func openLock(path string) (*os.File, error) {
	dir := filepath.Dir(path)
	_, missing := os.Lstat(dir)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	if missing != nil {
		if err := os.Chmod(dir, 0o755); err != nil {
			return nil, err
		}
	}
	if os.Geteuid() == 0 {
		_ = os.Lchown(dir, 0, 0) // after a chown -R, its owner could lock the file
	}
	f, err := lockfile.Open(path)
	if err != nil {
		return nil, err
	}
	if err := f.Chmod(0o600); err != nil && !errors.Is(err, unix.EPERM) {
		f.Close()
		return nil, err
	}
	return f, nil
}

// UnderWay reports whether a process is changing the cluster right now.
func (r *Runner) UnderWay() (bool, error) {
	f, err := os.Open(r.lockPath())
	if errors.Is(err, unix.ENOENT) {
		return false, nil
	}
	if errors.Is(err, unix.EACCES) {
		return r.isLocked(r.lockPath())
	}
	if err != nil {
		return false, err
	}
	defer f.Close()
	err = unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return true, nil
	}
	if err != nil {
		return false, &os.PathError{Op: "flock", Path: f.Name(), Err: err}
	}
	return false, nil
}

// isLocked reports whether a file that the caller cannot open is locked exclusively. A line in the
// kernel's list is "1: FLOCK ADVISORY WRITE pid major:minor:inode 0 EOF", see proc_locks(5).
func (r *Runner) isLocked(path string) (bool, error) {
	var st unix.Stat_t
	if err := unix.Stat(path, &st); err != nil {
		return false, &os.PathError{Op: "stat", Path: path, Err: err}
	}
	list, err := os.ReadFile(r.path("proc/locks"))
	if err != nil {
		return false, err
	}
	inode := fmt.Sprintf(":%d", st.Ino)
	// Match the device too, because a user can lock a file with the same inode number on another
	// file system. Do so only on tmpfs: on btrfs, stat and /proc/locks show different devices.
	if where := new(unix.Statfs_t); unix.Statfs(path, where) == nil && where.Type == unix.TMPFS_MAGIC {
		inode = fmt.Sprintf("%02x:%02x%s", unix.Major(uint64(st.Dev)), unix.Minor(uint64(st.Dev)), inode)
	}
	for line := range strings.Lines(string(list)) {
		fields := strings.Fields(line)
		exclusive := len(fields) > 5 && fields[1] == "FLOCK" && fields[3] == "WRITE"
		if exclusive && strings.HasSuffix(fields[5], inode) {
			return true, nil
		}
	}
	return false, nil
}

// withAccessFix adds the fix to an error about permissions or a full disk.
func withAccessFix(err error) error {
	switch {
	case errors.Is(err, unix.EACCES) && lsm.IsRoot() && lsm.Confined("/"):
		return lsm.Explain(err)
	case errors.Is(err, unix.EACCES), errors.Is(err, unix.EPERM):
		return fmt.Errorf("only root may change the cluster: %w; run the command as root", err)
	case errors.Is(err, unix.EROFS):
		return fmt.Errorf("cannot write the lock and the journal of this change below /run: %w; make that writable (mount -o remount,rw /run)", err)
	case errors.Is(err, unix.ENOSPC):
		return fmt.Errorf("cannot write the lock and the journal of this change below /run: %w; make room there (df /run, df -i /run)", err)
	}
	return err
}
