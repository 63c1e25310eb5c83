// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"context"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// dropFailures is how many drops in a row fail before a warning. One can meet an inode that another node is writing.
const dropFailures = 10

// dropCache empties the page cache of a device. A mount does that by itself only if it changes the device's block size.
// Errors are ignored, because the mount reports a device that cannot be opened.
func dropCache(path string) {
	if f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK, 0); err == nil {
		_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
		_ = f.Close()
	}
}

// dropJournals keeps the other nodes' journals out of the page cache until ctx ends: see fault 15 in
// docs/kernel-faults.md. One drop after a node's last write is enough. No replay begins before that drop, because even a
// fence needs three seconds of silence.
func (s *service) dropJournals(ctx context.Context, device, path string, slotMap volume.SlotMap, me int) {
	failures := 0
	for pause := time.Duration(0); patience.Sleep(ctx, pause) == nil; pause = calmPause {
		_, err := onPath(path, func(d *volume.Device) (any, error) { return nil, slotMap.DropJournals(d, me) })
		if failures++; err == nil {
			failures = 0
		} else if failures == dropFailures && ctx.Err() == nil {
			s.warn("a recovery of %s may lose writes: cannot drop its journals from the page cache: %v", device, err)
		}
	}
}
