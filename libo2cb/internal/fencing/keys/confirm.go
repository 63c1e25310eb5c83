// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// This file delays a mount, or the takeover of a service, until no silent node can write to the disks. A node is silent
// if its heartbeat stands still. A mount replays the journals of the nodes that the kernel takes for dead. If such a node
// is only paused and still has its key, it can later overwrite the result.

const (
	// readLimit is how long AwaitFenced waits for the first reading of a region. A global heartbeat can
	// have a disk that never answers.
	readLimit = 5 * time.Second
	// reviveTime is how long the kernel can take to count a silent node as alive again. It has to read two new heartbeats.
	reviveTime = minBeats * liveness.Interval
	// quietTime is how long AwaitFenced waits without a message. A healthy node never delays it for that long.
	quietTime = reviveTime + 2*liveness.Interval
)

// Unconnected returns the other nodes whose o2net connection is missing, or receives no data. The kernel counts the
// remaining nodes as alive, because it closes the connection to a node that it declares dead (o2net_hb_node_down_cb in
// fs/ocfs2/cluster/tcp.c).
func Unconnected(m host.Machine, c *cluster.Cluster) (nodes []int) {
	links, _ := m.Links(c) // after an error all nodes count as unconnected, and their heartbeats decide
	for _, node := range host.Numbers(c) {
		idle, hasLink := links[node]
		connected := hasLink && watch.LinkIsActive(c, idle)
		if node != c.Local().Number && !connected {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// AwaitFenced waits until no silent node has a key on the reserved disks below a device, or below all mounted volumes if
// device is empty. It removes a key itself when the dead time is over. After each round it calls say, with what it waits
// for and with the problem of a disk. Both can be empty.
func AwaitFenced(ctx context.Context, m host.Machine, device string, say func(news, problem string)) error {
	if device == "" {
		return AwaitFencedBelow(ctx, m, mountedDevices(m), say)
	}
	return awaitFenced(ctx, m, []string{device}, device, say)
}

// AwaitFencedBelow is like [AwaitFenced] for the devices of some mounted volumes.
func AwaitFencedBelow(ctx context.Context, m host.Machine, devices []string, say func(news, problem string)) error {
	return awaitFenced(ctx, m, devices, "", say)
}

// awaitFenced waits for the disks below devices. mounting is the one that is about to be mounted, or "".
func awaitFenced(ctx context.Context, m host.Machine, devices []string, mounting string, say func(news, problem string)) error {
	c, err := m.Cluster()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	w := watch.New(ctx, m, c)

	var pending []*diskWait
	for _, disk := range storageOf(m, devices).disks {
		// This node can remove no key from a disk on which it has none. An unreadable record does not prove that.
		r, err := recordOf(m, disk).load()
		if err == nil && r.Key == 0 {
			continue
		}
		pending = append(pending, &diskWait{
			guard:      newStrictGuard(m, disk, func(event string) { say(event, "") }),
			tracker:    newSilenceTracker(w, disk),
			began:      m.Now(),
			lastSilent: map[key]time.Time{},
		})
	}

	for pause := 5 * time.Millisecond; len(pending) > 0; pause = min(2*pause, watch.QuickInterval) {
		if err := m.Sleep(ctx, pause); err != nil {
			return err
		}
		var news, problem string
		var stillPending []*diskWait
		for _, d := range pending {
			awaited, err := d.round(ctx, c, mounting)
			switch {
			case errors.Is(err, ErrFenced):
				return err
			case err != nil:
				// A silent node may still have its key, so the disk is tried again.
				problem = err.Error()
				stillPending = append(stillPending, d)
			case len(awaited) > 0:
				if m.Since(d.began) >= quietTime {
					news = fmt.Sprintf("waiting until %s writes a heartbeat, or can be fenced after the dead time of %.0f s",
						host.Name(c, awaited[0]), c.Timing.DeadTime().Seconds())
				}
				stillPending = append(stillPending, d)
			}
		}
		pending = stillPending
		say(news, problem)
	}
	return nil
}

// diskWait is the state of [AwaitFenced] for one disk.
type diskWait struct {
	*guard
	tracker    *silenceTracker
	began      time.Time
	lastSilent map[key]time.Time // when the node of each key was last found silent
}

// round removes the keys of the nodes whose dead time is over. It returns the nodes for which the caller still has to wait.
func (d *diskWait) round(ctx context.Context, c *cluster.Cluster, device string) (awaited []int, err error) {
	// Before the first reading, no node looks silent. Without this check, the wait would end at once.
	if !d.tracker.Ask(d.enoughRegionsRead) {
		return nil, errors.New("the heartbeats cannot be read")
	}
	// The slot map shows whose journals the mount can replay. That includes nodes whose heartbeat has stopped.
	if device != "" {
		v, err := d.Volume(device)
		if err != nil {
			return nil, err
		}
		d.tracker.slotMap, _, _, err = v.Slots(-1)
		if err != nil {
			return nil, err
		}
	}
	unconnected := Unconnected(d.Machine, c)
	d.tracker.loadExpiredBlocks(unconnected)

	// If no node has been silent, the keys do not matter. So a disk that cannot list them delays nothing.
	isSilent := func(node int) bool { return d.isSilent(node, time.Time{}) }
	if len(d.lastSilent) == 0 && !slices.ContainsFunc(unconnected, isSilent) {
		return nil, nil
	}

	o, err := d.remove(ctx, c, func(keys []key) []key { return d.tracker.expiredKeys(keys, watchAlways) })
	// A node that an administrator has seen to be off writes nothing, so a service may start although the disk refuses
	// to remove its key. The removal is still tried first, in case that node is only paused. A mount can be repeated
	// later, so it does not take that risk.
	if err != nil && device == "" && !errors.Is(err, ErrFenced) && d.allConfirmedOff(unconnected) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if !o.protected() {
		if readMode(d.Machine) == required {
			d.tell(d.disk.Name + " is not reserved, so no silent node is fenced there; see o2cb_ctl fence")
		}
		return nil, nil
	}

	for _, k := range o.keys {
		node := k.node()
		if !slices.Contains(unconnected, node) {
			continue
		}
		// A node that is spared will keep its key, so there is no fence to wait for.
		if d.isSilent(node, d.tracker.absentAt[k]) && !isSpared(d.Machine, c, node, d.tracker.slotMap) {
			d.lastSilent[k] = d.Now()
		}
		// The wait continues for a while after the node has written again. Without this, the kernel could still take
		// the node for dead, and replay the journal that it is using.
		if d.Since(d.lastSilent[k]) < reviveTime {
			awaited = append(awaited, node)
		}
	}
	return awaited, nil
}

// isSilent reports whether the kernel may take an unconnected node for dead. For absentAt, see [silenceTracker.measure].
func (d *diskWait) isSilent(node int, absentAt time.Time) bool {
	return d.tracker.Ask(func(v *watch.View) bool {
		s, recoverable := d.tracker.measure(v, node, absentAt)
		if !recoverable {
			return false
		}
		// This node can write one heartbeat without seeing a new one of a healthy node. After two, that node is late.
		if !s.seenWriting || s.missed > 1 {
			return true
		}
		// The node writes to another volume, so it keeps its key. If it has a journal here, the mount waits for the dead
		// time. By then the node's kernel has reset it for the stalled heartbeat, unless it was the only live node: see
		// "What is not protected" in docs/fencing.md.
		return s.stalled && slices.Contains(d.tracker.slotMap, node)
	})
}

// allConfirmedOff reports whether each node that is silent, or was so during this wait, is confirmed to be off.
func (d *diskWait) allConfirmedOff(unconnected []int) bool {
	for k := range d.lastSilent {
		if !d.isConfirmedOff(k.node()) {
			return false
		}
	}
	return !slices.ContainsFunc(unconnected, func(node int) bool { return d.isSilent(node, time.Time{}) && !d.isConfirmedOff(node) })
}

// isConfirmedOff reports whether "fence --confirm-off" has ended all heartbeats of a node that count for the disk. The
// node's next heartbeat overwrites that note, so it cannot excuse a later silence.
func (d *diskWait) isConfirmedOff(node int) bool {
	return d.tracker.Ask(func(v *watch.View) bool {
		s, recoverable := d.tracker.measure(v, node, time.Time{})
		unconfirmed := func(r *watch.Region) bool { return r.Blocks[node].Fence.Cause != volume.Confirmed }
		return recoverable && !slices.ContainsFunc(s.regions, unconfirmed)
	})
}

// enoughRegionsRead reports whether enough regions have been read to know which nodes are silent on the disk.
func (d *diskWait) enoughRegionsRead(v *watch.View) bool {
	var anyRead, anyUnread, unreadOnThisDisk bool
	for id, r := range v.Running {
		if !r.Ended.IsZero() {
			anyRead = true
			continue
		}
		anyUnread = true
		if slices.Contains(d.tracker.volumes, id.Device) {
			unreadOnThisDisk = true
		}
	}
	if !anyUnread {
		return true
	}
	if !anyRead || d.Since(d.began) < readLimit {
		return false
	}
	// Each global region shows all nodes, so one is enough. A local region on this disk may be the only one that shows
	// a silent node.
	return v.Cluster.Mode() == cluster.GlobalHeartbeat || !unreadOnThisDisk
}
