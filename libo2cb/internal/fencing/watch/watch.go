// SPDX-License-Identifier: Apache-2.0

package watch

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/errorlog"
	"github.com/o2cb-go/o2cb/internal/sys/silent"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
)

// This file has the goroutines that read the disks and ping the nodes, and so keep the View up to date.
//
// Only a successful reading of the right volume reaches the view. After a failure, the view shows no new heartbeat of
// this node either. The rules of fencing then wait, and do not take the other nodes for dead.

const (
	// IdleInterval is the usual time between two readings of a region.
	IdleInterval = time.Second
	// QuickInterval is that time while a fence may be near. It is also the time between two pings.
	QuickInterval = 250 * time.Millisecond
	// ReplyTime is how late the answer to a ping may come.
	ReplyTime = 2 * time.Second
)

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
	pings    int                 // the number of running calls of Ping
	hurry    bool                // see Hurry
}

// New watches the regions of a cluster until ctx ends.
func New(ctx context.Context, m host.Machine, c *cluster.Cluster) *Watcher {
	return NewLogging(ctx, m, c, silent.Or(nil))
}

// NewLogging is like New, and logs why a region cannot be read.
func NewLogging(ctx context.Context, m host.Machine, c *cluster.Cluster, log host.Log) *Watcher {
	w := &Watcher{
		Machine:  m,
		ctx:      ctx,
		log:      log,
		view:     View{Regions: map[cluster.Region]*Region{}, Answered: map[int]time.Time{}},
		readers:  host.Workers[cluster.Region]{},
		included: map[string][]string{},
	}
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
func (w *Watcher) Ask[T any](question func(*View) T) T {
	w.mu.Lock()
	defer w.mu.Unlock()
	return question(&w.view)
}

// Online returns the cluster of the last call of Follow.
func (w *Watcher) Online() *cluster.Cluster {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.view.Cluster
}

// Follow applies a new reading of the cluster, whose nodes or regions may have changed.
func (w *Watcher) Follow(c *cluster.Cluster) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.view.Cluster = c
	w.view.Me = c.Local().Number
	w.highest = max(w.highest, slices.Max(host.Numbers(c)))
	w.updateReaders()
}

// Include also watches some devices on which this node may run no heartbeat. They replace the caller's earlier ones.
func (w *Watcher) Include(caller string, devices []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if slices.Equal(w.included[caller], devices) {
		return
	}
	w.included[caller] = devices
	w.updateReaders()
}

// Hurry sets whether the regions are read at every QuickInterval even if no node is late.
func (w *Watcher) Hurry(hurry bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.hurry = hurry
}

// updateReaders starts and cancels goroutines until each region and each included device has one. The caller holds mu.
func (w *Watcher) updateReaders() {
	wanted := host.Regions(w.view.Cluster)
	for _, devices := range w.included {
		for _, device := range devices {
			isWatched := slices.ContainsFunc(wanted, func(r cluster.Region) bool { return r.Device == device })
			if !isWatched {
				wanted = append(wanted, cluster.Region{Device: device})
			}
		}
	}
	cancelled := w.readers.Match(w.ctx, wanted, w.read)
	for _, id := range cancelled {
		delete(w.view.Regions, id)
	}
	for _, id := range wanted {
		if w.view.Regions[id] == nil {
			w.view.Regions[id] = &Region{}
		}
	}
}

// read reads the heartbeat blocks of a volume until ctx ends. id has no Name for an included device.
func (w *Watcher) read(ctx context.Context, id cluster.Region) {
	failures := errorlog.Filter{Tolerate: 5} // the device may just have been removed
	report := func(err error) {
		failures.Report(w.log.Warnf, "cannot read the heartbeats on "+id.Device+", which fencing needs", err)
	}

	var source host.Volume // nil until the volume is opened, and after an error
	for pause := time.Duration(0); w.Sleep(ctx, pause) == nil; pause = w.nextPause() {
		if id.Name != "" && !w.Runs(w.Online(), id.Name) {
			// The kernel has stopped the region, and its device may be about to be removed.
			w.updateView(ctx, func(v *View) { v.Regions[id] = &Region{Gone: true} })
			source = nil
			continue
		}
		if source == nil {
			opened, err := w.open(id)
			if err != nil {
				report(err)
				continue
			}
			source = opened
		}

		began := w.Now()
		blocks, err := source.Heartbeats(w.blockCount())
		ended := w.Now()
		if err == nil {
			w.updateView(ctx, func(v *View) { v.Regions[id].Read(v.Me, blocks, began, ended) })
		} else {
			source = nil
		}
		report(err)
	}
}

// open opens the volume of a region or of an included device.
func (w *Watcher) open(id cluster.Region) (host.Volume, error) {
	v, err := w.Volume(id.Device)
	if err != nil {
		return nil, err
	}
	if id.Name != "" && v.Superblock().UUID != id.Name {
		// The heartbeats on another volume say nothing about who is alive in this region.
		return nil, errors.New("the device no longer has the volume " + id.Name)
	}
	return v, nil
}

// updateView applies the result of a reader, unless that reader was cancelled. Its disk may have hung for long, and its
// region may have left the view or got another reader since.
func (w *Watcher) updateView(readerCtx context.Context, change func(*View)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if readerCtx.Err() == nil {
		change(&w.view)
	}
}

// blockCount returns how many blocks a reading covers. The count does not shrink when a node is removed from the cluster.
// The kernel follows such a node until its heartbeat ends or expires (o2hb_do_disk_heartbeat in
// fs/ocfs2/cluster/heartbeat.c). If its block were no longer read, the view would show it as silent while it still writes.
func (w *Watcher) blockCount() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.highest + 1
}

// nextPause returns the time until the next reading. It is short while a fence may be near, because a silent node has to
// lose its keys before this node's kernel declares it dead.
func (w *Watcher) nextPause() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.pings > 0 || w.hurry || len(w.view.missing(2)) > 0 {
		return QuickInterval
	}
	return IdleInterval
}

// Ping pings the other nodes until ctx ends.
func (w *Watcher) Ping(ctx context.Context) {
	w.addPings(1)
	defer w.addPings(-1)
	for range w.Every(ctx, QuickInterval) {
		now := w.Now()
		numbers := map[netip.Addr]int{}
		for _, n := range w.Online().Nodes {
			if !n.Local {
				numbers[n.Address] = n.Number
			}
		}
		w.Look(func(v *View) { v.Pinged(now) })
		// The rounds overlap, so that a slow network is not taken for silence.
		go w.pingOnce(numbers)
	}
}

// addPings changes the number of running calls of Ping.
func (w *Watcher) addPings(delta int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pings += delta
}

// pingOnce sends one ping to each address, and records the answers under the given node numbers.
func (w *Watcher) pingOnce(numbers map[netip.Addr]int) {
	addresses := slices.Collect(maps.Keys(numbers))
	err := w.Machine.Ping(addresses, ReplyTime, func(from netip.Addr) {
		now := w.Now()
		w.Look(func(v *View) { v.Answered[numbers[from]] = now })
	})
	w.Look(func(v *View) { v.PingErr = err })
}
