// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/libo2cb/admission"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/configfs"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/hbblock"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// A region becomes steady after three rounds in which no node joins or leaves it. The kernel gives up after nine
// rounds (o2hb_do_disk_heartbeat in fs/ocfs2/cluster/heartbeat.c).
var errMembersChanged = errors.New("other nodes kept joining or leaving")

const (
	// startAttempts limits the attempts at a start that keeps failing with errMembersChanged.
	startAttempts = 3
	// minChanges is how many nodes must have joined or left to explain a failure. One change cannot use up nine rounds.
	minChanges = 2
	// calmTime is how long no node must have joined or left before the next attempt. It covers four rounds.
	calmTime = 8 * time.Second
	// calmTimeout limits the wait for that.
	calmTimeout = 40 * time.Second
	calmPoll    = 250 * time.Millisecond
)

// generations maps the number of a node to the generation of its heartbeat, which changes at each start and stop.
type generations map[int]uint64

// generations reads the heartbeat generations of the other nodes. It returns nil if the disk cannot be read.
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

// awaitCalm waits until nodes have stopped joining and leaving. Each new attempt is a change for the other nodes too,
// so immediate retries would keep aborting each other. Nodes that wait here start together, which costs few rounds.
func (r *candidate) awaitCalm(ctx context.Context, c *cluster.Cluster) error {
	began := time.Now()
	members, changed := r.generations(c), began
	for time.Since(changed) < calmTime && time.Since(began) < calmTimeout {
		if err := patience.Sleep(ctx, calmPoll); err != nil {
			return startError(r.Request, r.volume.UUID, err)
		}
		if now := r.generations(c); now.changesSince(members) > 0 {
			members, changed = now, time.Now()
		}
	}
	return nil
}

// handleAbort cleans up after a start that the kernel has aborted. It adds the cause to the failure, because the kernel
// returns EIO for every cause.
func (k *Keeper) handleAbort(ctx context.Context, r candidate, c *cluster.Cluster, before generations, failure error) error {
	changes := r.generations(c).changesSince(before)
	halfStarted := errors.Is(failure, configfs.ErrHalfStarted)
	if !r.Trust {
		leftover, _ := r.ownBlock(c) // an unreadable block is not cleared
		err := k.watchAfterAbort(ctx, r, c)
		if errors.Is(err, admission.ErrNumberTaken) {
			return startError(r.Request, r.volume.UUID, fmt.Errorf("%w (%w)", err, failure))
		}
		if err == nil && !halfStarted {
			failure = withCleanup(failure, k.clearBlock(r, c, leftover))
		}
	}
	if changes >= minChanges && !halfStarted {
		return startError(r.Request, r.volume.UUID, fmt.Errorf("%w (%w)", errMembersChanged, failure))
	}
	return failure
}

// watchAfterAbort finds a machine with this node's number that has started at the same time.
func (k *Keeper) watchAfterAbort(ctx context.Context, r candidate, c *cluster.Cluster) error {
	ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), liveness.QuietTime) // a cancelled start must clear its block too
	defer stop()
	device, err := volume.FileDevice(r.dev)
	if err != nil {
		return err
	}
	err = k.watchIntruders(ctx, device, r.volume, c)
	if errors.Is(err, context.DeadlineExceeded) {
		return nil
	}
	return err
}

// clearBlock marks this node's block as stopped, which the kernel omits after an aborted start. Otherwise the other
// nodes, and this node's next start, would wait for the dead time. A block that differs from leftover has another writer.
func (k *Keeper) clearBlock(r candidate, c *cluster.Cluster, leftover volume.Slot) error {
	if !leftover.Valid || leftover.Generation == 0 {
		return nil
	}
	if block, err := r.ownBlock(c); err != nil || block != leftover {
		return err
	}
	return host.VolumeAt(k.root, r.volume.Device, r.volume).EditBlock(leftover.Number, func(raw []byte) bool {
		hbblock.Stop(raw)
		return true
	})
}
