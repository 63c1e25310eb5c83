// SPDX-License-Identifier: Apache-2.0

// Package blockdev reads the properties of block devices from sysfs, so it never waits for a disk.
// See Documentation/ABI/stable/sysfs-block in the kernel's source.
//
// A device can vanish at any time. So the methods without an error result treat what they cannot read as absent.
package blockdev

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

const (
	// Sector is the unit of sizes and offsets in sysfs, whatever the device's own sector size is.
	Sector = 512
	// ClassDir has a link to each block device. It is relative to the root directory.
	ClassDir = "sys/class/block"
)

// Device is the folder of a block device in sysfs, or a link to that folder.
type Device string

// ByName returns the device with a kernel's name such as "sda1" or "dm-0" on the machine at root.
func ByName(root, name string) Device {
	return Device(filepath.Join(root, ClassDir, strings.ReplaceAll(name, "/", "!"))) // cciss/c0d0 is cciss!c0d0
}

// WholeDisk is like [ByName], but finds no partition, and takes the name as sysfs writes it.
func WholeDisk(root, name string) Device { return Device(filepath.Join(root, "sys/block", name)) }

// ByNumber returns the device with a number such as "8:1" on the machine at root.
func ByNumber(root, number string) Device {
	return Device(filepath.Join(root, "sys/dev/block", number))
}

// ByPath returns the device of a file such as /dev/sdb1. If the file is missing, its properties are unknown.
func ByPath(path string) Device {
	var st unix.Stat_t
	_ = unix.Stat(path, &st) // no device has the number 0:0
	return ByNumber("/", fmt.Sprintf("%d:%d", unix.Major(uint64(st.Rdev)), unix.Minor(uint64(st.Rdev))))
}

// List returns all devices of the machine at root, sorted by name.
func List(root string) ([]Device, error) { return entries(filepath.Join(root, ClassDir)) }

func entries(dir string) (found []Device, err error) {
	all, err := os.ReadDir(dir)
	for _, e := range all {
		found = append(found, Device(dir+"/"+e.Name()))
	}
	return found, err
}

// Names returns the name of each device.
func Names(devices []Device) (names []string) {
	for _, d := range devices {
		names = append(names, d.Name())
	}
	return names
}

// Name returns the name of the device in sysfs. For a device from [ByNumber] or [ByPath], use [Device.LinkedName].
func (d Device) Name() string { return filepath.Base(string(d)) }

// LinkedName returns the name of the device that d is a link to.
func (d Device) LinkedName() (string, error) {
	target, err := os.Readlink(string(d))
	return filepath.Base(target), err
}

// Resolve returns the device's own folder, such as /sys/devices/…/3:0:0:0/block/sdb/sdb1.
func (d Device) Resolve() (Device, error) {
	folder, err := filepath.EvalSymlinks(string(d))
	return Device(folder), err
}

// path does not use filepath.Join, because ".." has to follow the link.
func (d Device) path(name string) string { return string(d) + "/" + name }

// Attribute returns the text of a file such as "device/wwid", without the white space around it.
func (d Device) Attribute(name string) string {
	text, _ := smallfile.Read(d.path(name))
	return text
}

// Uint returns the number in a file, or 0.
func (d Device) Uint(name string) uint64 {
	n, _ := strconv.ParseUint(d.Attribute(name), 10, 64)
	return n
}

// Has reports whether the device has a file or folder.
func (d Device) Has(name string) bool {
	_, err := os.Stat(d.path(name))
	return err == nil
}

// Number returns "major:minor". A hidden device, such as a path of NVMe multipath, has no number.
func (d Device) Number() string { return d.Attribute("dev") }

// Size returns the size in bytes, or 0 if it is unknown.
func (d Device) Size() uint64 { return d.Uint("size") * Sector }

// ReadOnly reports whether the device accepts no writes.
func (d Device) ReadOnly() bool { return d.Attribute("ro") == "1" }

// HasWriteCache reports whether the device needs flush requests. A partition has the queue of its disk.
func (d Device) HasWriteCache() bool {
	return d.Attribute("queue/write_cache") == "write back" || d.Attribute("../queue/write_cache") == "write back"
}

// MapperName returns the name of a device of the device mapper below /dev/mapper.
func (d Device) MapperName() string { return d.Attribute("dm/name") }

// IsLogicalVolume reports whether the device belongs to LVM.
func (d Device) IsLogicalVolume() bool { return strings.HasPrefix(d.Attribute("dm/uuid"), "LVM-") }

// IsOnLVM reports whether the device with a kernel's name is a logical volume, or is built on one.
func IsOnLVM(root, name string) bool {
	d := ByName(root, name)
	return d.IsLogicalVolume() || slices.ContainsFunc(d.Slaves(), func(below Device) bool { return IsOnLVM(root, below.Name()) })
}

// Multipath reports whether the device is a multipath map, and if so returns its WWID.
func (d Device) Multipath() (wwid string, ok bool) {
	return strings.CutPrefix(d.Attribute("dm/uuid"), "mpath-")
}

// IsPartition reports whether the device is a partition.
func (d Device) IsPartition() bool { return d.Has("partition") }

// Disk returns the disk of a partition, and any other device itself. For the disk's name use [Device.DiskName],
// because the path of the result ends in "..".
func (d Device) Disk() Device {
	if d.IsPartition() {
		return Device(d.path(".."))
	}
	return d
}

// DiskName returns the name of a partition's disk. d must be a link, which leads to …/block/DISK/PARTITION.
func (d Device) DiskName() (string, error) {
	target, err := os.Readlink(string(d))
	if err != nil {
		return "", err
	}
	return filepath.Base(filepath.Dir(target)), nil
}

// Partitions returns the partitions of a disk.
func (d Device) Partitions() []Device {
	all, _ := entries(string(d))
	return slices.DeleteFunc(all, func(p Device) bool { return !p.IsPartition() })
}

// Holders returns the devices that are built directly on this one, such as a multipath map or a RAID.
func (d Device) Holders() []Device {
	found, _ := entries(d.path("holders"))
	return found
}

// Slaves returns the devices that this one is directly built on.
func (d Device) Slaves() []Device {
	found, _ := entries(d.path("slaves"))
	return found
}

// Loop is a loop device that is in use.
type Loop struct {
	Name string // "loop3"
	File string // the path of its backing file
}

// Loops returns the loop devices in use on the machine at root. See drivers/block/loop.c.
func Loops(root string) ([]Loop, error) {
	devices, err := filepath.Glob(string(WholeDisk(root, "loop*")))
	if err != nil {
		return nil, err
	}
	var found []Loop
	for _, d := range devices {
		text, err := os.ReadFile(d + "/loop/backing_file")
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		found = append(found, Loop{filepath.Base(d), strings.TrimSuffix(string(text), "\n")}) // a path can end in a space
	}
	return found, nil
}

// HasMountedVolume reports whether the device with a kernel's name holds an OCFS2 volume that is mounted in any namespace.
//
// The kernel has a folder in sysfs for each mounted volume. Since Linux 4.17, an unmount removes that folder before it
// runs ocfs2_hb_ctl to stop the heartbeat, so that program already sees the volume as unmounted. Earlier kernels remove
// it afterwards. See ocfs2_dismount_volume in fs/ocfs2/super.c.
func HasMountedVolume(root, device string) bool {
	name := strings.ReplaceAll(device, "/", "!") // sysfs spells cciss/c0d0 as cciss!c0d0.
	_, err := os.Stat(filepath.Join(root, "sys/fs/ocfs2", name))
	return err == nil
}
