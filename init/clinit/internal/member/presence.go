// SPDX-License-Identifier: Apache-2.0

package member

import (
	"maps"
	"slices"
	"time"
)

// A probe of a presence costs a message. If each daemon probed all others at each poll, the traffic would grow with the
// square of the cluster's size. So a daemon watches only the next few peers in the order of their names. If one of
// these has left, it notifies and wakes the other daemons, which then probe all. So as long as any daemon
// polls, it notices the first daemon after it in that order that has left.

const (
	watchedPeers = 3 // how many peers a daemon probes at each poll

	// presencePolls is after how many poll intervals each presence is probed in any case. It keeps the kernel from
	// forgetting the name (see holder.go).
	presencePolls = 4
)

// probeScope says which presences updatePeers probes.
type probeScope int

const (
	suspectPeers probeScope = iota // those of the nodes that may be dying
	duePeers                       // also the watched ones, and those whose last probe is old
	dueAndAbsent                   // also those of the nodes without a daemon
	knownPeers                     // those of all peers
	allNodes                       // those of all nodes, with or without a daemon
)

// inScope returns a function that reports whether the presence of a node is to be probed now.
func (pl *poller) inScope(scope probeScope) func(node string) bool {
	if scope == suspectPeers {
		return pl.suspects.has
	}
	watched := pl.watched()
	// Watching only a few peers relies on the other daemons. One that is silent or hangs may not watch its own peers,
	// and an unidentified one may not be running at all. In these cases, probe all peers.
	all := scope >= knownPeers || pl.hasUnidentifiedPeer() || len(pl.suspects.all())+len(pl.viewWithoutGroups().Hung) >= watchedPeers
	return func(node string) bool {
		if _, known := pl.peers[node]; !known {
			return scope == dueAndAbsent || scope == allNodes || pl.unconfirmed[node]
		}
		old := time.Since(pl.presenceProbed[node]) >= presencePolls*pl.PollInterval
		return all || old || slices.Contains(watched, node) || pl.suspects.has(node)
	}
}

// watched returns the peers that follow this node in the order of their names.
func (pl *poller) watched() []string {
	names := slices.Sorted(maps.Keys(pl.peers))
	next, _ := slices.BinarySearch(names, pl.Node)
	return slices.Concat(names[next:], names[:next])[:min(len(names), watchedPeers)]
}
