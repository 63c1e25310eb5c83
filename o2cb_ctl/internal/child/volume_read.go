// SPDX-License-Identifier: Apache-2.0

package child

import (
	"context"
	"path/filepath"
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/internal/reexec"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

const readVolume = "o2cb_ctl read-volume"

// measureLimit is how long status waits for a superblock.
const measureLimit = 2 * time.Second

func init() {
	register(readVolume, func(ctx context.Context, _ string, devices []string) (*volume.Volume, error) {
		// Of many callers, only one hangs on a disk. Only root can take the lock.
		ctx, stop := context.WithTimeout(ctx, measureLimit)
		defer stop()
		if turn, err := beat.TakeTurn(ctx, filepath.Join(turnDir, "read-"+filepath.Base(devices[0]))); err == nil {
			defer turn.Close()
		} else if ctx.Err() != nil {
			return nil, err
		}
		return volume.Open(devices[0])
	})
}

// ReadVolume is [volume.Open] in a child process. It waits for a disk that hangs until ctx ends.
func ReadVolume(ctx context.Context, device string) (*volume.Volume, error) {
	return ask[*volume.Volume](ctx, "read "+device, readVolume, "/", []string{device})
}

// Beating is [beat.Beating] for a volume whose heartbeat need not run here.
func Beating(ctx context.Context, v *volume.Volume) ([]int, error) {
	return beat.Beating(ctx, reexec.Command(readBlocks, v.Device, v.UUID))
}

// Measure fills in the sizes of this machine's mounted volumes whose disks answer. It reads the superblocks,
// because statfs(2) takes a cluster lock, and would keep the volume busy while it waits for a dead node.
func Measure(ctx context.Context, volumes []libo2cb.VolumeStatus) {
	ctx, stop := context.WithTimeout(ctx, measureLimit)
	defer stop()
	var wait sync.WaitGroup
	for i := range volumes {
		if v := &volumes[i]; v.DiskBytes > 0 {
			wait.Go(func() {
				if read, err := ReadVolume(ctx, v.Source); err == nil {
					v.Bytes = read.Size()
				}
			})
		}
	}
	wait.Wait()
}
