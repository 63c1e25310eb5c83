// SPDX-License-Identifier: Apache-2.0

package reservation

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/blockdev"
	"github.com/o2cb-go/o2cb/internal/sys/hypervisor"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// Risk returns how a healthy machine could lose its key on this disk, or nil. It reads only sysfs and procfs.
func (d *Disk) Risk() error {
	// A node sees no heartbeats on the logical volumes that are inactive there, so it can take a live node for dead.
	isLogical := func(name string) bool { return d.isOnLVM(name) }
	if slices.ContainsFunc(d.Contents(), isLogical) {
		return fmt.Errorf("%s has logical volumes, beside which a healthy node can lose its key", d.Name)
	}
	// A key belongs to an initiator. Unless the guest is its own initiator, a live migration gives it another one.
	usesHostAdapter := func(p path) bool { return !isOwnSession(blockdev.ByName(d.root, p.name)) }
	if slices.ContainsFunc(d.paths, usesHostAdapter) && hypervisor.IsGuest(d.root) {
		return fmt.Errorf("a hypervisor passes %s through, so a live migration can lose this node's key", d.Name)
	}
	return nil
}

// isOnLVM reports whether a device is a logical volume, or is built on one.
func (d *Disk) isOnLVM(name string) bool {
	device := blockdev.ByName(d.root, name)
	return device.IsLogicalVolume() || slices.ContainsFunc(blockdev.Names(device.Slaves()), d.isOnLVM)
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
