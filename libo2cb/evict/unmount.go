// SPDX-License-Identifier: Apache-2.0

package evict

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/internal/procfs"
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
			return err
		}
	}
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
	left, err := e.Users.Mounted(ctx)
	if err != nil || !slices.ContainsFunc(left, func(l procfs.Mount) bool { return l.ID == m.ID && l.Namespace == m.Namespace }) {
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
