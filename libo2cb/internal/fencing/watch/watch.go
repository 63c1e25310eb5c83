// SPDX-License-Identifier: Apache-2.0

// Package watch reads the heartbeats of a machine's volumes and pings the other nodes. All parts of fencing decide
// from its [View].
package watch

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/internal/errorlog"
	"github.com/o2cb-go/o2cb/internal/silent"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

const (
	// The time between two readings of a region. QuickPause applies during pings, after Hurry, and while a node is late.
	CalmPause  = time.Second
	QuickPause = 250 * time.Millisecond

	// ReplyTime is how late the answer to a ping may come. The rounds overlap, so that a slow network is not taken for silence.
	ReplyTime = 2 * time.Second

	// This node has trouble if two readings or two of its heartbeats are further apart than this.
	SlowReading = time.Second
	LateBeat    = 3 * time.Second
)

// View is what this node has seen of the others.
type View struct {
	Cluster *cluster.Cluster
	Me      int
	// Regions are the running regions of this node, and the other volumes that a caller of [Watcher.Include] needs.
	// Those have no Name.
	Regions  map[cluster.Region]*Region
	Answered map[int]time.Time // the last answer to a ping
	// Pings were sent without a gap from FirstPing to LastPing. PingErr is the result of the last round.
	FirstPing, LastPing time.Time
	PingErr             error
}

// Region is the state of one heartbeat area.
type Region struct {
	liveness.Region
	// Recovered is when this node's last trouble with the disk ended. Other nodes may recover later, so they are not
	// suspected until NotBefore. That is Recovered plus the duration of the trouble, which counts for at most a
	// minute.
	Recovered, NotBefore time.Time
	OwnGeneration        uint64    // the last that this node was seen to write here
	OwnArrived           time.Time // the last heartbeat of that generation has reached the disk after this
	Gone                 bool      // the kernel has removed the region
}

// Read records a successful reading.
func (r *Region) Read(me int, blocks []volume.Slot, began, ended time.Time) {
	lastRead, lastBeat := r.Ended, r.OwnBeat()
	r.Observe(me, blocks, began, ended)
	r.Gone = false
	if own := r.Blocks[me]; own.Beating() {
		r.OwnGeneration, r.OwnArrived = own.Generation, own.Prior
	}
	var trouble time.Duration
	if gap := ended.Sub(lastRead); !lastRead.IsZero() && gap > SlowReading {
		trouble = gap
	}
	if gap := r.OwnBeat().Sub(lastBeat); !lastBeat.IsZero() && gap > LateBeat {
		trouble = max(trouble, gap-liveness.Interval)
	}
	if trouble > 0 {
		r.Recovered, r.NotBefore = ended, Latest(r.NotBefore, ended.Add(min(trouble, time.Minute)))
	}
}

// Running iterates over the regions in which this node writes heartbeats.
func (v *View) Running(yield func(cluster.Region, *Region) bool) {
	for id, r := range v.Regions {
		if id.Name != "" && !yield(id, r) {
			return
		}
	}
}

// Blocks returns a node's block in each running region that has one.
func (v *View) Blocks(node int) map[cluster.Region]liveness.Block {
	blocks := map[cluster.Region]liveness.Block{}
	for id, r := range v.Running {
		if b, found := r.Blocks[node]; found {
			blocks[id] = b
		}
	}
	return blocks
}

// LastBeat returns when a node was last seen to write to a running region, or the zero time. A heartbeat that has ended
// since does not count.
func (v *View) LastBeat(node int) (last time.Time) {
	for _, r := range v.Running {
		if b := r.Blocks[node]; b.Beating() {
			last = Latest(last, b.Changed, b.Damaged)
		}
	}
	return last
}

// LastFence returns the block with a node's latest fence, unless the node has written a heartbeat since. A note stays in a
// region that the node has not used again. If the watch began later, the node's own clock says which block is newer.
func (v *View) LastFence(node int) (noted liveness.Block, found bool) {
	newer := func(a, b liveness.Block, margin time.Duration) bool {
		if a.Seen || b.Seen {
			return a.Seen && (!b.Seen || a.Changed.After(b.Changed.Add(margin)))
		}
		return liveness.WallTime(a.Slot).After(liveness.WallTime(b.Slot).Add(margin))
	}
	blocks := v.Blocks(node)
	for _, b := range blocks {
		if b.Fenced() && (!found || newer(b, noted, 0)) {
			noted, found = b, true
		}
	}
	for _, b := range blocks {
		writtenSince := b.Valid && !b.Fenced() && newer(b, noted, 2*liveness.Interval)
		if writtenSince {
			return noted, false
		}
	}
	return noted, found
}

