// SPDX-License-Identifier: Apache-2.0

package join

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/keys"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/power"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// PeerWatch follows the other nodes on one volume while its heartbeat starts. The caller sets all exported fields.
// It is not safe for concurrent use.
type PeerWatch struct {
	host.Machine
	Cluster *cluster.Cluster // with its timing and a local node
	Volume  host.Volume
	Device  string // the kernel's name; empty if it has none
	Group   *Group
	Tell    func(string) // gets a message for each long wait and each fence

	onRead   func() // may be nil
	region   liveness.Region
	peers    map[int]*peer // the other nodes whose heartbeat has not ended
	access   keys.Access
	lastRead time.Time // zero after a failure
	troubled time.Time // when this node last had trouble with the disk
	revived  bool      // a heartbeat has continued after a silence
	// gathering is set while a start in a large cluster may have to follow the first heartbeat of another node.
	gathering bool
}

// peer is another node whose heartbeat has not ended.
type peer struct {
	watch.Tally
	number    int
	writes    int // changes of its block
	linked    int // readings in a row with an active connection
	provenOff bool
	// remembered says that the block had expired before this watch, and that the node has no key. That is not
	// part of the tally, which also applies to disks on which the node may have one.
	remembered bool
	recorded   bool   // its expiry was passed on to later boots
	endWait    func() // nil unless the wait was announced
}

// connected reports whether the kernel counts the node as alive. One reading could show a probe of the node's port.
func (p *peer) connected() bool { return p.linked > 1 }

func (p *peer) withdraw() {
	if p.endWait != nil {
		p.endWait()
		p.endWait = nil
	}
}

// withdraw ends the announcements of all waits.
func (w *PeerWatch) withdraw() {
	for _, p := range w.peers {
		p.withdraw()
	}
}

// isDead reports whether this node may start without a node.
func (w *PeerWatch) isDead(p *peer) bool {
	limit := p.Limit(w.Cluster)
	switch {
	case p.provenOff, w.access.Refuses(p.number):
		return true
	case !p.Block.Valid: // the kernel ignores such a block, but one reading may have raced with a write
		return p.Silent >= liveness.QuietTime
	case w.Since(w.troubled) < liveness.QuietTime: // its heartbeat may be about to arrive
		return false
	case p.remembered && p.Activity == "":
		return true
	case p.Activity != "" && p.Idle < limit: // its key may be just about to expire too
		return p.Silent >= limit+liveness.QuietTime
	}
	return p.Silent >= limit
}

// read reads the volume once, and updates the peers.
func (w *PeerWatch) read() error {
	me, began := w.Cluster.Local().Number, w.Now()
	blocks, err := w.Volume.Heartbeats(slices.Max(host.Numbers(w.Cluster)) + 1)
	if err != nil {
		w.lastRead, w.troubled = time.Time{}, w.Now()
		return err
	}
	w.region.Observe(me, blocks, began, w.Now())
	if w.onRead != nil {
		w.onRead()
	}
	elapsed := w.advance()
	if w.peers == nil {
		w.peers = map[int]*peer{}
	}
	started := false
	for _, node := range host.Numbers(w.Cluster) {
		if b, written := w.region.Blocks[node]; written && node != me {
			w.countSilence(b, elapsed)
			started = started || isNewWrite(b) && b.Started.Equal(w.region.Ended)
		}
	}
	w.Group.noteReading(w.region.Ended, started)
	if len(w.peers) == 0 {
		return nil
	}
	w.readConnections()
	var awaited []*peer
	for _, p := range w.peers {
		w.countIdleness(p, elapsed)
		w.applyKnownDeath(p)
		if p.Silent >= liveness.QuietTime && w.report(p) {
			awaited = append(awaited, p)
		}
	}
	if len(awaited) > 0 {
		w.Tell(w.describeWait(awaited))
	}
	return nil
}

// isNewWrite reports whether a block has a heartbeat that was written after the first reading.
func isNewWrite(b liveness.Block) bool { return b.Generation != 0 && !b.Prior.IsZero() }

// advance returns the time that a successful reading adds to a silence. Like the kernel, it counts one interval at most,
// so a stall of the disk or a pause of this node does not count against the other nodes.
func (w *PeerWatch) advance() time.Duration {
	last := w.lastRead
	w.lastRead = w.region.Ended
	if last.IsZero() {
		return 0
	}
	return min(w.lastRead.Sub(last), liveness.Interval)
}

// countSilence updates a peer from its block in the last reading.
func (w *PeerWatch) countSilence(b liveness.Block, elapsed time.Duration) {
	p := w.peers[b.Number]
	switch {
	case b.Stopped() || b.Fenced():
		if p != nil {
			p.withdraw()
			delete(w.peers, b.Number)
		}
	case p == nil:
		p = &peer{number: b.Number, Tally: w.savedTally(b.Slot)}
		p.remembered = p.Remembered(w.Machine, w.Cluster) && keys.HasNoKey(w.Machine, w.Cluster, w.Device, p.number)
		w.peers[b.Number] = p
		if w.gathering && isNewWrite(b) { // a wait for its second heartbeat would miss the window
			p.writes = 1
			w.Group.noteWrite(b.Number, b.Prior)
		}
	case p.Block == b.Slot:
		p.Silent += elapsed
	default:
		if p.Silent >= liveness.QuietTime && p.Block.Generation == b.Generation {
			w.revived = true
		}
		p.withdraw()
		*p = peer{Tally: watch.Tally{Block: b.Slot}, number: p.number, writes: p.writes + 1, linked: p.linked}
		w.Group.noteWrite(b.Number, b.Alive)
	}
}

