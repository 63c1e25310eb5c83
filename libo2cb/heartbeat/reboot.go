// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/fstab"
	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

const (
	// verdictMargin is how much later than the dead time another kernel declares a node dead, unless it is paused or its disk stalls.
	verdictMargin = 3 * liveness.Interval
	// recoveryLimit is how long after the dead time a recovery is awaited.
	recoveryLimit = time.Minute
	// peerWatch is how long it takes to see a heartbeat of every working node.
	peerWatch = 2*liveness.Interval + time.Second
)

// awaitRecovery delays a heartbeat on v after a quick reboot, until the other nodes have declared the last boot dead.
//
// A kernel does that only when a node is dead in all regions at once. If the node returns to one region while another still
// counts its last boot as alive, its locks stay held and it cannot mount. See fault 17 in docs/kernel-faults.md. With a single
// region the new heartbeat reveals the death, and so it shortens the failover. The regions of a global heartbeat start together.
func (k *Keeper) awaitRecovery(ctx context.Context, c *cluster.Cluster, v *volume.Volume, findCrashes func() []traces) error {
	m, deadTime := k.machine(), c.Timing.DeadTime()
	limit := deadTime + recoveryLimit
	if c.Mode() == cluster.GlobalHeartbeat || m.Uptime() >= limit {
		return nil
	}
	crashes := findCrashes()
	for begin, said := time.Now(), false; m.Uptime() < limit; {
		watched, early := time.Since(begin) >= peerWatch, m.Uptime() < deadTime+verdictMargin
		var pending, restarted bool
		for _, first := range crashes {
			now := readTraces(ctx, first.volume, c)
			if now.replaces(first) {
				restarted = true
			} else if now.unnoticed(first, watched, early) {
				pending = true
			}
		}
		switch {
		case !pending && restarted: // the other kernels must read that region first
			return patience.Sleep(ctx, peerWatch)
		case !pending:
			return ctx.Err()
		case watched && !said:
			said = true
			k.tell(fmt.Sprintf("waiting up to %.0f s before using %s, until the other nodes have recovered this node after its crash",
				(limit - m.Uptime()).Seconds(), v.Device))
		}
		if err := patience.Sleep(ctx, liveness.Interval/2); err != nil {
			return err
		}
	}
	return nil
}

// findCrashes returns the volumes on which the last boot has left a heartbeat, unless v can be the only one.
//
// An unrelated disk can hang, so all disks are read only if v shows a crash. Otherwise fstab names the volumes.
func (k *Keeper) findCrashes(ctx context.Context, c *cluster.Cluster, v *volume.Volume) (crashes []traces) {
	others, missing := k.bootVolumes(ctx)
	if own := readTraces(ctx, v, c); own.crashed() {
		crashes = append(crashes, own)
		if survey, err := volume.Scan(ctx, k.root); err == nil {
			others = append(others, survey.Volumes...)
		}
	}
	known, several := map[string]bool{v.UUID: true}, missing
	for _, other := range others {
		if known[other.UUID] || isRunning(c, other.UUID) || Fits(other, c) != nil {
			continue
		}
		known[other.UUID] = true
		if t := readTraces(ctx, other, c); t.crashed() {
			crashes, several = append(crashes, t), true
		}
	}
	if !several {
		return nil
	}
	return crashes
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

// traces is one reading of what the nodes have left on a volume.
type traces struct {
	volume  *volume.Volume
	own     volume.Slot
	peers   []volume.Slot // the heartbeats of other nodes that have not ended
	mounted []int         // the slot map; it is read only after a crash
}

// readTraces reads a volume. One that cannot be read has no traces.
func readTraces(ctx context.Context, v *volume.Volume, c *cluster.Cluster) traces {
	t, _ := patience.Do(ctx, volume.Patience, unix.ETIMEDOUT, func() (t traces, _ error) {
		device, err := volume.OpenDevice(v.Device)
		if err != nil {
			return t, err
		}
		defer device.Close()
		blocks, err := volume.ReadSlots(device, v.Area)
		for _, b := range blocks {
			if b.Number == c.Local().Number {
				t.own = b
			} else if b.Valid && b.Generation != 0 {
				t.peers = append(t.peers, b)
			}
		}
		if t.crashed() {
			if slotMap, err := volume.FindSlotMap(device); err == nil { // a heartbeat device has none
				t.mounted, _ = slotMap.Nodes(device)
			}
		}
		return t, err
	})
	t.volume = v
	return t
}

// crashed reports whether this node's block has a heartbeat that neither a stop nor a fence has ended.
func (t traces) crashed() bool { return t.own.Valid && t.own.Generation != 0 }

// replaces reports whether this boot has started or cleared its heartbeat since the first reading.
func (t traces) replaces(first traces) bool {
	return t.own.Valid && t.own != first.own && t.own.Fence == volume.Fence{}
}

// unnoticed reports whether another node may still count the last boot as alive on the volume. watched says that each
// working node has written since the first reading, and early that the dead time may not be over.
func (t traces) unnoticed(first traces, watched, early bool) bool {
	return t.crashed() && slices.ContainsFunc(t.peers, func(peer volume.Slot) bool {
		i := slices.IndexFunc(first.peers, func(b volume.Slot) bool {
			return b.Number == peer.Number && b.Generation == peer.Generation
		})
		switch {
		case i < 0: // it has started since, as after a power cut of all nodes
			return false
		case watched && peer == first.peers[i]: // it is dead too
			return false
		case slices.Contains(t.mounted, peer.Number): // its recovery takes this node out of the slot map
			// A node that was never seen there may have held locks without a mount.
			return slices.Contains(t.mounted, t.own.Number) || early && !slices.Contains(first.mounted, t.own.Number)
		}
		return early
	})
}
