// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"math/bits"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
)

// The invariants in this file hold at every moment. Those in calm_test.go hold some time after the last fault.

// checkSafety checks that each group is on one node at most.
func (w *world) checkSafety() {
	for g := range w.groups {
		if w.groups[g].local {
			continue
		}
		at := -1
		for i := range w.nodes {
			n := &w.nodes[i]
			// A node that has lost its heartbeat has two seconds, and cannot end what waits in the kernel.
			if !n.alive(g) || n.has[g].late && n.pinned(g) {
				continue
			}
			if at >= 0 {
				w.violate("twice", "g%d runs on node%d and node%d", g, at, i)
			}
			at = i
			// A table that lacks a group also lacks its conflict.
			if r := w.groups[g].conflict; r >= 0 && n.alive(r) && !n.entries[g].missing && !n.entries[r].missing && max(n.has[g].since, n.has[r].since) > n.restored {
				w.violate("conflict", "g%d and g%d are both on node%d", g, r, i)
			}
		}
		for i := range w.nodes {
			if has := &w.nodes[i].has[g]; at >= 0 && i != at && !has.late && (has.mounted || has.address && !has.strayAddress) {
				w.violate("leftover", "g%d runs on node%d, and its mount or its address is still on node%d", g, at, i)
			}
		}
	}
}

// checkStart checks that a node may start the server of a group.
func (w *world) checkStart(n *node, g int) {
	if !w.groups[g].allows(n.i) {
		w.violate("only", "g%d starts on %s, which its setting only does not name", g, n.name)
	}
	if m := n.daemon.saved[groupNames[g]].Memory; m.Barred && m.Leaving == decide.NoReason {
		w.violate("barred", "g%d starts on %s, where it has failed too often", g, n.name)
	}
}

// checkMount checks that a group begins to start only while the one that it needs runs.
func (w *world) checkMount(n *node, g int) {
	if first := w.groups[g].first; first >= 0 && w.couldKeepOrder(first, g) && !w.failsSomewhere(first) {
		w.recordPresence()
		if w.counts["starts after another group"]++; slices.Max(w.groups[first].served[:]) < w.now-maxViewAge {
			w.violate("order", "g%d starts on %s, and g%d does not run, which it needs", g, n.name, first)
		}
	}
}

// couldKeepOrder reports whether the nodes of two groups have been able to keep their order.
func (w *world) couldKeepOrder(first, follower int) bool {
	return w.now > w.unquiet+maxViewAge && !w.edited(first) && !w.edited(follower) && !w.orphan(first) && !w.desired[first].Frozen
}

// controls reports whether the daemon of a node has started the server of a group, and has had the cluster since.
// After the loss of the cluster or of the state file, a group is ended without regard to its order.
func (n *node) controls(g int) bool {
	return n.daemon != nil && n.has[g].since > n.daemon.began && !n.has[g].late
}

// checkStop checks that a server stops after those that need it, and is blamed for a failure only if it had one.
func (w *world) checkStop(n *node, g int) {
	d := n.daemon
	if next := g + 1; next < len(w.groups) && w.groups[next].first == g && w.couldKeepOrder(g, next) && !d.halting && n.controls(g) {
		if w.counts["stops before another group"]++; w.runs(next) >= 0 && w.nodes[w.runs(next)].controls(next) {
			w.violate("order", "g%d stops on %s, and g%d still runs, which needs it", g, n.name, next)
		}
	}
	memory := d.saved[groupNames[g]].Memory
	restarted := d.here(g).CheckFailedAt.After(epoch.Add(n.has[g].since))
	if (restarted || memory.Leaving == decide.HasFailed) && !w.failsOn(n, g) && !d.watch.blamed[g] {
		_, why := d.engine.RecentRestarts(groupNames[g], time.Hour)
		if !restarted {
			why = memory.Cause
		}
		w.violate("meddles", "g%d works on %s, and is stopped: %s", g, n.name, why)
	}
}

// checkEviction checks that an eviction takes nothing from a group that is to keep running.
func (w *world) checkEviction(n *node, g int, unit bool) {
	w.counts["evictions"]++
	if v := n.daemon.here(g); n.alive(g) && v.State == group.Done && v.Level != group.StopLevel && (unit || !n.has[g].strayAddress) {
		w.violate("evicts", "g%d runs on %s, and its unit or its address is evicted", g, n.name)
	}
}

// checkReset checks that a node has a reason of its own to reset itself, and is not the last one.
func (w *world) checkReset(n *node, why string) {
	w.counts["resets for a stuck group"]++
	others, reason := false, false
	for i := range w.nodes {
		other := &w.nodes[i]
		others = others || other != n && (other.up || w.now <= other.downAt+stallAfter)
	}
	for g := range w.groups {
		reason = reason || w.groups[g].reset && n.daemon.here(g).Stuck && n.spoiled[g]
	}
	switch {
	case !others:
		w.violate("last", "%s is the last node, and resets itself: %s", n.name, why)
	case !reason:
		w.violate("resets", "%s resets itself only because its volume has blocked: %s", n.name, why)
	}
}

