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

// NotifyExpired tells a node that this one starts without it, because its heartbeat in a region has expired. The kernel
// does not reset a lone node whose disk hangs, so that node would overwrite data when the disk answers again.
// With repeat, the notice is sent for a second, which also gives the node time to reset.
//
// The block may be a snapshot's copy of a healthy heartbeat, so the receiver decides: see hungHeartbeats.
func NotifyExpired(ctx context.Context, m host.Machine, c *cluster.Cluster, region string, expired volume.Slot, repeat bool) {
	count := 1
	if repeat {
		count = noticeRepeats
	}
	notify(ctx, m, c, expired.Number, []uint64{expiryValue(region, expired.Generation, expired.Sequence)}, count)
}

// expiryValue names one heartbeat in a notice. It must hide the generation, because a notice with that resets the node
// unconditionally. Versions up to 0.2.0 ignore the value. Later ones compute it too, so it never changes.
func expiryValue(region string, generation, sequence uint64) uint64 {
	digest := sha256.Sum256(fmt.Appendf(nil, "o2cb-expired %s %d %d", region, generation, sequence))
	return binary.BigEndian.Uint64(digest[:])
}

// unreadSeconds is how much later than the last heartbeat that the service has read another one may have reached a failing disk.
const unreadSeconds = 30

// hungHeartbeats returns the devices on which this node's heartbeat has hung for the dead time, by the values that name
// its last write there. A global heartbeat survives the loss of a region, so it counts only if all regions hang.
func (s *Service) hungHeartbeats() map[uint64]string {
	devices, now := map[uint64]string{}, s.Now()
	s.Look(func(v *watch.View) {
		for id, r := range v.Running {
			own := r.Blocks[v.Me]
			if own.Beating() && now.Sub(own.Changed) >= v.Cluster.Timing.DeadTime() {
				for unread := range uint64(unreadSeconds) {
					devices[expiryValue(id.Name, own.Generation, own.Sequence+unread)] = id.Device
				}
			} else if v.Cluster.Mode() == cluster.GlobalHeartbeat {
				clear(devices)
				return
			}
		}
	})
	return devices
}
