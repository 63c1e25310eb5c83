// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"context"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/fstab"
	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/join"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// newReboot returns the wait after a crash, for the start that w belongs to.
func (k *Keeper) newReboot(ctx context.Context, w *join.PeerWatch) *join.Reboot {
	return &join.Reboot{
		Watch: w,
		Find:  func() ([]join.Traces, bool) { return k.findCrashes(ctx, w.Cluster, w.Volume.Superblock(), volume.Scan) },
		Read:  func(v *volume.Volume) join.Traces { return k.readTraces(ctx, v, w.Cluster) },
	}
}

// scanFunc is the type of [volume.Scan].
type scanFunc func(ctx context.Context, root string) (*volume.Survey, error)

// findCrashes returns the volumes on which the last boot has left a heartbeat, unless v can be the only one.
// complete is false if a disk of fstab is absent.
//
// An unrelated disk can hang, so all disks are read only if v shows a crash. Otherwise fstab names the volumes.
func (k *Keeper) findCrashes(ctx context.Context, c *cluster.Cluster, v *volume.Volume, scan scanFunc) (crashes []join.Traces, complete bool) {
	others, missing := k.bootVolumes(ctx)
	if own := k.readTraces(ctx, v, c); own.Crashed() {
		crashes = append(crashes, own)
		if survey, err := scan(ctx, k.root); err == nil {
			others = append(others, survey.Volumes...)
		}
	}
	known, several := map[string]bool{v.UUID: true}, missing
	for _, other := range others {
		if known[other.UUID] || isRunning(c, other.UUID) || Fits(other, c) != nil {
			continue
		}
		known[other.UUID] = true
		if t := k.readTraces(ctx, other, c); t.Crashed() && !k.hasStarted(c.Name, other.UUID) {
			crashes, several = append(crashes, t), true
		}
	}
	if !several {
		return nil, true
	}
	return crashes, !missing
}

// hasStarted asks the kernel again whether a region runs. A boot mounts its volumes concurrently, and the heartbeat of
// a faster mount looks like that of a crash.
func (k *Keeper) hasStarted(clusterName, region string) bool {
	c, err := k.kernel.Cluster(clusterName)
	return err == nil && isRunning(c, region)
}

// bootVolumes returns the volumes that fstab mounts at boot, if there are several. missing says that the disk of one is not attached yet.
func (k *Keeper) bootVolumes(ctx context.Context) (volumes []*volume.Volume, missing bool) {
	text, _ := fstab.Read(k.root)
	lines := slices.DeleteFunc(fstab.Parse(text), func(l fstab.Line) bool {
		return !l.IsVolume() || !l.Automatic(true)
	})
	if len(lines) < 2 {
		return nil, false
	}
	for _, l := range lines {
		v, err := patience.Do(ctx, volume.Patience, unix.ETIMEDOUT, func() (*volume.Volume, error) {
			return volume.Open(l.Device())
		})
		if err == nil {
			volumes = append(volumes, v)
		} else {
			missing = true
		}
	}
	return volumes, missing
}

// readTraces reads a volume. One that cannot be read has no traces.
func (k *Keeper) readTraces(ctx context.Context, v *volume.Volume, c *cluster.Cluster) join.Traces {
	t, _ := patience.Do(ctx, volume.Patience, unix.ETIMEDOUT, func() (join.Traces, error) {
		return join.ReadTraces(c, host.VolumeAt(k.root, v.Device, v)), nil
	})
	return t
}
