// SPDX-License-Identifier: Apache-2.0

// This file unmounts the volumes that need the cluster, in all mount namespaces. An unmount also stops the local heartbeat
// of its volume, so the unmounts follow a stopOrder: the heartbeats that other nodes see end last. No unmount is lazy,
// and Run fails if a volume stays mounted. So Run never goes on to stop a heartbeat that a volume still needs.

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

	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
)

// unmountAll unmounts every volume that needs the cluster.
func (e *evictor) unmountAll(ctx context.Context, order stopOrder) error {
	previousID := -1
	for {
		// Read the mount tables each time, because an unmount also removes copies in other namespaces.
		left, err := e.Users.Mounted(ctx)
		if err != nil {
			return err
		}
		if len(left) == 0 {
			return nil
		}
		if err := context.Cause(ctx); err != nil {
			return err
		}

		next := nextToUnmount(order.leastShared(left))
		if next.ID == previousID {
			// A new mount gets the lowest free ID. Without this, the loop would never end beside a program that
			// mounts the volume again after each unmount.
			return fmt.Errorf("unmount %s: it is mounted again: stop what mounts it", next.Target)
		}
		previousID = next.ID

		// If a less shared region cannot stop, this volume must stay mounted, so that the other nodes still see this one.
		if err := e.stopIfRunning(ctx, order.regionsBefore(next, left)); err != nil {
			return err
		}

		if err := e.unmount(ctx, next); err != nil {
			// The failure does not matter if the mount is known to be gone. A copy in another namespace
			// disappears by itself when the last process of that namespace exits.
			mounted, checkErr := e.stillMounted(ctx, next)
			if mounted || checkErr != nil {
				return err
			}
		}
	}
}

// nextToUnmount returns the latest mount of the first namespace in the list. This process's namespace comes first, and an
// unmount there also removes most copies in other namespaces. The latest mount has no other volume on top of it.
func nextToUnmount(mounts []procfs.Mount) (next procfs.Mount) {
	for _, m := range mounts {
		if m.Namespace == mounts[0].Namespace {
			next = m
		}
	}
	return next
}

// stillMounted reports whether a mount still exists.
func (e *evictor) stillMounted(ctx context.Context, m procfs.Mount) (bool, error) {
	left, err := e.Users.Mounted(ctx)
	isSameMount := func(l procfs.Mount) bool { return l.ID == m.ID && l.Namespace == m.Namespace }
	return slices.ContainsFunc(left, isSameMount), err
}

// unmount removes one mount of a volume.
func (e *evictor) unmount(ctx context.Context, m procfs.Mount) error {
	if e.cannotUnmount(m) {
		return e.endNamespace(ctx, m)
	}
	e.announce(Eviction{Act: Unmount, Object: m.Target})
	return e.retryWhileBusy(ctx, m, func() error { return e.inNamespace(m, unmountFromParent) })
}

// retryWhileBusy calls tryUnmount, and removes the users of the mount if it fails with EBUSY.
func (e *evictor) retryWhileBusy(ctx context.Context, m procfs.Mount, tryUnmount func() error) error {
	err := tryUnmount()
	if !errors.Is(err, unix.EBUSY) {
		return err
	}

	// A service may have been restarted during an earlier unmount, with a file on this volume.
	if err := e.newEscalation(e.findUsers).run(ctx); err != nil {
		return err
	}

	// The kernel may still be removing a killed process, whose files keep the volume busy until then.
	deadline := time.Now().Add(e.Ladder.Kill)
	for {
		err = tryUnmount()
		if !errors.Is(err, unix.EBUSY) {
			return err
		}
		if !time.Now().Before(deadline) {
			break
		}
		if err := patience.Sleep(ctx, pollInterval); err != nil {
			return err
		}
	}

	// The volume stays busy. A mount in another namespace can still be removed by ending that namespace. That must never
	// be done to this process's namespace, which usually has all services of the machine.
	if m.Namespace != "" {
		return e.endNamespace(ctx, m)
	}
	restarted, _ := e.findUsers(ctx) // only for the message
	if len(restarted) > 0 {
		return fmt.Errorf("%w; new processes have started: %s", err, describeRestarts(restarted))
	}
	return fmt.Errorf("%w; no user of it is visible: an overlay or bind mount, or a process that has just started, may be using it",
		err)
}

// unmountFromParent calls umount(2). The thread must be in the directory that contains the mount point, as it is inside
// inNamespace. If that was the volume's last mount in any namespace, the kernel runs ocfs2_hb_ctl. That program drops
// the mount's reference to a local heartbeat, and stops the heartbeat if it has no other user.
func unmountFromParent(m procfs.Mount) error {
	// A symbolic link in place of the mount point could lead to another file system, so it is not followed.
	if err := unix.Unmount(filepath.Base(m.Target), unix.UMOUNT_NOFOLLOW); err != nil {
		return &os.PathError{Op: "umount", Path: m.Target, Err: err}
	}
	return nil
}
