// SPDX-License-Identifier: Apache-2.0

package watchdog

import (
	"context"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/power"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
)

// This file fences another node whose promise has run out. That node has promised to reset itself soon after it has lost
// both its disks and the network. promise.go computes when that has happened.
//
// The checks here make sure that this node can rely on the promise: it must read a heartbeat to which the promise
// refers, and it must be able to remove the node's keys from all its disks.

const (
	// rankDelay is the wait for each answering node with a lower number. It only saves double work.
	rankDelay = 500 * time.Millisecond
	// maxRank is how many such nodes count. After a longer wait the promise would be too old to prove anything.
	maxRank = 4
)

// peerHeartbeats is what this node has read of another node's heartbeats.
type peerHeartbeats struct {
	last   time.Time                         // when the last one was first read
	blocks map[cluster.Region]liveness.Block // of the heartbeats that have not ended
	named  bool                              // the node's last message names one of them
	fresh  bool                              // the region of such a heartbeat was read a moment ago
}

// readPeerHeartbeats returns the state of a node's heartbeats. digests are those in its last message.
func readPeerHeartbeats(v *watch.View, node int, digests []uint64, now time.Time) peerHeartbeats {
	h := peerHeartbeats{last: v.LastBeat(node), blocks: map[cluster.Region]liveness.Block{}}
	for id, region := range v.Running {
		b := region.Blocks[node]
		if !b.Beating() {
			continue
		}
		h.blocks[id] = b
		if !slices.Contains(digests, digestOf(b.Generation)) {
			continue
		}
		h.named = true
		if now.Sub(region.Began) < watch.SlowReading {
			h.fresh = true
		}
	}
	return h
}

// checkPeer starts the fence of a node if its promise has run out, and adds the node to the report. It returns whether this
// node wants a promise from it. The caller holds mu.
func (l *loop) checkPeer(in roundInput, n cluster.Node, now time.Time) (wanted bool) {
	p := l.promises.peer(n.Number)
	info := l.infoOf(n.Number)
	beats := l.Ask(func(v *watch.View) peerHeartbeats {
		return readPeerHeartbeats(v, n.Number, info.heartbeats, now)
	})

	switch {
	case !in.enabled:
		// The setting is off, or the service is about to end.
	case l.nodeServesDisk:
		// The death of the node that serves the disk would reset all nodes that have promised.
	case !beats.named:
		// The peer's heartbeats postpone its reset, and this node would not see that.
	case info.disks == nil:
		// The peer has a disk from which this node cannot remove its key. If it were only paused, it could
		// write to that disk after the fence.
	default:
		wanted = true
	}

	// While an attempt is running, the messages must not resume: a confirmation could postpone the peer's reset.
	if !info.fenceRunning {
		p.resumeMessages(beats.last)
		if !p.isBeingFenced() {
			info.failureLogged = false
		}
		// Without a fresh reading, the peer may have written heartbeats that this node has not seen.
		if wanted && beats.fresh && p.beginFence(beats.last, l.delay(in.cluster, now), now) {
			info.fenceRunning = true
			reset := power.Reset{
				Node:    n.Number,
				Blocks:  beats.blocks,
				Keys:    info.keys,
				Disks:   info.disks,
				Expires: p.expires(),
			}
			go l.fence(l.workCtx, in.cluster, reset)
		}
	}

	holds := wanted && p.holds(beats.last, now)
	l.reportPromise(in.cluster, n, holds, beats.last, now)
	return wanted
}

// delay returns how long this node waits so that nodes with lower numbers can act first. The caller holds mu.
func (l *loop) delay(c *cluster.Cluster, now time.Time) time.Duration {
	rank := 0
	for node, p := range l.promises.peers {
		if node < c.Local().Number && now.Sub(p.receivedAt) < lateAnswer {
			rank++
		}
	}
	return rankDelay * time.Duration(min(rank, maxRank))
}

// fence makes one attempt to declare a node dead. It blocks while a disk does, so it has its own goroutine.
func (s *Service) fence(ctx context.Context, c *cluster.Cluster, r power.Reset) {
	err := r.Declare(ctx, s.Machine, c, func(event string) { s.log.Warnf("%s", event) })

	s.mu.Lock()
	info := s.infoOf(r.Node)
	if err != nil && !info.failureLogged && ctx.Err() == nil {
		s.log.Warnf("%s", logtext.WatchdogFailed.With(host.Name(c, r.Node), err))
	}
	info.failureLogged = err != nil
	s.mu.Unlock()

	// The next attempt waits until the Watcher has read the result of this one.
	_ = s.Sleep(ctx, watch.IdleInterval)

	s.mu.Lock()
	defer s.mu.Unlock()
	info.fenceRunning = false
}
