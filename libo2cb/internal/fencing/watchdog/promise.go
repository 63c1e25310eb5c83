// SPDX-License-Identifier: Apache-2.0

// Package watchdog is watchdog fencing: it proves that a silent node has reset itself.
//
// Four times a second, each node promises each other one: "I reset myself when my timeout has passed since both the
// last message that you have confirmed, and my last heartbeat". The other node waits a little longer, from when it has
// received that message and read that heartbeat. Those times are later, so the clocks need only similar speeds.
//
// A promise binds only a node that loses its disks and the network within a few seconds. It ends in three ways:
//
//   - The other node confirms a later message without a promise. That happens when the disks stall.
//   - A heartbeat reaches the disks well after the last message. That happens when the network splits.
//   - The other node says that it wants no promise.
//
// The proof fails for a machine whose clock has stood still. So a fence also removes the node's keys from all its disks.
//
// This file has the rule, which touches neither disk, network nor clock. The [Service] applies it, and softdog keeps the
// promises if the service hangs (backstop.go).
package watchdog

import (
	"maps"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/keys"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
)

// Other versions rely on grace and lapse.
const (
	// grace is how long after its deadline softdog may reset a node.
	grace = time.Second
	// lapse is how long after a promise a heartbeat must be to end it.
	lapse = 2 * time.Second

	// A node makes no promise while the last confirmation or its last heartbeat is older than this.
	lateAnswer = 1500 * time.Millisecond
	lateBeat   = 3500 * time.Millisecond
	// slowDiskBackoff is how long a node makes no promise after a heartbeat that came close to its timeout. On a
	// disk that stays this slow, the death of another node would reset it.
	slowDiskBackoff = 5 * time.Second
)

// slower allows for clocks whose speeds differ by a tenth.
func slower(d time.Duration) time.Duration { return d + d/10 }

// promises has the promises between this node and the others. Its times are by this machine's monotonic clock. It
// is not safe for concurrent use.
type promises struct {
	boot    uint64
	started time.Time     // answers to the messages of an earlier process do not count
	timeout time.Duration // of the promises that this node has made
	beat    time.Time     // on each disk, a heartbeat of this node has arrived after this
	slow    time.Time     // when beat was last too old
	peers   map[int]*peer
}

type peer struct {
	last  Stamp // of its last message, by its clock
	heard time.Time

	// Its promise to this node.
	timeout   time.Duration // 0 for none
	made      time.Time     // the node was alive after this, and has made the promise then
	declined  time.Time     // when this node last told it that it wants no promise
	condemned time.Time     // when the fence began; zero without one

	// This node's promise to it.
	wants      bool
	promised   time.Time // when the last one was sent; zero for none
	latestMade time.Time // the latest possible value of the field made on that node
	confirmed  time.Time // when the last message that it has received was sent
}

func (t *promises) peer(node int) *peer {
	if t.peers[node] == nil {
		t.peers[node] = &peer{}
	}
	return t.peers[node]
}

// inherit assumes that an earlier process has promised some nodes a reset at a deadline.
func (t *promises) inherit(nodes []int, timeout time.Duration, deadline time.Time) {
	t.timeout, t.beat = timeout, deadline.Add(-timeout)
	for _, node := range nodes {
		t.peer(node).promised, t.peer(node).latestMade = t.started, t.started
	}
}

// beatAfter notes that a heartbeat of this node has reached each of its disks after some time.
func (t *promises) beatAfter(arrived, now time.Time) {
	t.beat = watch.Latest(t.beat, arrived)
	if now.Sub(t.beat) > max(t.timeout-lateAnswer, lateBeat) {
		t.slow = now
	}
}

// release ends this node's promises. It is for a node without a heartbeat, which holds no lock and no volume.
func (t *promises) release() {
	for _, p := range t.peers {
		p.promised = time.Time{}
	}
}

