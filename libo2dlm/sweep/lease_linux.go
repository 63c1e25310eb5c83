// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"context"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/libo2dlm"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
)

// passOnTimeout bounds passOn, which waits while a node is dead.
const passOnTimeout = 10 * time.Second

// isLeaseInUse reports whether a process of this node may own or request a lease. It only saves the start of an
// agent for a live owner, because passOn is safe at any time.
func (d *domain) isLeaseInUse(lease string) bool {
	dir := d.open()
	if dir == nil {
		return true
	}
	var file lockfd.Name
	file.Set(lease)
	claimed, mark, err := dir.Claims.TakeMarked(lockfd.OffsetOf(&file))
	if err != nil {
		return true
	}
	defer claimed.Drop()
	defer mark.Drop()
	// An owner with another claim file shows only by its flock. The open has the owner's level: a shared one could
	// stay cached, and block the lease.
	fd, err := dlmfs.Open(dir.FD, &file[0], unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC|unix.O_NOFOLLOW)
	if err != nil {
		return false
	}
	defer lockfd.Close(fd)
	return lockfd.Flock(fd, lockfd.Exclusive, unix.LOCK_NB) != nil
}

// passOn frees a lease if it is abandoned or only cached, and reports whether it has. The signature of the last owner
// decides, so a lease without PassOn stays.
func (d *domain) passOn(ctx context.Context, lease string) bool {
	ctx, cancel := context.WithTimeout(ctx, passOnTimeout)
	defer cancel()
	joined, err := libo2dlm.Join(ctx, d.name, &libo2dlm.JoinOptions{Mount: d.sweep.mount})
	if err != nil {
		return false
	}
	defer joined.Close()
	free, _ := joined.Lease(lease, nil).ReleaseAbandoned(ctx) // the caller checks again
	return free
}
