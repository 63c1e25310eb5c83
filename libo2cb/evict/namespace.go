// SPDX-License-Identifier: Apache-2.0

// This file reaches a mount in any mount namespace, such as the copy that a container or a systemd service has. If a copy
// cannot be unmounted from outside, it ends the processes of that namespace.
//
// It protects against unmounting the wrong file system. A mount table names a mount by a process ID and a path, and either
// can lead somewhere else a moment later. The field Namespace of a mount is empty for this process's own namespace.

package evict

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/sys/thread"
)

// errMountChanged means that a path does not lead to the mount that the mount table listed.
var errMountChanged = errors.New("the mount was removed or replaced")

// cannotUnmount reports whether a mount is in another namespace, and can be removed only by ending that namespace.
func (e *evictor) cannotUnmount(m procfs.Mount) bool {
	if m.Namespace == "" {
		// Without this, endNamespace could kill all processes of this command's own namespace.
		return false
	}
	children, err := e.proc.Children([]procfs.Mount{m})
	if err != nil || len(children) > 0 {
		return true // another file system is mounted on the volume, or may be
	}
	if !e.proc.SameUsers(m.PID) {
		return true // the kernel locks the mounts of another user namespace
	}
	// If the path of the mount point leads to a different mount, that one hides the volume.
	err = e.inNamespace(m, func(procfs.Mount) error { return nil })
	return errors.Is(err, errMountChanged)
}

// endNamespace ends the processes in the namespace of a mount. The kernel then removes the mounts of that namespace.
func (e *evictor) endNamespace(ctx context.Context, m procfs.Mount) error {
	find := func(ctx context.Context) ([]user, error) {
		// Once the mount is gone, the processes of its namespace no longer use the cluster, and are spared.
		mounted, err := e.stillMounted(ctx, m)
		if !mounted {
			return nil, err
		}
		return e.namespaceProcesses(ctx, m)
	}
	return e.newEscalation(find).run(ctx)
}

// namespaceProcesses returns the processes in the namespace of a mount.
func (e *evictor) namespaceProcesses(ctx context.Context, m procfs.Mount) ([]user, error) {
	var found []user
	err := e.proc.Each(ctx, func(pid int) {
		namespace, err := e.proc.NamespaceOf(pid)
		if err != nil || namespace != m.Namespace {
			return
		}
		found = append(found, user{
			pid:     pid,
			command: procfs.Command(e.proc.Process(pid)),
			uses:    []string{fmt.Sprintf("its own copy of the mount of %s", m.Source)},
		})
	})
	return e.identify(found), err
}

// inNamespace calls do in the mount namespace of a mount, in the directory that contains the mount point. It fails with
// errMountChanged if the mount is no longer the one that the mount table listed.
func (e *evictor) inNamespace(m procfs.Mount, do func(procfs.Mount) error) error {
	// The changes of namespace and directory are not undone, so they need a thread that ends afterwards.
	err := thread.Do(func() error {
		// All threads share their root and working directory, until one of them asks for its own.
		if err := unix.Unshare(unix.CLONE_FS); err != nil {
			return os.NewSyscallError("unshare", err)
		}
		if m.Namespace != "" {
			if err := enterNamespace(e.proc.Process(m.PID), m.Namespace); err != nil {
				return err
			}
		}
		if err := chdirToParent(m); err != nil {
			return err
		}
		return do(m)
	})
	if err != nil && m.Namespace != "" {
		return fmt.Errorf("in the mount namespace of process %d: %w", m.PID, err)
	}
	return err
}

// enterNamespace moves this thread into the mount namespace and the root of a process, given by its directory in proc(5).
// name is the namespace that the process is expected to have. See setns(2).
func enterNamespace(dir, name string) error {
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

	// The process ID may have been reused, or the process may have moved. Without this, the unmount could take place in
	// an unrelated namespace. The check uses the open descriptor, which cannot change any more.
	opened, err := os.Readlink(fmt.Sprintf("/proc/self/fd/%d", namespace))
	if err != nil || opened != name {
		return fmt.Errorf("%s is %s, not %s: %w", link, opened, name, errMountChanged)
	}

	if err := unix.Setns(namespace, unix.CLONE_NEWNS); err != nil {
		return os.NewSyscallError("setns", err)
	}
	// The paths in the mount table of a process are relative to its root directory.
	if err := unix.Fchdir(root); err != nil {
		return os.NewSyscallError("fchdir", err)
	}
	return os.NewSyscallError("chroot", unix.Chroot("."))
}

// chdirToParent changes to the directory that contains a mount point, after checking the mount's ID.
func chdirToParent(m procfs.Mount) error {
	mountPoint, err := unix.Open(m.Target, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return &os.PathError{Op: "open", Path: m.Target, Err: fmt.Errorf("%w: %w", errMountChanged, err)}
	}
	defer unix.Close(mountPoint) // an open descriptor would keep the mount busy

	// Without this, a file system that has been mounted on the same path since would be unmounted instead.
	id, err := procfs.MountOfFD(mountPoint)
	if err != nil || id != m.ID {
		return &os.PathError{Op: "open", Path: m.Target, Err: errMountChanged}
	}

	// Go up from the checked descriptor. A second lookup of the path could lead to another directory.
	parent, err := unix.Openat(mountPoint, "..", unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return &os.PathError{Op: "open", Path: filepath.Dir(m.Target), Err: err}
	}
	defer unix.Close(parent)
	return os.NewSyscallError("fchdir", unix.Fchdir(parent))
}
