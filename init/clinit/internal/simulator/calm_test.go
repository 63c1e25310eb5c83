// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
)

// settled is how long after the last event everything has to be in its place.
const settled = 400 * time.Second

// quiet reports whether the lock manager answers everybody.
func (w *world) quiet() bool {
	for i := range w.nodes {
		if n := &w.nodes[i]; n.member != n.up || n.slow != 0 || n.cut != 0 {
			return false
		}
	}
	return true
}

// checkLiveness is what holds some time after the last event.
func (w *world) checkLiveness() {
	if !w.quiet() {
		return
	}
	w.counts["calm clusters"]++
	for k := range w.desired {
		w.checkDurability(k)
	}
	for g := range w.groups {
		if w.works(g) && !w.stopsSlowly() && w.checkColocation(g) && w.checkOrder(g) {
			w.checkPlacement(g)
		}
	}
}

// healed is how long the limit on restarts can remember that a server did not work.
const healed = 11 * time.Minute

// works reports whether the server of a group works on all nodes. Otherwise it checks that the node says so.
func (w *world) works(g int) bool {
	all := true
	for i := range w.nodes {
		n := &w.nodes[i]
		wrong := n.ailments[g].wrong.is
		all = all && !wrong && !n.has[g].unit.paused
		if !wrong || n.daemon == nil || !n.alive(g) || w.groups[g].interval == 0 || w.now < n.has[g].since+settled {
			continue
		}
		if v := n.daemon.here(g).View; v.Ill == "" && !v.Busy && !v.Ending {
			w.violate("silent", "g%d does not work on node%d, which says that all is well: %+v", g, i, v)
		}
	}
	return all
}

// stopsSlowly reports whether a stop that hangs is still within its limits. The end of one is an event.
func (w *world) stopsSlowly() bool {
	for i := range w.nodes {
		if d := w.nodes[i].daemon; d != nil && slices.ContainsFunc(d.watch.stopping[:], func(since time.Duration) bool { return since != 0 && w.now > since+slowStop }) {
			return true
		}
	}
	return false
}

// runs returns the node on which the server of a group runs, or -1.
func (w *world) runs(g int) int {
	for i := range w.nodes {
		if w.nodes[i].alive(g) {
			return i
		}
	}
	return -1
}

// checkColocation checks that a group runs only on the node that has its primary. It reports whether the leader
// stays in one place, so that the group can follow.
func (w *world) checkColocation(g int) bool {
	leader := w.groups[g].with
	if leader < 0 {
		return true
	}
	if w.inColocationSet(g, func(other int) bool { return w.edited(other) || other < g && w.failsSomewhere(other) }) {
		return false
	}
	at := w.runs(g)
	if at < 0 || w.orphan(g) || w.desired[g].Frozen || w.stopBlocked(g) {
		return true
	}
	w.counts["groups with their leader"]++
	if has := w.groups[leader].lease.node; has != at {
		w.violate("apart", "g%d runs on node%d, and its leader g%d is on %d", g, at, leader, has)
	}
	return true
}

// stopBlocked reports whether a group cannot stop, because one that starts after it does not.
func (w *world) stopBlocked(g int) bool {
	next := g + 1
	return next < len(w.groups) && w.groups[next].first == g && (w.orphan(next) || w.desired[next].Frozen || w.stopBlocked(next))
}

// checkOrder checks the order of two groups. It reports whether the group can be where it should be: the first
// one runs, and the followers let this one stop.
func (w *world) checkOrder(g int) bool {
	if w.stopBlocked(g) {
		return false
	}
	first := w.groups[g].first
	switch {
	case first < 0:
		return true
	case w.edited(first) || w.failsSomewhere(first) || w.orphan(first):
		return false
	case w.runs(first) >= 0 && w.desired[first].Frozen && w.nodes[w.runs(first)].daemon.here(first).Level == "":
		return false // its record is lost, so no daemon knows that it runs until the thaw restarts it
	case w.runs(first) >= 0:
		return true
	case w.runs(g) >= 0 && !w.desired[g].Frozen && !w.orphan(g) && !w.desired[first].Frozen:
		w.violate("order", "g%d runs, and g%d does not, which it needs", g, first)
	}
	return false
}

