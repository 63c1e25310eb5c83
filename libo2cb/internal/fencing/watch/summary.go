// SPDX-License-Identifier: Apache-2.0

package watch

import (
	"maps"
	"slices"
	"time"
)

// This file summarises the heartbeats for o2cb_ctl status. If a connection is missing or silent, their history shows whether
// the other node is booting, has lost its power, or runs behind a firewall. No rule of fencing uses the summary.

const (
	lateBeats   = 3                // a dead node has missed this many heartbeats before its connection counts as silent
	connectTime = 20 * time.Second // from a node's first heartbeat to its connection, on a busy machine
)

// Heartbeats returns, by the names of the regions, the nodes that write heartbeats and those that are late. It leaves out
// a region that it has not watched for long enough, or in which this node's last heartbeat is old.
func (v *View) Heartbeats(now time.Time) (beating, late map[string][]int) {
	beating, late = map[string][]int{}, map[string][]int{}
	for id, r := range v.Running {
		watchedLongEnough := r.BeatsSince(time.Time{}) >= lateBeats
		ownBeatIsRecent := now.Sub(r.OwnBeat()) <= 2*LateBeat
		if !watchedLongEnough || !ownBeatIsRecent {
			continue
		}
		for _, node := range slices.Sorted(maps.Keys(r.Blocks)) {
			b := r.Blocks[node]
			if !b.Beating() {
				continue
			}
			missed := r.BeatsSince(b.Changed)
			switch {
			case missed < lateBeats:
				beating[id.Name] = append(beating[id.Name], node)
			case !v.RecoveryHasBegun(missed):
				late[id.Name] = append(late[id.Name], node)
			}
		}
	}
	return beating, late
}

// Established returns the nodes whose heartbeat has been seen for connectTime, and has neither ended nor expired.
func (v *View) Established() (nodes []int) {
	for _, r := range v.Running {
		for node, b := range r.Blocks {
			isAlive := b.Beating() && !v.RecoveryHasBegun(r.BeatsSince(b.Changed))
			if isAlive && r.Ended.Sub(b.Started) >= connectTime {
				nodes = append(nodes, node)
			}
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}
