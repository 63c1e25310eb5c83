// SPDX-License-Identifier: Apache-2.0

package join

import (
	"context"
	"fmt"
	"slices"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// This file refuses a heartbeat if a live node has another threshold, which is the number of heartbeats that a node may miss.
//
// The two nodes could never connect, because the handshake of o2net compares their timeouts (o2net_check_handshake in
// fs/ocfs2/cluster/tcp.c). So neither could mount or join a lock domain. The node with the lower value would also declare
// the other one dead before that one resets itself.

// checkThresholds fails if a live node has another threshold. It also logs that, because no user reads the error in a boot.
func (w *PeerWatch) checkThresholds() error {
	for _, node := range host.Numbers(w.Cluster) {
		p := w.peers[node]
		if p == nil || p.writes == 0 || w.isDead(p) {
			// A block that is not being written may have the threshold of an earlier configuration.
			continue
		}
		if err := compareThreshold(w.Cluster, p.Block); err != nil {
			w.LogToKernel(fmt.Sprintf("no heartbeat can start on %s: %v", w.Volume.Superblock().Device, err))
			return err
		}
	}
	return nil
}

// ProbeThresholds fails if a start on the volume would, because a live node has another threshold. It writes nothing.
// It waits only if a block has another threshold, and then at most for [liveness.QuietTime].
func ProbeThresholds(ctx context.Context, m host.Machine, c *cluster.Cluster, v host.Volume) error {
	me := c.Local().Number
	nodes := host.Numbers(c)
	began := m.Now()
	var region liveness.Region
	for range m.Every(ctx, watch.QuickInterval) {
		blocks, err := v.Heartbeats(slices.Max(nodes) + 1)
		if err != nil {
			return err
		}
		region.Observe(me, blocks, m.Now(), m.Now())
		undecided := false
		for _, node := range nodes {
			b := region.Blocks[node]
			if node == me || b.Generation == 0 {
				continue
			}
			mismatch := compareThreshold(c, b.Slot)
			if mismatch == nil {
				continue
			}
			if b.Beating() {
				return mismatch
			}
			// The block has not changed yet. Its node may be dead, or its next heartbeat may be due.
			undecided = true
		}
		if !undecided || m.Since(began) >= liveness.QuietTime {
			return nil
		}
	}
	return ctx.Err()
}

// compareThreshold fails if the writer of a block has another threshold than this node.
func compareThreshold(c *cluster.Cluster, block volume.Slot) error {
	ours := c.Timing.DeadThreshold
	theirs := int(block.DeadTime / liveness.Interval)
	if theirs == 0 {
		// The block does not name a threshold. The kernel skips its own comparison for such a block too.
		return nil
	}
	// The block has the dead time in milliseconds, in 32 bits. A huge threshold overflows there, so the comparison
	// uses the value that this node would write.
	ourMillis := uint32(int64(ours) * liveness.Interval.Milliseconds())
	if uint32(block.DeadTime.Milliseconds()) == ourMillis {
		return nil
	}
	return fmt.Errorf("O2CB_HEARTBEAT_THRESHOLD is %d on %s and %d here, so the nodes cannot connect; "+
		"to use its value, type: o2cb_ctl configure --no-start --heartbeat-threshold %[1]d && o2cb_ctl offline && o2cb_ctl online %[4]s",
		theirs, host.Name(c, block.Number), ours, c.Name)
}
