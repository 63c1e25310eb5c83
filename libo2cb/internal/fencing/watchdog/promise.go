// SPDX-License-Identifier: Apache-2.0

package watchdog

import (
	"maps"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/keys"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
)

// This file has the bookkeeping of promises. It touches neither disk, network nor clock.
//
// With a promise, one node tells another: "I reset myself when my timeout has passed since both the last message that
// you have confirmed, and my last heartbeat". The other node later declares it dead for that reason alone. So the
// two sides must never disagree in the dangerous direction:
//
//   - The node that has promised stays bound for as long as the other one may rely on it (binds, deadline).
//   - The node that relies on a promise stops doing so earlier, and waits for longer (holds, beginFence).
//
// Otherwise a running node could be declared dead, and two nodes could hold the same lock.

// Nodes with other versions rely on these two values.
const (
	// grace is how long after its deadline softdog may reset a node.
	grace = time.Second
	// lapse is the time after a promise from which a new heartbeat of the promising node ends that promise.
	lapse = 2 * time.Second
)

// These limits keep a node from making a promise that an ordinary fault would turn into a reset.
const (
	// lateAnswer is how old the last confirmed message may be.
	lateAnswer = 1500 * time.Millisecond
	// lateBeat is how old the last heartbeat may be.
	lateBeat = 3500 * time.Millisecond
	// slowDiskBackoff is how long a node makes no promise after a heartbeat that came close to its timeout. On a
	// disk that stays this slow, the death of another node would reset it.
	slowDiskBackoff = 5 * time.Second
)

// withDrift extends a duration to allow for clocks whose speeds differ by a tenth.
func withDrift(d time.Duration) time.Duration { return d + d/10 }

// promises has the promises between this node and the others. Its times are by this machine's monotonic clock. It
// is not safe for concurrent use.
type promises struct {
	boot     uint64        // identifies this boot of this node
	started  time.Time     // when this process began
	timeout  time.Duration // of the promises that this node has made
	ownBeat  time.Time     // on each disk, a heartbeat of this node has arrived after this
	diskSlow time.Time     // when ownBeat was last too old; zero if it never was
	peers    map[int]*peer // by the node's number
}

// peer has the two promises between this node and another one.
type peer struct {
	lastStamp  Stamp     // of the peer's last message, by the peer's clock
	receivedAt time.Time // when that message arrived

	// The peer's promise to this node has three states:
	//
	//	none     timeout is 0. A message with a promise leads to made.
	//	made     timeout is set. Each message renews or ends the promise. If it runs out, beginFence leads to fencing.
	//	fencing  fenceBegan is set, and no messages are exchanged. resumeMessages leads to none.
	timeout    time.Duration
	made       time.Time // the peer has made the promise after this
	declined   time.Time // when this node last told the peer that it wants no promise
	fenceBegan time.Time

	// This node's promise to the peer. binds derives its state from these fields.
	wantsPromise bool      // the peer has asked for one in its last message
	promised     time.Time // when the last promise was sent; zero for none
	latestMade   time.Time // for that promise, the peer's field made is not later than this
	confirmed    time.Time // when the last message that the peer has confirmed was sent
}

// peer returns the entry of a node, and creates it if necessary.
func (ps *promises) peer(node int) *peer {
	if ps.peers[node] == nil {
		ps.peers[node] = &peer{}
	}
	return ps.peers[node]
}

// inherit takes over the promises of a killed process, which has promised some nodes a reset at a deadline.
func (ps *promises) inherit(nodes []int, timeout time.Duration, deadline time.Time) {
	ps.timeout = timeout
	ps.ownBeat = deadline.Add(-timeout) // so that the method deadline returns the old one
	for _, node := range nodes {
		// The times of the last promise are lost. Assuming the latest possible ones binds this node the longest.
		p := ps.peer(node)
		p.promised = ps.started
		p.latestMade = ps.started
	}
}

// noteOwnBeat records that a heartbeat of this node has reached each of its disks after the time arrived.
func (ps *promises) noteOwnBeat(arrived, now time.Time) {
	ps.ownBeat = watch.Latest(ps.ownBeat, arrived)
	if now.Sub(ps.ownBeat) > max(ps.timeout-lateAnswer, lateBeat) {
		ps.diskSlow = now
	}
}

// release ends this node's promises. It is for a node without a heartbeat, which holds no lock and no volume.
func (ps *promises) release() {
	for _, p := range ps.peers {
		p.promised = time.Time{}
	}
}

// receive processes a message from another node. It returns false if it has ignored the message.
func (ps *promises) receive(m Message, now time.Time) bool {
	p := ps.peer(m.From)
	if p.isBeingFenced() {
		// The fence relies on the promise as it was when the fence began.
		return false
	}
	sameBoot := m.Sent.Boot == p.lastStamp.Boot
	if sameBoot && !m.Sent.Time.After(p.lastStamp.Time) {
		// The message is a duplicate, or has been overtaken. It could revive a promise that has ended, or end
		// one on which the peer relies again.
		return false
	}
	if !sameBoot && p.lastStamp.Boot != 0 && ps.binds(p) {
		// Only the boot that has received this node's promise can confirm or end it. The message may be a late
		// one from an earlier boot.
		return false
	}

	// Each message replaces what the last one has said.
	p.lastStamp = m.Sent
	p.receivedAt = now
	p.timeout = 0
	p.wantsPromise = false

	// The rest counts only if the peer has sent it in answer to this process. Otherwise this node cannot tell how
	// old the message is.
	answered := m.Heard.Time
	answersThisProcess := m.Heard.Boot == ps.boot && answered.After(ps.started) && !answered.After(now)
	if !answersThisProcess {
		return true
	}
	p.confirmed = watch.Latest(p.confirmed, answered)
	p.wantsPromise = m.Wanted
	if !m.Wanted {
		// The peer relies on no earlier promise.
		p.promised = time.Time{}
	}
	// If this node has declined since the message that is being answered, the peer drops its promise as soon as it
	// learns that. Relying on such a promise could fence a node that does not reset.
	if answered.After(p.declined) {
		p.timeout = m.Timeout
		p.made = answered
	}
	return true
}

