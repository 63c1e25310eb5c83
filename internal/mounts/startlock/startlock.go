// SPDX-License-Identifier: Apache-2.0

// Package startlock keeps the stop of a heartbeat from interfering with a mount or a start that is in progress on
// the same node.
//
// A region is the area of a volume to which the nodes write their heartbeats. Each user of a running region has a
// reference to it. References have no names, so a stop cannot tell who needs the region. These three rules fill
// that gap:
//
//   - A mount or a start holds the start lock of its region, and a manual stop waits for it. The stop could
//     otherwise drop the mount's reference, and the mount.ocfs2 of ocfs2-tools would start the region again without
//     our checks. See [Take].
//   - offline --force forbids new start locks, and cancels those that are held. So no region starts while it
//     works. See [Forbid].
//   - A start may rely on an older heartbeat that already knows the other nodes. As soon as that one stops, the
//     start keeps programs from joining lock domains. See [FollowStops].
//
// Each state is a lock on a byte of one file, which the kernel releases when the process ends. In each rule, both sides
// first take their own lock, and then test the other's. So at least one of them sees the other.
//
// A heartbeat must be able to start and stop without /run. If the file cannot be opened, no rule applies.
package startlock

import (
	"context"
	"errors"
	"hash/crc32"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/sys/linux"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/rootpath"
)

// file carries the locks. Package operation also locks it with flock(2), which is independent of locks on bytes.
// Only root can open it.
const file = "run/o2cb/lock"

// A span is a range of bytes in the file. All locks are shared, so several processes can be in one state.
type span struct{ start, length int64 }

var (
	forbidden  = span{start: 0, length: 1}       // locked by Forbid
	following  = span{start: 1, length: 1}       // locked by FollowStops, until it has called dlmfs.BlockJoins
	allRegions = span{start: 2, length: 1 << 32} // one byte for each checksum of a region's name
)

// spanOf returns the byte of a region. If two regions get the same one, a stop only waits longer.
func spanOf(region string) span {
	return span{start: allRegions.start + int64(crc32.ChecksumIEEE([]byte(region))), length: 1}
}

// pollInterval is the time between two tests of another process's lock.
const pollInterval = 50 * time.Millisecond

// ErrGoingOffline is the reason why a start lock is refused or cancelled.
var ErrGoingOffline = errors.New("o2cb_ctl offline --force is stopping the cluster on this node")

// Take takes the start lock of a region on the machine at root, until release is called. Several processes can hold it.
// It fails with [ErrGoingOffline] while start locks are forbidden. If they are forbidden later, the returned context
// ends with that cause.
func Take(ctx context.Context, root, region string) (held context.Context, release func(), err error) {
	unlock := lock(root, spanOf(region))
	if IsForbidden(root) {
		unlock()
		return nil, nil, ErrGoingOffline
	}
	held, cancel := context.WithCancelCause(ctx)
	stop := onceTrue(func() bool { return IsForbidden(root) }, func() { cancel(ErrGoingOffline) })
	return held, func() {
		stop()
		cancel(nil)
		unlock()
	}, nil
}

// IsHeld reports whether a mount or a start of a region is in progress.
func IsHeld(root, region string) bool { return isLocked(root, spanOf(region)) }

// AnyHeld reports whether any mount or start is in progress.
func AnyHeld(root string) bool { return isLocked(root, allRegions) }

// Forbid refuses new start locks until allow is called, and cancels the existing ones. They take some time to end: see [AnyHeld].
func Forbid(root string) (allow func()) { return lock(root, forbidden) }

// IsForbidden reports whether a process has called [Forbid].
func IsForbidden(root string) bool { return isLocked(root, forbidden) }

// FollowStops is called at the start of a region, and lasts until done is called. As soon as any process keeps
// programs from joining lock domains ([dlmfs.BlockJoins]), this process does so too, for the rest of its start.
//
// Without this, the only older region could stop during the start. The new one would then be the first heartbeat, and a
// program could form its lock domain alone before the kernel knows the other nodes.
func FollowStops(root string) (done func()) {
	unlock := lock(root, following)
	allowJoins := func() {}
	// Block joins before unlocking, because AwaitFollowers takes the unlock as proof that they are blocked.
	blockJoins := func() {
		allowJoins = dlmfs.BlockJoins(root)
		unlock()
	}
	if dlmfs.IsStarting(root) {
		blockJoins()
		return allowJoins
	}
	stop := onceTrue(func() bool { return dlmfs.IsStarting(root) }, blockJoins)
	return func() {
		stop()
		allowJoins()
		unlock()
	}
}

// followTimeout is far more than a running process needs to see that joins are blocked.
const followTimeout = 10 * time.Second

var errNotFollowed = errors.New("a process that starts another heartbeat does not respond")

// AwaitFollowers is for a stop that has called [dlmfs.BlockJoins]. It waits until each start has called it too.
func AwaitFollowers(ctx context.Context, root string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, followTimeout, errNotFollowed)
	defer cancel()
	for isLocked(root, following) {
		if err := patience.Sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
	return nil
}

// onceTrue calls do in another goroutine as soon as a condition is true. After stop has returned, do is not running.
func onceTrue(condition func() bool, do func()) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for patience.Sleep(ctx, pollInterval) == nil {
			if condition() {
				do()
				return
			}
		}
	}()
	return func() {
		cancel()
		<-ended
	}
}

// lock takes a shared lock on a span. The lock belongs to the open file, so other goroutines of this process see it
// too. unlock may be called twice.
func lock(root string, s span) (unlock func()) {
	f, err := os.OpenFile(rootpath.JoinNoFollow(root, file), os.O_RDONLY|os.O_CREATE|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0o600)
	if err != nil {
		return func() {}
	}
	_ = unix.FcntlFlock(f.Fd(), linux.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_RDLCK, Start: s.start, Len: s.length})
	return func() { _ = f.Close() }
}

// isLocked reports whether any process has locked a byte of the span. It returns false after an error.
func isLocked(root string, s span) bool {
	f, err := os.OpenFile(rootpath.JoinNoFollow(root, file), os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return false
	}
	defer f.Close()
	test := unix.Flock_t{Type: unix.F_WRLCK, Start: s.start, Len: s.length}
	return unix.FcntlFlock(f.Fd(), linux.F_OFD_GETLK, &test) == nil && test.Type != unix.F_UNLCK
}
