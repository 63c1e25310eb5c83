// SPDX-License-Identifier: Apache-2.0

package watchdog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/internal/logtext"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/power"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
)

// keeper is the goroutine that keeps the promises, and the state that only it uses.
type keeper struct {
	*Service
	backstop *backstop

	receiving  bool
	settled    bool          // all regions have shown this node's heartbeat; an inherited promise may name any
	linger     int           // the rounds in which messages are still sent
	active     bool          // as logged
	last       time.Time     // when the last round ran
	deadline   time.Time     // of the last round
	promisedTo int           // the node that was promised the reset at that deadline
	gap        time.Duration // the last long pause between two rounds
	gapEnd     time.Time
	warned     time.Time
	reset      bool
}

// round renews the promises, resets this node if one has run out, and sends the messages. It returns the time until the
// next round, or 0 when the node has left.
func (k *keeper) round(ctx, work context.Context) time.Duration {
	c, leaving := k.Online(), ctx.Err() != nil
	k.mu.Lock()
	on, refused := k.timeout != 0 && !leaving, k.refusal != nil
	k.mu.Unlock()
	usable := k.backstop.prepare(ctx, on && !refused)

	k.mu.Lock()
	messages := k.decide(work, c, on, usable)
	deadline, promisedTo := k.promises.deadline()
	timeout, promisedNodes := k.promises.timeout, k.promises.promisedNodes()
	k.mu.Unlock()

	now := k.Now()
	if deadline.IsZero() {
		k.backstop.disarm()
	} else if !k.backstop.arm(deadline, timeout, promisedNodes) {
		maps.DeleteFunc(messages, func(_ netip.Addr, m Message) bool { return m.Timeout != 0 })
	}
	if !deadline.IsZero() && !now.Before(deadline) && !k.reset {
		k.reset = true
		k.Reset(logtext.WatchdogExpired.With(timeout.Seconds(), host.Name(c, promisedTo)))
	}
	k.deadline, k.promisedTo, k.last = deadline, promisedTo, now
	k.Hurry(k.linger > 0)
	if k.linger > 0 && !k.receiving {
		k.receiving = true
		go k.Receive(work, k.receive) // self-reset logs the error of the same call
	}
	for to, m := range messages {
		_ = k.Send(to, m.encode()) // a lost message only ends a promise
	}
	switch {
	case deadline.After(now):
		return min(roundPause, deadline.Sub(now))
	case leaving && k.linger == 0 && k.backstop.closed():
		return 0
	case !leaving && !on && k.linger == 0:
		return watch.CalmPause
	}
	return roundPause
}

// decide updates the promises and the report, starts the fences that are due, and returns the messages. The caller holds mu.
func (k *keeper) decide(work context.Context, c *cluster.Cluster, on, usable bool) map[netip.Addr]Message {
	now, own := k.Now(), watch.Ask(k.Watcher, ownHeartbeats)
	k.noteNearReset(c, now)
	k.settled = k.settled || !own.unseen
	if k.settled && len(own.digests) > 0 {
		k.promises.beatAfter(own.arrived, now)
	}
	if own.idle {
		k.promises.release()
	}
	ownKeys, problem := k.ownKeys()
	offer := k.timeout
	canBeFenced := len(ownKeys) > 0 && len(own.digests) > 0
	if !on || !usable || !canBeFenced {
		offer, ownKeys = 0, nil
	}
	deadline, _ := k.promises.deadline()
	k.linger = max(k.linger-1, 0)
	if on && !own.idle || !deadline.IsZero() {
		k.linger = lingerRounds + 1
	}
	k.logChange(!deadline.IsZero(), offer, on, problem)

	k.report.Problem, k.report.Promises = problem, nil
	messages := map[netip.Addr]Message{}
	for _, n := range c.Nodes {
		if n.Local || k.linger == 0 {
			continue
		}
		wanted := k.judge(work, c, n, on && !k.served, now)
		if m, ok := k.promises.say(n.Number, offer, wanted, now); ok {
			m.From, m.Keys, m.Heartbeats = c.Local().Number, ownKeys, own.digests
			messages[n.Address] = m
		}
	}
	return messages
}

// heartbeats is the state of this node's own heartbeats.
type heartbeats struct {
	arrived time.Time // in each region that has shown one, a heartbeat has reached the disk after this
	digests []uint64
	unseen  bool // some region has not shown one yet
	idle    bool // there are none
}

func ownHeartbeats(v *watch.View) (h heartbeats) {
	for _, r := range v.Running {
		switch {
		case r.Gone || r.OwnGeneration != 0 && r.Blocks[v.Me].Stopped():
		case r.OwnGeneration == 0:
			h.unseen = true
		default:
			h.digests = append(h.digests, digestOf(r.OwnGeneration))
			if len(h.digests) == 1 || r.OwnArrived.Before(h.arrived) {
				h.arrived = r.OwnArrived
			}
		}
	}
	slices.Sort(h.digests)
	h.idle = len(h.digests) == 0 && !h.unseen
	h.digests = h.digests[:min(len(h.digests), maxHeartbeats)]
	return h
}

// ownKeys returns this node's key on each of its disks if it may promise. Only a disk stops a node that was paused.
func (k *keeper) ownKeys() ([]uint64, *Problem) {
	own, unprotected := k.keys.Own()
	switch failure, known := errors.AsType[*host.WatchdogError](k.backstop.err); {
	case k.timeout == 0:
		return nil, nil
	case k.refusal != nil:
		return nil, k.refusal
	case unprotected != "":
		return nil, &Problem{
			Found: unprotected + " is not protected by storage fencing",
			Fix:   "o2cb_ctl fence shows why; unmount a volume that cannot be protected",
		}
	case len(own) > maxKeys:
		return nil, &Problem{fmt.Sprintf("this node uses more than %d disks", maxKeys), "use a fence device"}
	case known:
		return nil, &Problem{failure.Found, failure.Fix}
	case k.backstop.err != nil:
		return nil, &Problem{k.backstop.err.Error(), "remove that cause; the service retries every ten seconds"}
	}
	return own, nil
}

