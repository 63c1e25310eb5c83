// SPDX-License-Identifier: Apache-2.0

package join

import (
	"context"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/keys"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
)

// A new region is steady after three rounds in which no node joins or leaves. The kernel gives up after nine rounds
// (o2hb_do_disk_heartbeat in fs/ocfs2/cluster/heartbeat.c). So nodes that boot a few seconds apart abort each other's starts.
//
// Nodes that join in the same round count as one change. A large cluster therefore starts its heartbeats in windows: a node
// waits until another one writes its first heartbeat, or until none has done so for calmTime. The nodes learn that from the
// disk, so their clocks need not agree. A window only saves time: no rule that protects data depends on it.

const (
	// smallCluster is the most nodes that cannot abort each other. A start always loses two rounds, and can spare four more.
	smallCluster = 5
	// fewMissing is how many other nodes may be missing at a start without a window. They can use up the spare rounds
	// of the last window's nodes, together with this one.
	fewMissing = 3

	// calmTime is the time between two windows, and the longest wait for one. It covers four rounds, of which a window can spoil two.
	calmTime = 4 * liveness.Interval
	// windowLength is for how long a node may follow the start that has opened a window.
	windowLength = time.Second
	// windowGap is how long no node must have started before a start opens a window. Otherwise each late start would
	// extend the window, and a steady stream of nodes would keep it open.
	windowGap = liveness.Interval

	// calmTimeout limits the wait before another attempt.
	calmTimeout = 40 * time.Second
	// minAttempts is how often a start is tried that other nodes keep aborting.
	minAttempts = 3
	// retryLimit is for how long a start in a large cluster begins further attempts. systemd allows a mount at least five minutes.
	retryLimit = 4 * time.Minute
	// minChanges is how many nodes must have joined or left to explain an abort. One change cannot use up nine rounds.
	minChanges = 2
)

func isLarge(c *cluster.Cluster) bool { return len(c.Nodes) > smallCluster }

// needsWindow reports whether so many nodes can still join that the start may be aborted. A connected node cannot: the kernel
// counts only the first region in which it sees a node.
func (w *PeerWatch) needsWindow(alive func(*peer) bool) bool {
	if !isLarge(w.Cluster) {
		return false
	}
	missing := slices.DeleteFunc(keys.Unconnected(w.Machine, w.Cluster), func(node int) bool {
		return w.peers[node] != nil && alive(w.peers[node])
	})
	return len(missing) > fewMissing
}

// awaitWindow reads the volume until a window is open or no longer needed, at most for calmTime.
func (w *PeerWatch) awaitWindow(ctx context.Context, alive func(*peer) bool) error {
	for began := w.Now(); w.needsWindow(alive) && !w.Group.enterWindow(began, w.Now()); {
		if err := w.Sleep(ctx, watch.QuickPause); err != nil {
			return err
		}
		if err := w.read(); err != nil {
			return err
		}
	}
	return nil
}

// window is what a [Group] has seen of the starts of other nodes.
type window struct {
	lastStart time.Time // or the first reading, because a node may have started just before it
	opened    time.Time
	entered   bool // by one region of the group; the others must not wait for the next window
}

// noteReading records a reading. started says that it shows the first heartbeat of another node.
func (g *Group) noteReading(at time.Time, started bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch w := &g.window; {
	case w.lastStart.IsZero():
		w.lastStart = at
	case started && at.Sub(w.lastStart) >= windowGap:
		w.lastStart, w.opened = at, at
	case started:
		w.lastStart = watch.Latest(w.lastStart, at)
	}
}

// enterWindow reports whether a wait for a window is over.
func (g *Group) enterWindow(began, now time.Time) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	w := &g.window
	w.entered = w.entered || now.Sub(w.opened) <= windowLength || now.Sub(w.lastStart) >= calmTime || now.Sub(began) >= calmTime
	return w.entered
}

// Members maps the number of each other node to the generation of its heartbeat, which changes at each start and stop.
type Members map[int]uint64

// ReadMembers reads a volume. It returns nil if the disk cannot be read.
func ReadMembers(c *cluster.Cluster, v host.Volume) Members {
	blocks, err := v.Heartbeats(v.Superblock().Area.Blocks)
	if err != nil {
		return nil
	}
	found := Members{}
	for _, block := range blocks {
		if block.Number != c.Local().Number {
			found[block.Number] = block.Generation
		}
	}
	return found
}

// ExplainAbort reports whether enough nodes have joined or left since an earlier reading to make the kernel abort a start.
func (now Members) ExplainAbort(before Members) bool { return now.changesSince(before) >= minChanges }

func (now Members) changesSince(before Members) (changes int) {
	if before == nil {
		return 0
	}
	for number, generation := range now {
		if generation != before[number] {
			changes++
		}
	}
	return changes
}

// MayRetry reports whether a start gets another attempt after other nodes have aborted it. elapsed counts from its beginning.
func MayRetry(c *cluster.Cluster, attempts int, elapsed time.Duration) bool {
	return attempts < minAttempts || isLarge(c) && elapsed < retryLimit
}

// RetryTime returns how much longer than usual another process should wait for a start that is being repeated.
func RetryTime(c *cluster.Cluster) time.Duration {
	if isLarge(c) {
		return retryLimit + calmTimeout
	}
	return (minAttempts - 1) * calmTimeout
}

// AwaitCalm waits until nodes have stopped joining and leaving. Each new attempt is a change for the other nodes too,
// so immediate retries would keep aborting those that use no windows.
func AwaitCalm(ctx context.Context, m host.Machine, c *cluster.Cluster, v host.Volume) error {
	began := m.Now()
	members, changed := ReadMembers(c, v), began
	for m.Since(changed) < calmTime && m.Since(began) < calmTimeout {
		if err := m.Sleep(ctx, watch.QuickPause); err != nil {
			return err
		}
		if now := ReadMembers(c, v); now.changesSince(members) > 0 {
			members, changed = now, m.Now()
		}
	}
	return nil
}
