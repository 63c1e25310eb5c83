// SPDX-License-Identifier: Apache-2.0

// This file refuses a disk that has intruders: machines that write heartbeats to it, and that this node's kernel would
// not recognize as live nodes. A mount takes another node for dead if it can lock that node's journal
// (ocfs2_mark_dead_nodes in fs/ocfs2/journal.c). An intruder shares no locks with this node, so a mount here would
// replay its journal while it still uses the volume.
//
// Package beat finds the intruders. This file tells it which writers are expected, and explains the result.

package admission

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/hbrecord"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// Watch checks which nodes write heartbeats to the region of v, against c, the kernel's cluster.
// The device must bypass the page cache. If the region already runs on this node, this node's own
// heartbeats are accepted. Watch takes as long as [beat.Intruders]. It returns a [*Refusal] or the
// error from reading the device.
//
// root is the root directory of the machine, below which the records of earlier heartbeats are stored.
func Watch(ctx context.Context, root string, device io.ReaderAt, v *volume.Volume, c *cluster.Cluster) error {
	watch, err := newWatch(v, c)
	if err != nil {
		return err
	}

	// This machine's records of earlier heartbeats only shorten the wait for a block that does not change.
	watch.Expired = func(block volume.Slot) bool { return hbrecord.Ended(root).Has(block, block.DeadTime) }
	watch.Wrote = hbrecord.Started(root).HasGeneration

	intruders, err := beat.Intruders(ctx, device, v, watch)
	if err != nil {
		return err // a disk that cannot be read may have intruders
	}
	return refuseIntruders(intruders, v, c)
}

// Confirm checks which nodes have written to the region of v since a snapshot, which was taken
// before this node started its heartbeat there. Two machines that start at the same moment both
// pass [Watch], but they do not both pass Confirm. It does not wait, and returns the same errors as
// Watch.
func Confirm(device io.ReaderAt, before *beat.Snapshot, v *volume.Volume, c *cluster.Cluster) error {
	watch, err := newWatch(v, c)
	if err != nil {
		return err
	}
	intruders, err := before.Intruders(device, watch)
	if err != nil {
		return err // a disk that cannot be read may have intruders
	}
	return refuseIntruders(intruders, v, c)
}

// noNode matches no node number.
const noNode = -1

// newWatch returns the facts by which package beat tells the nodes of the cluster from intruders.
func newWatch(v *volume.Volume, c *cluster.Cluster) (beat.Watch, error) {
	own := c.Local()
	if own == nil {
		return beat.Watch{}, cluster.ErrNoLocalNode
	}
	watch := beat.Watch{
		Own: own.Number,
		Known: func(number int) bool {
			return slices.ContainsFunc(c.Nodes, func(n cluster.Node) bool { return n.Number == number })
		},
		Booted: time.Now().Add(-procfs.SinceBoot()),
	}
	if runningDevice(c, v) != "" {
		// This node writes to its block itself. Until then, any write to that block is from another machine.
		watch.Own = noNode
	}
	return watch, nil
}

// refuseIntruders returns a [*Refusal] if there is any intruder. It reports a wrong sector size or the use of this node's
// number in preference to unknown nodes. The cluster must have a local node.
func refuseIntruders(intruders []beat.Intruder, v *volume.Volume, c *cluster.Cluster) error {
	if len(intruders) == 0 {
		return nil
	}
	own := c.Local()
	var unknown []string // the numbers of the nodes that the cluster does not have
	for _, intruder := range intruders {
		if intruder.BlockBytes != v.Area.BlockBytes {
			// The position of a block depends on its size. The two nodes would look for each other in the
			// wrong places, and could overwrite the blocks of other nodes.
			return &Refusal{
				Err: ErrOtherSectors,
				Found: fmt.Sprintf("node %d writes blocks of %d bytes to volume %s, and %s has sectors of %d",
					intruder.Number, intruder.BlockBytes, v.UUID, v.Device, v.Area.BlockBytes),
				Fix: "use a device with the same sector size on all nodes",
			}
		}
		if intruder.Number == own.Number {
			// Two machines would write to one block, and neither would see the other as a live node.
			return &Refusal{
				Err: ErrNumberTaken,
				Found: fmt.Sprintf("another machine uses number %d, which is node %s here, and writes to its block on %s",
					own.Number, own.Name, v.Device),
				Fix: "give each node its own number, in the same cluster.conf on all of them",
			}
		}
		unknown = append(unknown, strconv.Itoa(intruder.Number))
	}

	// This node shares no locks with a node that its cluster does not have, and would take that node for dead.
	writers := "node " + unknown[0] + " writes"
	numbers := "that number"
	if len(unknown) > 1 {
		writers = "nodes " + strings.Join(unknown, ", ") + " write"
		numbers = "these numbers"
	}
	return &Refusal{
		Err:   ErrOtherNodes,
		Found: fmt.Sprintf("%s to %s, and cluster %s has no node of %s", writers, v.Device, c.Name, numbers),
		Fix:   "stop that machine if it was removed from the cluster or belongs to another one; otherwise add it to cluster.conf here, and type o2cb_ctl apply",
	}
}