// storesState reports whether a node reads a desired state and stores it.
func (w *world) storesState(i, k int) bool {
	n := &w.nodes[i]
	switch {
	case !n.joined() || n.full:
		return false
	case k < maxGroups:
		return k < len(w.groups) && !n.entries[k].missing
	}
	return k == haltState || k == maxGroups+i
}

// checkDurability checks that the last command applies that a node remembers.
func (w *world) checkDurability(k int) {
	now, all := w.desired[k].Serial, true
	for i := range w.nodes {
		if k < maxGroups || k == haltState || k == maxGroups+i {
			all = all && w.storesState(i, k)
		}
		if own := w.nodes[i].disk[k]; w.storesState(i, k) && max(own.Replicated.Serial, own.Pending.Serial) > now {
			w.violate("forgotten", "node%d has %+v on its disk, and %+v applies to wish %d", i, own, w.desired[k].DesiredState, k)
		}
	}
	// With a clock that was ever wrong it is not known which of two commands is the later one when
	// their nodes have not heard of each other.
	if all && w.confirmed[k] > now && !w.jumped {
		w.violate("forgotten", "wish %d was on two disks, and %+v applies", k, w.desired[k].DesiredState)
	}
	if a := &w.alone[k]; a.serial > now && w.storesState(a.node, k) && !w.jumped {
		w.violate("alone", "wish %d that was typed on node%d is lost, although that node is there; %+v applies", k, a.node, w.desired[k].DesiredState)
	}
}

// wanted reports whether a group is to run somewhere.
func (w *world) wanted(g int) bool {
	s := &w.desired[g]
	return s.Level != "" && s.Level != "stop" && !s.Frozen && w.desired[haltState].Level != yes
}

// orphan reports whether a group stays with a node by design: its daemon is away, or something of it
// does not end.
func (w *world) orphan(g int) bool {
	if l := &w.groups[g].lease; l.node >= 0 && w.nodes[l.node].daemon == nil {
		return true
	}
	for i := range w.nodes {
		if d := w.nodes[i].daemon; d != nil && d.here(g).Stuck && d.here(g).Used {
			return true
		}
	}
	return false
}

// canRun reports whether a node could run a group.
func (w *world) canRun(i, g int) bool {
	n, s := &w.nodes[i], &w.groups[g]
	d := n.daemon
	if !n.joined() || d.halting || n.entries[g].missing || w.desired[maxGroups+i].Level == yes || w.inColocationSet(g, func(other int) bool { return !w.groups[other].allows(i) }) ||
		d.saved[groupNames[g]].Memory.Barred || n.ailments[g].sick || d.here(g).Stuck {
		return false
	}
	if s.with >= 0 && (!d.placed(s.with).Owned || w.orphan(s.with)) {
		return false
	}
	r := s.conflict
	if r < 0 {
		return true
	}
	rival := d.here(r)
	// A frozen one whose processes have just failed comes back by itself.
	// One whose record is lost may have left something behind, which only its thaw removes.
	active := rival.Level != "" && rival.Level != "stop"
	recordIsLost := rival.Used && rival.Level == ""
	here := d.placed(r).Owned && (w.wanted(r) || w.desired[r].Frozen && (active || recordIsLost))
	return !here && !n.alive(r) && !rival.Stuck
}

// failsSomewhere reports whether a group, its conflicting group or its primary fails somewhere, so that it wanders.
func (w *world) failsSomewhere(g int) bool {
	for i := range w.nodes {
		if n, r := &w.nodes[i], w.groups[g].conflict; w.failsOn(n, g) || r >= 0 && w.failsOn(n, r) {
			return true
		}
	}
	return w.groups[g].with >= 0 && w.failsSomewhere(w.groups[g].with)
}

// failsOn reports whether a group fails on a node, or did so a short time ago.
func (w *world) failsOn(n *node, g int) bool {
	a := &n.ailments[g]
	return a.sick || a.wrong.is || n.has[g].unit.paused || a.unwell != 0 && w.now <= a.unwell+healed
}

