// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem/logline"
)

// When the network splits, each node's kernel decides whether its side has the quorum, and resets the node if not.
// This file explains such a reset. A peer is idle, or silent, if nothing has arrived from it within the idle timeout.
// A split is healed if the peer has answered again.

// explainQuorumLoss explains why this node was in the minority. If the other nodes were idle before, it had
// lost the network. If they closed their connections, they had declared it dead because it wrote no heartbeat.
// That can precede its own heartbeat timeout: the kernel does not watch a disk that hangs in the first seconds
// of a heartbeat, and with short timeouts the other nodes can be faster.
func (b *boot) explainQuorumLoss(v *Verdict, decision event, before []event) {
	v.Cause, v.reason = Fence, decision.detail
	// An excerpt of a log may lack the repeated reports. So a split that seems healed counts if nothing else does.
	if lasting := withoutHealedSplits(before, decision.at); latest(lasting, decision.at, maxSilence, peerIdle, peerClosed) != nil {
		before = lasting
	}
	switch {
	case latest(before, decision.at, maxSilence, peerIdle) != nil:
		v.Cause = Network
		b.findSilentPeers(v, decision.at, before)
	case latest(before, decision.at, maxSilence, peerClosed) != nil:
		v.Cause, v.peersClosed = Disk, true
	}
}

// maxSilence is how long before a quorum decision another node can have fallen silent. A node that has been silent
// for longer counts as dead already.
const maxSilence = 5 * time.Minute

// defaultQuorumDelay is the time from the first report of a silent node to the kernel's decision:
// O2NET_QUORUM_DELAY_MS in fs/ocfs2/cluster/tcp_internal.h.
const defaultQuorumDelay = 66 * time.Second

// findSilentPeers sets which nodes had stopped answering by the time at, and for how long.
func (b *boot) findSilentPeers(v *Verdict, at logline.Time, before []event) {
	v.silentPeers, v.silence = nil, 0
	// If the events name no silent node, fall back on the one that the kernel's reason names.
	if _, number, found := strings.Cut(v.reason, "lowest active node "); found {
		defer func() {
			if len(v.silentPeers) == 0 {
				v.silentPeers = []string{nameOf(number, before)}
			}
		}()
	}
	for _, e := range stillIdle(before) {
		silence, known := at.Since(e.at)
		if known && silence > maxSilence {
			continue // it was dead already
		}
		v.silentPeers = append(v.silentPeers, e.node)
		if known {
			v.silence = max(v.silence, silence+e.duration)
		}
	}
}

// nameOf returns the name that the log has for a node number.
func nameOf(number string, events []event) string {
	for _, e := range events {
		if e.number == number && e.node != "" {
			return e.node
		}
	}
	return "node number " + number
}

// stillIdle returns the first peerIdle event of each node that is still silent after the last event.
func stillIdle(events []event) []event {
	var silent []event
	for _, e := range events {
		at := slices.IndexFunc(silent, func(s event) bool { return s.node == e.node })
		switch {
		case e.kind == peerIdle && at < 0:
			silent = append(silent, e)
		case (e.kind == peerConnected || e.kind == peerDisconnected) && at >= 0:
			silent = slices.Delete(silent, at, at+1)
		case e.kind == quorumKept:
			silent = nil // the kernel has decided, and this node stayed
		}
	}
	return silent
}

// suspectNetwork reports whether other nodes were silent at the end of the log, for so long that the kernel
// can have lost the quorum in the part that the log has lost.
func (b *boot) suspectNetwork(v *Verdict) bool {
	events := withoutHealedSplits(b.events, b.last)
	b.findSilentPeers(v, b.last, events)
	decisionIsDue := func(firstReport event) bool {
		waited, known := b.last.Since(firstReport.at)
		return known && waited+maxLogLoss >= defaultQuorumDelay && waited <= defaultQuorumDelay+endGrace
	}
	return slices.ContainsFunc(stillIdle(events), decisionIsDue) && !b.keepsQuorum(v.silentPeers)
}

// keepsQuorum reports whether the log shows that this node stays although it has lost the silent nodes. It follows
// o2quo_make_decision in fs/ocfs2/cluster/quorum.c.
func (b *boot) keepsQuorum(silent []string) bool {
	if latest(b.events, b.last, causeWindow, peerDisconnected) != nil {
		return false // that node may still write heartbeats, and then it has a vote
	}
	connections := make(map[string]event)
	for _, e := range b.events {
		switch e.kind {
		case peerConnected:
			connections[e.node] = e
		case peerDisconnected:
			delete(connections, e.node)
		}
	}
	// A node opens the connections to nodes with lower numbers, and accepts those from higher ones.
	lostLowerNode := false
	for _, name := range silent {
		connection, logged := connections[name]
		if !logged {
			return false
		}
		lostLowerNode = lostLowerNode || !connection.accepted
	}
	// This node counts itself. It stays with a majority, or with exactly half if that half has the lowest number.
	reached := 1 + len(connections) - len(silent)
	return reached > len(silent) || (reached == len(silent) && !lostLowerNode)
}

// withoutHealedSplits returns the events without the peerIdle events of connections that had recovered by the time
// end. The kernel does not log such a recovery. But it repeats its report after each idle timeout while a
// node is silent: o2net_idle_timer in fs/ocfs2/cluster/tcp.c.
func withoutHealedSplits(events []event, end logline.Time) []event {
	var kept []event
	following := make(map[string]event) // by node: the next report, or the end of the connection
	for _, e := range slices.Backward(events) {
		switch e.kind {
		case peerDisconnected:
			following[e.node] = e
		case peerIdle:
			next, found := following[e.node]
			if !found {
				next.at = end
			}
			// A kernel timer can be late by an eighth of its time, and many logs have only whole seconds.
			expected := e.duration * time.Duration(max(next.repeats, 1))
			if gap, known := next.at.Since(e.at); known && gap > expected+expected/8+2*time.Second {
				continue
			}
			following[e.node] = e
		}
		kept = append(kept, e)
	}
	slices.Reverse(kept)
	return kept
}
