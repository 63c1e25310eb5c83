// SPDX-License-Identifier: Apache-2.0

package reservation

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/o2cb-go/o2cb/internal/sys/blockdev"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// Below returns the whole disks below a block device, which may be a partition, a logical volume or a
// multipath map. name is the kernel's: sdb1, dm-3. It reads only sysfs. The error is [ErrUnsupported] if
// any part of the device is not on a disk of SCSI, NVMe or clnbd.
func Below(root, name string) ([]*Disk, error) {
	var disks []*Disk
	// descend follows a device down to its whole disks: from a partition to its disk, and from a device of the
	// device mapper to its parts. multipathMap is the map that was passed on the way, or "".
	var descend func(name string, multipathMap blockdev.Device) error
	descend = func(name string, multipathMap blockdev.Device) error {
		d := blockdev.ByName(root, name)
		if d.IsPartition() {
			disk, err := d.DiskName()
			if err != nil {
				return err
			}
			return descend(disk, multipathMap)
		}
		if parts := d.Slaves(); d.Has("dm") && len(parts) > 0 {
			if _, ok := d.Multipath(); ok {
				multipathMap = d
			}
			for _, part := range parts {
				if err := descend(part.Name(), multipathMap); err != nil {
					return err
				}
			}
			return nil
		}
		return addPath(&disks, root, d, multipathMap)
	}
	if err := descend(name, ""); err != nil {
		return nil, err
	}
	return disks, nil
}

// pathOf returns a whole device as a path, and the ID of its disk.
func pathOf(root string, d blockdev.Device) (p path, id string, err error) {
	info, err := os.Stat(string(d))
	if err != nil {
		return p, "", err
	}
	name := d.Name()
	if strings.HasPrefix(name, "nbd") {
		return nbdPathOf(root, d)
	}
	k := kernelPath{name: name, sysfs: d, nvme: strings.HasPrefix(name, "nvme")}
	if !k.nvme && !d.Has("device/scsi_disk") {
		return p, "", fmt.Errorf("%s has %w: it is neither a SCSI nor an NVMe disk", name, ErrUnsupported)
	}
	// SCSI has the first of these attributes, and NVMe the second.
	id = d.Attribute("device/wwid") + d.Attribute("wwid")
	if id == "" {
		return p, "", fmt.Errorf("%w on %s: it has no WWID", ErrUnsupported, name)
	}
	if k.node, err = volume.Node(root, name); err != nil {
		k.node = filepath.Join(root, "dev", name) // udev may not have made it yet
	}
	// A device that is removed and added again can keep its name, but its directory in sysfs gets a new inode.
	pathID := fmt.Sprintf("%s:%d", name, info.Sys().(*syscall.Stat_t).Ino)
	return path{name: name, id: pathID, scsi: !k.nvme, commands: k}, id, nil
}

// addPath adds a whole device to the disk with its ID. multipathMap is empty if the device belongs to none.
func addPath(disks *[]*Disk, root string, d, multipathMap blockdev.Device) error {
	p, id, err := pathOf(root, d)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(*disks, func(disk *Disk) bool { return disk.ID == id })
	if i < 0 {
		i = len(*disks)
		*disks = append(*disks, &Disk{ID: id, Name: d.Name(), root: root})
	}
	disk := (*disks)[i]
	if multipathMap != "" {
		disk.Name = multipathMap.MapperName()
		disk.mapID, _ = multipathMap.Multipath()
	}
	if !slices.Contains(disk.paths, p) {
		disk.paths = append(disk.paths, p)
	}
	return nil
}

// Contents returns the kernel's names of the topmost devices on the disk: its partitions and logical
// volumes, or else the disk itself. A reservation applies to all of them.
func (d *Disk) Contents() []string {
	var names []string
	// climb follows a device up to the devices that have nothing on top of them.
	var climb func(name string)
	climb = func(name string) {
		at := blockdev.ByName(d.root, name)
		above := at.Holders()
		if len(above) == 0 { // the partitions of a path of a multipath map cannot be used
			above = at.Partitions()
		}
		const extendedPartition = 2 * blockdev.Sector // the size of one that only holds other partitions
		if len(above) == 0 && at.Size() != extendedPartition && !slices.Contains(names, name) {
			names = append(names, name)
		}
		for _, up := range above {
			climb(up.Name())
		}
	}
	for _, p := range d.paths {
		climb(p.name)
	}
	return names
}
