// SPDX-License-Identifier: Apache-2.0

package selfreset

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/internal/sys/lsm"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/keys"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// This file sends and receives notices: ICMP messages that tell a node that it was declared dead. A resumed node may need
// seconds to read its disks again, as for a new login of iSCSI, and a node whose disk hangs cannot read them at all.
// Without a notice, it would keep its locks and services meanwhile.
//
// A notice has noticeMagic, one byte with the sender's number, and values of eight bytes in big-endian order. Each value is
// made from a generation, the random number that the kernel has chosen for one of the receiver's heartbeats:
//
//	value                    the receiver resets if
//	the generation           it runs that heartbeat, and does not win a split of the storage (winsSplit)
//	the generation XOR key   it runs that heartbeat on the disk of that reservation key (NotifyRevoked)
//	a digest of the block    that heartbeat has hung for the dead time (NotifyExpired)
//
// A generation cannot be guessed, so a sender must have read the disk or an earlier notice. Each boot has new generations,
// so a notice cannot reset the node's next boot.
//
// Other versions read these messages, so the layout never changes.

const (
	noticeMagic = "o2cb-fenced\x01"
	valueBytes  = 8
	// maxValues is the number of values in one packet.
	maxValues = 128
	// noticeRepeats is how many notices span a second.
	noticeRepeats = 1 + int(time.Second/watch.QuickInterval)
)

// NotifyRevoked tells a node for a second that it has lost some keys because a heartbeat has expired. If its disk hangs,
// it cannot find that out, and would keep its locks and services.
func NotifyRevoked(ctx context.Context, m host.Machine, c *cluster.Cluster, expired volume.Slot, removed []uint64) {
	// This node has never seen the heartbeat run, so the block may be a snapshot's copy of a healthy one. The generation
	// alone would reset that healthy node. The key ties the notice to one disk. Older versions ignore such a value.
	var values []uint64
	for _, k := range removed {
		values = append(values, expired.Generation^k)
	}
	repeatNotices(ctx, m, c, nodeWithNumber(c, expired.Number), values)
}

// nodeWithNumber returns a node of a cluster. The cluster must have that node.
func nodeWithNumber(c *cluster.Cluster, number int) cluster.Node {
	return c.Nodes[slices.Index(host.Numbers(c), number)]
}

// repeatNotices sends some values to a node for a second. A packet can be lost, and the node needs time to reset.
func repeatNotices(ctx context.Context, m host.Machine, c *cluster.Cluster, to cluster.Node, values []uint64) {
	for i := range noticeRepeats {
		if i > 0 {
			_ = m.Sleep(ctx, watch.QuickInterval) // after a cancellation the rest is sent at once
		}
		sendNotices(m, c, to, values)
	}
}

// sendNotices sends some values to a node once. Without values it sends nothing.
func sendNotices(m host.Machine, c *cluster.Cluster, to cluster.Node, values []uint64) {
	for chunk := range slices.Chunk(values, maxValues) {
		notice := append([]byte(noticeMagic), byte(c.Local().Number))
		for _, value := range chunk {
			notice = binary.BigEndian.AppendUint64(notice, value)
		}
		_ = m.Send(to.Address, notice) // the node is usually off
	}
}

// parseNotice returns the sender's number and the values of a notice. ok is false for any other message.
func parseNotice(message []byte) (sender int, values []uint64, ok bool) {
	body, found := bytes.CutPrefix(message, []byte(noticeMagic))
	if !found || len(body) == 0 {
		return 0, nil, false
	}
	for rest := body[1:]; len(rest) >= valueBytes; rest = rest[valueBytes:] {
		values = append(values, binary.BigEndian.Uint64(rest))
	}
	return int(body[0]), values, true
}

// receiveNotices resets this node when a notice names one of its heartbeats. It runs until ctx ends.
func (s *Service) receiveNotices(ctx context.Context) {
	if err := s.Receive(ctx, s.handleNotice); err != nil {
		s.log.Warnf("cannot receive ICMP, so this node may notice late that it was fenced: %v", lsm.Explain(err))
	}
}

func (s *Service) handleNotice(message []byte) {
	sender, values, ok := parseNotice(message)
	if !ok {
		return
	}
	own := s.ownValues()
	hung := s.hungHeartbeats()
	for _, value := range values {
		if device, isHung := hung[value]; isHung {
			s.declaredDead(logtext.HeartbeatHung.With(device, host.Name(s.Online(), sender)))
		}
		// The notices for an earlier boot continue until this boot writes a heartbeat. They must not reset it.
		if slices.Contains(own, value) && !s.winsSplit(sender) {
			s.noticed(sender)
		}
	}
}

// ownValues returns the values that name a running heartbeat of this boot.
func (s *Service) ownValues() (values []uint64) {
	generations := map[string]uint64{} // by device
	s.Look(func(v *watch.View) {
		for id, r := range v.Running {
			// The generation is 0 until this node was seen to write. Any machine could send that value.
			if r.OwnGeneration != 0 {
				generations[id.Device] = r.OwnGeneration
			}
		}
	})
	for device, generation := range generations {
		values = append(values, generation)
		for _, k := range keys.RegisteredBelow(s.Machine, device) {
			values = append(values, generation^k)
		}
	}
	return values
}

// noticed acts on a notice that says that this node was fenced.
func (s *Service) noticed(sender int) {
	// If all disks are protected, this node has done no damage. After KeyRemoved, "o2cb_ctl why" advises no repair.
	// The disks can change between the two calls, so the list may be empty.
	if disks := s.keys.Reports(); len(disks) > 0 && s.keys.AllProtected(true) && !s.stillWrites() {
		s.fenced(disks[0].Name)
		return
	}
	s.declaredDead(logtext.FenceNotice.With(host.Name(s.Online(), sender)))
}

// stillWrites reports whether the disks accept this node's writes although they are protected. The fence has then come too
// late, or a disk has loaded an older list of keys. The time limit keeps a hanging disk from delaying the reset.
func (s *Service) stillWrites() bool {
	accepts := func() (bool, error) { return s.keys.AcceptsWrites(), nil }
	writes, _ := patience.AbandonAfter(context.Background(), keyLimit, context.DeadlineExceeded, accepts)
	return writes
}