// Threshold is the number of heartbeats that a node has to miss before the kernel declares it dead.
func (v *View) Threshold() int { return v.Cluster.Timing.DeadThreshold }

// Overdue returns the nodes that have missed five heartbeats in a region, until the kernel's recovery is certain
// to have begun. Locks and volumes can block during that time.
func (v *View) Overdue() []int { return v.missing(5) }

func (v *View) missing(beats int) (nodes []int) {
	for _, r := range v.Running {
		for node, b := range r.Blocks {
			if missed := r.BeatsSince(b.Changed); b.Beating() && missed >= beats && missed <= v.Threshold()+2 {
				nodes = append(nodes, node)
			}
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// Unrecovered returns the nodes whose death the kernel has missed. Each has started a new heartbeat in one region before
// its old one expired in another. See fault 17 in docs/kernel-faults.md.
func (v *View) Unrecovered() (nodes []int) {
	for _, abandoned := range v.Running {
		for node, old := range abandoned.Blocks {
			if !old.Beating() || abandoned.BeatsSince(old.Changed) <= v.Threshold()+2 {
				continue
			}
			for _, r := range v.Running {
				b := r.Blocks[node]
				gap := b.Started.Sub(old.Changed)
				alive := b.Beating() && r.BeatsSince(b.Changed) < 5
				startedBeforeExpiry := gap > liveness.Interval && gap < v.Cluster.Timing.DeadTime()-liveness.Interval
				if alive && startedBeforeExpiry {
					nodes = append(nodes, node)
				}
			}
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// Pinged notes that a ping was sent to each other node.
func (v *View) Pinged(now time.Time) {
	if now.Sub(v.LastPing) > SlowReading {
		v.FirstPing = now
	}
	v.LastPing = now
}

// LinkIsActive reports whether an o2net connection with this silence still receives data. An idle one has keepalive messages.
func LinkIsActive(c *cluster.Cluster, silence time.Duration) bool {
	timerSlack := max(500*time.Millisecond, c.Timing.KeepaliveDelay/8)
	return silence < c.Timing.KeepaliveDelay+timerSlack
}

// Latest returns the latest of some times.
func Latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

// Watcher keeps a View up to date. Each volume has its own goroutine, because its disk may hang.
type Watcher struct {
	host.Machine
	ctx context.Context
	log host.Log

	// mu guards the fields below. It is never held during a call of the machine, except to read its clock.
	//
	//   - readers and view.Regions have the same keys: the regions of view.Cluster, and the included devices.
	//   - A reader that was cancelled no longer changes view.
	//   - view.Cluster is never nil. It is replaced, never modified.
	//   - highest never decreases.
	mu       sync.Mutex
	view     View
	readers  host.Workers[cluster.Region]
	included map[string][]string // devices, by the caller of Include
	highest  int                 // the highest node number that the cluster has had
	pings    int                 // running calls of Ping
	hurry    bool
}

// New watches the regions of a cluster until ctx ends.
func New(ctx context.Context, m host.Machine, c *cluster.Cluster) *Watcher {
	return NewLogging(ctx, m, c, silent.Or(nil))
}

// NewLogging is like New, and logs why a region cannot be read.
func NewLogging(ctx context.Context, m host.Machine, c *cluster.Cluster, log host.Log) *Watcher {
	w := &Watcher{Machine: m, ctx: ctx, log: log, readers: host.Workers[cluster.Region]{}, included: map[string][]string{},
		view: View{Regions: map[cluster.Region]*Region{}, Answered: map[int]time.Time{}}}
	w.Follow(c)
	return w
}

// Look calls do with the view locked. do must not block.
func (w *Watcher) Look(do func(*View)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	do(&w.view)
}

// Ask is like [Watcher.Look], with a result.
func Ask[T any](w *Watcher, question func(*View) T) (answer T) {
	w.Look(func(v *View) { answer = question(v) })
	return answer
}

// Online returns the cluster of the last call of Follow.
func (w *Watcher) Online() *cluster.Cluster {
	return Ask(w, func(v *View) *cluster.Cluster { return v.Cluster })
}

// Follow takes a new reading of the cluster.
func (w *Watcher) Follow(c *cluster.Cluster) {
	w.Look(func(v *View) {
		v.Cluster, v.Me = c, c.Local().Number
		w.highest = max(w.highest, slices.Max(host.Numbers(c)))
		w.match()
	})
}

// Include also watches some devices on which this node may run no heartbeat. They replace the caller's earlier ones.
func (w *Watcher) Include(caller string, devices []string) {
	w.Look(func(*View) {
		if !slices.Equal(w.included[caller], devices) {
			w.included[caller] = devices
			w.match()
		}
	})
}

func (w *Watcher) match() {
	all := host.Regions(w.view.Cluster)
	for _, device := range slices.Concat(slices.Collect(maps.Values(w.included))...) {
		if !slices.ContainsFunc(all, func(r cluster.Region) bool { return r.Device == device }) {
			all = append(all, cluster.Region{Device: device})
		}
	}
	for _, gone := range w.readers.Match(w.ctx, all, w.read) {
		delete(w.view.Regions, gone)
	}
	for _, id := range all {
		if w.view.Regions[id] == nil {
			w.view.Regions[id] = &Region{}
		}
	}
}

// read reads a volume's blocks until ctx ends. After an error no heartbeat of this node is counted, so all rules wait.
func (w *Watcher) read(ctx context.Context, id cluster.Region) {
	var source host.Volume
	failures := errorlog.Filter{Tolerate: 5} // the device may just have been removed
	report := func(err error) {
		failures.Report(w.log.Warnf, "cannot read the heartbeats on "+id.Device+", which fencing needs", err)
	}
	change := func(do func(*View)) {
		w.Look(func(v *View) {
			if ctx.Err() == nil {
				do(v)
			}
		})
	}
	for pause := time.Duration(0); w.Sleep(ctx, pause) == nil; pause = Ask(w, w.pause) {
		if id.Name != "" && !w.Runs(w.Online(), id.Name) { // the device may be about to be removed
			change(func(v *View) { v.Regions[id] = &Region{Gone: true} })
			source = nil
			continue
		}
		if source == nil {
			found, err := w.Volume(id.Device)
			if err == nil && id.Name != "" && found.Superblock().UUID != id.Name {
				err = errors.New("the device no longer has the volume " + id.Name)
			}
			if err != nil {
				report(err)
				continue
			}
			source = found
		}
		began := w.Now()
		blocks, err := source.Heartbeats(Ask(w, func(*View) int { return w.highest + 1 }))
		if ended := w.Now(); err == nil {
			change(func(v *View) { v.Regions[id].Read(v.Me, blocks, began, ended) })
		} else {
			source = nil
		}
		report(err)
	}
}

// pause is short while a fence may be near, so that this node is ahead of its kernel.
func (w *Watcher) pause(v *View) time.Duration {
	if w.pings > 0 || w.hurry || len(v.missing(2)) > 0 {
		return QuickPause
	}
	return CalmPause
}

// Hurry sets whether the regions are read at every QuickPause even if no node is late.
func (w *Watcher) Hurry(hurry bool) { w.Look(func(*View) { w.hurry = hurry }) }

// Ping pings the other nodes until ctx ends.
func (w *Watcher) Ping(ctx context.Context) {
	w.Look(func(*View) { w.pings++ })
	defer w.Look(func(*View) { w.pings-- })
	for range w.Every(ctx, QuickPause) {
		numbers, now := map[netip.Addr]int{}, w.Now()
		for _, n := range w.Online().Nodes {
			if !n.Local {
				numbers[n.Address] = n.Number
			}
		}
		w.Look(func(v *View) { v.Pinged(now) })
		go func() {
			err := w.Machine.Ping(slices.Collect(maps.Keys(numbers)), ReplyTime, func(a netip.Addr) {
				now := w.Now()
				w.Look(func(v *View) { v.Answered[numbers[a]] = now })
			})
			w.Look(func(v *View) { v.PingErr = err })
		}()
	}
}
