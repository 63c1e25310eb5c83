// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"context"
	"io"
	"sync"

	"github.com/o2cb-go/o2cb/internal/blockdev"
	"github.com/o2cb-go/o2cb/internal/klog"
	"github.com/o2cb-go/o2cb/libo2cb/admission"
	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/join"
	"github.com/o2cb-go/o2cb/libo2cb/internal/hbrecord"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// admit prepares the start of a region. It checks that no intruder writes heartbeats there, waits for silent nodes,
// and makes sure that this node can write. group is shared by the regions that start together.
func (r *candidate) admit(ctx context.Context, k *Keeper, c *cluster.Cluster, group *join.Group) error {
	var err error
	switch {
	case c.Local() == nil:
		err = ErrNoLocalNode
	case r.Trust:
		err = r.prepareWrites(ctx, k, c)
	default:
		err = r.inspect(ctx, k, k.withTiming(c), group)
	}
	if err != nil {
		return startError(r.Request, r.volume.UUID, err)
	}
	return nil
}

// inspect runs the checks and the waits that precede the first heartbeat. [join.Reboot.BeforeStart] lists their order.
func (r *candidate) inspect(ctx context.Context, k *Keeper, c *cluster.Cluster, group *join.Group) error {
	device, err := volume.FileDevice(r.dev)
	if err != nil {
		return err
	}
	if r.before, err = beat.TakeSnapshot(device, r.volume); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	lookAhead := sync.OnceFunc(func() { k.watchOtherVolumes(c, r.volume) })
	r.peers = newWatch(k.machine(), c, r.volume, group, func(message string) {
		k.tell(message)
		lookAhead()
	})
	reboot := k.newReboot(ctx, r.peers)
	check := func() error { return k.watchIntruders(ctx, device, r.volume, c) }
	prepare := func() error { return r.finishChecks(ctx, k, c, device) }
	return reboot.BeforeStart(ctx, check, prepare)
}

// watchIntruders is [admission.Watch] with the records below the Keeper's root.
func (k *Keeper) watchIntruders(ctx context.Context, device io.ReaderAt, v *volume.Volume, c *cluster.Cluster) error {
	return admission.Watch(ctx, hbrecord.Device{ReaderAt: device, Root: k.root}, v, c)
}

// finishChecks looks for intruders again after a wait, and then prepares the writes. A machine with this node's number
// may have started meanwhile, and the first heartbeat would hide that.
func (r *candidate) finishChecks(ctx context.Context, k *Keeper, c *cluster.Cluster, device io.ReaderAt) error {
	if err := admission.Confirm(device, r.before, r.volume, c); err != nil {
		return err
	}
	return r.prepareWrites(ctx, k, c)
}

// prepareWrites registers this node's key if the disk needs one, and checks that this node can write its block.
// A start that fails later leaves a region that some kernels cannot remove.
func (r *candidate) prepareWrites(ctx context.Context, k *Keeper, c *cluster.Cluster) error {
	r.rememberFence(ctx, k.root, c)
	registerKey := fence.Join
	if r.registerKey != nil {
		registerKey = r.registerKey
	}
	if err := registerKey(ctx, r.Device); err != nil {
		return err
	}
	return volume.Rewrite(r.dev, r.volume.Area, c.Local().Number)
}

func newWatch(m host.Machine, c *cluster.Cluster, v *volume.Volume, group *join.Group, tell func(string)) *join.PeerWatch {
	name, err := blockdev.ByPath(v.Device).LinkedName()
	if err != nil {
		name = "" // it cannot be reserved
	}
	return &join.PeerWatch{
		Machine: m,
		Cluster: c,
		Volume:  host.VolumeAt(m.Root, v.Device, v),
		Device:  name,
		Group:   group,
		Tell:    tell,
	}
}

// withTiming returns a copy of c with the kernel's timing, or the default. Timing is not part of [Kernel], because programs
// implement that interface.
func (k *Keeper) withTiming(c *cluster.Cluster) *cluster.Cluster {
	timed := *c
	if kernel, has := k.kernel.(interface {
		Timing(string) (cluster.Timing, error)
	}); has {
		timed.Timing, _ = kernel.Timing(c.Name)
	}
	timed.Timing = timed.Timing.Or(cluster.DefaultTiming())
	return &timed
}

// tell reports a wait to the caller and to the kernel's log, which the console shows during a boot.
func (k *Keeper) tell(message string) {
	klog.Warn(k.root, "o2cb: "+message)
	if k.Notify != nil {
		k.Notify(message)
	}
}

// rememberFence saves the note of a fence in this node's block, which the first heartbeat erases. The note only
// explains the past, so a failure does not stop the start.
func (r *candidate) rememberFence(ctx context.Context, root string, c *cluster.Cluster) {
	if block, err := r.ownBlock(c); err == nil && block != (volume.Slot{}) {
		_ = fence.Remember(ctx, root, c, block)
	}
}

// checkAfterStart makes sure that no intruder has started beside this node, and that the kernel has
// overlooked no other node.
func (k *Keeper) checkAfterStart(ctx context.Context, r candidate) error {
	if r.before == nil {
		return nil
	}
	device, err := volume.FileDevice(r.dev)
	if err != nil {
		return startError(r.Request, r.volume.UUID, err)
	}
	c, err := k.kernel.Cluster(r.Cluster) // with the region, and with nodes that were added meanwhile
	if err == nil {
		err = admission.Confirm(device, r.before, r.volume, c)
	}
	if err == nil {
		err = r.peers.AfterStart(ctx)
	}
	if err != nil {
		return startError(r.Request, r.volume.UUID, err)
	}
	return nil
}
