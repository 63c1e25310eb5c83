// SPDX-License-Identifier: Apache-2.0

package selfreset

import (
	"maps"
	"math"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
)

// This file finds the nodes that this node's kernel has declared dead for their silence, so that they get a notice. A paused
// node that uses only locks has no journal whose replay it could see, and without storage fencing it has no key to lose.
// After it has resumed, it would keep the locks that other nodes have taken over.
//
// The kernel does not announce a death, and its count of missed heartbeats can differ from ours by two. A limit that is too low
// would reset a node that the kernel has kept, and one that is too high would leave a lock with two holders. So there are
// two proofs:
//
//   - The node's connection closes while its silence is near the threshold. The kernel closes it at the death, and not
//     at the idle timeout.
//   - The silence is so long that the kernel's count must have reached the threshold. This also works without a connection.
//
// A service that starts during the silence does not know its length. For that service, any silence may be near the threshold.

// stillBeats is how many heartbeats of this node pass until a working node has certainly written one.
const stillBeats = 3

// silentNode is a node whose heartbeats have stood still at some time.
type silentNode struct {
	at          time.Time
	generations map[cluster.Region]uint64 // of those heartbeats
}

// silence says for how long the heartbeats of a node have stood still. It counts this node's own heartbeats in each region, as
// the kernel does. So a disk that stalls here, or a pause of this node, makes no other node look dead.
type silence struct {
	generations map[cluster.Region]uint64 // of the node's heartbeats that have not ended
	// missed is the lowest count of the heartbeats that were seen to run, or 0 if there are none. The kernel declares a node
	// dead only when it is dead in all regions.
	missed int
	seen   bool // a heartbeat was seen to run
	// unproven has the heartbeats that were never seen to run, and have not been watched for long enough.
	unproven map[cluster.Region]liveness.Block
	watched  int  // the lowest count of the heartbeats that were never seen to run
	unread   bool // a region has not been read yet, and the node may be alive there
}

func measureSilence(v *watch.View, node int) silence {
	s := silence{generations: map[cluster.Region]uint64{}, unproven: map[cluster.Region]liveness.Block{}, watched: math.MaxInt}
	for id, r := range v.Running {
		if r.Ended.IsZero() && !r.Gone {
			s.unread = true
		}
		b := r.Blocks[node]
		if b.Generation == 0 {
			continue // the node has unmounted this volume, was fenced, or has never used it
		}
		s.generations[id] = b.Generation
		missed := r.BeatsSince(watch.Latest(b.Changed, b.Damaged))
		if !b.Seen {
			s.watched = min(s.watched, missed)
		}
		switch {
		case b.Seen && (!s.seen || missed < s.missed):
			s.seen = true
			s.missed = missed
		case !b.Seen && !v.RecoveryHasBegun(missed):
			s.unproven[id] = b
		}
	}
	return s
}

// deathWatch follows the silent nodes. It is not safe for concurrent use.
type deathWatch struct {
	*watch.Watcher
	// dying has the nodes that were still connected while their silence was near the threshold.
	dying map[int]silentNode
	// dead has the nodes that were declared dead. An entry stays if its heartbeats run again, because the node has
	// already lost its locks.
	dead map[int]silentNode
	// history is what earlier runs of the service have found out.
	history history
}

func newDeathWatch(w *watch.Watcher) *deathWatch {
	return &deathWatch{Watcher: w, dying: map[int]silentNode{}, dead: map[int]silentNode{}}
}

// findDeaths adds the nodes that were declared dead since the last call.
func (d *deathWatch) findDeaths(c *cluster.Cluster) {
	d.restore()
	for _, n := range c.Nodes {
		if _, isDead := d.dead[n.Number]; !n.Local && !isDead {
			d.examine(c, n.Number)
		}
	}
}

// examine looks for both proofs of a node's death.
func (d *deathWatch) examine(c *cluster.Cluster, node int) {
	var s silence
	var isNear, isLong, ranBefore bool
	d.Look(func(v *watch.View) {
		s = measureSilence(v, node)
		isNear = s.seen && s.missed >= v.Threshold()-1
		isLong = !s.seen || v.RecoveryHasBegun(s.missed)
		ranBefore = d.history.allRan(v, s.generations)
	})
	now := silentNode{at: d.Now(), generations: s.generations}

	// The entry outlasts the silence by a moment, because the node can resume between the kernel's reading and ours. It
	// must not last longer, or a later failure of the network would count as a death.
	dying, wasDying := d.dying[node]
	if wasDying && d.Since(dying.at) > liveness.Interval {
		delete(d.dying, node)
		wasDying = false
	}
	isUnseen := !s.seen && len(s.generations) > 0
	connected := false
	if isNear || isUnseen || wasDying {
		links, err := d.Links(c)
		var idle time.Duration
		idle, connected = links[node]
		if isUnseen {
			// An idle connection shows a pause at once. But it can also be left from a crash, and closes when the next boot
			// starts a heartbeat. So it counts only for known heartbeats. A short silence can be this node's own pause.
			isPaused := ranBefore && idle >= c.Timing.DeadTime()/2
			isNear = isPaused || s.watched >= stillBeats
		}
		if connected && isNear {
			d.dying[node] = now
		}
		if !connected && wasDying && err == nil {
			d.dead[node] = silentNode{at: now.at, generations: dying.generations}
			return
		}
	}

	if len(s.generations) == 0 || !isLong || s.unread {
		return
	}
	// A saved count can be ahead of the kernel's. While the connection lasts, the kernel has not given the node up.
	if len(s.unproven) == 0 || !connected && d.haveExpired(c, s.unproven) {
		d.dead[node] = now
	}
}

