// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
	"github.com/o2cb-go/o2cb/init/clinit/witness"
)

// What the kernel gives: a heartbeat on a disk, a network with a quorum rule, and a lock manager with
// leases and short values. The times are O2CB's defaults.
const (
	deadAfter   = 60 * time.Second // a node that has not written for so long is declared dead
	resetAfter  = 58 * time.Second // and has reset itself before
	splitAfter  = 96 * time.Second // from a cut of the network to the decision of the quorum
	onlineAfter = 12 * time.Second // from the boot to a steady heartbeat
	idleTimeout = 30 * time.Second
)

// lockResource is a name in the lock manager: who manages it, and which nodes have a copy of its value. It
// answers while those can be reached.
type lockResource struct {
	master int // -1: none yet
	copies uint32
}

// lease is the right to run a group, as the kernel has it.
type lease struct {
	lockResource
	node   int    // -1: free
	daemon uint64 // that has it; 0: it has died, and only its node can take the lease over
	asked  bool   // it is wanted elsewhere
}

type note struct {
	lockResource
	text string
}

type sharedState struct {
	lockResource
	decide.DesiredState
}

// reaches reports whether two nodes have a network between them.
func (w *world) reaches(a, b int) bool {
	return w.nodes[a].up && w.nodes[b].up && (a == b || w.nodes[a].cut&(1<<b) == 0 && w.nodes[b].cut&(1<<a) == 0)
}

// answers reports whether the lock manager answers a node about a name now. Else the call waits.
func (w *world) answers(i int, p *lockResource) bool {
	if !w.nodes[i].member || !w.nodes[i].up || w.nodes[i].slow != 0 {
		return false
	}
	for b := range w.nodes {
		if w.nodes[b].member && !w.reaches(i, b) && (p.master == b || p.master < 0 || p.copies&(1<<b) != 0) {
			return false
		}
	}
	if p.master < 0 {
		p.master = i
	}
	return true
}

// declareDead is what the others do with the locks of a node that no longer writes heartbeats.
func (w *world) declareDead(i int) {
	w.tell("node%d is declared dead", i)
	n := &w.nodes[i]
	n.member, n.present, w.changed = false, false, true
	if !n.up {
		w.replay = w.now + w.between(1, 10)
	}
	heir := -1
	for b := range w.nodes {
		if heir < 0 && w.nodes[b].member && w.nodes[b].up {
			heir = b
		}
	}
	leaves := func(p *lockResource) (lost bool) {
		lost = p.copies == 1<<i
		p.copies &^= 1 << i
		if p.master == i {
			p.master = heir
		}
		return lost
	}
	for k := range w.desired {
		if s := &w.desired[k]; leaves(&s.lockResource) {
			s.DesiredState = decide.DesiredState{}
		}
	}
	for g := range w.groups {
		l := &w.groups[g].lease
		if leaves(&l.lockResource); l.node == i {
			l.node, l.daemon, l.asked = -1, 0, false
		}
		if t := &w.groups[g].target; leaves(&t.lockResource) {
			t.text = ""
		}
	}
}

// stepHeartbeats follows the heartbeats, the quorum and the witnesses for one second.
func (w *world) stepHeartbeats() {
	allSlow := true // the disk hangs for all nodes: none is declared dead
	for i := range w.nodes {
		if n := &w.nodes[i]; n.up && n.member && n.slow == 0 {
			allSlow = false
		}
	}
	limit := time.Duration(deadAfter)
	if w.bug == bugTimeout {
		limit = resetAfter / 2
	}
	for i := range w.nodes {
		switch n := &w.nodes[i]; {
		case n.member && !n.up && w.now >= n.downAt+limit:
			w.declareDead(i)
		case n.member && n.up && n.slow != 0 && !allSlow && w.now >= n.slow+resetAfter:
			w.powerOff(i, "its disk was silent too long, it resets itself", w.between(30, 130))
		case n.member && n.up && n.slow != 0 && !allSlow && w.now >= n.slow+limit:
			w.declareDead(i)
		case n.up && !n.member && n.slow == 0 && w.now >= max(n.upAt, n.heartbeatAt)+onlineAfter:
			n.member, n.partitionedAt = true, 0
			w.noteEvent()
			w.tell("node%d is in the cluster", i)
		}
	}
	w.stepQuorum()
}

// stepQuorum resets the nodes of a split that the kernel does not keep, or before that the one that the
// witness does not keep.
func (w *world) stepQuorum() {
	beating := make([]int, 0, maxNodes)
	for i := range w.nodes {
		if n := &w.nodes[i]; n.member && n.up {
			beating = append(beating, i)
		}
	}
	var lose []int
	for _, i := range beating {
		n := &w.nodes[i]
		reached, lowest := 0, false
		for _, b := range beating {
			if w.reaches(i, b) {
				reached++
				lowest = lowest || b == beating[0]
			}
		}
		if reached == len(beating) {
			n.partitionedAt = 0
			continue
		}
		if n.partitionedAt == 0 {
			n.partitionedAt = w.now
			n.judge = witness.Judge{Self: i, Timing: witness.Timing{IdleTimeout: idleTimeout, KeepaliveDelay: 2 * time.Second}}
			n.judge.Hear(witness.Round{Began: w.time().Add(-time.Second), Ended: w.time(), Known: true, Peer: true})
		}
		switch {
		case w.witness && w.now < n.partitionedAt+idleTimeout && n.judge.Hear(witness.Round{Began: w.time(), Ended: w.time().Add(time.Second),
			Known: !n.network.CutOff(), Peer: reached > 1, Beating: beating}).Reset:
			w.powerOff(i, "the witness resets it, so that the other node survives", w.between(30, 130))
			return
		case w.now >= n.partitionedAt+splitAfter && (2*reached < len(beating) || 2*reached == len(beating) && !lowest):
			lose = append(lose, i)
		}
	}
	for _, i := range lose {
		w.powerOff(i, "it has lost the quorum and resets itself", w.between(30, 130))
	}
}

