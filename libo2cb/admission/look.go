// SPDX-License-Identifier: Apache-2.0

// This file checks that the other nodes would see a heartbeat that this node writes to a device. If they did not, they
// would take this node for dead, and replay its journal while it still writes to the volume.

package admission

import (
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// Look checks whether the location of a volume is suitable for a heartbeat of c, the kernel's
// cluster. The error is a [*Refusal].
func Look(p *volume.Place, c *cluster.Cluster) error {
	if device := runningDevice(c, p.Volume); device != "" {
		// No new heartbeat will start. The caller will rely on the one that runs.
		return checkSameDisk(p, device)
	}
	if p.ReadOnly != "" {
		return &Refusal{
			Err:   ErrReadOnly,
			Found: fmt.Sprintf("%s is read-only, so no heartbeat can be written to it", p.ReadOnly),
			Fix:   "blockdev --setrw /dev/" + p.ReadOnly + " if the disk itself takes writes",
		}
	}
	if p.Cached != "" && len(c.Nodes) > 1 {
		// The heartbeats would stay in this node's memory, and the other nodes would take it for dead.
		// That does no harm in a cluster of one node.
		return &Refusal{
			Err:   ErrCached,
			Found: fmt.Sprintf("loop device %s writes through this node's page cache", p.Cached),
			Fix:   "name the disk itself; for an image, name the device that this prints: losetup --direct-io=on --find --show FILE",
		}
	}
	return nil
}

// runningDevice returns the kernel's name of the device on which this node writes heartbeats for a volume, or "" if it
// writes none. A region that exists but has no device has not started.
func runningDevice(c *cluster.Cluster, v *volume.Volume) string {
	region := c.Region(v.UUID)
	if region == nil {
		return ""
	}
	return region.Device
}

// checkSameDisk fails unless the device of the running heartbeat reaches the same sectors as p.
//
// A region is named after the UUID of its volume, and a copy of a disk has the same UUID. Without this check, the copy
// could be mounted with the heartbeat of the original, which the other users of the copy do not see.
func checkSameDisk(p *volume.Place, running string) error {
	if p.Device == "" {
		return nil // an image file has no name in the kernel that could be compared
	}
	isRunning := func(device string) bool { return sysfsName(device) == sysfsName(running) }
	if slices.ContainsFunc(p.Related, isRunning) {
		return nil
	}
	return &Refusal{
		Err: ErrOtherDevice,
		Found: fmt.Sprintf("region %s runs on %s, which is not %s but carries a volume with the same UUID",
			p.Volume.UUID, running, p.Volume.Device),
		Fix: "if " + running + " is a disk below DRBD or a RAID, restart the cluster on this node (service o2cb restart); " +
			"if " + p.Volume.Device + " is a second path to the same disk, it is no copy, and a new UUID would damage the volume; " +
			"only if it is a copy that no node has mounted, type: tunefs.ocfs2 --cloned-volume " + shellword.Quote(p.Volume.Device),
	}
}

// sysfsName returns the name of a device as sysfs writes it: cciss/c0d0 is cciss!c0d0 there.
func sysfsName(device string) string { return strings.ReplaceAll(device, "/", "!") }
