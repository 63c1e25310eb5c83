// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/fstab"
	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/textfile"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// verdictMargin is how much later than the dead time another kernel can declare a node dead, and one heartbeat more.
const verdictMargin = 3 * liveness.Interval

// rebootWait returns the uptime until which a node that has crashed must not write heartbeats to a volume, or zero. before
// and after are readings of that volume's blocks, and the other nodes have had time to write in between.
//
// A kernel recovers a node only when it is dead in all regions at once. If the node returns to one region while another still
// counts its last boot as alive, its locks stay held and it cannot mount. See fault 17 in docs/kernel-faults.md. With a single
// region the new heartbeat reveals the death, and so it shortens the failover.
func (k *Keeper) rebootWait(ctx context.Context, c *cluster.Cluster, v *volume.Volume, before, after []volume.Slot, uptime time.Duration) time.Duration {
	// The regions of a global heartbeat start together.
	if c.Mode() == cluster.GlobalHeartbeat || !crashed(after, c) || len(volume.Beating(before, after)) == 0 {
		return 0
	}
	until := k.deadTime(c.Name) + verdictMargin
	if uptime < until && (awaitsOtherVolume(k.root, c) || crashedOnOtherVolume(ctx, k.root, c, v)) {
		return until
	}
	return 0
}

// deadTime returns the kernel's dead time, or the default. Timing is not part of [Kernel], because programs implement that interface.
func (k *Keeper) deadTime(clusterName string) time.Duration {
	var timing cluster.Timing
	if kernel, has := k.kernel.(interface {
		Timing(string) (cluster.Timing, error)
	}); has {
		timing, _ = kernel.Timing(clusterName)
	}
	return timing.Or(cluster.DefaultTiming()).DeadTime()
}

// crashed reports whether this node's block has a heartbeat that neither a stop nor a fence has ended.
func crashed(blocks []volume.Slot, c *cluster.Cluster) bool {
	return slices.ContainsFunc(blocks, func(b volume.Slot) bool { return b.Number == c.Local().Number && b.Valid && b.Generation != 0 })
}

// awaitsOtherVolume reports whether the boot has more than one volume left to mount. Their disks may not be attached yet.
func awaitsOtherVolume(root string, c *cluster.Cluster) bool {
	text, _ := textfile.Text(filepath.Join(root, fstab.Path), fstab.MaxSize)
	devices := map[string]bool{}
	for _, line := range fstab.Parse(text) {
		if line.Type == "ocfs2" && !line.IsBind() && line.Automatic(true) {
			devices[line.Device()] = true
		}
	}
	return len(devices) > len(c.Regions)+1
}

// crashedOnOtherVolume reports whether the last boot has also left a heartbeat on a volume other than v.
func crashedOnOtherVolume(ctx context.Context, root string, c *cluster.Cluster, v *volume.Volume) bool {
	survey, err := volume.Scan(ctx, root)
	if err != nil {
		return false
	}
	return slices.ContainsFunc(survey.Volumes, func(other *volume.Volume) bool {
		if other.UUID == v.UUID || beats(c, other.UUID) || Fits(other, c) != nil {
			return false
		}
		blocks, _ := patience.Do(ctx, volume.Patience, unix.ETIMEDOUT, func() ([]volume.Slot, error) {
			device, err := volume.OpenDevice(other.Device)
			if err != nil {
				return nil, err
			}
			defer device.Close()
			return volume.ReadSlots(device, other.Area)
		})
		return crashed(blocks, c)
	})
}
