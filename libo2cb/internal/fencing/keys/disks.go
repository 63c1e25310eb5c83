// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/internal/reservation"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

func mountedDevices(m host.Machine) (names []string) {
	for _, mount := range m.Mounts() {
		names = append(names, mount.Device)
	}
	return names
}

// UsedDevices returns the devices on which this node has a volume mounted or a heartbeat running.
func UsedDevices(m host.Machine, c *cluster.Cluster) []string {
	names := mountedDevices(m)
	for _, r := range host.Regions(c) {
		names = append(names, r.Device)
	}
	return names
}

// useOf returns how this node uses a disk at this moment.
func useOf(m host.Machine, disk host.Disk) (mounted, inUse bool) {
	if disksOf(m, mountedDevices(m)).devices[disk.ID] != nil {
		return true, true
	}
	c, err := m.Cluster()
	return false, err == nil && disksOf(m, UsedDevices(m, c)).devices[disk.ID] != nil
}

// storage is the disks below some devices.
type storage struct {
	disks   []host.Disk
	devices map[string][]string // by the disk's ID
	others  map[string]error    // why the other devices cannot be reserved
}

func disksOf(m host.Machine, devices []string) storage {
	s := storage{devices: map[string][]string{}, others: map[string]error{}}
	for _, device := range slices.Compact(slices.Sorted(slices.Values(devices))) {
		below, err := m.Below(device)
		if err != nil {
			s.others[device] = err
		}
		for _, disk := range below {
			if s.devices[disk.ID] == nil {
				s.disks = append(s.disks, disk)
			}
			s.devices[disk.ID] = append(s.devices[disk.ID], device)
		}
	}
	return s
}

// checkSuitable reports why a cluster must not reserve a disk. It skips the device called known.
// An empty cluster name allows any.
func checkSuitable(m host.Machine, disk host.Disk, clusterName, known string) error {
	if err := disk.Check(); err != nil {
		return err
	}
	for _, name := range disk.Contents() {
		if name == known {
			continue
		}
		found, err := m.Volume(name)
		if err == nil && belongsTo(found.Superblock(), clusterName) {
			continue
		}
		if err != nil && !errors.Is(err, volume.ErrNotOCFS2) {
			return err
		}
		return fmt.Errorf("%s also holds %s, which is not a volume of this cluster, and a reservation applies to the whole disk: %w there",
			disk.Name, name, reservation.ErrUnsupported)
	}
	return nil
}

// belongsTo reports whether a volume can be one of an O2CB cluster. An empty name on either side matches any.
func belongsTo(v *volume.Volume, clusterName string) bool {
	nameMatches := v.ClusterName == "" || clusterName == "" || v.ClusterName == clusterName
	return v.Stack == stack.Label && v.Owner == "" && nameMatches
}

// usersOn returns the nodes that are in the slot map of a volume on a disk, or have not stopped their heartbeat there.
// If length is not 0, it watches the blocks for that long, and skips the old heartbeats that do not change.
func usersOn(ctx context.Context, m host.Machine, disk host.Disk, length time.Duration) (users []int, err error) {
	for _, name := range disk.Contents() {
		v, err := m.Volume(name)
		if errors.Is(err, volume.ErrNotOCFS2) {
			continue
		} else if err != nil {
			return nil, err
		}
		mounted, _, _, err := v.Slots(-1)
		var region liveness.Region
		for _, pause := range slices.Compact([]time.Duration{0, length}) {
			err = cmp.Or(err, m.Sleep(ctx, pause))
			blocks, failed := v.Heartbeats(cluster.MaxNodes)
			if err = cmp.Or(err, failed); err != nil {
				return nil, err
			}
			region.Observe(-1, blocks, m.Now(), m.Now())
		}
		users = append(users, mounted...)
		for node, b := range region.Blocks {
			if b.Generation == 0 {
				continue
			}
			// The wall clocks can only add a user, whose heartbeat is late.
			if length == 0 || b.Seen || beat.Fresh(b.Slot, m.Wall()) {
				users = append(users, node)
			}
		}
	}
	slices.Sort(users)
	return slices.Compact(users), nil
}