// hear processes a message, and reports whether it is the sender's latest.
func (t *promises) hear(m Message, now time.Time) bool {
	p := t.peer(m.From)
	switch {
	case !p.condemned.IsZero():
		return false
	case m.Sent.Boot == p.last.Boot && !m.Sent.Time.After(p.last.Time):
		return false
	case m.Sent.Boot != p.last.Boot && p.last.Boot != 0 && t.binds(p):
		return false // only the boot that has the promise can confirm or end it
	}
	p.last, p.heard = m.Sent, now
	p.timeout, p.wants = 0, false
	answersThisProcess := m.Heard.Boot == t.boot && m.Heard.Time.After(t.started) && !m.Heard.Time.After(now)
	if !answersThisProcess {
		return true
	}
	p.wants, p.confirmed = m.Wanted, watch.Latest(p.confirmed, m.Heard.Time)
	if !m.Wanted {
		p.promised = time.Time{}
	}
	if m.Heard.Time.After(p.declined) {
		p.timeout, p.made = m.Timeout, m.Heard.Time
	}
	return true
}

// say returns the next message for a node, unless that node is being fenced. offer is the timeout that this node
// can promise, or 0. Before the message leaves, softdog must be set to the deadline.
func (t *promises) say(node int, offer time.Duration, wanted bool, now time.Time) (m Message, ok bool) {
	p := t.peer(node)
	if !p.condemned.IsZero() {
		return m, false
	}
	if deadline, _ := t.deadline(); deadline.IsZero() {
		t.timeout = offer // another timeout has to wait until the old promises have ended
	}
	if !wanted {
		p.declined, p.timeout = now, 0
	}
	m = Message{Sent: Stamp{t.boot, now}, Heard: p.last, Wanted: wanted}
	agreed := offer != 0 && offer == t.timeout && p.wants
	networkOnTime := now.Sub(p.confirmed) < lateAnswer
	disksOnTime := now.Sub(t.beat) < lateBeat && (t.slow.IsZero() || now.Sub(t.slow) > slowDiskBackoff)
	if agreed && networkOnTime && disksOnTime {
		m.Timeout, p.promised, p.latestMade = offer, now, p.heard
	}
	return m, true
}

// binds reports whether a node may rely on a promise of this one.
func (t *promises) binds(p *peer) bool {
	return !p.promised.IsZero() && !p.confirmed.After(p.promised) && !t.beat.After(p.latestMade.Add(slower(lapse)))
}

// promisedNodes returns the nodes that may rely on a promise.
func (t *promises) promisedNodes() []int {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(t.peers)), func(node int) bool { return !t.binds(t.peers[node]) })
}

// deadline returns when this node has to reset itself, and the node to which it has promised that. It is zero if
// no promise binds.
func (t *promises) deadline() (deadline time.Time, node int) {
	for number, p := range t.peers {
		until := watch.Latest(p.confirmed, t.beat).Add(t.timeout)
		if t.binds(p) && (deadline.IsZero() || until.Before(deadline)) {
			deadline, node = until, number
		}
	}
	return deadline, node
}

// wait is how long after its last sign of life the node is certain to have reset itself.
func (p *peer) wait() time.Duration { return slower(p.timeout + grace) }

// expires is when the proof ends, because the node may have booted again.
func (p *peer) expires() time.Time { return p.made.Add(keys.WatchdogLimit(p.timeout)) }

// holds reports whether the node's last message had a promise that has not ended. beat is when its last heartbeat was first read.
func (p *peer) holds(beat, now time.Time) bool {
	return p.timeout != 0 && !beat.After(p.made.Add(lapse)) && now.Before(p.expires())
}

// beginFence marks the node as being fenced if its promised reset is overdue, and reports whether it is. The
// node has then reset itself, unless it is paused or has written a heartbeat after the one that was read at
// beat. From then on it gets no message, because that could postpone its reset. delay is an additional wait.
func (p *peer) beginFence(beat time.Time, delay time.Duration, now time.Time) bool {
	if !p.holds(beat, now) || now.Before(watch.Latest(p.heard, beat).Add(p.wait()+delay)) {
		return false
	}
	if p.condemned.IsZero() {
		p.condemned = now
	}
	return true
}

// resumeMessages resumes the messages to a node that has written a heartbeat since its fence began. Do not call
// it while a fence is running.
func (p *peer) resumeMessages(beat time.Time) {
	if !p.condemned.IsZero() && beat.After(p.condemned) {
		p.condemned, p.timeout = time.Time{}, 0
	}
}
