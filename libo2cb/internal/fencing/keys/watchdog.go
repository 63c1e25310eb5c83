// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/internal/reservation"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// Watchdog fencing cannot prove that a paused machine has reset itself. The functions in this file make sure
// that all disks of such a machine refuse its writes.

// Own returns this node's key on each of its disks, if all are protected. Otherwise it returns the name of one that is
// not. Both are empty until the disks have been read.
func (s *Service) Own() (own []uint64, unprotected string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.storage.others) > 0 {
		return nil, slices.Min(slices.Collect(maps.Keys(s.storage.others)))
	}
	for _, disk := range s.storage.disks {
		state, read := s.states[disk.ID]
		if !read {
			return nil, ""
		} else if state.report.State != Protected {
			return nil, disk.Name
		}
		own = append(own, uint64(state.own))
	}
	return own, ""
}

// DisksWith takes the result of Own on another node, and returns the IDs of those disks. It returns nil unless this node
// uses all of them, and they are protected. The IDs themselves can differ between the nodes.
func (s *Service) DisksWith(theirs []uint64) (ids []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	missing := slices.Clone(theirs)
	for id, state := range s.states {
		for _, k := range state.keys {
			if state.report.State != Protected || !slices.Contains(theirs, uint64(k)) {
				continue
			}
			ids = append(ids, id)
			if i := slices.Index(missing, uint64(k)); i >= 0 { // an older version gave its disks equal keys
				missing = slices.Delete(missing, i, i+1)
			}
		}
	}
	if len(missing) > 0 {
		return nil
	}
	return ids
}

// Exclude removes some keys of a node from some disks, as long as valid is true. It fails unless each of the disks then refuses
// that node. All nodes take the disks in one order, so if two exclude each other, the first disk decides.
func Exclude(ctx context.Context, m host.Machine, c *cluster.Cluster, node int, theirs []uint64, ids []string, valid func() bool, tell func(string)) error {
	disks := disksOf(m, append(UsedDevices(m, c), PendingMounts(m)...)).disks
	for _, id := range slices.Sorted(slices.Values(ids)) {
		i := slices.IndexFunc(disks, func(d host.Disk) bool { return d.ID == id })
		if i < 0 {
			return errors.New("this node no longer uses all disks of that node")
		}
		o, err := (&guard{Machine: m, disk: disks[i], hadKey: true, tell: tell}).remove(ctx, c, func(keys []key) []key {
			return slices.DeleteFunc(slices.Clone(keys), func(k key) bool {
				return k.node() != node || !slices.Contains(theirs, uint64(k)) || !valid()
			})
		})
		if err != nil {
			return fmt.Errorf("remove its key from %s: %w", disks[i].Name, err)
		}
		if !o.protected() || keyOf(o.keys, node) != 0 {
			return fmt.Errorf("%s does not refuse its writes", disks[i].Name)
		}
	}
	return nil
}

// WatchdogLimit is for how long after a node's death another node may fence it, if it had promised a reset after a timeout.
// Other versions rely on it.
func WatchdogLimit(timeout time.Duration) time.Duration { return timeout + timeout/10 + 11*time.Second }

// awaitWatchdogFence delays the use of a disk, while a fence of the last boot may be under way. The write of a fence can
// hang on one path for long, and would then end the new heartbeat. A fence device keeps its node off for that time,
// but a watchdog boots it at once.
func awaitWatchdogFence(ctx context.Context, m host.Machine, c *cluster.Cluster, disk host.Disk) error {
	var limit time.Duration
	if set, err := m.Settings(); err == nil && set.WatchdogFencing != 0 {
		limit = WatchdogLimit(time.Duration(set.WatchdogFencing)*time.Second) * 11 / 10 // the other clock may be slower
	}
	logged := false
	for range m.Every(ctx, watch.CalmPause) {
		uptime, safeUptime := m.Uptime(), limit+c.Timing.DeadTime()
		if uptime >= safeUptime {
			break
		}
		pending, err := fencePending(m, c, disk, limit != 0, uptime < limit)
		inDoubt := err != nil && limit != 0 && !errors.Is(err, reservation.ErrUnsupported)
		if !pending && !inDoubt {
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

// fencePending reports whether the write of a watchdog fence may still reach a block of this node on a disk. promised says that the
// last boot may have made a promise, and early that a fence may still begin.
//
// A logical volume can be activated after the first key of this boot, which hides whether a fence has begun. So if one may have,
// a file lists the volumes that were found safe, and later calls check the others.
func fencePending(m host.Machine, c *cluster.Cluster, disk host.Disk, promised, early bool) (bool, error) {
	me, store := c.Local().Number, recordOf(m, disk)
	var safe []string
	if r, _ := store.load(); r.Key != 0 {
		safe = store.safeVolumes()
		if safe == nil {
			return false, nil
		}
	} else {
		state, err := disk.Read()
		if err != nil || !state.Reserved {
			return false, err
		}
		all, _ := splitKeys(state.Keys, idOf(c.Name))
		if keyOf(all, me) != 0 && !early {
			return false, nil
		}
	}
	for _, name := range disk.Contents() {
		v, err := m.Volume(name)
		if errors.Is(err, volume.ErrNotOCFS2) {
			continue
		} else if err != nil {
			return false, err
		}
		id := name + "=" + v.Superblock().UUID // another volume can get the name, and a snapshot has the same UUID
		if slices.Contains(safe, id) {
			continue
		}
		blocks, err := v.Heartbeats(me + 1)
		if err != nil {
			return false, err
		}
		for _, b := range blocks {
			// A note shows that one write has arrived. Others may be under way, from a third node or to another volume. A new
			// heartbeat before the last of them would also keep the kernels from seeing the old boot dead, and recovering it.
			writeMayFollow := (promised && b.Generation != 0) || b.Fence.Cause == volume.Watchdog
			if b.Number == me && writeMayFollow {
				return true, nil
			}
		}
		safe = append(safe, id)
	}
	return false, store.saveSafeVolumes(safe)
}

func (f recordFile) safeVolumes() []string {
	text, err := os.ReadFile(string(f) + ".safe")
	if err != nil {
		return nil
	}
	return strings.Fields(string(text))
}

func (f recordFile) saveSafeVolumes(names []string) error {
	if _, err := smallfile.MakeDirectory(filepath.Dir(string(f))); err != nil {
		return err
	}
	return smallfile.Write(string(f)+".safe", []byte(strings.Join(names, "\n")), 0o644)
}
