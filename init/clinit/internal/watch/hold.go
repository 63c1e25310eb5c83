// SPDX-License-Identifier: Apache-2.0

package watch

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
)

// Holder keeps mounts busy, so that umount(8) refuses them. One goroutine owns it. The zero value holds nothing.
type Holder struct{ holds map[Mount]hold }

// hold is a goroutine that has a mount open. Its open(2) can block on a volume above the mount point. Its close(2)
// can block after umount -l, because the last user completes the unmount.
type hold struct{ release, ended chan struct{} } // closing release ends the hold; ended is closed when run returns

// releaseTimeout is how long Set waits for descriptors to close. An umount right after a group's stop must succeed.
const releaseTimeout = 250 * time.Millisecond

// Set holds these mounts, and releases all others.
func (h *Holder) Set(mounts []Mount) {
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	for m, held := range h.holds {
		if slices.Contains(mounts, m) && !held.failed() {
			continue
		}
		delete(h.holds, m)
		close(held.release)
		select {
		case <-held.ended:
		case <-ctx.Done():
		}
	}
	if h.holds == nil {
		h.holds = make(map[Mount]hold)
	}
	for _, m := range mounts {
		if _, held := h.holds[m]; !held {
			h.holds[m] = hold{make(chan struct{}), make(chan struct{})}
			go h.holds[m].run(m)
		}
	}
}

// failed reports whether the goroutine has ended before its release, and so does not hold the mount.
func (h hold) failed() bool {
	select {
	case <-h.ended:
		return true
	default:
		return false
	}
}

// run keeps the mount open until the release. It returns at once if the path cannot be opened, or leads to another
// mount by now.
func (h hold) run(m Mount) {
	defer close(h.ended)
	fd, err := unix.Open(m.Path, unix.O_PATH|unix.O_CLOEXEC, 0) // O_PATH takes no lock of the cluster
	if err != nil {
		return
	}
	defer unix.Close(fd)
	if id, err := procfs.MountOfFD(fd); err == nil && id == m.ID {
		<-h.release
	}
}