// pinned reports whether a group stays on a node because a frozen one runs with it there.
func (w *world) pinned(g, at int) bool {
	for other := range w.groups {
		s := &w.groups[other]
		if s.with == g && s.lease.node == at && (w.desired[other].Frozen || w.pinned(other, at)) {
			return true
		}
	}
	return false
}

// checkPlacement checks where a group is.
func (w *world) checkPlacement(g int) {
	at, able, sent := -1, -1, false
	for i := range w.nodes {
		if !w.nodes[i].up {
			continue
		}
		if w.nodes[i].alive(g) {
			at = i
		}
		if w.canRun(i, g) {
			able, sent = i, sent || i == w.groups[g].moveTarget
		}
	}
	s, wish := &w.groups[g], &w.desired[g]
	if able >= 0 && wish.Level == "" && s.boot {
		w.violate("unasked", "g%d has no level, and the tables have one for the boot", g)
	}
	wanted, orphan := w.wanted(g), w.orphan(g)
	if sent && wanted && !orphan && at != s.moveTarget {
		w.violate("moved", "g%d was told to go to node%d, and is on %d", g, s.moveTarget, at)
	}
	if able >= 0 && at < 0 && wanted && !orphan {
		d := w.nodes[able].daemon.placed(g)
		w.violate("nowhere", "g%d runs nowhere, and node%d could run it: it is %s there: %s", g, able, d.State, d.Why)
	}
	if at >= 0 && wanted && !orphan {
		if s.address && !w.nodes[at].has[g].address && !w.nodes[at].ailments[g].sick {
			w.violate("unreachable", "g%d runs on node%d without its address", g, at)
		}
		w.checkFailback(g, at)
	}
	drainedAway := at >= 0 && w.desired[maxGroups+at].Level == yes && !w.pinned(g, at)
	if at >= 0 && !orphan && w.nodes[at].daemon != nil && !wish.Frozen && !w.nodes[at].entries[g].missing && (!wanted && wish.Serial != 0 || drainedAway) {
		d := w.nodes[at].daemon.placed(g)
		w.violate("deaf", "g%d still runs on node%d, which says %s: %s", g, at, d.State, d.Why)
	}
	for i := range w.nodes {
		w.checkReason(i, g, wanted && !orphan)
	}
}

// checkFailback checks that a group is on its first node if the tables have it come back there.
func (w *world) checkFailback(g, at int) {
	s, p := &w.groups[g], &w.nodes[at].entries[g]
	for i := range w.nodes {
		if other := &w.nodes[i].entries[g]; !slices.Equal(p.prefer, other.prefer) || p.failback != other.failback {
			s.astray = true
			return
		}
	}
	if len(p.prefer) == 0 {
		return
	}
	switch first := nodeIndex(p.prefer[0]); {
	case first == at:
		s.astray = false
	case p.failback && !(s.roams && w.nodes[first].network.CutOff()) && !s.astray && s.conflict < 0 && s.with < 0 && w.canRun(first, g) && len(w.nodes[first].daemon.saved[groupNames[g]].Memory.Failures) == 0:
		w.violate("astray", "g%d is on node%d, and comes back to node%d", g, at, first)
	}
}

// checkReason checks that what a node says of a group is true.
func (w *world) checkReason(i, g int, wanted bool) {
	n, l := &w.nodes[i], &w.groups[g].lease
	if !n.joined() || n.entries[g].missing || n.ailments[g].sick {
		return
	}
	d := n.daemon.placed(g)
	wrong := false
	switch d.State {
	case decide.Running:
		wrong = l.node != i
	case decide.Elsewhere:
		wrong = l.node == i || l.node < 0
	case decide.Waiting, decide.Acquiring, decide.Syncing, decide.Cleaning, decide.Testing, decide.Starting, decide.Leaving:
		wrong = wanted // none of them takes so long
	}
	if wrong {
		w.violate("reason", "node%d says of g%d %s: %s, for %v", i, g, d.State, d.Why, w.now-w.event)
	}
}
