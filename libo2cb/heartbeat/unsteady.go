// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/admission"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/configfs"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// A region becomes steady after three rounds in which no node joins or leaves it. The kernel gives up after nine
// rounds (o2hb_do_disk_heartbeat in fs/ocfs2/cluster/heartbeat.c).
var errMembersChanged = errors.New("other nodes kept joining or leaving")

const (
	// startAttempts is how often a start is tried that fails with errMembersChanged.
	startAttempts = 3
	// minChanges is how many nodes must have joined or left to explain a failure. One cannot use up the rounds.
	minChanges = 2
	// explainTime is how long to watch for an intruder after a failed start. It covers two heartbeats.
	explainTime = 5 * time.Second
)

// generations maps the number of a node to the generation of its heartbeat, which changes at each start and stop.
type generations map[int]uint64

// generations reads those of the other nodes. It returns nil if the disk cannot be read.
func (r *candidate) generations(c *cluster.Cluster) generations {
	device, err := volume.FileDevice(r.dev)
	if err != nil {
		return nil
	}
	blocks, err := volume.ReadSlots(device, r.volume.Area)
	if err != nil {
		return nil
	}
	found := generations{}
	for _, block := range blocks {
		if block.Number != c.Local().Number {
			found[block.Number] = block.Generation
		}
	}
	return found
}

// changesSince counts the nodes that have joined or left.
func (now generations) changesSince(before generations) (changes int) {
	if before == nil {
		return 0
	}
	for number, generation := range now {
		if generation != before[number] {
			changes++
		}
	}
	return changes
}

// explain adds the cause to the failure of a start, because the kernel returns EIO for each of them.
func (k *Keeper) explain(ctx context.Context, r candidate, c *cluster.Cluster, before generations, failure error) error {
	changes := r.generations(c).changesSince(before)
	if err := r.watchForIntruders(ctx, c); errors.Is(err, admission.ErrNumberTaken) {
		return startError(r.Request, r.volume.UUID, fmt.Errorf("%w (%w)", err, failure))
	}
	if changes >= minChanges && !errors.Is(failure, configfs.ErrHalfStarted) {
		return startError(r.Request, r.volume.UUID, fmt.Errorf("%w (%w)", errMembersChanged, failure))
	}
	return failure
}

// watchForIntruders finds a machine with this node's number that has started at the same time.
func (r *candidate) watchForIntruders(ctx context.Context, c *cluster.Cluster) error {
	if r.Trust {
		return nil
	}
	ctx, stop := context.WithTimeout(ctx, explainTime)
	defer stop()
	device, err := volume.FileDevice(r.dev)
	if err != nil {
		return err
	}
	return admission.Watch(ctx, device, r.volume, c)
}
