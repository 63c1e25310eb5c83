// SPDX-License-Identifier: Apache-2.0

package child

import (
	"context"
	"path/filepath"
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

const measureVolume = "o2cb_ctl measure-volume"

// measureLimit is how long a superblock may take to read.
const measureLimit = 2 * time.Second

func init() {
	register(measureVolume, func(ctx context.Context, _ string, devices []string) (uint64, error) {
		// Of many calls of status, only one hangs on a disk. Only root can take the lock.
		ctx, stop := context.WithTimeout(ctx, measureLimit)
		defer stop()
		if turn, err := beat.TakeTurn(ctx, filepath.Join(turnDir, "measure-"+filepath.Base(devices[0]))); err == nil {
			defer turn.Close()
		} else if ctx.Err() != nil {
			return 0, err
		}
		v, err := volume.Open(devices[0])
		if err != nil {
			return 0, err
		}
		return v.Size(), nil
	})
}

// Measure fills in the sizes of this machine's mounted volumes whose disks answer. It reads the superblocks,
// because statfs(2) takes a cluster lock, and would keep the volume busy while it waits for a dead node.
func Measure(ctx context.Context, volumes []libo2cb.VolumeStatus) {
	ctx, stop := context.WithTimeout(ctx, measureLimit)
	defer stop()
	var wait sync.WaitGroup
	for i := range volumes {
		if v := &volumes[i]; v.DiskBytes > 0 {
			wait.Go(func() { v.Bytes, _ = ask[uint64](ctx, "read "+v.Source, measureVolume, "/", []string{v.Source}) })
		}
	}
	wait.Wait()
}