// tryLease tries once to get a lease. left is that a daemon which died on this node had it.
func (w *world) tryLease(i, g int) (taken, left bool) {
	l := &w.groups[g].lease
	if !w.answers(i, &l.lockResource) || l.node >= 0 && l.node != i || l.daemon != 0 {
		return false, false
	}
	left = l.node == i
	l.node, l.daemon, l.asked, w.changed = i, w.nodes[i].daemon.id, false, true
	return true, left
}

func (w *world) resign(i, g int) {
	if l := &w.groups[g].lease; l.node == i {
		l.node, l.daemon, l.asked, w.changed = -1, 0, false, true
	}
}

// requestMove tells a group to leave its node, for the node to if that is not -1.
func (w *world) requestMove(i, g, to int) {
	s := &w.groups[g]
	if w.changed = true; to >= 0 {
		s.target.text, s.target.copies = nodeNames[to], 1<<i
	}
	if s.lease.node >= 0 && s.lease.node != to {
		s.lease.asked = true
	}
}

// readDesired reads a desired state as every node does each second, and stores it. ok is false when nothing answers.
func (w *world) readDesired(i, k int) (seen decide.DesiredState, ok bool) {
	s, n := &w.desired[k], &w.nodes[i]
	if !w.answers(i, &s.lockResource) {
		return decide.DesiredState{}, false
	}
	s.copies |= 1 << i
	next, own := decide.Merge(s.DesiredState, n.disk[k], byte(i))
	if own != n.disk[k] {
		if n.full { // it follows what it has read, and does not say that it has stored it
			return s.DesiredState, true
		}
		n.disk[k], w.changed = own, true
		if own.Applied {
			w.alone[k].serial, w.alone[k].node = own.Pending.Serial, i
		}
	}
	if next != s.DesiredState {
		if a := &w.alone[k]; next.Second != 0 && next.Serial >= a.serial {
			a.serial = 0 // another node has it, or a later one
		}
		if next.Serial != s.Serial {
			w.tell("node%d brings wish %d back: %+v", i, k, next)
		}
		s.DesiredState, s.copies, w.changed = next, 1<<i, true
		// Only the node that is drained reads that desired state again, so its disk is the only one that counts.
		if next.Second != 0 && next.Serial != w.single[k] && (k < maxGroups || k == haltState) {
			w.confirmed[k] = max(w.confirmed[k], next.Serial)
		}
	}
	return s.DesiredState, true
}

// setDesired types a desired state. It reports whether it was accepted.
func (w *world) setDesired(i, k int, typed bool, change func(*decide.DesiredState)) bool {
	s, n := &w.desired[k], &w.nodes[i]
	if !w.answers(i, &s.lockResource) {
		return false
	}
	var micros uint64
	if typed {
		micros = uint64((w.now + n.clock + 400*24*time.Hour).Microseconds())
	}
	next, own := decide.Next(s.DesiredState, n.disk[k], byte(i), micros, change)
	if n.full { // others may store it
		w.single[k] = next.Serial
	} else {
		n.disk[k] = own
	}
	s.DesiredState, s.copies, w.changed = next, 1<<i, true
	w.alone[k].serial = 0
	return true
}

// The stall detector reports a stall a little after the volume blocks, and for some time afterwards.
const (
	stallAfter  = 4 * time.Second
	stallLinger = 15 * time.Second
)

// blocks reports whether the processes of a group wait for their volume on a node.
func (w *world) blocks(n *node, g int) bool { return n.blockedAt != 0 && w.groups[g].volume }

// watchVolumes blocks the volume of each node that has lost its disk, or waits for the locks or the journal of
// another node. It also plays the stall detector.
func (w *world) watchVolumes() {
	if !w.quiet() {
		w.unquiet = max(w.unquiet, w.now)
	}
	for i := range w.nodes {
		n := &w.nodes[i]
		if !n.up {
			continue
		}
		blocked := n.slow != 0 || n.member && w.now < w.replay
		for b := range w.nodes {
			other := &w.nodes[b]
			blocked = blocked || n.member && other.member && (other.slow != 0 || !w.reaches(i, b))
		}
		if blocked || n.blockedAt != 0 {
			n.freedAt = w.now
		}
		if blocked != (n.blockedAt != 0) {
			w.trace("%s: the volume blocks: %t", n.name, blocked)
			if n.blockedAt, w.changed = 0, true; blocked {
				n.blockedAt = w.now
			}
		}
		reason := n.stalled
		switch {
		case blocked && w.now >= n.blockedAt+stallAfter && w.bug != bugNoStall:
			reason = "a node or the disk does not answer"
		case !blocked && w.now >= n.freedAt+stallLinger:
			reason = ""
		}
		if reason == n.stalled {
			continue
		}
		n.stalled, w.changed = reason, true
		if d := n.daemon; d != nil {
			d.post(func() { d.placement.SetStall(reason) })
		}
	}
}
