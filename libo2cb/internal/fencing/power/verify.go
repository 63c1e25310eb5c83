// SPDX-License-Identifier: Apache-2.0

package power

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/keys"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// This file has the steps with which an administrator's command verifies that a node is off, and declares it dead.
// They keep a wrong report, from a fence device or from the administrator, from ending the heartbeat of a running node.

// watch reads the regions and pings the nodes, until stop is called.
func (c *Command) watch(ctx context.Context) (w *watch.Watcher, stop func()) {
	ctx, stop = context.WithCancel(ctx)
	w = watch.New(ctx, c.Machine, c.cluster)
	go w.Ping(ctx)
	return w, stop
}

// seenRunning reports whether the node has answered a ping or written a heartbeat since the command began.
func (c *Command) seenRunning(v *watch.View) bool {
	return !v.Answered[c.node.Number].IsZero() || !v.LastBeat(c.node.Number).IsZero()
}

// awaitSignOfLife waits briefly until a connected node is seen running. If it drops pings, that takes a heartbeat.
// The connection itself is not enough, because it still looks active just after the node's death.
func (c *Command) awaitSignOfLife(ctx context.Context, w *watch.Watcher) error {
	began := c.Now()
	for !w.Ask(c.seenRunning) && c.Since(began) < After {
		if slices.Contains(keys.Unconnected(c.Machine, c.cluster), c.node.Number) {
			// The node is probably dead, and its fence should not wait.
			break
		}
		if err := c.Sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
	return nil
}

// awaitSilence waits until the node has been silent for length, and returns the proof that it is off. offAt is when it was
// switched off, or zero if that was long ago. The error wraps ErrRunning if the node shows a sign of life.
func (c *Command) awaitSilence(ctx context.Context, w *watch.Watcher, offAt time.Time, length time.Duration) (proof, error) {
	began := c.Now()
	node := c.node.Number
	for {
		if err := c.Sleep(ctx, pollInterval); err != nil {
			return proof{}, err
		}
		now := c.Now()
		var off *proof
		var err error
		w.Look(func(v *watch.View) {
			// A heartbeat or an answer that was in flight at the power-off is no sign of life.
			switch {
			case v.LastBeat(node).After(offAt.Add(settleTime)):
				err = fmt.Errorf("%w: %s writes heartbeats", ErrRunning, c.node.Name)
			case v.Answered[node].After(offAt.Add(watch.ReplyTime)):
				err = fmt.Errorf("%w: %s answers pings at %s", ErrRunning, c.node.Name, c.node.Address)
			case now.Sub(began) >= length && silentOnDisks(v, node, offAt, now, length):
				// If the node has no heartbeat on these disks, silentOnDisks need not wait. The first condition then
				// still gives the node time to answer a ping.
				off = &proof{
					Machine: c.Machine,
					node:    node,
					at:      now,
					blocks:  v.Blocks(node),
					note:    volume.Fence{By: v.Me, Time: c.Wall().Unix()},
				}
			case now.Sub(began) > watchLimit:
				err = fmt.Errorf("this node's own heartbeats are late, so the silence of %s proves nothing; check the disks, or use another node",
					c.node.Name)
			}
		})
		if err != nil {
			return proof{}, err
		}
		if off != nil {
			return *off, nil
		}
	}
}

// declare ends the node's heartbeats, and tells the administrator what that has achieved.
func (c *Command) declare(ctx context.Context, off proof, cause volume.Cause) error {
	off.note.Cause = cause
	awaited := isAwaited(c.Machine, off.node)
	errTimeout := errors.New("a disk does not answer; leave the node off until it does")
	ended, err := patience.AbandonAfter(ctx, watchLimit, errTimeout, func() (int, error) {
		return off.declare(ctx, c.cluster, c.tell)
	})
	// A start that waits for the node gets the proof only after a success. An error can mean that the node runs.
	if err == nil && awaited {
		err = off.publish()
	}
	if err != nil {
		return fmt.Errorf("declare %s dead: %w", c.node.Name, err)
	}

	switch {
	case ended > 0:
		off.logToKernel(c.cluster)
		c.tell(fenceMessage(c.cluster, off.node, off.note))
		// If the command ended at once, the service would suspect the node until it has read the ended heartbeat.
		_ = c.Sleep(ctx, 2*watch.QuickInterval)
	case awaited:
		c.tell("this node has stopped waiting for " + c.node.Name)
	case len(host.Regions(c.cluster)) > 0:
		c.tell("the heartbeats of " + c.node.Name + " have already stopped on the disks of this node")
	default:
		c.tell("this node runs no heartbeat, so it has not declared " + c.node.Name +
			" dead; another node may fence it as silent, and switch it on again")
	}
	return nil
}
