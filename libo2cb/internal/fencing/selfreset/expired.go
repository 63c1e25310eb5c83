// SPDX-License-Identifier: Apache-2.0

package selfreset

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// This file resets a lone node whose disk hangs. The kernel does not reset the only live node for a hung heartbeat. If another
// node starts meanwhile and replays its journal, the hung writes overwrite the result when the disk answers again.
//
// So the starting node sends a notice over the network, which names the heartbeat block that has expired. That block may be
// a snapshot's copy of a healthy heartbeat. Therefore the receiver resets only if this very heartbeat has hung.

// NotifyExpired tells a node that this one starts without it, because its heartbeat in a region has expired.
// With repeat, the notice is sent for a second, which also gives the node time to reset.
func NotifyExpired(ctx context.Context, m host.Machine, c *cluster.Cluster, region string, expired volume.Slot, repeat bool) {
	to := nodeWithNumber(c, expired.Number)
	values := []uint64{expiryValue(region, expired.Generation, expired.Sequence)}
	if repeat {
		repeatNotices(ctx, m, c, to, values)
	} else {
		sendNotices(m, c, to, values)
	}
}

// expiryValue names one write of a heartbeat in a notice. It must hide the generation, because a notice with the plain
// generation resets the node unconditionally.
//
// Versions up to 0.2.0 ignore the value. Later ones compute it too, so the formula never changes.
func expiryValue(region string, generation, sequence uint64) uint64 {
	digest := sha256.Sum256(fmt.Appendf(nil, "o2cb-expired %s %d %d", region, generation, sequence))
	return binary.BigEndian.Uint64(digest[:])
}

// unreadSeconds allows for a failing disk that has still stored heartbeats after the service's last successful reading.
// The sender may have read one that is up to this many seconds newer. A heartbeat's sequence number is its time in seconds.
const unreadSeconds = 30

// hungHeartbeats finds the regions in which this node's heartbeat has hung for the dead time. It returns their devices,
// by each value with which a notice may name the last write there.
func (s *Service) hungHeartbeats() map[uint64]string {
	devices := map[uint64]string{}
	now := s.Now()
	s.Look(func(v *watch.View) {
		for id, r := range v.Running {
			// Without this check, a node that mounts a snapshot would reset the healthy nodes that use the original.
			own := r.Blocks[v.Me]
			isHung := own.Beating() && now.Sub(own.Changed) >= v.Cluster.Timing.DeadTime()
			if isHung {
				for unread := range uint64(unreadSeconds) {
					devices[expiryValue(id.Name, own.Generation, own.Sequence+unread)] = id.Device
				}
				continue
			}
			// A global heartbeat survives the loss of a region, so it counts only if all regions hang.
			if v.Cluster.Mode() == cluster.GlobalHeartbeat {
				clear(devices)
				return
			}
		}
	})
	return devices
}
