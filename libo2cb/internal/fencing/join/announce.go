// SPDX-License-Identifier: Apache-2.0

package join

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/power"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
)

// This file announces that the start of a heartbeat waits for a silent node.
//
// An announcement advises the administrator to type "o2cb_ctl fence --confirm-off", and lets that command end the wait.
// If the node were running, that would let this one replay its journal. So a node that shows any sign of life is
// not announced.

// maxNames limits the nodes that a message names. o2cb_ctl status lists all.
const maxNames = 5

// isAnnounced reports whether the wait for the node is announced.
func (p *peer) isAnnounced() bool { return p.endAnnouncement != nil }

// withdrawAnnouncement ends the announcement of the wait for the node, if there is one.
func (p *peer) withdrawAnnouncement() {
	if p.isAnnounced() {
		p.endAnnouncement()
		p.endAnnouncement = nil
	}
}

// withdrawAnnouncements ends the announcements of all waits.
func (w *PeerWatch) withdrawAnnouncements() {
	for _, p := range w.peers {
		p.withdrawAnnouncement()
	}
}

// updateAnnouncement announces the wait for a node that is silent on this volume, or withdraws that announcement. It
// returns true if it has made a new one.
func (w *PeerWatch) updateAnnouncement(p *peer) bool {
	writesElsewhere := w.Since(w.Group.lastWrite(p.number)) < liveness.QuietTime
	if p.linked > 0 || writesElsewhere {
		p.withdrawAnnouncement()
		return false
	}
	if w.hasExpired(p) || w.isDead(p) {
		// The wait is over, or nearly so.
		return false
	}
	if p.isAnnounced() || w.hasSentLately(p.number) {
		return false
	}
	p.endAnnouncement = power.AnnounceWait(w.Machine, p.number)
	return true
}

// hasSentLately reports whether a node's connection may be silent only because its keepalive message is late.
func (w *PeerWatch) hasSentLately(node int) bool {
	links, _ := w.Links(w.Cluster)
	idle, connected := links[node]
	return connected && idle < w.Cluster.Timing.KeepaliveDelay+liveness.QuietTime
}

// describeWait returns one message for the wait for some silent nodes.
func (w *PeerWatch) describeWait(awaited []*peer) string {
	var numbers []int
	var longest time.Duration
	for _, p := range awaited {
		numbers = append(numbers, p.number)
		longest = max(longest, p.Limit(w.Cluster)-p.Silent)
	}
	slices.Sort(numbers)
	names := host.Names(w.Cluster, numbers)
	device := cmp.Or(w.Volume.Superblock().Device, w.Device)
	if len(names) == 1 {
		return fmt.Sprintf("waiting up to %.0f s for %s, whose heartbeat on %s has stopped without an unmount; "+
			"if you have seen that it is off, type: o2cb_ctl fence --confirm-off %[2]s", longest.Seconds(), names[0], device)
	}
	if len(names) > maxNames {
		shown := maxNames - 1
		names = append(names[:shown], fmt.Sprintf("%d more nodes", len(names)-shown))
	}
	last := len(names) - 1
	return fmt.Sprintf("waiting up to %.0f s for %s and %s, whose heartbeats on %s have stopped without an unmount; "+
		"for each node that you have seen to be off, type: o2cb_ctl fence --confirm-off NODE",
		longest.Seconds(), strings.Join(names[:last], ", "), names[last], device)
}
