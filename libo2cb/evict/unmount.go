// SPDX-License-Identifier: Apache-2.0

package evict

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/internal/procfs"
	"github.com/o2cb-go/o2cb/internal/thread"
)

// unmountAll unmounts every volume that needs the cluster. Among those that the order allows, it starts with this mount
// namespace, because that also removes most copies in other namespaces, and with the latest mount.
func (e *evictor) unmountAll(ctx context.Context, order stopOrder) error {
	for previousID := -1; ; {
		left, err := e.Users.Mounted(ctx)
		if err != nil || len(left) == 0 {
			return err
		}
		if err := context.Cause(ctx); err != nil {
			return err
		}
		next := nextToUnmount(order.leastShared(left))
		if next.ID == previousID {
			return fmt.Errorf("unmount %s: it is mounted again: stop what mounts it", next.Target)
		}
		previousID = next.ID
		if err := e.stopRunning(ctx, order.before(next, left)); err != nil {
			return err
		}
		if err := e.unmount(ctx, next); err != nil {
			if mounted, checkErr := e.stillMounted(ctx, next); mounted || checkErr != nil {
				return err
			}
		}
	}
}

// stillMounted reports whether a mount still exists. A copy in another namespace disappears when the
// last process of that namespace exits.
func (e *evictor) stillMounted(ctx context.Context, m procfs.Mount) (bool, error) {
	left, err := e.Users.Mounted(ctx)
	isSameMount := func(l procfs.Mount) bool { return l.ID == m.ID && l.Namespace == m.Namespace }
	return slices.ContainsFunc(left, isSameMount), err
}

// nextToUnmount returns the latest mount of the first namespace in the list.
func nextToUnmount(left []procfs.Mount) (next procfs.Mount) {
	for _, m := range left {
		if m.Namespace == left[0].Namespace {
			next = m
		}
	}
	return next
}

