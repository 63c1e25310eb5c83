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

// This file resets a lone node whose disk hangs. A node is lone if its kernel knows no other live node. The kernel postpones
// its reset while the heartbeats of all live nodes hang, so it never resets a lone node for a hang (o2hb_nego_timeout in
// fs/ocfs2/cluster/heartbeat.c). If another node starts meanwhile and replays the lone node's journal, the hung writes
// overwrite the result when the disk answers again.
//
// So the starting node sends a notice: a network message with a list of 64-bit values (notice.go). There are two kinds:
//
//   - A notice of a fence or a death has the plain generation of a heartbeat. The node that runs this heartbeat resets
//     itself.
//   - A notice of expiry, which this file implements, has a digest of the heartbeat block that has expired. That block
//     may be a snapshot's copy of a healthy heartbeat. Therefore the receiver resets only if this very heartbeat has hung.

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

// expiryValue returns the value by which a notice of expiry names one write of a heartbeat. It must hide the generation,
// or the receiver would take the message for a notice of a fence, and reset at once.
//
// Nodes with another version compute it too, so the formula never changes.
func expiryValue(region string, generation, sequence uint64) uint64 {
	digest := sha256.Sum256(fmt.Appendf(nil, "o2cb-expired %s %d %d", region, generation, sequence))
	return binary.BigEndian.Uint64(digest[:])
}

// unreadSeconds allows for a failing disk that has still stored heartbeats after the service's last successful reading.
// The sender may then name a newer heartbeat than this node has read. A heartbeat's sequence number is its time in seconds.
//
// For example, this node last read its own block with the sequence number 1000. The disk also stored 1002 and 1004, and
// then hung. The sender reads 1004, and its notice has the digest for 1004. A digest cannot be decoded, so this node
// computes the digests for the 30 numbers from 1000 to 1029, and accepts any of them. It ignores a notice for a later one.
const unreadSeconds = 30

// hungHeartbeats finds the regions in which this node's heartbeat has hung for the dead time. Its result maps each
// value that a notice of expiry may have for such a region to the region's device. A notice of expiry with one of these
// values resets this node.
func (s *Service) hungHeartbeats() map[uint64]string {
	devices := map[uint64]string{}
	now := s.Now()
	s.Look(func(v *watch.View) {
		for id, r := range v.Running {
			// A snapshot has a copy of this node's block, which never changes. A node that mounts the snapshot sees that copy
			// expire, and sends a notice. isHung keeps that notice from resetting a healthy node that uses the original.
			own := r.Blocks[v.Me]
			isHung := own.Beating() && now.Sub(own.Changed) >= v.Cluster.Timing.DeadTime()
			if isHung {
				for unread := range uint64(unreadSeconds) {
					devices[expiryValue(id.Name, own.Generation, own.Sequence+unread)] = id.Device
				}
				continue
			}
			// This region has not hung. With a global heartbeat, one working region shows the other nodes that this one is
			// alive. Therefore discard the values of the hung regions found so far, and skip the remaining regions.
			if v.Cluster.Mode() == cluster.GlobalHeartbeat {
				clear(devices)
				return
			}
		}
	})
	return devices
}
