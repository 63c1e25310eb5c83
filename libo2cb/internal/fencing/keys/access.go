// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/blockdev"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/reservation"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// This file is storage fencing for a node that is about to start a heartbeat. Before that start, package join waits for
// the nodes whose heartbeats stand still, and removes the keys of the dead ones. Otherwise such a node could resume after
// this one has taken its locks and replayed its journal.
//
// This node has no heartbeats yet by which to measure a silence. So package join compares one [Access] with the next.

// Access is one reading of which nodes can write to a volume whose heartbeat is starting.
// The zero value has no keys, and refuses no node.
type Access struct {
	device string
	disks  []host.Disk // the protected disks below the device
	keys   []key       // the keys on these disks

	// heartbeats are the blocks on the disks' volumes and in the running regions. A node keeps its key while it writes one.
	heartbeats []volume.Slot
	// mayHideVolumes says that a disk may have logical volumes that are not active here, so that heartbeats is incomplete.
	mayHideVolumes bool
	// onlyKeysWrite says that all disks below the device are protected, and that each key names its node. Only then does
	// a missing key prove that a node cannot write.
	onlyKeysWrite bool
}

// ReadAccess reads the keys below a device. If it finds a protected disk, it also reads the heartbeats on the disk's
// other volumes and in the running regions. If one of those cannot be read, it returns the zero Access.
func ReadAccess(m host.Machine, c *cluster.Cluster, device string) Access {
	if device == "" {
		return Access{}
	}
	// Once a global heartbeat runs, the service watches the nodes. One of its regions may hang, and would block this call.
	running := host.Regions(c)
	if c.Mode() == cluster.GlobalHeartbeat && len(running) > 0 {
		return Access{}
	}

	a := Access{device: device, onlyKeysWrite: true}
	var volumes []string
	for _, disk := range disksBelow(m, device) {
		v := &diskView{Machine: m, disk: disk, cluster: c}
		// Any node may be able to write to this disk.
		if v.read() != nil || !v.protected() {
			a.onlyKeysWrite = false
			continue
		}
		// A foreign key or a maintenance key can belong to any machine, also to a node without a key of its own.
		if len(v.foreign) > 0 || keyOf(v.keys, maintenance) != 0 {
			a.onlyKeysWrite = false
		}
		a.disks = append(a.disks, disk)
		a.keys = append(a.keys, v.keys...)
		volumes = append(volumes, disk.Contents()...)
	}
	if len(a.disks) == 0 {
		return Access{}
	}
	a.mayHideVolumes = slices.ContainsFunc(volumes, func(name string) bool { return mayBeLogicalVolume(m, name) })

	for _, r := range running {
		volumes = append(volumes, r.Device)
	}
	for _, name := range sortedUnique(volumes) {
		blocks, err := heartbeatsOn(m, c, name)
		if errors.Is(err, volume.ErrNotOCFS2) {
			a.mayHideVolumes = true // the device can be a physical volume of LVM
		} else if err != nil {
			return Access{} // a node that writes only to this volume would look dead, and lose its key
		}
		a.heartbeats = append(a.heartbeats, blocks...)
	}
	return a
}

// mayBeLogicalVolume reports whether a device belongs to the device mapper, and is not a multipath map or one of its partitions.
func mayBeLogicalVolume(m host.Machine, device string) bool {
	d := blockdev.ByName(m.Root, device)
	return d.Has("dm") && !strings.Contains(d.Attribute("dm/uuid"), "mpath-")
}

// heartbeatsOn reads the heartbeat blocks of a cluster's nodes on a device.
func heartbeatsOn(m host.Machine, c *cluster.Cluster, device string) ([]volume.Slot, error) {
	v, err := m.Volume(device)
	if err != nil {
		return nil, err
	}
	return v.Heartbeats(slices.Max(host.Numbers(c)) + 1)
}

// Refuses reports whether all disks of the volume refuse a node's writes. The start need not wait for such a node.
func (a Access) Refuses(node int) bool { return a.onlyKeysWrite && keyOf(a.keys, node) == 0 }

// Activity returns a text that changes when a node registers a key, or writes a heartbeat that lets it keep one.
// It is empty if the node has no key.
func (a Access) Activity(node int) string {
	theirs := a.keysOf(node)
	if len(theirs) == 0 {
		return ""
	}
	text := fmt.Sprint(theirs)
	for _, b := range a.heartbeats {
		if b.Number == node {
			text += fmt.Sprintf(" %x/%d", b.Generation, b.Sequence)
		}
	}
	return text
}

func (a Access) keysOf(node int) []key {
	return filterKeys(a.keys, func(k key) bool { return k.node() == node })
}

// Revoke removes the keys of a node whose [Access.Activity] has not changed for the dead time, and returns those keys.
// current reports whether this reading is still recent. tell is called after each change of a disk, and may be nil.
func (a Access) Revoke(ctx context.Context, m host.Machine, c *cluster.Cluster, node int,
	current func() bool, tell func(string)) (removed []uint64, err error) {
	// The node may be healthy, and write to a logical volume that this node cannot see. With a global heartbeat, such
	// a volume has no heartbeat of its own.
	if a.mayHideVolumes && c.Mode() != cluster.GlobalHeartbeat {
		v, err := m.Volume(a.device)
		if err != nil {
			return nil, err
		}
		slotMap, _, _, _ := v.Slots(-1) // a heartbeat device has no slot map, and a mount reads it again
		if isSpared(m, c, node, slotMap) {
			return nil, nil
		}
	}

	// Only the keys of this reading are removed, because a newer key belongs to the node's next boot.
	choose := func([]key) []key {
		// A disk has hung since this reading, and the node may have resumed meanwhile.
		if !current() {
			return nil
		}
		return a.keysOf(node)
	}
	var remaining []key
	for _, disk := range a.disks {
		o, err := newStrictGuard(m, disk, tell).remove(ctx, c, choose)
		if err != nil {
			return nil, err
		}
		// The keys of a cleared disk are gone too, but the node can still write to it.
		if !o.protected() {
			return nil, nil
		}
		remaining = append(remaining, o.keys...)
	}
	for _, k := range a.keysOf(node) {
		if !slices.Contains(remaining, k) {
			removed = append(removed, uint64(k))
		}
	}
	return removed, nil
}

// HasNoKey reports whether a node certainly has no key on the disks below a device. A disk without reservations has no
// keys, but a disk that does not answer may have one.
func HasNoKey(m host.Machine, c *cluster.Cluster, device string, node int) bool {
	failed := func(err error) bool { return err != nil && !errors.Is(err, reservation.ErrUnsupported) }
	disks, err := m.Below(device)
	if failed(err) {
		return false
	}
	for _, disk := range disks {
		v := &diskView{Machine: m, disk: disk, cluster: c}
		if failed(v.read()) || keyOf(v.keys, node) != 0 {
			return false
		}
	}
	return true
}
