// SPDX-License-Identifier: Apache-2.0

// Package blockdev reads the properties of a block device from sysfs, so it never waits for the disk.
package blockdev

import (
	"fmt"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/smallfile"
)

// Device is the folder of a block device in sysfs.
type Device string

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

func (d Device) read(name string) string {
	text, _ := smallfile.Read(string(d) + "/" + name) // not filepath.Join: ".." has to follow the link
	return text
}

// HasWriteCache reports whether the device needs flush requests. A partition has the queue of its disk.
func (d Device) HasWriteCache() bool {
	return d.read("queue/write_cache") == "write back" || d.read("../queue/write_cache") == "write back"
}

// ReadOnly reports whether the device accepts no writes.
func (d Device) ReadOnly() bool { return d.read("ro") == "1" }

// Size returns the size in bytes, or 0 if it is unknown.
func (d Device) Size() uint64 {
	sectors, _ := strconv.ParseUint(d.read("size"), 10, 64)
	return sectors * 512 // whatever the device's sector size is
}