// unmount unmounts a volume. If the volume is busy, it tries again while the kernel may still be
// removing a killed process. If a copy in another namespace cannot be unmounted, it ends the
// processes of that namespace.
func (e *evictor) unmount(ctx context.Context, m procfs.Mount) error {
	if e.cannotUnmount(m) {
		return e.endNamespace(ctx, m)
	}
	e.act(Eviction{Act: Unmount, Object: m.Target})
	deadline := time.Now().Add(e.Ladder.Kill)
	for evicted := false; ; {
		err := e.inNamespace(m, unmount)
		switch {
		case !errors.Is(err, unix.EBUSY):
			return err
		case !evicted:
			// A service may have been restarted during an earlier unmount, with a file on this volume.
			if err := e.users(e.find).evictAll(ctx); err != nil {
				return err
			}
			evicted = true
			deadline = time.Now().Add(e.Ladder.Kill)
			continue
		case time.Now().Before(deadline):
		case m.Namespace != "":
			return e.endNamespace(ctx, m)
		default:
			if restarted, _ := e.find(ctx); len(restarted) > 0 {
				return fmt.Errorf("%w; new processes have started: %s", err, describeRestarts(restarted))
			}
			return fmt.Errorf("%w; no user of it is visible: an overlay or bind mount, or a process that has just started, may be using it",
				err)
		}
		if err := patience.Sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
}

// cannotUnmount reports whether a mount in another namespace cannot be unmounted: it belongs to a user
// namespace, is hidden by another mount, or has another mount on it.
func (e *evictor) cannotUnmount(m procfs.Mount) bool {
	if m.Namespace == "" {
		return false
	}
	children, err := e.proc.Children([]procfs.Mount{m})
	if err != nil || len(children) > 0 || !e.proc.SameUsers(m.PID) {
		return true
	}
	return errors.Is(e.inNamespace(m, func(procfs.Mount) error { return nil }), errMountChanged)
}

// endNamespace ends the processes of a namespace. Its mounts end with them.
func (e *evictor) endNamespace(ctx context.Context, m procfs.Mount) error {
	return e.users(func(ctx context.Context) ([]user, error) { return e.mountHolders(ctx, m) }).evictAll(ctx)
}

// mountHolders returns the processes in the namespace of a mount, if the mount still exists.
func (e *evictor) mountHolders(ctx context.Context, m procfs.Mount) ([]user, error) {
	if mounted, err := e.stillMounted(ctx, m); !mounted {
		return nil, err
	}
	return e.namespaceProcesses(ctx, m)
}

func (e *evictor) namespaceProcesses(ctx context.Context, m procfs.Mount) (found []user, err error) {
	err = e.proc.Each(ctx, func(pid int) {
		if namespace, err := e.proc.NamespaceOf(pid); err == nil && namespace == m.Namespace {
			found = append(found, user{pid: pid, command: procfs.Command(e.proc.Process(pid)),
				uses: []string{fmt.Sprintf("its own copy of the mount of %s", m.Source)}})
		}
	})
	return e.identify(found), err
}

// affected returns the processes that use the cluster, and then those that must end before the
// volumes can be unmounted.
func (e *evictor) affected(ctx context.Context) ([]user, error) {
	all, err := e.find(ctx)
	if err != nil {
		return nil, err
	}
	left, err := e.Users.Mounted(ctx)
	if err != nil {
		return nil, err
	}
	for _, m := range left {
		if !e.cannotUnmount(m) {
			continue
		}
		found, err := e.namespaceProcesses(ctx, m)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

// errMountChanged means that a path does not lead to the mount that the mount table listed.
var errMountChanged = errors.New("the mount was removed or replaced")

// inNamespace calls do in the mount namespace of a mount, in the directory that contains the mount
// point. It first makes sure that the mount is still the one that was examined, because the process
// ID, the path and even the namespace may have been reused since.
func (e *evictor) inNamespace(m procfs.Mount, do func(procfs.Mount) error) error {
	err := thread.Do(func() error {
		err := os.NewSyscallError("unshare", unix.Unshare(unix.CLONE_FS))
		if err == nil && m.Namespace != "" {
			err = enter(e.proc.Process(m.PID), m.Namespace)
		}
		if err == nil {
			err = chdirToParent(m)
		}
		if err == nil {
			err = do(m)
		}
		return err
	})
	if err != nil && m.Namespace != "" {
		return fmt.Errorf("in the mount namespace of process %d: %w", m.PID, err)
	}
	return err
}

// enter moves this thread into the mount namespace and the root of a process, given by its
// directory in proc(5). See setns(2).
func enter(dir, name string) error {
	link := filepath.Join(dir, "ns", "mnt")
	namespace, err := unix.Open(link, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return &os.PathError{Op: "open", Path: link, Err: err}
	}
	defer unix.Close(namespace)
	root, err := unix.Open(filepath.Join(dir, "root"), unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return &os.PathError{Op: "open", Path: filepath.Join(dir, "root"), Err: err}
	}
	defer unix.Close(root)
	if is, err := os.Readlink(fmt.Sprintf("/proc/self/fd/%d", namespace)); err != nil || is != name {
		return fmt.Errorf("%s is %s, not %s: %w", link, is, name, errMountChanged)
	}
	if err := unix.Setns(namespace, unix.CLONE_NEWNS); err != nil {
		return os.NewSyscallError("setns", err)
	}
	if err := unix.Fchdir(root); err != nil {
		return os.NewSyscallError("fchdir", err)
	}
	return os.NewSyscallError("chroot", unix.Chroot("."))
}

// chdirToParent changes to the directory that contains a mount point, after checking the mount's ID.
func chdirToParent(m procfs.Mount) error {
	at, err := unix.Open(m.Target, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return &os.PathError{Op: "open", Path: m.Target, Err: errors.Join(errMountChanged, err)}
	}
	defer unix.Close(at) // it would keep the mount busy
	if id, err := procfs.MountOfFD(at); err != nil || id != m.ID {
		return &os.PathError{Op: "open", Path: m.Target, Err: errMountChanged}
	}
	parent, err := unix.Openat(at, "..", unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return &os.PathError{Op: "open", Path: filepath.Dir(m.Target), Err: err}
	}
	defer unix.Close(parent)
	return os.NewSyscallError("fchdir", unix.Fchdir(parent))
}

// unmount calls umount(2), and must follow chdirToParent. The kernel then runs ocfs2_hb_ctl, which
// stops the volume's heartbeat.
func unmount(m procfs.Mount) error {
	if err := unix.Unmount(filepath.Base(m.Target), unix.UMOUNT_NOFOLLOW); err != nil {
		return &os.PathError{Op: "umount", Path: m.Target, Err: err}
	}
	return nil
}
