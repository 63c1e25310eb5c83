// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
)

// This file finds the disks that this node uses. Volumes lie on devices, such as partitions and logical volumes, but keys
// and reservations belong to the whole disks below them.

// storage is the disks below some devices.
type storage struct {
	disks       []host.Disk
	devices     map[string][]string // the devices on each disk, by the disk's ID
	unsupported map[string]error    // the devices that cannot be reserved, each with the reason
}

// storageOf returns the disks below some devices. It lists each disk once.
func storageOf(m host.Machine, devices []string) storage {
	s := storage{devices: map[string][]string{}, unsupported: map[string]error{}}
	for _, device := range sortedUnique(devices) {
		below, err := m.Below(device)
		if err != nil {
			s.unsupported[device] = err
		}
		for _, disk := range below {
			if !s.has(disk) {
				s.disks = append(s.disks, disk)
			}
			s.devices[disk.ID] = append(s.devices[disk.ID], device)
		}
	}
	return s
}

// has reports whether one of the devices lies on a disk.
func (s storage) has(disk host.Disk) bool { return s.devices[disk.ID] != nil }

// disk returns the disk with the given ID.
func (s storage) disk(id string) (disk host.Disk, found bool) {
	for _, d := range s.disks {
		if d.ID == id {
			return d, true
		}
	}
	return host.Disk{}, false
}

// disksBelow returns the disks below one device. A device that cannot be reserved has none.
func disksBelow(m host.Machine, device string) []host.Disk {
	return storageOf(m, []string{device}).disks
}

// guardedStorage returns the disks on which this node may replay a journal, and so has to fence a dead node.
// That includes the disks of mounts that have not finished yet.
func guardedStorage(m host.Machine, c *cluster.Cluster) storage {
	return storageOf(m, append(UsedDevices(m, c), PendingMounts(m)...))
}

// mountedDevices returns the devices on which this node has a volume mounted.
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

// useOf returns how this node uses a disk at this moment. A disk is in use if it has a mounted volume or a running heartbeat.
func useOf(m host.Machine, disk host.Disk) (mounted, inUse bool) {
	mounted = storageOf(m, mountedDevices(m)).has(disk)
	if mounted {
		return true, true
	}
	c, err := m.Cluster()
	if err != nil {
		return false, false
	}
	inUse = storageOf(m, UsedDevices(m, c)).has(disk)
	return false, inUse
}
