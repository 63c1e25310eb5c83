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
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/peers"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
)

// unmountAll unmounts every volume that needs the cluster. It starts with this mount namespace,
// because that also removes most copies in other namespaces, and with the latest mount.
func (e *evicting) unmountAll(ctx context.Context) error {
	for before := -1; ; {
		left, err := e.Users.Mounted(ctx)
		if err != nil || len(left) == 0 {
			return err
		}
		next := pick(left)
		if next.ID == before {
			return fmt.Errorf("unmount %s: it is mounted again: stop what mounts it", next.Target)
		}
		before = next.ID
		if err := e.unmount(ctx, next); err != nil {
			if mounted, unknown := e.stillMounted(ctx, next); mounted || unknown != nil {
				return err
			}
		}
	}
}

// stillMounted reports false if a mount has ended by itself, as the copy in the namespace of a short process does.
func (e *evicting) stillMounted(ctx context.Context, m procfs.Mount) (bool, error) {
	left, err := e.Users.Mounted(ctx)
	return slices.ContainsFunc(left, func(l procfs.Mount) bool { return l.ID == m.ID && l.Namespace == m.Namespace }), err
}

// pick returns the mount to unmount next.
func pick(left []procfs.Mount) (next procfs.Mount) {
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
func (e *evicting) unmount(ctx context.Context, m procfs.Mount) error {
	if e.cannotUnmount(m) {
		return e.endNamespace(ctx, m)
	}
	e.act(Eviction{Act: Unmount, Object: m.Target})
	deadline := time.Now().Add(e.Ladder.Kill)
	for {
		err := e.inNamespace(m, unmount)
		switch {
		case !errors.Is(err, unix.EBUSY):
			return err
		case time.Now().Before(deadline):
		case m.Namespace != "":
			return e.endNamespace(ctx, m)
		default:
			if restarted, _ := e.find(ctx); len(restarted) > 0 {
				return fmt.Errorf("%w; new processes have started: %s", err, describeRestarts(restarted))
			}
			return fmt.Errorf("%w; no user of it is visible: an overlay or bind mount, or a process that came just now", err)
		}
		if err := patience.Sleep(ctx, lookEvery); err != nil {
			return err
		}
	}
}

// cannotUnmount reports whether a mount in another namespace cannot be unmounted: it belongs to a user
// namespace, is hidden by another mount, or has another mount on it.
func (e *evicting) cannotUnmount(m procfs.Mount) bool {
	if m.Namespace == "" {
		return false
	}
	children, err := e.proc.Children([]procfs.Mount{m})
	if err != nil || len(children) > 0 || !e.proc.SameUsers(m.PID) {
		return true
	}
	return errors.Is(e.inNamespace(m, func(procfs.Mount) error { return nil }), errElsewhere)
}

// endNamespace ends the processes of a namespace. Its mounts end with them.
func (e *evicting) endNamespace(ctx context.Context, m procfs.Mount) error {
	return e.users(func(ctx context.Context) ([]user, error) { return e.inside(ctx, m) }).evictAll(ctx)
}

// inside returns the processes in the namespace of a mount, if the mount is still there.
func (e *evicting) inside(ctx context.Context, m procfs.Mount) ([]user, error) {
	if mounted, err := e.stillMounted(ctx, m); !mounted {
		return nil, err
	}
	return e.insideNow(ctx, m)
}

func (e *evicting) insideNow(ctx context.Context, m procfs.Mount) (found []user, err error) {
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
func (e *evicting) affected(ctx context.Context) ([]user, error) {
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
		found, err := e.insideNow(ctx, m)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

// errElsewhere says that a path leads to another mount than the mount table says.
var errElsewhere = errors.New("another mount is there, or none")

// inNamespace calls do in the mount namespace of a mount, in the directory that contains the mount
// point. It first makes sure that the mount is still the one that was examined: by now a process
// number, a path or even a namespace can belong to another one.
func (e *evicting) inNamespace(m procfs.Mount, do func(procfs.Mount) error) error {
	err := thread.Do(func() error {
		err := os.NewSyscallError("unshare", unix.Unshare(unix.CLONE_FS))
		if err == nil && m.Namespace != "" {
			err = enter(e.proc.Process(m.PID), m.Namespace)
		}
		if err == nil {
			err = approach(m)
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
		return fmt.Errorf("%s is %s, not %s: %w", link, is, name, errElsewhere)
	}
	if err := unix.Setns(namespace, unix.CLONE_NEWNS); err != nil {
		return os.NewSyscallError("setns", err)
	}
	if err := unix.Fchdir(root); err != nil {
		return os.NewSyscallError("fchdir", err)
	}
	return os.NewSyscallError("chroot", unix.Chroot("."))
}

// approach changes to the directory that contains a mount point, if the mount there has the given
// number.
func approach(m procfs.Mount) error {
	at, err := unix.Open(m.Target, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return &os.PathError{Op: "open", Path: m.Target, Err: errors.Join(errElsewhere, err)}
	}
	defer unix.Close(at) // it would keep the mount busy
	if id, err := procfs.MountOfFD(at); err != nil || id != m.ID {
		return &os.PathError{Op: "open", Path: m.Target, Err: errElsewhere}
	}
	parent, err := unix.Openat(at, "..", unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return &os.PathError{Op: "open", Path: filepath.Dir(m.Target), Err: err}
	}
	defer unix.Close(parent)
	return os.NewSyscallError("fchdir", unix.Fchdir(parent))
}

// unmount calls umount(2) from that directory. The kernel then runs ocfs2_hb_ctl, which stops the
// volume's heartbeat.
func unmount(m procfs.Mount) error {
	if err := unix.Unmount(filepath.Base(m.Target), unix.UMOUNT_NOFOLLOW); err != nil {
		return &os.PathError{Op: "umount", Path: m.Target, Err: err}
	}
	return nil
}

// leaveBeforeUnmount leaves the idle lock domains while the volumes keep a local heartbeat running.
// The C ocfs2_hb_ctl stops it at the last unmount. The other nodes would then recover this node's
// locks as after a crash, without their values.
func (e *evicting) leaveBeforeUnmount(ctx context.Context) error {
	have, err := e.Cluster.Running()
	if err != nil || have == nil || have.Mode() == cluster.GlobalHeartbeat {
		return err
	}
	unlock, err := e.Cluster.Lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	users, idle, err := e.Users.Find(ctx)
	if err != nil || len(users.Mounts) == 0 {
		return err
	}
	// The records of the nodes' configurations have no value to hand over, and go with the heartbeat.
	return e.leave(ctx, slices.DeleteFunc(idle, func(name string) bool { return name == peers.DomainName }))
}

// stopLocal leaves the lock domains, and stops the regions that did not end with their volume. In
// global mode, Offline does both.
func (e *evicting) stopLocal(ctx context.Context) error {
	have, err := e.Cluster.Running()
	if err != nil || have == nil || have.Mode() == cluster.GlobalHeartbeat || len(have.Regions) == 0 {
		return err
	}
	if err := e.leaveAll(ctx, have.Name); err != nil {
		return err
	}
	for _, r := range have.Regions {
		e.act(Eviction{Act: Stop, Object: r.Name})
		if err := e.stop(ctx, r.Name); err != nil {
			return err
		}
	}
	return nil
}

// stop stops a region. The kernel refuses while a volume is still mounted. After a namespace has
// ended, the kernel unmounts its volumes a little later, and then has the region stopped itself.
func (e *evicting) stop(ctx context.Context, region string) error {
	deadline := time.Now().Add(2 * e.Ladder.Kill)
	for {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		stopped, err := e.Cluster.StopHeartbeat(ctx, region)
		switch {
		case stopped:
			return nil
		case errors.Is(err, unix.EBUSY) && time.Now().Before(deadline):
			time.Sleep(lookEvery)
		case err != nil:
			return err
		}
	}
}

// leaveAll leaves all lock domains. No process holds a lock any more.
func (e *evicting) leaveAll(ctx context.Context, clusterName string) error {
	unlock, err := e.Cluster.Lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	users, idle, err := e.Users.Find(ctx)
	if err != nil {
		return err
	}
	if !users.Empty() {
		users.Cluster = clusterName
		if restarted, _ := e.find(ctx); len(restarted) > 0 {
			return fmt.Errorf("%w; new processes have started: %s", users, describeRestarts(restarted))
		}
		return users
	}
	return e.leave(ctx, idle)
}

func (e *evicting) leave(ctx context.Context, domains []string) error {
	for _, name := range domains {
		e.act(Eviction{Act: Leave, Object: name})
	}
	_, err := e.Users.Leave(ctx, domains)
	return usage.ExplainLeave(err)
}
