// SPDX-License-Identifier: Apache-2.0

package reservation

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/blockdev"
	"github.com/o2cb-go/o2cb/internal/sys/hypervisor"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// ErrHiddenVolumes means that LVM may have logical volumes on a disk that are not active on this machine. A node sees
// no heartbeats on those, so it can take a live node for dead. They can also belong to a machine that has no key.
var ErrHiddenVolumes = errors.New("a healthy node can lose its key beside inactive logical volumes")

// Risk returns how a healthy machine could lose its key on this disk, or nil. If the disk has logical volumes, Risk reads
// LVM's metadata from it, and returns the error of that read.
func (d *Disk) Risk() error {
	// A key belongs to an initiator. Unless the guest is its own initiator, a live migration gives it another one.
	usesHostAdapter := func(p path) bool { return !isOwnSession(blockdev.ByName(d.root, p.name)) }
	if slices.ContainsFunc(d.paths, usesHostAdapter) && hypervisor.IsGuest(d.root) {
		return fmt.Errorf("a hypervisor passes %s through, so a live migration can lose this node's key", d.Name)
	}
	return d.checkLogicalVolumes(openDevice)
}

// readCloser is an open device.
type readCloser interface {
	io.ReaderAt
	io.Closer
}

// openDevice bypasses the page cache, which would hide the changes of other machines.
func openDevice(root, name string) (readCloser, error) {
	node, err := volume.Node(root, name)
	if err != nil {
		return nil, err
	}
	return volume.OpenDevice(node)
}

// checkLogicalVolumes checks each physical volume on the disk that has active logical volumes. One without any is in
// [Disk.Contents], where the caller finds it.
func (d *Disk) checkLogicalVolumes(open func(root, name string) (readCloser, error)) error {
	var paths []string
	for _, p := range d.paths {
		paths = append(paths, p.name)
	}
	for _, name := range append(paths, devicesAbove(d.root, paths...)...) {
		var active []blockdev.Device
		for _, holder := range blockdev.ByName(d.root, name).Holders() {
			if above := blockdev.ByName(d.root, holder.Name()); above.IsLogicalVolume() {
				active = append(active, above)
			}
		}
		if len(active) == 0 {
			continue
		}
		device, err := open(d.root, name)
		if err != nil {
			return fmt.Errorf("read LVM's metadata on %s: %w", name, err)
		}
		pv, err := readPhysicalVolume(device)
		_ = device.Close()

		var cause string
		switch {
		case err == nil:
			cause = pv.hidingPlace(active)
		case errors.Is(err, errNoLabel):
			cause = uncovered(blockdev.ByName(d.root, name), active)
		case errors.Is(err, errNoMetadata) || errors.Is(err, errMetadata):
			cause = "logical volumes that cannot be listed (" + err.Error() + ")"
		default:
			return fmt.Errorf("read LVM's metadata on %s: %w", name, err)
		}
		if cause != "" {
			return fmt.Errorf("%s has %s, and %w", d.Name, cause, ErrHiddenVolumes)
		}
	}
	return nil
}

const freeSpace = "free space for logical volumes"

// hidingPlace describes the space that does not belong to an active, plain logical volume. It is empty if there is none.
func (pv physicalVolume) hidingPlace(active []blockdev.Device) string {
	for _, lv := range pv.volumes {
		// A thin pool has room for any number of volumes, however large the active ones are.
		if lv.internal {
			return "the internal logical volume " + lv.name
		}
		// The device that holds the data of a snapshot or of its origin has a suffix after this UUID, and does not match.
		isActive := slices.ContainsFunc(active, func(d blockdev.Device) bool { return d.Attribute("dm/uuid") == lv.uuid })
		if !isActive {
			return "the logical volume " + lv.name + ", which is inactive here or part of a snapshot"
		}
	}
	if pv.freeExtents != 0 {
		return freeSpace
	}
	return ""
}

// uncovered is like [physicalVolume.hidingPlace] for a device without a label, where only the sizes are known.
func uncovered(device blockdev.Device, active []blockdev.Device) string {
	covered := uint64(5 << 20) // LVM's default metadata area, and the rest of an extent
	for _, lv := range active {
		// sysfs does not say how much of a volume is on which disk.
		if len(lv.Slaves()) == 1 {
			covered += lv.Size()
		}
	}
	if covered <= device.Size() {
		return freeSpace
	}
	return ""
}

// devicesAbove returns the partitions of some devices, and all that is built on either. Each name follows that of
// a device directly below it.
func devicesAbove(root string, names ...string) []string {
	all := slices.Clone(names)
	for i := 0; i < len(all); i++ {
		at := blockdev.ByName(root, all[i])
		for _, above := range blockdev.Names(slices.Concat(at.Holders(), at.Partitions())) {
			if !slices.Contains(all, above) {
				all = append(all, above)
			}
		}
	}
	return all[len(names):]
}

// isOwnSession reports whether this kernel itself has connected to a disk over the network: by clnbd, by NVMe over
// TCP or RDMA, or by iSCSI.
func isOwnSession(d blockdev.Device) bool {
	switch name := d.Name(); {
	case strings.HasPrefix(name, "nbd"):
		return true
	case strings.HasPrefix(name, "nvme"):
		return isOwnNVMeSession(d)
	}
	// The kernel puts the targets of iSCSI below their session: …/host2/session1/target2:0:0/….
	resolved, err := d.Resolve()
	return err == nil && strings.Contains(string(resolved), "/session")
}

// isOwnNVMeSession is isOwnSession for a namespace. Its parent is its controller, or with the kernel's multipath its
// subsystem, which links to all its controllers.
func isOwnNVMeSession(d blockdev.Device) bool {
	files, _ := filepath.Glob(string(d) + "/device/nvme*/transport")
	if len(files) == 0 {
		files = []string{string(d) + "/device/transport"}
	}
	for _, file := range files {
		if transport, _ := smallfile.Read(file); transport != "tcp" && transport != "rdma" {
			return false
		}
	}
	return true
}
