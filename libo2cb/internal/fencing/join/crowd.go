// SPDX-License-Identifier: Apache-2.0

package join

import (
	"context"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/keys"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
)

// This file keeps the nodes of a large cluster from aborting each other's starts. It only saves time: no rule that
// protects data depends on it.
//
// The start of a region is complete after three rounds in which no node joins or leaves. They need not be consecutive. The
// kernel gives up after nine rounds (o2hb_region_dev_store in fs/ocfs2/cluster/heartbeat.c). For a global region that starts
// while no other one exists, the numbers are five and fifteen. So nodes that boot a few seconds apart abort each other's
// starts, but nodes that join in the same round count as one change.
//
// A large cluster therefore starts its heartbeats in windows. A window opens when one node writes its first heartbeat,
// and the waiting nodes follow at once. If no node has started for calmTime, a node starts by itself, and so opens the
// next window. The nodes learn all that from the disk, so their clocks need not agree.

const (
	// smallCluster is the largest number of nodes that cannot abort each other. Of its nine rounds, a start needs three,
	// and loses up to two by itself: the first one if its block was never written, and the one in which this node joins.
	// That leaves four spare rounds, one for each other node.
	smallCluster = 5
	// fewMissing is how many other nodes may be missing at a start without a window. If they and this node each join in
	// another round, they use no more than the four spare rounds of a node that is still starting.
	fewMissing = 3

	// calmTime is the time between two windows, and the longest wait for one. It covers four rounds. The nodes of one
	// window can join in two of them, which leaves two rounds without a change.
	calmTime = 4 * liveness.Interval
	// windowLength is for how long a node may follow the start that has opened a window.
	windowLength = time.Second
	// windowGap is how long no node must have started before a start opens a window.
	windowGap = liveness.Interval
)

func isLarge(c *cluster.Cluster) bool { return len(c.Nodes) > smallCluster }

// needsWindow reports whether so many nodes can still join that the start may be aborted.
func (w *PeerWatch) needsWindow(alive aliveFunc) bool {
	if !isLarge(w.Cluster) {
		return false
	}
	// A connected node cannot join again: the kernel counts only the first region in which it sees a node.
	var missing []int
	for _, node := range keys.Unconnected(w.Machine, w.Cluster) {
		p := w.peers[node]
		if p == nil || !alive(p) {
			missing = append(missing, node)
		}
	}
	return len(missing) > fewMissing
}

// awaitWindow reads the volume until a window is open or no longer needed, at most for calmTime.
func (w *PeerWatch) awaitWindow(ctx context.Context, alive aliveFunc) error {
	began := w.Now()
	for w.needsWindow(alive) && !w.Group.enterWindow(began, w.Now()) {
		if err := w.Sleep(ctx, watch.QuickInterval); err != nil {
			return err
		}
		if err := w.read(); err != nil {
			return err
		}
	}
	return nil
}

// window is what the regions of a [Group] have seen of the starts of other nodes.
type window struct {
	lastStart time.Time // when another node last wrote its first heartbeat
	opened    time.Time // when the last window opened
	entered   bool      // some region of the group has ended its wait
}

// noteReading records a reading. started says that it shows the first heartbeat of another node.
func (w *window) noteReading(at time.Time, started bool) {
	if w.lastStart.IsZero() {
		// A node may have started just before the first reading.
		w.lastStart = at
		return
	}
	if !started {
		return
	}
	// Only the first start after a gap opens a window. Otherwise each late start would extend the window, and a steady
	// stream of nodes would keep it open.
	if at.Sub(w.lastStart) >= windowGap {
		w.opened = at
	}
	w.lastStart = watch.Latest(w.lastStart, at)
}

// enter reports whether a wait for a window, which has lasted since began, is over. It is then over for all regions of
// the group, because they start together and must not wait for different windows.
func (w *window) enter(began, now time.Time) bool {
	isOpen := now.Sub(w.opened) <= windowLength
	isCalm := now.Sub(w.lastStart) >= calmTime
	timedOut := now.Sub(began) >= calmTime
	if isOpen || isCalm || timedOut {
		w.entered = true
	}
	return w.entered
}