// nextMessage returns the next message for a node. ok is false if that node must not get one.
//
// offer is the timeout that this node can promise, or 0. wanted says whether this node asks for a promise in return.
// Before it sends the message, the caller must set softdog to the deadline.
func (ps *promises) nextMessage(node int, offer time.Duration, wanted bool, now time.Time) (m Message, ok bool) {
	p := ps.peer(node)
	if p.isBeingFenced() {
		// The message would confirm one of the peer's, and so postpone the reset on which the fence relies.
		return Message{}, false
	}
	// All promises of this node have the same timeout. It changes only when none binds, because a longer one would
	// postpone a reset on which a peer relies.
	if deadline, _ := ps.deadline(); deadline.IsZero() {
		ps.timeout = offer
	}
	if !wanted {
		// This message releases the peer from its promise, so this node must not rely on it any more.
		p.declined = now
		p.timeout = 0
	}
	m = Message{Sent: Stamp{Boot: ps.boot, Time: now}, Heard: p.lastStamp, Wanted: wanted}

	// A promise is renewed only while both the network and the disks work. If only the disks fail, the peer confirms a
	// message without a promise. If only the network fails, a later heartbeat reaches the disks. Either event ends the
	// last promise (see binds), so this node is not reset.
	agreed := offer != 0 && offer == ps.timeout && p.wantsPromise
	networkOnTime := now.Sub(p.confirmed) < lateAnswer
	disksOnTime := now.Sub(ps.ownBeat) < lateBeat
	disksWereSlow := !ps.diskSlow.IsZero() && now.Sub(ps.diskSlow) <= slowDiskBackoff
	if agreed && networkOnTime && disksOnTime && !disksWereSlow {
		m.Timeout = offer
		p.promised = now
		p.latestMade = p.receivedAt
	}
	return m, true
}

// binds reports whether a peer may still rely on a promise of this node.
func (ps *promises) binds(p *peer) bool {
	if p.promised.IsZero() {
		return false
	}
	if p.confirmed.After(p.promised) {
		// The peer has received a later message, which had no promise.
		return false
	}
	if ps.ownBeat.After(p.latestMade.Add(withDrift(lapse))) {
		// The peer reads that heartbeat before it fences this node, and then gives the promise up: see holds.
		return false
	}
	return true
}

// promisedNodes returns the nodes that may rely on a promise of this one.
func (ps *promises) promisedNodes() []int {
	var nodes []int
	for _, node := range slices.Sorted(maps.Keys(ps.peers)) {
		if ps.binds(ps.peers[node]) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// deadline returns when this node has to reset itself, and the node to which it has promised that. The time is zero if
// no promise binds.
func (ps *promises) deadline() (deadline time.Time, node int) {
	for number, p := range ps.peers {
		if !ps.binds(p) {
			continue
		}
		// The earliest deadline counts, because each peer can fence this node by itself.
		due := watch.Latest(p.confirmed, ps.ownBeat).Add(ps.timeout)
		if deadline.IsZero() || due.Before(deadline) {
			deadline, node = due, number
		}
	}
	return deadline, node
}

// The methods below are about the peer's promise to this node. Their parameter beat is when the peer's last heartbeat
// was first read.

// isBeingFenced reports whether this node has begun to fence the peer.
func (p *peer) isBeingFenced() bool { return !p.fenceBegan.IsZero() }

// resetWait is how long after its last sign of life the peer is certain to have reset itself.
func (p *peer) resetWait() time.Duration { return withDrift(p.timeout + grace) }

// expires is when the promise stops proving anything, because the peer may have booted again.
func (p *peer) expires() time.Time { return p.made.Add(keys.WatchdogLimit(p.timeout)) }

// holds reports whether this node may rely on a promise of the peer.
func (p *peer) holds(beat, now time.Time) bool {
	if p.timeout == 0 {
		// The peer's last message had no promise.
		return false
	}
	if beat.After(p.made.Add(lapse)) {
		// The peer has written a heartbeat well after the promise, which may have released it: see binds.
		return false
	}
	// The peer's next boot waits only for a limited time before it uses a disk. A later fence could end its new heartbeat.
	return now.Before(p.expires())
}

// beginFence reports whether the peer's promised reset is overdue, and if so marks it as being fenced. delay is an
// additional wait.
//
// After true, the peer has reset itself, unless it is paused or has written a heartbeat that this node has not read yet.
// The fence must rule those cases out.
func (p *peer) beginFence(beat time.Time, delay time.Duration, now time.Time) bool {
	if !p.holds(beat, now) {
		return false
	}
	lastSignOfLife := watch.Latest(p.receivedAt, beat)
	if now.Before(lastSignOfLife.Add(p.resetWait() + delay)) {
		// The peer may still be running.
		return false
	}
	if !p.isBeingFenced() {
		p.fenceBegan = now
	}
	return true
}

// resumeMessages resumes the messages to a peer that has written a heartbeat since its fence began. It has then booted
// again, or was only paused. Do not call it while an attempt to fence the peer is running.
func (p *peer) resumeMessages(beat time.Time) {
	if p.isBeingFenced() && beat.After(p.fenceBegan) {
		p.fenceBegan = time.Time{}
		p.timeout = 0
	}
}
