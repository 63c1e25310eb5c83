// SPDX-License-Identifier: Apache-2.0

package watchdog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
)

// This file is the main loop of watchdog fencing. In each round it renews this node's promise to reset itself when it has
// lost both its disks and the network. The time of that reset is the deadline.
//
// Other nodes declare this one dead soon after its deadline. So a promise is sent only after softdog, the kernel's
// software watchdog, is set to keep it. The loop waits for no disk, no other node and no log, because a round that
// hangs would reset a healthy node.

const (
	// roundPause is the time between two messages to a node.
	roundPause = 250 * time.Millisecond
	// finalMessages is how many messages tell the other nodes that this one has stopped watchdog fencing.
	finalMessages = 2
)

// loop is the state that only the goroutine of the main loop uses.
type loop struct {
	*Service
	softdog  *softdog
	leaveCtx context.Context // ends when the service is asked to stop
	workCtx  context.Context // ends after the last round

	receiving      bool // the goroutine that receives the messages was started
	allRegionsSeen bool // at some time, each region has shown a heartbeat of this node
	sendingRounds  int  // in how many more rounds messages are sent, including the current one
	resetRequested bool // the loop has asked the kernel to reset this machine

	// These fields serve only the log and the report.
	previous  roundResult
	loggedOn  bool // the log says that this node makes promises
	nearReset nearResetState
}

// roundResult is the state of this node's promises at the end of a round.
type roundResult struct {
	at         time.Time
	deadline   time.Time // zero if no promise binds
	promisedTo int       // the node that was promised the reset at that deadline
}

// roundInput is what a round has found out before it updates the promises.
type roundInput struct {
	cluster       *cluster.Cluster
	enabled       bool // the setting is on, and the service was not asked to stop
	softdogUsable bool
}

// run runs the rounds until the service may end.
func (l *loop) run() {
	for {
		pause, done := l.round()
		if done {
			return
		}
		if l.leaveCtx.Err() == nil {
			_ = l.Sleep(l.leaveCtx, pause) // a request to stop starts the next round at once
		} else {
			_ = l.Sleep(l.workCtx, pause) // this context does not end while the loop runs
		}
	}
}

// round renews the promises, resets this node if one has run out, and sends the messages. It returns the time until the
// next round, or that the service may end.
func (l *loop) round() (pause time.Duration, done bool) {
	c := l.Online()
	leaving := l.leaveCtx.Err() != nil
	l.mu.Lock()
	enabled := l.timeout != 0 && !leaving
	refused := l.refusal != nil
	l.mu.Unlock()
	usable := l.softdog.prepare(l.leaveCtx, enabled && !refused)

	l.mu.Lock()
	messages := l.updatePromises(roundInput{cluster: c, enabled: enabled, softdogUsable: usable})
	deadline, promisedTo := l.promises.deadline()
	timeout := l.promises.timeout
	promisedNodes := l.promises.promisedNodes()
	l.mu.Unlock()

	// The deadline is by the monotonic clock. A step of the wall clock must not reset the node.
	now := l.Now()
	if deadline.IsZero() {
		l.softdog.disarm()
	} else {
		if !l.softdog.arm(deadline, timeout, promisedNodes) {
			// If this process hung, nothing would keep the new promises. So they are not sent.
			maps.DeleteFunc(messages, func(_ netip.Addr, m Message) bool { return m.Timeout != 0 })
		}
		if !now.Before(deadline) && !l.resetRequested {
			// This node has lost its disks and the network, and another node is about to declare it dead.
			l.resetRequested = true
			l.Reset(logtext.WatchdogExpired.With(timeout.Seconds(), host.Name(c, promisedTo)))
		}
	}
	l.previous = roundResult{at: now, deadline: deadline, promisedTo: promisedTo}

	// A heartbeat postpones the deadline only when this node has read it back, so the disks are read more often.
	sending := l.sendingRounds > 0
	l.Hurry(sending)
	if sending && !l.receiving {
		l.receiving = true
		go l.Receive(l.workCtx, l.receivePacket) // package selfreset makes the same call, and logs its error
	}
	for to, m := range messages {
		_ = l.Send(to, m.encode()) // a lost message only ends a promise
	}

	switch {
	case deadline.After(now):
		// A promise binds. The service must not end, and must not sleep beyond the deadline.
		return min(roundPause, deadline.Sub(now)), false
	case sending:
		return roundPause, false
	case leaving && l.softdog.mayExit():
		return 0, true
	case !leaving && !enabled:
		return watch.IdleInterval, false
	}
	return roundPause, false
}

