// SPDX-License-Identifier: Apache-2.0

package heartbeat

// This file has the checks and waits before this node's first heartbeat on a disk, and the check after it.
// They protect against two dangers:
//
//   - An intruder is a machine that writes heartbeats to the disk with this node's number, with a number that
//     the cluster lacks, or with another sector size. A mount beside it would replay the journal of a live node.
//   - A silent node has not ended its heartbeat, but does not write at the moment. It may only be paused. The
//     kernel would overlook it, and this node would replay its journal or take locks that it still holds.

import (
	"context"
	"io"
	"sync"

	"github.com/o2cb-go/o2cb/internal/sys/blockdev"
	"github.com/o2cb-go/o2cb/libo2cb/admission"
	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/join"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// admit returns nil when this node may write its first heartbeat. It checks that there is no intruder, waits for
// silent nodes, and makes sure that this node can write. group is shared by the regions that start together.
func (cand *candidate) admit(ctx context.Context, k *Keeper, c *cluster.Cluster, group *join.Group) error {
	var err error
	switch {
	case c.Local() == nil:
		// The node was removed from the kernel after its volume was checked. All further steps need its number.
		err = ErrNoLocalNode
	case cand.Trust:
		// The caller has ruled out other users of the disk, but the kernel must still be able to write to it.
		err = cand.prepareWrites(ctx, k, c)
	default:
		err = cand.checkAndWait(ctx, k, k.withTiming(c), group)
	}
	if err != nil {
		return cand.startError(err)
	}
	return nil
}

// checkAndWait runs the checks and the waits that precede the first heartbeat. [join.Reboot.BeforeStart] decides their
// order, and calls the two functions that are defined here.
func (cand *candidate) checkAndWait(ctx context.Context, k *Keeper, c *cluster.Cluster, group *join.Group) error {
	device, err := volume.FileDevice(cand.dev)
	if err != nil {
		return err
	}
	// Later checks compare the blocks with this snapshot, so that they find a new intruder without another wait.
	cand.before, err = beat.TakeSnapshot(device, cand.volume)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	// A message announces a long wait. The same wait can pass on the machine's other volumes meanwhile.
	watchOthersOnce := sync.OnceFunc(func() { k.watchOtherVolumes(c, cand.volume) })
	cand.peers = newPeerWatch(k.machine(), c, cand.volume, group, func(message string) {
		k.report(message)
		watchOthersOnce()
	})

	// check runs once, before this node writes anything.
	check := func() error {
		return k.watchIntruders(ctx, device, cand.volume, c)
	}
	// prepare runs after each wait.
	prepare := func() error {
		// A machine with this node's number may have started during the wait. This node's first heartbeat would
		// overwrite the evidence, and the registration of its key would remove that machine's key.
		if err := admission.Confirm(device, cand.before, cand.volume, c); err != nil {
			return err
		}
		return cand.prepareWrites(ctx, k, c)
	}
	return k.newReboot(ctx, cand.peers).BeforeStart(ctx, check, prepare)
}

// watchIntruders fails if an intruder writes heartbeats to the device. It is [admission.Watch], with the records of
// earlier heartbeats that are stored below the Keeper's root.
func (k *Keeper) watchIntruders(ctx context.Context, device io.ReaderAt, v *volume.Volume, c *cluster.Cluster) error {
	return admission.Watch(ctx, k.root, device, v, c)
}

// prepareWrites makes sure that the kernel will be able to write this node's block. Without this, the start would fail
// in the kernel, and leave a region that some kernels cannot remove.
func (cand *candidate) prepareWrites(ctx context.Context, k *Keeper, c *cluster.Cluster) error {
	cand.saveFenceNote(ctx, k.root, c)

	// A disk with a SCSI reservation accepts writes only from nodes that have registered their key.
	registerKey := fence.Join
	if cand.registerKey != nil {
		registerKey = cand.registerKey
	}
	if err := registerKey(ctx, cand.Device); err != nil {
		return err
	}

	// Writing the block back unchanged tests the path to the disk.
	return volume.Rewrite(cand.dev, cand.volume.Area, c.Local().Number)
}

// saveFenceNote saves the note that another node has left in this node's block when it fenced this one. The first
// heartbeat erases that note. It only explains a past reset, so a failure does not stop the start.
func (cand *candidate) saveFenceNote(ctx context.Context, root string, c *cluster.Cluster) {
	block, err := cand.ownBlock(c)
	if err != nil || block == (volume.Slot{}) {
		return
	}
	_ = fence.Remember(ctx, root, c, block)
}

// newPeerWatch returns a watch of the other nodes' heartbeats on v. It passes its messages to report.
func newPeerWatch(m host.Machine, c *cluster.Cluster, v *volume.Volume, group *join.Group, report func(string)) *join.PeerWatch {
	name, err := blockdev.ByPath(v.Device).LinkedName()
	if err != nil {
		name = "" // A device that sysfs does not list cannot have a reservation.
	}
	return &join.PeerWatch{
		Machine: m,
		Cluster: c,
		Volume:  host.VolumeAt(m.Root, v.Device, v),
		Device:  name,
		Group:   group,
		Tell:    report,
	}
}

// checkAfterStart repeats the checks of admit for the time in which the kernel has started the region. If it fails,
// the caller must stop the region again.
func (k *Keeper) checkAfterStart(ctx context.Context, cand candidate) error {
	if cand.before == nil {
		return nil // Trust has skipped the checks before the start too.
	}
	device, err := volume.FileDevice(cand.dev)
	if err != nil {
		return cand.startError(err)
	}

	// The cluster now has the region, so this node's own heartbeats do not count as an intruder's. It may also have
	// new nodes.
	c, err := k.kernel.Cluster(cand.Cluster)
	if err != nil {
		return cand.startError(err)
	}
	// After a power cut all machines start at once, and each has found the disk unused. Only now can they see each other.
	if err := admission.Confirm(device, cand.before, cand.volume, c); err != nil {
		return cand.startError(err)
	}
	// The kernel has overlooked any node that fell silent during the start. Wait until it knows that node, or the node
	// is dead.
	if err := cand.peers.AfterStart(ctx); err != nil {
		return cand.startError(err)
	}
	return nil
}
