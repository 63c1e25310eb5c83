// SPDX-License-Identifier: Apache-2.0

package copies

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/internal/nbd/diskserver"
	"github.com/o2cb-go/o2cb/internal/sys/blockdev"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// This file tells whether two devices that hold the same volume are one disk. It reads no disk.

// SameDisk reports whether two devices with the same volume lead to the same storage. They are given by the kernel's names.
func SameDisk(root, a, b string) bool {
	if a == b || diskID(root, a) == diskID(root, b) {
		return true
	}
	return isServedFrom(root, a, b) || isServedFrom(root, b, a)
}

// diskID returns a text that is equal for all paths to a disk or a partition.
func diskID(root, name string) string {
	d := blockdev.ByName(root, name)
	if d.IsPartition() {
		disk, _ := d.DiskName()
		return partitionID(root, disk, d.Attribute("partition"))
	}
	if file := d.Attribute("loop/backing_file"); file != "" {
		return loopID(root, file, d.Uint("loop/offset"))
	}
	// A path that has just arrived is not yet part of its multipath map, so the map needs the ID of its paths.
	if below := d.Slaves(); len(below) > 0 {
		if _, isMap := d.Multipath(); isMap {
			return diskID(root, below[0].Name())
		}
		prefix, _, _ := strings.Cut(d.Attribute("dm/uuid"), "-")
		if number, isPartition := strings.CutPrefix(prefix, "part"); isPartition { // as kpartx names it
			return partitionID(root, below[0].Name(), number)
		}
	}
	for _, attribute := range []string{"device/wwid", "wwid", "serial"} { // SCSI, NVMe, virtio
		// Zeros and "(null)" are what drivers report for a disk without one.
		if id := d.Attribute(attribute); strings.Trim(id, "0x ") != "" && id != "(null)" {
			return "id " + id
		}
	}
	return "device " + name
}

func partitionID(root, disk, number string) string {
	return diskID(root, disk) + " partition " + number
}

// loopID returns the diskID of a loop device.
func loopID(root, file string, offset uint64) string {
	if offset == 0 {
		return fileID(root, file)
	}
	if name, isDevice := deviceName(root, file); isDevice {
		for _, p := range blockdev.ByName(root, name).Partitions() {
			if p.Uint("start")*blockdev.Sector == offset {
				return diskID(root, p.Name())
			}
		}
	}
	return fmt.Sprintf("%s offset %d", fileID(root, file), offset)
}

// fileID returns the diskID of a device file or an image.
func fileID(root, file string) string {
	if name, isDevice := deviceName(root, file); isDevice {
		return diskID(root, name)
	}
	return "file " + file
}

// deviceName returns the kernel's name for a file below /dev. It looks at no other file, whose file system may hang.
func deviceName(root, file string) (name string, isDevice bool) {
	if !strings.HasPrefix(file, "/dev/") {
		return "", false
	}
	name, err := blockdev.ByPath(filepath.Join(root, file)).LinkedName()
	if err != nil {
		name = filepath.Base(file) // a container may lack the file
	}
	return name, blockdev.ByName(root, name).Number() != ""
}

// isServedFrom reports whether a network disk is this machine's own export of a local device.
func isServedFrom(root, network, local string) bool {
	servers := diskserver.Addresses(root, network)
	isNBD := strings.HasPrefix(network, "nbd")
	if len(servers) == 0 && !isNBD {
		return false
	}
	exported := exports(root)
	if len(exported) == 0 {
		// Another program may serve the disk, such as tgt or nbd-server. The server of nbd-client is unknown.
		return len(servers) == 0 || slices.ContainsFunc(servers, diskserver.Local)
	}
	// The server's address does not matter here: a floating one is on another node for a time.
	id := diskID(root, local)
	return slices.ContainsFunc(exported, func(file string) bool {
		whole := fileID(root, file)
		return id == whole || strings.HasPrefix(id, whole+" partition ")
	})
}

// exports returns the devices and images that this machine serves with clnbd, or with the kernel's targets for
// iSCSI and NVMe.
func exports(root string) (files []string) {
	if conf, _, err := config.Load(filepath.Join(root, config.DefaultPath)); err == nil {
		for _, s := range conf.Servers {
			files = append(files, s.Resource)
		}
	}
	configfs := filepath.Join(root, "sys/kernel/config")
	for _, pattern := range []string{"target/core/*/*/udev_path", "nvmet/subsystems/*/namespaces/*/device_path"} {
		attributes, _ := filepath.Glob(filepath.Join(configfs, pattern)) // the patterns are valid
		for _, attribute := range attributes {
			if file, _ := smallfile.Read(attribute); filepath.IsAbs(file) {
				files = append(files, file)
			}
		}
	}
	return files
}