// readConnections finds the connected peers. It reads the keys only if they matter for one of the others.
func (w *PeerWatch) readConnections() {
	unconnected, anyUnconnected := keys.Unconnected(w.Machine, w.Cluster), false
	for _, p := range w.peers {
		p.linked++
		if slices.Contains(unconnected, p.number) {
			p.linked, anyUnconnected = 0, true
		}
	}
	w.access = keys.Access{}
	if anyUnconnected {
		w.access = keys.ReadAccess(w.Machine, w.Cluster, w.Device)
	}
}

// countIdleness measures how long a node has had no activity that would let it keep its key.
func (w *PeerWatch) countIdleness(p *peer, elapsed time.Duration) {
	if activity := w.access.Activity(p.number); activity != p.Activity {
		p.Activity, p.Idle = activity, 0
	} else {
		p.Idle = min(p.Idle+elapsed, w.Since(w.Group.lastWrite(p.number)))
	}
}

// applyKnownDeath ends a node's dead time early if its death is known from elsewhere.
func (w *PeerWatch) applyKnownDeath(p *peer) {
	limit := p.Limit(w.Cluster)
	switch {
	case p.Silent >= liveness.QuietTime && power.ProvenOff(w.Machine, p.number, p.Idle):
		p.provenOff = true
		p.Silent, p.Idle = limit, limit
	case p.Expired(w.Cluster):
	case w.access.Refuses(p.number):
		p.Silent, p.OnlyIn = limit, w.Volume.Superblock().UUID
	default:
		if saved := w.savedTally(p.Block); saved.Expired(w.Cluster) {
			p.Silent, p.OnlyIn = limit, saved.OnlyIn
		}
	}
}

func (w *PeerWatch) savedTally(block volume.Slot) watch.Tally {
	return watch.LoadTally(w.Machine, w.Volume.Superblock().UUID, block)
}

// report tells other processes about a silence that has become long. It returns true when it announces a wait.
func (w *PeerWatch) report(p *peer) bool {
	v := w.Volume.Superblock()
	p.Save(w.Machine)
	if p.Expired(w.Cluster) && !p.recorded {
		p.recorded = true
		p.Remember(w.Machine, w.Cluster, v.UUID)
	}
	alive := p.linked > 0 || w.Since(w.Group.lastWrite(p.number)) < liveness.QuietTime
	dead := p.Expired(w.Cluster) || p.remembered || w.isDead(p)
	if alive {
		p.withdraw()
	}
	if alive || dead || p.endWait != nil || w.hasSentLately(p.number) {
		return false
	}
	p.endWait = power.AnnounceWait(w.Machine, p.number)
	return true
}

// maxNames limits the nodes that a message names. o2cb_ctl status lists all.
const maxNames = 5

// describeWait returns one message for the wait for some silent nodes.
func (w *PeerWatch) describeWait(awaited []*peer) string {
	var numbers []int
	var longest time.Duration
	for _, p := range awaited {
		numbers, longest = append(numbers, p.number), max(longest, p.Limit(w.Cluster)-p.Silent)
	}
	slices.Sort(numbers)
	names, device := host.Names(w.Cluster, numbers), cmp.Or(w.Volume.Superblock().Device, w.Device)
	if len(names) == 1 {
		return fmt.Sprintf("waiting up to %.0f s for %s, whose heartbeat on %s has stopped without an unmount; "+
			"if you have seen that it is off, type: o2cb_ctl fence --confirm-off %[2]s", longest.Seconds(), names[0], device)
	}
	if len(names) > maxNames {
		names = append(names[:maxNames-1], fmt.Sprintf("%d more nodes", len(names)-maxNames+1))
	}
	last := len(names) - 1
	return fmt.Sprintf("waiting up to %.0f s for %s and %s, whose heartbeats on %s have stopped without an unmount; "+
		"for each node that you have seen to be off, type: o2cb_ctl fence --confirm-off NODE",
		longest.Seconds(), strings.Join(names[:last], ", "), names[last], device)
}

// hasSentLately reports whether a node's connection may be silent only because its keepalive message is late.
func (w *PeerWatch) hasSentLately(node int) bool {
	links, _ := w.Links(w.Cluster)
	idle, connected := links[node]
	return connected && idle < w.Cluster.Timing.KeepaliveDelay+liveness.QuietTime
}

// Group connects the watches of regions that start together. A node that writes to one of them is alive for all, as
// it is for the kernel. The zero value is ready for use.
type Group struct {
	mu     sync.Mutex
	writes map[int]time.Time // by node; its last heartbeat was written after this
	window window
}

func (g *Group) noteWrite(node int, after time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.writes == nil {
		g.writes = map[int]time.Time{}
	}
	g.writes[node] = watch.Latest(g.writes[node], after)
}

func (g *Group) lastWrite(node int) time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.writes[node]
}
