// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/internal/reservation"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// This file makes a node wait before it uses a disk, while another node may still be fencing its last boot.
//
// A watchdog fence first removes the node's keys. It then writes a note into each of the node's heartbeat blocks, which
// ends that heartbeat. Such a write can hang on one path for long. A fence device keeps its node off meanwhile, but after
// a watchdog reset the node boots at once. Without the wait, a late note could end the heartbeat of the new boot, and the
// other nodes would recover a node that is running.

// WatchdogLimit is for how long after a node's death another node may begin to fence it, if the node had promised a reset
// after the given timeout. Other versions rely on this value.
func WatchdogLimit(timeout time.Duration) time.Duration { return timeout + timeout/10 + 11*time.Second }

// lastBootFence is a watchdog fence of this node's last boot, which may be under way on one disk.
type lastBootFence struct {
	host.Machine
	cluster *cluster.Cluster
	disk    host.Disk
	// latestStart is the uptime of this node until which the fence can begin. It is 0 if watchdog fencing is off here.
	latestStart time.Duration
}

// awaitWatchdogFence waits until no write of a watchdog fence can reach this node's heartbeat blocks on a disk.
func awaitWatchdogFence(ctx context.Context, m host.Machine, c *cluster.Cluster, disk host.Disk) error {
	f := lastBootFence{Machine: m, cluster: c, disk: disk}
	if set, err := m.Settings(); err == nil && set.WatchdogFencing != 0 {
		timeout := time.Duration(set.WatchdogFencing) * time.Second
		f.latestStart = WatchdogLimit(timeout) * 11 / 10 // the other node's clock may be slower
	}
	// A write of the fence is given the dead time to arrive.
	safeUptime := f.latestStart + c.Timing.DeadTime()

	logged := false
	for range m.Every(ctx, watch.IdleInterval) {
		uptime := m.Uptime()
		if uptime >= safeUptime {
			break
		}
		pending, err := f.isPending(uptime)
		if err != nil {
			// An unreadable disk can hide a fence. But a fence needs both watchdog fencing and reservations.
			pending = f.watchdogEnabled() && !errors.Is(err, reservation.ErrUnsupported)
		}
		if !pending {
			break
		}
		if !logged {
			logged = true
			const format = "waiting up to %.0f s before using %s, because another node may still be fencing the last boot"
			m.LogToKernel(fmt.Sprintf(format, (safeUptime - uptime).Seconds(), disk.Name))
		}
	}
	return ctx.Err()
}

// watchdogEnabled reports whether watchdog fencing is on here, so that the last boot may have promised a reset.
func (f lastBootFence) watchdogEnabled() bool { return f.latestStart != 0 }

// isPending reports whether a write of the fence may still reach a heartbeat block of this node on the disk.
//
// The disk's keys show whether a fence can have begun, but only until this boot registers its key, which replaces the old
// one. A logical volume can be activated after that, and needs the check too. So if a fence is possible, the first call
// writes a file that lists the volumes that it has found safe. Later calls check the volumes that the file does not list.
func (f lastBootFence) isPending(uptime time.Duration) (bool, error) {
	file := recordOf(f.Machine, f.disk)
	var safe []string
	if r, _ := file.load(); r.Key == 0 {
		possible, err := f.isPossible(uptime)
		if err != nil {
			return false, err
		}
		if !possible {
			return false, nil
		}
	} else {
		var hasList bool
		safe, hasList = file.loadSafeVolumes()
		if !hasList {
			return false, nil // no fence was possible when this boot registered its key
		}
	}

	for _, name := range f.disk.Contents() {
		v, err := f.Volume(name)
		if errors.Is(err, volume.ErrNotOCFS2) {
			continue
		}
		if err != nil {
			return false, err
		}
		// Neither part identifies a volume alone: another volume can get the name, and a snapshot has the same UUID.
		id := name + "=" + v.Superblock().UUID
		if slices.Contains(safe, id) {
			continue // the block may have the heartbeat of this boot by now
		}
		pending, err := f.mayWriteTo(v)
		if err != nil {
			return false, err
		}
		if pending {
			return true, nil
		}
		safe = append(safe, id)
	}
	return false, file.saveSafeVolumes(safe)
}

// isPossible reports whether the disk's keys allow that the fence has begun, or will begin.
// This boot must not have registered a key yet.
func (f lastBootFence) isPossible(uptime time.Duration) (bool, error) {
	state, err := f.disk.Read()
	if err != nil {
		return false, err
	}
	// A watchdog fence needs a reserved disk.
	if !state.Reserved {
		return false, nil
	}
	// A fence removes the key before it writes. So while the key of the last boot is there, no write is under way.
	keys, _ := splitKeys(state.Keys, idOf(f.cluster.Name))
	mayHaveBegun := keyOf(keys, f.cluster.Local().Number) == 0
	mayStillBegin := uptime < f.latestStart
	return mayHaveBegun || mayStillBegin, nil
}

// mayWriteTo reports whether the fence may still write to this node's heartbeat block on a volume.
func (f lastBootFence) mayWriteTo(v host.Volume) (bool, error) {
	me := f.cluster.Local().Number
	blocks, err := v.Heartbeats(me + 1)
	if err != nil {
		return false, err
	}
	for _, b := range blocks {
		if b.Number != me {
			continue
		}
		// The last boot has not ended this heartbeat, so the fence has to.
		if f.watchdogEnabled() && b.Generation != 0 {
			return true, nil
		}
		// A note shows only that one write has arrived. Others may be under way, from a third node or to another volume.
		// A new heartbeat before the last of them would also keep the kernels from seeing the old boot dead, and from
		// recovering it.
		if b.Fence.Cause == volume.Watchdog {
			return true, nil
		}
	}
	return false, nil
}

// safeSuffix is added to the name of a disk's record, for the file that lists the volumes without a pending write.
const safeSuffix = ".safe"

func (f recordFile) loadSafeVolumes() (ids []string, found bool) {
	text, err := os.ReadFile(string(f) + safeSuffix)
	if err != nil {
		return nil, false
	}
	return strings.Fields(string(text)), true
}

func (f recordFile) saveSafeVolumes(ids []string) error {
	if _, err := smallfile.MakeDirectory(filepath.Dir(string(f))); err != nil {
		return err
	}
	return smallfile.Write(string(f)+safeSuffix, []byte(strings.Join(ids, "\n")), 0o644)
}
