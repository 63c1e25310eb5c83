// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"cmp"
	"context"
	"fmt"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

// This file has the procedures of a Client that take several requests: a safe drain, its reversal, and a move that
// waits for its result.

// TryDrain is like Drain, but returns a *StrandedError and changes nothing if a group of the node has no other node
// that is ready for it, or is frozen. It returns the groups that the drain interrupts.
func (c *Client) TryDrain(ctx context.Context, node string) (groups []string, err error) {
	a, err := c.call(ctx, request{Do: "evacuate", Node: node})
	return a.Groups, err
}

// DrainSafely is like TryDrain, and waits until the groups work on other nodes. If one fails there, it undrains the node,
// so that the group can come back, and returns ErrNotMoved. If one stays on the node, it returns the errors of Drained.
func (c *Client) DrainSafely(ctx context.Context, node string) error {
	groups, err := c.TryDrain(ctx, node)
	if err != nil {
		return err
	}
	a, err := c.callAcrossRestarts(ctx, request{Do: "evacuated", Node: node, Groups: groups})
	if err != nil || a.State != Failed {
		return err
	}
	name := cmp.Or(node, "this node")
	if err := c.Undrain(context.WithoutCancel(ctx), node); err != nil {
		return fmt.Errorf("%w, and %s is still drained: %w", ErrNotMoved, name, err)
	}
	return fmt.Errorf("%w, so %s is undrained and can take it back", ErrNotMoved, name)
}

// UndrainBack is like Undrain, and moves back the groups that the drain has moved, unless they have moved again since.
// It waits until the node is ready for all of them, and then moves one at a time. It returns ErrNotMoved when the first
// one fails there.
func (c *Client) UndrainBack(ctx context.Context, node string) error {
	if err := c.Undrain(ctx, node); err != nil {
		return err
	}
	a, err := c.callAcrossRestarts(ctx, request{Do: "returned", Node: node})
	if err != nil {
		return err
	}
	for _, group := range a.Groups {
		if err := c.moveBack(ctx, group, a.Node); err != nil {
			return err
		}
	}
	return nil
}

// moveBack moves a group. Groups that depend on it (the setting "after") stop during the move, so it also waits for
// each running group that has such a setting.
func (c *Client) moveBack(ctx context.Context, group, to string) error {
	before, err := c.Poll(ctx)
	if err == nil {
		err = c.MoveAndWait(ctx, group, to)
	}
	table, _, _ := cltab.Load(cmp.Or(before.Table, c.Config.withDefaults().Table))
	for _, g := range before.Groups {
		if err != nil || table == nil {
			break
		}
		wasRunning := g.Cluster != nil && g.Summary() == "running"
		if !wasRunning || table.After(g.Name) == nil {
			continue
		}
		var state State
		state, err = c.Wait(ctx, g.Name, g.Cluster.Wanted)
		if state == Failed || state == Stuck {
			err = failedMove(g.Name, state)
		}
	}
	return err
}

// MoveAndWait is like MoveTo, and waits until the group works on its new node. It returns ErrNotMoved if the group fails
// there, is stuck, or has settled on another node than the named one.
func (c *Client) MoveAndWait(ctx context.Context, group, to string) error {
	a, err := c.call(ctx, request{Do: "move", Group: group, Node: to})
	if err != nil {
		return err
	}
	from := a.Node
	// The group is already on the target. Moved would wait for it to leave, so accept any node.
	if from == to {
		from = ""
	}
	switch node, state, err := c.Moved(ctx, group, from); {
	case err != nil:
		return err
	case to != "" && node != to && state != Stuck:
		return notMovedError(fmt.Sprintf("group %s is on %s instead of %s; to see why, type on %[3]s: clstat --why %[1]s",
			group, node, to))
	case state == Failed || state == Stuck:
		return failedMove(group, state)
	}
	return nil
}

func failedMove(group string, state State) error {
	return notMovedError(fmt.Sprintf("group %s is %s; clstat --why %[1]s says why", group, state))
}

// notMovedError is an ErrNotMoved with its own text.
type notMovedError string

func (e notMovedError) Error() string        { return string(e) }
func (e notMovedError) Is(target error) bool { return target == ErrNotMoved }
