// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/hbrecord"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// armPoll is the time between two readings of this node's block.
const armPoll = 100 * time.Millisecond

// awaitArmed waits for the first heartbeat after the region became steady. Only that heartbeat arms the kernel's write
// timeout (o2hb_arm_timeout in fs/ocfs2/cluster/heartbeat.c). A node that lost its disk before it would not reset itself,
// and would keep its locks while the other nodes take them over.
//
// before is this node's block from before the start.
func (r *candidate) awaitArmed(ctx context.Context, root string, c *cluster.Cluster, before volume.Slot) error {
	steady, err := r.ownBlock(c)
	if err != nil {
		return err
	}
	if steady == before { // a program's own Kernel need not write heartbeats
		return nil
	}
	// Without this record, the mount of a fresh snapshot waits for the dead time.
	records := hbrecord.Started(root)
	_ = records.Save(r.volume.UUID, hbrecord.Record{Block: steady, Source: records.FindSource(r.volume.UUID, before)}, c.Regions...)
	// Counting the readings leaves out the time in which the disk hangs.
	for range c.Timing.DeadTime() / armPoll {
		if err := patience.Sleep(ctx, armPoll); err != nil {
			return err
		}
		block, err := r.ownBlock(c)
		if err != nil {
			return err
		}
		if block != steady && block.Valid && block.Generation != 0 {
			return nil
		}
	}
	return fmt.Errorf("this node's heartbeats no longer reach the disk: %w", unix.EIO)
}

// ownBlock reads this node's heartbeat block. The result is zero if the block was never written.
func (r *candidate) ownBlock(c *cluster.Cluster) (volume.Slot, error) {
	local := c.Local()
	if local == nil {
		return volume.Slot{}, ErrNoLocalNode
	}
	device, err := volume.FileDevice(r.dev)
	if err != nil {
		return volume.Slot{}, err
	}
	area := r.volume.Area
	area.Blocks = min(area.Blocks, local.Number+1)
	blocks, err := volume.ReadSlots(device, area)
	for _, block := range blocks {
		if block.Number == local.Number {
			return block, nil
		}
	}
	return volume.Slot{}, err
}
