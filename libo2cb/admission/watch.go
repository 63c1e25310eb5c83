// SPDX-License-Identifier: Apache-2.0

package admission

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/procfs"
	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// Watch checks which nodes write heartbeats to the region of v, against c, the kernel's cluster.
// The device must bypass the page cache. If the region already runs on this node, this node's own
// heartbeats are accepted. Watch takes as long as [beat.Intruders]. It returns a [*Refusal] or the
// error from reading the device.
func Watch(ctx context.Context, device io.ReaderAt, v *volume.Volume, c *cluster.Cluster) error {
	return judge(v, c, func(w beat.Watch) ([]beat.Intruder, error) { return beat.Intruders(ctx, device, v, w) })
}

// Confirm checks which nodes have written to the region of v since a snapshot, which was taken
// before this node started its heartbeat there. Two machines that start at the same moment both
// pass [Watch], but they do not both pass Confirm. It does not wait, and returns the same errors as
// Watch.
func Confirm(device io.ReaderAt, before *beat.Snapshot, v *volume.Volume, c *cluster.Cluster) error {
	return judge(v, c, func(w beat.Watch) ([]beat.Intruder, error) { return before.Intruders(device, w) })
}

// judge refuses the intruders that find returns.
func judge(v *volume.Volume, c *cluster.Cluster, find func(beat.Watch) ([]beat.Intruder, error)) error {
	own := c.Local()
	if own == nil {
		return cluster.ErrNoLocalNode
	}
	known := func(number int) bool {
		return slices.ContainsFunc(c.Nodes, func(n cluster.Node) bool { return n.Number == number })
	}
	watch := beat.Watch{Own: own.Number, Known: known, Booted: time.Now().Add(-procfs.SinceBoot())}
	if running := c.Region(v.UUID); running != nil && running.Device != "" {
		watch.Own = nobody
	}
	found, err := find(watch)
	if err != nil || len(found) == 0 {
		return err
	}
	return refuse(found, *own, v, c.Name)
}

// nobody is no node's number.
const nobody = -1

// refuse says what the intruders mean, the worst first.
func refuse(found []beat.Intruder, own cluster.Node, v *volume.Volume, clusterName string) error {
	var numbers []int
	for _, i := range found {
		if i.BlockBytes != v.Area.BlockBytes {
			return &Refusal{Err: ErrOtherSectors,
				Found: fmt.Sprintf("node %d writes blocks of %d bytes to volume %s, and %s has sectors of %d", i.Number, i.BlockBytes, v.UUID, v.Device, v.Area.BlockBytes),
				Fix:   "use a device with the same sectors on all nodes"}
		}
		if i.Number == own.Number {
			return &Refusal{Err: ErrNumberTaken,
				Found: fmt.Sprintf("another machine uses number %d, which is node %s here, and writes to its block on %s", own.Number, own.Name, v.Device),
				Fix:   "give each node its own number, in the same cluster.conf on all of them"}
		}
		numbers = append(numbers, i.Number)
	}
	return otherNodes(numbers, v, clusterName)
}

func otherNodes(numbers []int, v *volume.Volume, clusterName string) error {
	texts := make([]string, len(numbers))
	for i, n := range numbers {
		texts[i] = strconv.Itoa(n)
	}
	nodes, lacks := "node "+texts[0]+" writes", "that number"
	if len(numbers) > 1 {
		nodes, lacks = "nodes "+strings.Join(texts, ", ")+" write", "these numbers"
	}
	return &Refusal{Err: ErrOtherNodes,
		Found: fmt.Sprintf("%s to %s, and cluster %s has no node of %s", nodes, v.Device, clusterName, lacks),
		Fix:   "stop that machine if it was removed from the cluster or belongs to another one; otherwise add it to cluster.conf here, and type o2cb_ctl apply"}
}
