// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/reservation"
)

// This file has the commands with which an administrator examines and changes the keys of a disk. They refuse a change
// that would lock out a node that uses the disk, or let a fenced node write again.
//
// A maintenance key lets a machine run fsck.ocfs2 or mkfs.ocfs2 on a reserved disk. It names no node, so that machine
// needs no cluster.

// Inspect reads the keys of each disk below a device. It changes nothing.
func Inspect(m host.Machine, name string) ([]Report, error) {
	disks, err := m.Below(name)
	if errors.Is(err, reservation.ErrUnsupported) {
		return []Report{unsupportedReport(name, err)}, nil
	}
	if err != nil {
		return nil, err
	}
	c, _ := m.Cluster() // the command also works without a cluster
	var all []Report
	for _, disk := range disks {
		v := &diskView{Machine: m, disk: disk, cluster: c}
		err := v.read()
		if err == nil && !v.reserved {
			err = checkSuitable(m, disk, v.clusterName(), name)
		}
		report := Report{
			Name:    disk.Name,
			Devices: []string{name},
			Keys:    keyNames(c, v.keys, v.foreign),
			Missing: []string{},
		}
		if c != nil {
			report.Missing = host.Names(c, keyless(host.Numbers(c), v.keys))
		}
		if err == nil {
			if risk := disk.Risk(); risk != nil {
				report.Risk = risk.Error()
			}
		}
		switch {
		case errors.Is(err, reservation.ErrUnsupported):
			report.State = Unsupported
			report.Problem = err.Error()
		case err != nil:
			return nil, err
		case v.protected():
			report.State = Protected
		case len(v.foreign) > 0 || v.reserved:
			report.State = Unsupported
			report.Problem = errForeignKeys.Error()
		case len(v.keys) > 0:
			report.State = Waiting
		default:
			report.State = Off
		}
		all = append(all, report)
	}
	return all, nil
}

// AddKey registers a maintenance key on each reserved disk below a device on which this machine has no key.
func AddKey(ctx context.Context, m host.Machine, device string) (added bool, err error) {
	err = forEachDisk(ctx, m, device, func(v *diskView) error {
		// A key would let this machine write to a disk that another program or cluster protects.
		if v.reservedByOthers() {
			return fmt.Errorf("%w: another program or cluster has reserved %s", ErrFenced, v.disk.Name)
		}
		canWrite := !v.reserved || v.hasKey() || v.maintenanceKey() != 0
		if canWrite {
			return nil
		}
		added = true
		return v.ensureKey()
	})
	if errors.Is(err, reservation.ErrUnsupported) {
		return false, nil
	}
	return added, err
}

// RemoveKey removes this machine's maintenance key from the disks below a device. It refuses a disk that is in use.
func RemoveKey(ctx context.Context, m host.Machine, device string) (removed bool, err error) {
	err = forEachDisk(ctx, m, device, func(v *diskView) error {
		k := v.maintenanceKey()
		if k == 0 {
			return nil
		}
		// Without the key, the disk would refuse the next write of a mount or a heartbeat.
		if _, inUse := useOf(v.Machine, v.disk); inUse {
			return fmt.Errorf("this machine still uses %s, and needs its key; unmount its volumes first", v.disk.Name)
		}
		removed = true
		v.disk.Unregister(uint64(k))
		return v.verify("remove key "+k.String(), func() bool { return !v.disk.Holds(uint64(k)) })
	})
	if errors.Is(err, reservation.ErrUnsupported) {
		return false, nil
	}
	return removed, err
}

// Reserve reserves the disks below a device without waiting for the keys of all nodes. It fails if a node without a key
// uses one of the disks.
func Reserve(ctx context.Context, m host.Machine, device string) error {
	return forEachDisk(ctx, m, device, func(v *diskView) error {
		if v.cluster == nil {
			return host.ErrOffline
		}
		if v.protected() {
			return nil
		}
		// A reservation applies to the whole disk, so it would affect the other program, or the disk's other contents.
		if v.reserved || len(v.foreign) > 0 {
			return fmt.Errorf("reserve %s: %w", v.disk.Name, errForeignKeys)
		}
		if err := checkSuitable(m, v.disk, v.cluster.Name, ""); err != nil {
			return err
		}
		if !v.hasKey() {
			return fmt.Errorf("this node has no key on %s; mount the volume, and type: o2cb_ctl configure --storage-fencing",
				v.disk.Name)
		}
		// The disk would refuse the next write of a node without a key.
		names, err := v.keylessUsers(ctx, reviveTime)
		if err != nil {
			return err
		}
		if len(names) > 0 {
			return fmt.Errorf(
				"node %s uses a volume on %s and has no key; switch storage fencing on there (o2cb_ctl configure --storage-fencing), or unmount the volume",
				strings.Join(names, ", "), v.disk.Name)
		}
		if err := v.disk.Reserve(uint64(v.own)); err != nil {
			return err
		}
		return v.verify("keep the reservation", func() bool { return v.protected() })
	})
}

// Clear removes the reservation and all keys from the disks below a device. Without force, it refuses if that could harm
// another cluster, or let a fenced node write again.
func Clear(ctx context.Context, m host.Machine, device string, force bool) error {
	return forEachDisk(ctx, m, device, func(v *diskView) error {
		if !v.reserved && len(v.keys)+len(v.foreign) == 0 {
			return nil
		}
		if !force {
			if err := checkClear(ctx, v); err != nil {
				return err
			}
		}
		// Only a machine with a key can clear a disk.
		if err := v.ensureKey(); err != nil {
			return err
		}
		if err := v.disk.Clear(uint64(v.own)); err != nil {
			return err
		}
		if err := v.verify("remove its reservation", func() bool { return !v.reserved }); err != nil {
			return err
		}
		// The service guards a disk in use, and updates its record.
		if _, inUse := useOf(v.Machine, v.disk); inUse {
			return nil
		}
		return recordOf(v.Machine, v.disk).save(record{})
	})
}

// checkClear fails if clearing a disk could harm another cluster, or let a fenced node write again.
func checkClear(ctx context.Context, v *diskView) error {
	if len(v.foreign) > 0 || v.reservedByOthers() {
		return fmt.Errorf("%s has keys of another program or cluster; --force removes them too", v.disk.Name)
	}
	if !v.reserved {
		return nil
	}
	// The protection of a disk in use may be ended only by a node of its cluster, and not with the setting true.
	if v.cluster == nil || readMode(v.Machine) == required {
		users, err := usersOn(ctx, v.Machine, v.disk, reviveTime)
		if err != nil {
			return err
		}
		if len(users) > 0 && v.cluster != nil {
			return fmt.Errorf("node %s uses a volume on %s; unmount it there, or add --force if that node is off or has booted since",
				strings.Join(host.Names(v.cluster, users), ", "), v.disk.Name)
		}
		if len(users) > 0 {
			return fmt.Errorf("node %s uses a volume on %s; type the command on a node of that cluster, or add --force",
				strings.Join(host.Names(nil, users), ", "), v.disk.Name)
		}
	}
	// A node that has neither stopped its heartbeat nor a key was fenced. If it is only paused, the reservation is all
	// that keeps it from overwriting data when it resumes.
	names, err := v.keylessUsers(ctx, 0)
	if err != nil {
		return err
	}
	if len(names) > 0 {
		return fmt.Errorf("node %s was fenced on %s and has not come back to that disk; if it is off or has booted since, add --force",
			strings.Join(names, ", "), v.disk.Name)
	}
	return nil
}
