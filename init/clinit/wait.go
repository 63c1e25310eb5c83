// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
	"github.com/o2cb-go/o2cb/init/clinit/internal/engine"
	"github.com/o2cb-go/o2cb/init/clinit/owner"
)

// wait answers when what was asked for has come about, or cannot any more.
func (d *daemon) wait(r request, conn *net.UnixConn) answer {
	gone := make(chan struct{})
	_ = conn.SetReadDeadline(time.Time{})
	go func() {
		defer close(gone)
		_, _ = conn.Read(make([]byte, 1)) // a client says nothing while it waits
	}()
	defer func() { // the next request is for converse to read
		_ = conn.SetReadDeadline(time.Now())
		<-gone
	}()
	w := waiting{request: r, since: time.Now(), began: time.Now()}
	for {
		var changed chan struct{}
		var a *answer
		if !d.do(func() { changed, a = d.changed, d.look(&w) }) {
			return refuse(codeHalting, ErrHalting)
		}
		if a != nil {
			return *a
		}
		select {
		case <-changed:
		case <-time.After(min(giveUpLooks*d.poll/4, d.steadyFor)):
		case <-gone:
			return refuse(codeRequest, io.ErrUnexpectedEOF)
		case <-d.done:
			return refuse(codeHalting, ErrHalting)
		}
	}
}

// giveUpLooks is how many looks at the cluster a wait for a move lasts while nothing changes. The node
// that the group was told to go to has decide.MoveLooks of them. The pause in which its last node leaves
// it to others comes on top.
const giveUpLooks = decide.MoveLooks + 10

// waiting is a request that waits. It belongs to the loop.
type waiting struct {
	request
	last  string    // what it has seen last
	since time.Time // when it saw that first
	began time.Time
}

// look returns the answer to a wait if there is one yet. What the status does not have yet is
// none: who has waited may read that next. Neither is what was wanted before the last command.
func (d *daemon) look(r *waiting) *answer {
	if d.dirty || d.placement.Behind() {
		return nil
	}
	if r.Do == "drained" {
		return d.emptied(cmp.Or(r.Node, d.node), r)
	}
	g, known := d.engine.Group(r.Group)
	if !known {
		return new(refuse(codeUnknown, &UnknownGroupError{r.Group}))
	}
	shown, state := d.shown(g)
	if r.Do == "moved" {
		return d.moved(r, shown, state)
	}
	wanted, placed := g.Wanted, false
	if seen, is := d.placement.Group(r.Group); is {
		wanted, placed = seen.Wish.Level, !seen.Mine
	}
	switch {
	case wanted != r.Level:
		a := refuse(codeSuperseded, &SupersededError{r.Group, wanted})
		a.Level = wanted
		return &a
	case state == group.Stuck:
		return &answer{Version: protocolVersion, OK: true, State: state}
	}
	settled := state.Settled() && shown == r.Level
	if !placed && g.Level == r.Level {
		if why := d.fails(g, settled, r); why != "" {
			return &answer{Version: protocolVersion, OK: true, State: group.Failed, Notice: "group " + r.Group + ": " + why}
		}
		settled = settled && (state != group.Done || d.steady(g, r))
	}
	if settled {
		return &answer{Version: protocolVersion, OK: true, State: state}
	}
	return nil
}

// A line that starts can end at once. A wait looks whether it does.
const (
	steadyAfter = time.Second // unless Config.steadyFor is set
	mostCrashes = 3           // then it is not waited for any longer
)

// fails says why a group that is waited for does not get to work; "": it still may.
func (d *daemon) fails(g engine.Group, settled bool, r *waiting) string {
	crashes, why := d.engine.Restarted(g.Name, time.Since(r.began))
	switch {
	case settled && g.Broken != "":
		return g.Broken
	case g.Relapsed.After(r.began), crashes >= mostCrashes:
		return why
	}
	return g.Ill
}

// steady reports whether the lines of a group that is DONE have run for a moment. Where checks have
// passed, they have said so. A line that ends with success each time is waited for only once.
func (d *daemon) steady(g engine.Group, r *waiting) bool {
	stood := r.stood(string(g.State) + g.Shown)
	if crashes, _ := d.engine.Restarted(g.Name, d.steadyFor); crashes > 0 || stood >= d.steadyFor {
		return crashes == 0
	}
	checked := slices.ContainsFunc(g.Runs, func(l engine.Run) bool { return l.Mode == string(cltab.Check) })
	return checked || !slices.ContainsFunc(g.Runs, func(l engine.Run) bool {
		return l.Mode == string(cltab.Respawn) && time.Since(l.Since) < d.steadyFor
	})
}

// shown returns the level and state of a group, on the node that has it if it is the cluster's.
func (d *daemon) shown(g engine.Group) (level string, state State) {
	if seen, is := d.placement.Group(g.Name); is && !seen.Mine {
		level, word, _ := strings.Cut(seen.There, " ")
		return level, State(word)
	}
	return g.Shown, g.State
}

// stood returns how long something is as it is now.
func (r *waiting) stood(now string) time.Duration {
	if now != r.last {
		r.last, r.since = now, time.Now()
	}
	return time.Since(r.since)
}

// stays reports whether nothing has changed for so long that nothing will by itself.
func (r *waiting) stays(now string, poll time.Duration) bool {
	return r.stood(now) > giveUpLooks*poll+owner.DefaultPause
}

// moved answers when a group has settled on another node than the one that r names.
func (d *daemon) moved(r *waiting, level string, state State) *answer {
	seen, is := d.placement.Group(r.Group)
	if !is {
		return refused(codeCluster, "group %s is not the cluster's any more", r.Group)
	}
	at, settled := seen.Holder, state.Settled() && level == seen.Wish.Level
	stays := r.stays(fmt.Sprint(at, settled), d.poll)
	switch {
	case state == group.Stuck, settled && at != "" && at != r.Node:
		return &answer{Version: protocolVersion, OK: true, State: state, Node: at}
	case stays && at == "":
		return refused(codeCluster, "no node has taken group %s; clstat --why %s says on each why not", r.Group, r.Group)
	case stays && settled:
		return refused(codeCluster, "group %s is on %s: no other node has taken it; clstat --why %s says on each why not", r.Group, at, r.Group)
	}
	return nil
}

// emptied answers when a node has no group of the cluster.
func (d *daemon) emptied(node string, r *waiting) *answer {
	if node == d.node && !d.placement.View().Drained {
		if !r.stays("", d.poll) {
			return nil // it has not heard of it yet, and could take another group
		}
		return refused(codeCluster, "%s is not drained any more", node)
	}
	reply := &answer{Version: protocolVersion, OK: true}
	for _, g := range d.engine.Groups() {
		seen, is := d.placement.Group(g.Name)
		if !is || seen.Holder != node {
			continue
		}
		level, state := d.shown(g)
		if level == group.StopLevel && state.Settled() {
			continue // nothing of it runs
		}
		if state == group.Stuck {
			return refused(codeStuck, "group %s is STUCK on %s; clstat --why %s says there why", g.Name, node, g.Name)
		}
		if !seen.Wish.Frozen {
			return nil
		}
		reply = refused(codeCluster, "group %s is frozen and stays on %s: clinit thaw %s", g.Name, node, g.Name)
	}
	return reply
}

// refused is the answer to a wait for what cannot come about.
func refused(code, format string, args ...any) *answer {
	return new(refuse(code, fmt.Errorf(format, args...)))
}