// judge starts the fence of a node whose promise has run out, and adds the node to the report. It returns whether this node
// could use a promise.
func (k *keeper) judge(work context.Context, c *cluster.Cluster, n cluster.Node, mayFence bool, now time.Time) bool {
	p, t := k.promises.peer(n.Number), k.termsOf(n.Number)
	var beat time.Time
	var named, fresh bool // this node reads a heartbeat that the promise counts, and does so on time
	blocks := map[cluster.Region]liveness.Block{}
	k.Look(func(v *watch.View) {
		beat = v.LastBeat(n.Number)
		for id, r := range v.Running {
			b := r.Blocks[n.Number]
			if !b.Beating() {
				continue
			}
			blocks[id] = b
			if slices.Contains(t.heartbeats, digestOf(b.Generation)) {
				named = true
				fresh = fresh || now.Sub(r.Began) < watch.SlowReading
			}
		}
	})
	wanted := mayFence && named && t.disks != nil
	if !t.fencing {
		p.resumeMessages(beat)
		t.failed = t.failed && !p.condemned.IsZero()
	}
	canStart := !t.fencing && wanted && fresh
	if canStart && p.beginFence(beat, k.delay(c, now), now) {
		t.fencing = true
		reset := power.Reset{Node: n.Number, Blocks: blocks, Keys: t.keys, Disks: t.disks, Expires: p.expires()}
		go k.fence(work, c, reset)
	}
	k.reportPromise(c, n, wanted && p.holds(beat, now), beat, now)
	return wanted
}

// reportPromise adds a node's promise to the report, or the reason why it makes none. beat is its last heartbeat.
func (k *keeper) reportPromise(c *cluster.Cluster, n cluster.Node, holds bool, beat, now time.Time) {
	p, t := k.promises.peer(n.Number), k.termsOf(n.Number)
	promise := Promise{Node: n.Name}
	if holds || now.Sub(beat) > 2*watch.LateBeat || k.report.Problem != nil {
		t.covered = now
	}
	switch {
	case holds:
		promise.FenceAfter = p.wait().Seconds()
	case now.Sub(t.covered) < gapTime:
	case now.Sub(p.heard) > gapTime/2:
		promise.Problem = &Problem{"no message of watchdog fencing arrives from " + n.Name,
			"on " + n.Name + ", type: o2cb_ctl configure --watchdog-fencing; if it is on there, allow ICMP echo between the nodes"}
	case len(t.keys) > 0 && t.disks == nil:
		promise.Problem = &Problem{
			Found: n.Name + " uses a disk that this node does not use",
			Fix:   "mount the same volumes on all nodes",
		}
	default:
		promise.Problem = &Problem{n.Name + " makes no promise", "on " + n.Name + ", o2cb_ctl fence shows why"}
	}
	if now.Sub(beat) < c.Timing.DeadTime() {
		k.report.Promises = append(k.report.Promises, promise)
	}
}

// delay returns how long this node waits so that nodes with lower numbers can act first.
func (k *keeper) delay(c *cluster.Cluster, now time.Time) time.Duration {
	const most = 4 // the proof would expire
	count := 0
	for node, p := range k.promises.peers {
		if node < c.Local().Number && now.Sub(p.heard) < lateAnswer {
			count++
		}
	}
	return rankDelay * time.Duration(min(count, most))
}

// noteNearReset records how close the deadline of the last round has come.
func (k *keeper) noteNearReset(c *cluster.Cluster, now time.Time) {
	if gap := now.Sub(k.last); gap > watch.SlowReading {
		k.gap, k.gapEnd = gap, now
	}
	left := max(k.deadline.Sub(now), 0).Round(time.Second / 10)
	if k.deadline.IsZero() || left >= nearReset {
		return
	}
	near := &NearReset{
		Time:  k.Wall().Round(time.Second),
		Left:  left.Seconds(),
		Cause: "it reached neither its disks nor node " + host.Name(c, k.promisedTo),
	}
	if now.Sub(k.gapEnd) < nearReset {
		near.Cause = fmt.Sprintf("the service o2cb-fence did not run for %.1f s, as in a pause or an overload of the machine", k.gap.Seconds())
	}
	if old := k.report.NearReset; old == nil || near.Left <= old.Left {
		k.report.NearReset, k.nearAt = near, now
	}
	if now.Sub(k.warned) > nearReset {
		k.warned = now
		k.log.Warnf("%s", logtext.NearReset.With(near.Left, near.Cause))
	}
}

// logChange logs the first promise, and the end of the last one. The gap in a stall or a split does not count.
func (k *keeper) logChange(bound bool, offer time.Duration, on bool, problem *Problem) {
	switch {
	case bound && !k.active:
		k.active = true
		k.log.Warnf("%s", logtext.WatchdogOn.With(k.promises.timeout.Seconds()))
	case !bound && k.active && offer == 0:
		why := cmp.Or(problem, &Problem{Found: "it runs no heartbeat on a protected disk"}).Found
		k.active = false
		if k.timeout == 0 {
			why = "the setting is off"
		} else if !on {
			why = "the service ends"
		}
		k.log.Warnf("%s", logtext.WatchdogOff.With(why))
	}
}
