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

// readLimit is how long status waits for a superblock.
const readLimit = 2 * time.Second

func init() {
	register(readVolume, func(ctx context.Context, _ string, devices []string) (Volume, error) {
		// The lock lets at most one process block on a disk. Only root can take it.
		ctx, stop := context.WithTimeout(ctx, readLimit)
		defer stop()
		if turn, err := beat.TakeTurn(ctx, filepath.Join(turnDir, "read-"+filepath.Base(devices[0]))); err == nil {
			defer turn.Close()
		} else if ctx.Err() != nil {
			return Volume{}, err
		}
		v, err := volume.Open(devices[0])
		if err != nil {
			return Volume{}, err
		}
		return Volume{v, isMountedAnywhere(v.Device)}, nil
	})
}

// Volume is a volume with the state of its slot map.
type Volume struct {
	*volume.Volume
	Mounted bool // a node has mounted it, or has died with it mounted
}

func isMountedAnywhere(device string) bool {
	d, err := volume.OpenDevice(device)
	if err != nil {
		return false
	}
	defer d.Close()
	slotMap, err := volume.FindSlotMap(d)
	if err != nil {
		return false
	}
	nodes, _ := slotMap.Nodes(d)
	return len(nodes) > 0
}

// ReadVolume reads a volume in a child process. It waits for a disk that hangs until ctx ends.
func ReadVolume(ctx context.Context, device string) (Volume, error) {
	return ask[Volume](ctx, "read "+device, readVolume, "/", []string{device})
}

// HeartbeatingNodes is [beat.Beating] for a volume whose heartbeat need not run here.
func HeartbeatingNodes(ctx context.Context, v *volume.Volume) ([]int, error) {
	return beat.Beating(ctx, reexec.Command(readBlocks, v.Device, v.UUID))
}

// ReadSizes fills in the sizes of this machine's mounted volumes whose disks answer. It reads the superblocks,
// because statfs(2) takes a cluster lock, and would keep the volume busy while it waits for a dead node.
func ReadSizes(ctx context.Context, volumes []libo2cb.VolumeStatus) {
	ctx, stop := context.WithTimeout(ctx, readLimit)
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
