// SPDX-License-Identifier: Apache-2.0

// Package kept recognises a local heartbeat that keeps running after its volume was unmounted.
//
// The loss of its disk would reset the node, and the heartbeat would damage other data on that disk. The unmount marks
// the region's semaphore set, so the marks end with the region.
package kept

import (
	"hash/crc32"
	"os"
	"path/filepath"

	"github.com/o2cb-go/o2cb/internal/blockdev"
	"github.com/o2cb-go/o2cb/internal/semaphore"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

const (
	// AfterUnmount means that the region has outlived an unmount.
	AfterUnmount semaphore.Marks = 0o100
	// Leftover means that one of its references belongs to a mount that has ended.
	Leftover semaphore.Marks = 0o010
)

// SetKey is the key under which all programs find the semaphore set of a region.
func SetKey(region string) int32 { return int32(crc32.ChecksumIEEE([]byte(region))) }

// Describe returns the Notice of a kept heartbeat, and "" for any other. It needs no privilege.
func Describe(root string, r cluster.Region) string {
	if r.Device == "" || IsMounted(root, r.Device) || semaphore.ListedMarks(root, SetKey(r.Name))&AfterUnmount == 0 {
		return ""
	}
	return Notice(root, r.Device)
}

// HasLeftover reports whether a region has the mark Leftover.
func HasLeftover(root, region string) bool {
	return semaphore.ListedMarks(root, SetKey(region))&Leftover != 0
}

// Notice is the warning for the device of a kept heartbeat.
func Notice(root, device string) string {
	return "do not detach or reuse " + DiskName(root, device) + ", whose heartbeat keeps running without a mount"
}

// DiskName returns the path by which users know a device.
func DiskName(root, device string) string {
	if name := blockdev.ByName(root, device).MapperName(); name != "" {
		return "/dev/mapper/" + name
	}
	return "/dev/" + device
}

// IsMounted reports whether a device's volume is mounted in any namespace. An unmount removes this folder before it runs
// ocfs2_hb_ctl: ocfs2_dismount_volume in fs/ocfs2/super.c.
func IsMounted(root, device string) bool {
	_, err := os.Stat(filepath.Join(root, "sys/fs/ocfs2", device))
	return err == nil
}
