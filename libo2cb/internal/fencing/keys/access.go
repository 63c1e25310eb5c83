// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/blockdev"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/internal/reservation"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// Access is one reading of which nodes can write to a volume whose heartbeat is starting. Package join uses it
// to apply the two rules in this package's documentation, because this node has no heartbeats yet by which to
// measure a silence. The zero value has no keys, and refuses no node.
type Access struct {
	device    string
	disks     []host.Disk   // those below the device that are protected
	keys      []key         // on those disks
	exclusive bool          // all disks are protected, and each key names its node
	partial   bool          // a disk may have logical volumes that are not active here
	elsewhere []volume.Slot // the heartbeats that let a node keep its key
}

// ReadAccess reads the keys below a device. If it finds a protected disk, it also reads the heartbeats on the disk's
// other volumes and in the running regions. After an error it returns the zero Access.
func ReadAccess(m host.Machine, c *cluster.Cluster, device string) Access {
	running := host.Regions(c)
	watchedByService := c.Mode() == cluster.GlobalHeartbeat && len(running) > 0
	if device == "" || watchedByService { // one of the service's regions may hang
		return Access{}
	}
	a := Access{device: device, exclusive: true}
	var volumes []string
	for _, disk := range disksOf(m, []string{device}).disks {
		v := &view{Machine: m, disk: disk, cluster: c}
		if v.read() != nil || !v.protected() {
			a.exclusive = false
			continue
		}
		if len(v.foreign) > 0 || keyOf(v.keys, maintenance) != 0 {
			a.exclusive = false
		}
		a.disks = append(a.disks, disk)
		a.keys = append(a.keys, v.keys...)
		volumes = append(volumes, disk.Contents()...)
	}
	if len(a.disks) == 0 {
		return Access{}
	}
	a.partial = slices.ContainsFunc(volumes, func(name string) bool { return mayBeLogicalVolume(m, name) })
	for _, r := range running {
		volumes = append(volumes, r.Device)
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(volumes))) {
		blocks, err := heartbeatsOn(m, c, name)
		if errors.Is(err, volume.ErrNotOCFS2) { // such as a physical volume of LVM
			a.partial = true
		} else if err != nil {
			return Access{}
		}
		a.elsewhere = append(a.elsewhere, blocks...)
	}
	return a
}

// HasNoKey reports whether a node certainly has no key on the disks below a device. Unlike [Access], it tells
// a disk without reservations from one that does not answer.
func HasNoKey(m host.Machine, c *cluster.Cluster, device string, node int) bool {
	failed := func(err error) bool { return err != nil && !errors.Is(err, reservation.ErrUnsupported) }
	disks, err := m.Below(device)
	return !failed(err) && !slices.ContainsFunc(disks, func(disk host.Disk) bool {
		v := &view{Machine: m, disk: disk, cluster: c}
		return failed(v.read()) || keyOf(v.keys, node) != 0
	})
}

// mayBeLogicalVolume reports whether a device belongs to the device mapper, and is not a multipath map or one of its partitions.
func mayBeLogicalVolume(m host.Machine, device string) bool {
	d := blockdev.ByName(m.Root, device)
	return d.Has("dm") && !strings.Contains(d.Attribute("dm/uuid"), "mpath-")
}

func heartbeatsOn(m host.Machine, c *cluster.Cluster, device string) ([]volume.Slot, error) {
	v, err := m.Volume(device)
	if err != nil {
		return nil, err
	}
	return v.Heartbeats(slices.Max(host.Numbers(c)) + 1)
}

// Refuses reports whether all disks of the volume refuse a node's writes.
func (a Access) Refuses(node int) bool { return a.exclusive && keyOf(a.keys, node) == 0 }

// Activity returns a text that changes when a node registers a key, or writes a heartbeat that lets it keep one.
// It is empty if the node has no key.
func (a Access) Activity(node int) string {
	theirs := a.keysOf(node)
	if len(theirs) == 0 {
		return ""
	}
	text := fmt.Sprint(theirs)
	for _, b := range a.elsewhere {
		if b.Number == node {
			text += fmt.Sprintf(" %x/%d", b.Generation, b.Sequence)
		}
	}
	return text
}

func (a Access) keysOf(node int) []key {
	return slices.DeleteFunc(slices.Clone(a.keys), func(k key) bool { return k.node() != node })
}

// Revoke removes the keys of a node that has had no activity for the dead time, as long as current is true. It returns those keys.
func (a Access) Revoke(ctx context.Context, m host.Machine, c *cluster.Cluster, node int, current func() bool, tell func(string)) (removed []uint64, err error) {
	if a.partial && c.Mode() != cluster.GlobalHeartbeat { // otherwise this node has seen all heartbeats that count
		v, err := m.Volume(a.device)
		if err != nil {
			return nil, err
		}
		slotMap, _, _, _ := v.Slots(-1) // a heartbeat device has none, and a mount reads it again
		if isSpared(m, c, node, slotMap) {
			return nil, nil
		}
	}
	var left []key
	for _, disk := range a.disks {
		g := &guard{Machine: m, disk: disk, hadKey: true, tell: tell}
		o, err := g.remove(ctx, c, func([]key) []key {
			if !current() {
				return nil
			}
			return a.keysOf(node)
		})
		if err != nil || !o.protected() {
			return nil, err
		}
		left = append(left, o.keys...)
	}
	for _, k := range a.keysOf(node) {
		if !slices.Contains(left, k) {
			removed = append(removed, uint64(k))
		}
	}
	return removed, nil
}

// isSpared reports whether a silent node keeps its key although it was never seen to write. If it runs, its heartbeat
// may be from an earlier boot, and it may now use a logical volume that is not active here.
//
// That does not apply if its journal is about to be replayed. The only live node never resets while its disk hangs
// (o2hb_nego_timeout in fs/ocfs2/cluster/heartbeat.c), and its writes arrive when the disk returns.
func isSpared(m host.Machine, c *cluster.Cluster, node int, slotMap []int) (spared bool) {
	i := slices.Index(host.Numbers(c), node)
	if i < 0 || slices.Contains(slotMap, node) {
		return false
	}
	_ = m.Ping([]netip.Addr{c.Nodes[i].Address}, watch.QuickPause, func(netip.Addr) { spared = true }) // in doubt it is fenced
	return spared
}
