// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"slices"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/await"
)

// wait is a client that has typed --wait.
type wait struct {
	*await.Wait
	began time.Duration
	due   time.Duration // of its next poll
	seen  uint64        // daemon.watch.changes at its last poll
}

const (
	patience    = 30 * time.Minute // how long a client waits while faults keep coming
	clientLimit = 90 * time.Second // of a client that has a time limit
)

// await adds --wait to half of the commands.
func (d *daemon) await(r await.Request) {
	if d.w.oneIn(2) {
		r.HasTimeout = d.w.oneIn(4)
		d.w.tell("%s: --wait for %+v", d.n.name, r)
		d.waits = append(d.waits, &wait{Wait: await.New(d.placement, r), began: d.w.now})
	}
}

// pollWaits ends the waits that have a result.
func (d *daemon) pollWaits() {
	w := d.w
	d.waits = slices.DeleteFunc(d.waits, func(x *wait) bool {
		if w.now < x.due && x.seen == d.watch.changes {
			return false
		}
		r := x.Poll()
		x.due, x.seen = w.now+x.PollInterval(), d.watch.changes
		d.wake = w.now + d.pause() // the wait may have asked for a survey
		if r != nil {
			w.tell("%s: the wait for %+v ends: %+v", d.n.name, x.Request, *r)
			if r.Refusal == 0 && (x.Goal == await.Drained || r.State == group.Done || r.State == group.Passed) {
				w.checkSuccess(d.n, x, r)
			}
			return true
		}
		excused := w.stopsSlowly() || w.mayBeRecovering() || d.missesDependency()
		if !x.HasTimeout && w.now > w.event+settled && w.quiet() && !excused {
			w.violate("waits", "the wait for %+v on %s has not ended, and nothing has happened for %v", x.Request, d.n.name, w.now-w.event)
		}
		return w.now > x.began+patience || x.HasTimeout && w.now > x.began+clientLimit
	})
}

// crashStartPeriod is how long a server may take to answer after a crash, as in cltab(5).
const crashStartPeriod = 10 * time.Minute

// mayBeRecovering reports whether a server that does not work may still be within its start period, so that a wait goes on.
func (w *world) mayBeRecovering() bool {
	for i := range w.nodes {
		n := &w.nodes[i]
		for g := range w.groups {
			unanswered := n.alive(g) && n.ailments[g].wrong.is
			if unanswered && w.now < n.has[g].since+crashStartPeriod+settled {
				return true
			}
		}
	}
	return false
}

// missesDependency reports whether this node's table lacks a group that another one needs, in a world in which the node
// does not learn that the tables differ.
func (d *daemon) missesDependency() bool {
	isMissed := func(s service) bool { return s.first >= 0 && d.n.entries[s.first].missing }
	return !d.w.comparesTables && slices.ContainsFunc(d.w.groups, isMissed)
}

// TestWaitWithOtherTable: a wait ends although only the owner's table has the stopped group that the start waits for.
func TestWaitWithOtherTable(t *testing.T) {
	w := newWorld(61850)
	w.play(4*time.Hour + 16*time.Minute) // the wait has begun, and the table of its node is about to lose that group
	if len(w.nodes[3].daemon.waits) == 0 {
		t.Fatal("this seed has no such wait any more")
	}
	w.comparesTables = true
	w.play(4*time.Hour + 30*time.Minute)
	if w.found != nil {
		t.Errorf("%v: %s: %s", w, w.found.kind, w.found.text)
	}
}

// maxViewAge is how old the news may be on which a wait ends.
const maxViewAge = 10 * time.Second

// checkSuccess checks that what a successful wait reports is true, or was true a moment ago.
func (w *world) checkSuccess(n *node, x *wait, r *await.Result) {
	if !w.quiet() || w.now <= w.unquiet+maxViewAge {
		return // no node knows yet what has become of the others
	}
	w.counts["successful waits"]++
	w.recordPresence()
	lately := func(at time.Duration) bool { return at != 0 && w.now <= at+maxViewAge }
	lie := func(format string, args ...any) {
		w.violate("lies", "the wait for %+v on %s ends with %+v, and "+format, append([]any{x.Request, n.name, *r}, args...)...)
	}
	if x.Goal == await.Drained {
		i := nodeIndex(x.Node)
		for g := range w.groups {
			if !lately(w.groups[g].absent[i]) && !w.edited(g) {
				lie("g%d is still there", g)
			}
		}
		return
	}
	g, level := groupIndex(x.Group), x.Level
	if x.Goal == await.Moved {
		level = n.daemon.placed(g).Desired.Level
	}
	s := &w.groups[g]
	switch {
	case level == group.StopLevel:
		for i := range w.nodes {
			if !lately(s.absent[i]) {
				lie("the group is still on node%d", i)
			}
		}
	case x.Goal == await.Moved && !lately(s.served[nodeIndex(r.Node)]):
		lie("its server does not run there")
	case !slices.ContainsFunc(s.served[:], lately):
		lie("its server runs nowhere")
	}
}

// recordPresence notes on which nodes each group serves, and on which nothing of it is left.
func (w *world) recordPresence() {
	for i := range w.nodes {
		n := &w.nodes[i]
		for g := range w.groups {
			s, has, alive := &w.groups[g], &n.has[g], n.alive(g)
			if alive {
				s.served[i] = w.now
			}
			if has.late || !alive && !has.mounted && (!has.address || has.strayAddress) {
				s.absent[i] = w.now
			}
		}
	}
}