// updatePromises updates the promises and the report, starts the fences that are due, and returns the messages to send.
// The caller holds mu.
func (l *loop) updatePromises(in roundInput) map[netip.Addr]Message {
	now := l.Now()
	own := l.Ask(ownHeartbeats)
	l.noteNearReset(in.cluster, now)

	// A promise that was inherited from a killed process may refer to any region. So a heartbeat postpones the
	// deadline only after all regions have shown one.
	if !own.unseen {
		l.allRegionsSeen = true
	}
	if l.allRegionsSeen && len(own.digests) > 0 {
		l.promises.noteOwnBeat(own.arrived, now)
	}
	if own.idle {
		// Without this, a node that has unmounted its volumes would reset when the network fails.
		l.promises.release()
	}

	// A fence removes this node's keys and ends its heartbeats. Without either, a promise is of no use.
	ownKeys, problem := l.ownKeys()
	canBeFenced := len(ownKeys) > 0 && len(own.digests) > 0
	offer := l.timeout
	if !in.enabled || !in.softdogUsable || !canBeFenced {
		offer = 0
		ownKeys = nil
	}

	// The messages continue while a promise binds, because the other node's confirmation ends it.
	deadline, _ := l.promises.deadline()
	bound := !deadline.IsZero()
	if bound || (in.enabled && !own.idle) {
		l.sendingRounds = 1 + finalMessages
	} else if l.sendingRounds > 0 {
		l.sendingRounds--
	}

	// During a stall of the disks or a network split, no promise may bind although offer is not 0. That is not logged.
	if bound {
		l.logOn()
	} else if offer == 0 {
		l.logOff(in, problem)
	}
	l.report.Problem = problem
	l.report.Promises = nil

	if l.sendingRounds == 0 {
		return nil
	}
	messages := map[netip.Addr]Message{}
	for _, n := range in.cluster.Nodes {
		if n.Local {
			continue
		}
		wanted := l.checkPeer(in, n, now)
		m, ok := l.promises.nextMessage(n.Number, offer, wanted, now)
		if !ok {
			continue
		}
		m.From = in.cluster.Local().Number
		m.Keys = ownKeys
		m.Heartbeats = own.digests
		messages[n.Address] = m
	}
	return messages
}

// heartbeats is the state of this node's own heartbeats.
type heartbeats struct {
	arrived time.Time // in each region that has shown one, a heartbeat has reached the disk after this
	digests []uint64  // identifies those heartbeats in a message
	unseen  bool      // some region has not shown a heartbeat of this node yet
	idle    bool      // this node certainly runs no heartbeat
}

// ownHeartbeats summarises this node's heartbeats in all regions.
func ownHeartbeats(v *watch.View) heartbeats {
	var h heartbeats
	for _, region := range v.Running {
		switch {
		case region.Gone:
			// The kernel has removed the region.
		case region.OwnGeneration == 0:
			h.unseen = true
		case region.Blocks[v.Me].Stopped():
			// This node has ended the heartbeat itself. One that a fence has ended still counts.
		default:
			// The oldest heartbeat counts, because the other node may read only that region.
			if len(h.digests) == 0 || region.OwnArrived.Before(h.arrived) {
				h.arrived = region.OwnArrived
			}
			h.digests = append(h.digests, digestOf(region.OwnGeneration))
		}
	}
	// A new process has not read its regions yet. If it took that for an unmount, it would drop the inherited promises.
	h.idle = len(h.digests) == 0 && !h.unseen
	slices.Sort(h.digests)
	h.digests = h.digests[:min(len(h.digests), maxHeartbeats)]
	return h
}

// ownKeys returns this node's reservation key on each of its disks, or the reason why it must make no promise.
// The caller holds mu.
func (l *loop) ownKeys() ([]uint64, *Problem) {
	own, unprotected := l.keys.Own()
	if l.timeout == 0 {
		return nil, nil
	}
	if l.refusal != nil {
		return nil, l.refusal
	}
	if unprotected != "" {
		// A paused node does not reset. After its fence, it could resume and write to that disk.
		return nil, &Problem{
			Found: unprotected + " is not protected by storage fencing",
			Fix:   "o2cb_ctl fence shows why; unmount a volume that cannot be protected",
		}
	}
	if len(own) > maxKeys {
		// A fence must remove all keys, and a message has no room for them.
		return nil, &Problem{Found: fmt.Sprintf("this node uses more than %d disks", maxKeys), Fix: "use a fence device"}
	}
	if failure, ok := errors.AsType[*host.WatchdogError](l.softdog.err); ok {
		return nil, &Problem{Found: failure.Found, Fix: failure.Fix}
	}
	if l.softdog.err != nil {
		return nil, &Problem{Found: l.softdog.err.Error(), Fix: "remove that cause; the service retries every ten seconds"}
	}
	return own, nil
}
