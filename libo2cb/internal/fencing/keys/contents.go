// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/internal/reservation"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// This file finds out what a disk holds, and which nodes use it. A reservation makes the whole disk refuse the writes of
// each machine without a key. These checks keep it from locking out another program, another cluster or a healthy node.

// checkSuitable returns why a cluster must not reserve a disk, or nil if it may. It does not examine the device called skip.
// An empty cluster name stands for any cluster.
func checkSuitable(m host.Machine, disk host.Disk, clusterName, skip string) error {
	if err := disk.Check(); err != nil {
		return err
	}
	return checkContents(m, disk, clusterName, skip)
}

// checkContents is the part of [checkSuitable] that examines the devices on the disk.
func checkContents(m host.Machine, disk host.Disk, clusterName string, skip ...string) error {
	for _, name := range disk.Contents() {
		if slices.Contains(skip, name) {
			continue
		}
		v, err := m.Volume(name)
		if err != nil && !errors.Is(err, volume.ErrNotOCFS2) {
			return err
		}
		// The machines that use this device would get no key, and could no longer write to it.
		if err != nil || !belongsTo(v.Superblock(), clusterName) {
			return fmt.Errorf(
				"%s also holds %s, which is not a volume of this cluster, and a reservation applies to the whole disk: %w there",
				disk.Name, name, reservation.ErrUnsupported)
		}
	}
	return nil
}

// belongsTo reports whether a volume can belong to the O2CB cluster with that name. An empty name on either side
// matches any.
func belongsTo(v *volume.Volume, clusterName string) bool {
	nameMatches := v.ClusterName == "" || clusterName == "" || v.ClusterName == clusterName
	// Owner is empty unless something else claims the device, such as LVM. The volume is then only a leftover, or one
	// copy below DRBD or a RAID.
	return v.Stack == stack.Label && v.Owner == "" && nameMatches
}

// usersOn returns the nodes that are in the slot map of a volume on a disk, or have not stopped their heartbeat there.
// If watchTime is not 0, it watches each volume for that long, and skips the old heartbeats that do not change.
func usersOn(ctx context.Context, m host.Machine, disk host.Disk, watchTime time.Duration) ([]int, error) {
	var users []int
	for _, name := range disk.Contents() {
		v, err := m.Volume(name)
		if errors.Is(err, volume.ErrNotOCFS2) {
			continue
		}
		if err != nil {
			return nil, err // the volume may have a user without a key
		}
		found, err := usersOfVolume(ctx, m, v, watchTime)
		if err != nil {
			return nil, err
		}
		users = append(users, found...)
	}
	return sortedUnique(users), nil
}

// usersOfVolume is [usersOn] for one volume. Its result can have duplicates.
func usersOfVolume(ctx context.Context, m host.Machine, v host.Volume, watchTime time.Duration) ([]int, error) {
	// Slots can also look up the slot of one node. -1 names no node, because only the list of all nodes is needed.
	slotMap, _, _, slotsErr := v.Slots(-1)

	pauses := []time.Duration{0} // one before each reading of the heartbeats
	if watchTime != 0 {
		pauses = append(pauses, watchTime)
	}
	var region liveness.Region
	for _, pause := range pauses {
		sleepErr := m.Sleep(ctx, pause)
		blocks, readErr := v.Heartbeats(cluster.MaxNodes)
		if err := cmp.Or(slotsErr, sleepErr, readErr); err != nil {
			return nil, err
		}
		// The first argument names the node whose own heartbeats Observe counts. No count is needed here, so it is -1.
		region.Observe(-1, blocks, m.Now(), m.Now())
	}

	users := slices.Clone(slotMap)
	for node, b := range region.Blocks {
		if b.Generation == 0 {
			continue // the heartbeat has ended
		}
		// Without a watch, an old heartbeat cannot be told from a running one, so each counts. With a watch, a heartbeat
		// counts if its block has changed between the two readings (Seen), or has a recent time (Fresh).
		//
		// A recent time in an unchanged block can mean a heartbeat that is only late. That test compares wall clocks, which
		// is safe here because it can only add a user.
		if watchTime == 0 || b.Seen || beat.Fresh(b.Slot, m.Wall()) {
			users = append(users, node)
		}
	}
	return users, nil
}