// checkTaken checks that a group does not change its node without a reason.
func (w *world) checkTaken(n *node, g int) {
	s := &w.groups[g]
	if s.taken++; w.failsSomewhere(g) {
		s.taken = 0
	} else if s.taken > 12 {
		w.violate("flaps", "g%d was taken %d times since the last event", g, s.taken)
	}
	if w.now > w.event+settled && w.quiet() && !w.failsSomewhere(g) {
		w.violate("restless", "%s takes g%d, and nothing has happened for %v", n.name, g, w.now-w.event)
	}
	for i := range w.nodes {
		if a := &w.nodes[i].ailments[g]; s.interval == 0 || a.sick || !a.wrong.is || !a.wrong.lasting {
			return
		}
	}
	s.takenInVain++
	if rounds := 3 + bits.Len(uint((w.now-w.event)/(10*time.Minute))); s.takenInVain > rounds*len(w.nodes) {
		w.violate("wanders", "g%d works nowhere, and was moved %d times in %v", g, s.takenInVain, w.now-w.event)
	}
}

// observations is what the invariants remember about a daemon.
type observations struct {
	changes  uint64 // how often its state has changed
	states   [maxGroups]decide.State
	stopping [maxGroups]time.Duration // since when each group is being stopped; 0: it is not
	blamed   [maxGroups]bool          // the group had a failure when its stop was decided
	idle     time.Duration            // since when it is to end, and stops nothing
	strays   [maxGroups]time.Duration // since when it could have removed a stray
	gaveUp   bool                     // it has given up a lease since sabotage last looked
	forgot   time.Duration            // when sabotage last edited its records
}

// observe notes the decisions of a daemon, and which groups it is stopping.
func (d *daemon) observe() {
	w, n, x := d.w, d.n, &d.watch
	x.changes++
	for g := range w.groups {
		here, placed := d.here(g), d.placed(g)
		if placed.State != x.states[g] {
			w.states[[2]decide.State{x.states[g], placed.State}]++
			w.tell("%s: g%d is %s: %s", n.name, g, placed.State, placed.Why)
			x.states[g], w.changed = placed.State, true
		}
		stops := here.Ending || here.Level == group.StopLevel && here.Busy
		x.blamed[g] = stops && (x.blamed[g] || w.failsOn(n, g) || x.changes == 1)
		failed := here.Level == group.StopLevel && here.State == group.Failed // it is STUCK once it has to leave
		n.spoiled[g] = (stops || failed || here.Stuck) && (n.spoiled[g] || w.canGetStuck(n, g))
		switch since := x.stopping[g]; {
		case stops && !here.Held && !here.Stuck:
			if since == 0 {
				x.stopping[g] = w.now
			}
		case since != 0:
			if x.stopping[g] = 0; w.now > since+slowStop {
				w.counts["slow stops"]++
				w.noteEvent()
			}
		}
	}
}

// canGetStuck reports whether a group has a fault on a node that can make it STUCK.
func (w *world) canGetStuck(n *node, g int) bool {
	a := &n.ailments[g]
	return a.stopFails || a.stopHangs || w.now < n.has[g].immortal || a.unclean != 0 && w.now <= a.unclean+stopLimit
}

// The time limits. The time during which the volume blocks does not count.
const (
	slowStop   = time.Minute      // a stop without a fault is faster
	stopLimit  = 12 * time.Minute // for the stop of a unit, the stop line, and the signals after each
	endLimit   = time.Minute      // for a daemon that is to end, and has nothing left that it stops
	strayLimit = time.Minute
)

// checkTimeLimits checks the time limits of stops, of the end of a daemon, and of strays.
func (w *world) checkTimeLimits() {
	for i := range w.nodes {
		n := &w.nodes[i]
		d := n.daemon
		if d == nil {
			continue
		}
		x := &d.watch
		late := func(since, limit time.Duration) bool {
			return since != 0 && w.now > max(since, n.freedAt+stallLinger)+limit
		}
		keep := func(since *time.Duration, is bool) {
			if !is {
				*since = 0
			} else if *since == 0 {
				*since = w.now
			}
		}
		for g := range w.groups {
			if late(x.stopping[g], stopLimit) {
				w.violate("hangs", "g%d has been stopping on %s for %v, and is neither gone nor STUCK", g, n.name, w.now-x.stopping[g])
			}
			has := &n.has[g]
			stray := has.unit.stray && !n.pinned(g) || has.strayAddress
			if stray && (d.halting || d.placement.View().Joined.IsZero() || d.here(g).Held || d.here(g).Stuck) {
				stray = false // the daemon ends or does not know what is frozen, or the next stop of the group removes it
			}
			if keep(&x.strays[g], stray && !n.entries[g].missing && !w.desired[g].Frozen && x.stopping[g] == 0); late(x.strays[g], strayLimit) {
				w.violate("stray", "%s has had a stray unit or address of g%d for %v", n.name, g, w.now-x.strays[g])
			}
		}
		if keep(&x.idle, d.halting && slices.Max(x.stopping[:]) == 0); late(x.idle, endLimit) {
			w.violate("endless", "the daemon on %s is to end, and has stopped nothing for %v", n.name, w.now-x.idle)
		}
	}
}