// haveExpired reports whether another process of this machine has awaited the dead time for each of some heartbeats. That is
// the case if this node has started its own heartbeat during the other one's pause.
func (d *deathWatch) haveExpired(c *cluster.Cluster, blocks map[cluster.Region]liveness.Block) bool {
	for id, b := range blocks {
		tally := watch.LoadTally(d.Machine, id.Name, b.Slot)
		if !tally.Expired(c) && !tally.Remembered(d.Machine, c) {
			return false
		}
	}
	return true
}

// update forgets the nodes that are back, and sets v.Dead. It returns the generations of each dead node that a notice may name.
// protected says that storage fencing protects all disks.
func (d *deathWatch) update(v *watch.View, protected bool) map[int][]uint64 {
	v.Dead = map[int]bool{}
	notices := map[int][]uint64{}
	for node, dead := range d.dead {
		blocks := v.Blocks(node)
		maps.DeleteFunc(dead.generations, func(id cluster.Region, generation uint64) bool {
			return blocks[id].Generation != generation
		})
		if len(dead.generations) == 0 || dead.isBack(blocks) {
			delete(d.dead, node)
			continue
		}
		v.Dead[node] = true
		for id, generation := range dead.generations {
			// A snapshot has a frozen copy of a healthy heartbeat, with the same generation. So a heartbeat that was never
			// seen to run gets its notice only when it runs again.
			if !blocks[id].Seen && !d.history.ran[heartbeatID(v, id, generation)] {
				continue
			}
			// On protected disks, a notice can make the dead node report that its writes were refused. So the notice is sent
			// only after the key is gone (keys.Fenced), or after a new heartbeat, which shows that the disk answers that node.
			if protected && !blocks[id].Changed.After(dead.at) {
				continue
			}
			notices[node] = append(notices[node], generation)
		}
	}
	return notices
}

// isBack reports whether a dead node writes a heartbeat that it did not have at its death, as after a boot.
func (n silentNode) isBack(blocks map[cluster.Region]liveness.Block) bool {
	for id, b := range blocks {
		if b.Beating() && b.Changed.After(n.at) && b.Generation != n.generations[id] {
			return true
		}
	}
	return false
}

// winsSplit reports whether this node ignores a notice that names one of its generations. If mirrored storage splits,
// each side writes its heartbeats, and declares the other side dead. The side with the lowest number then continues. Without
// this, the nodes would reset each other.
func (s *Service) winsSplit(sender int) bool {
	now := s.Now()
	return s.Ask(func(v *watch.View) bool {
		// A node whose disk hangs has an old view, in which the sender may be dead although it has booted since.
		for _, r := range v.Running {
			if now.Sub(r.OwnBeat()) > liveness.QuietTime {
				return false
			}
		}
		return sender > lowestOnThisSide(v) && mayBeOnOtherSide(v, sender)
	})
}

// mayBeOnOtherSide reports whether a node's heartbeats do not arrive here.
func mayBeOnOtherSide(v *watch.View, node int) bool {
	s := measureSilence(v, node)
	switch {
	case v.Dead[node]:
		return true
	case s.seen:
		// The other side can reach the threshold some heartbeats before this one. A node that was paused has counted none.
		return s.missed >= v.Threshold()/2
	}
	// The service has just started. If the node's next heartbeat arrives, its next notice counts.
	return len(s.generations) > 0
}

// lowestOnThisSide returns the lowest number of the nodes whose heartbeats arrive here.
func lowestOnThisSide(v *watch.View) int {
	lowest := v.Me
	for _, n := range v.Cluster.Nodes {
		s := measureSilence(v, n.Number)
		arrives := s.seen && !mayBeOnOtherSide(v, n.Number)
		mayArriveSoon := !s.seen && len(s.generations) > 0 && s.watched < stillBeats
		if arrives || mayArriveSoon {
			lowest = min(lowest, n.Number)
		}
	}
	return lowest
}
