// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// clusterVerb describes the operands of a verb for cluster groups.
type clusterVerb struct {
	minArgs, maxArgs int // operands
	takes            string
}

var clusterVerbs = map[string]clusterVerb{
	"move":    {1, 2, "a group, and optionally the node to move it to"},
	"freeze":  {1, 1, "a group, --all or --node NODE"},
	"thaw":    {1, 1, "a group, --all or --node NODE"},
	"clear":   {1, 1, "a group"},
	"drain":   {0, 1, "a node, or nothing for this one"},
	"undrain": {0, 1, "a node, or nothing for this one"},
}

// cluster carries out a verb.
func (c *call) cluster(ctx context.Context, verb string) (int, error) {
	v, args := clusterVerbs[verb], c.args[1:]
	if c.all || c.node != "" {
		return c.freezeAll(ctx, verb)
	}
	if len(args) < v.minArgs || len(args) > v.maxArgs {
		return 0, cli.BadUsage(fmt.Errorf("%s takes %s; for a group or level of that name type clinit -- %s",
			verb, v.takes, verb))
	}
	client := c.client()
	args = slices.Concat(args, []string{"", ""}) // an operand that is left out is empty
	first, second := args[0], args[1]
	switch verb {
	case "move":
		return c.move(ctx, client, first, second)
	case "drain":
		return cli.StatusDone, c.drain(ctx, client, first)
	case "freeze":
		return cli.StatusDone, client.Freeze(ctx, first)
	case "thaw":
		return cli.StatusDone, client.Thaw(ctx, first)
	case "clear":
		return c.clear(ctx, client, first)
	}
	return cli.StatusDone, c.undrain(ctx, client, first)
}

// move moves a group to another node. With --wait it waits until the group has settled there.
func (c *call) move(ctx context.Context, client *clinit.Client, group, to string) (int, error) {
	if !c.waits {
		return cli.StatusDone, client.MoveTo(ctx, group, to)
	}
	ctx, cancel := c.withTimeout(ctx)
	defer cancel()
	return cli.StatusDone, client.MoveAndWait(ctx, group, to)
}

// clear forgets the failure of a group, and with --wait waits until it has settled at its level.
func (c *call) clear(ctx context.Context, client *clinit.Client, group string) (int, error) {
	ctx, cancel := c.withTimeout(ctx)
	defer cancel()
	if err := client.Clear(ctx, group); err != nil || !c.waits {
		return cli.StatusDone, err
	}
	return c.waitSettled(ctx, client, group)
}

// waitSettled waits until cluster groups have settled at their levels.
func (c *call) waitSettled(ctx context.Context, client *clinit.Client, groups ...string) (status int, _ error) {
	report, err := client.Report(ctx)
	for _, g := range report.Groups {
		if !slices.Contains(groups, g.Name) || g.Cluster == nil || g.Cluster.Wanted == "" {
			continue
		}
		state, err := client.Wait(ctx, g.Name, g.Cluster.Wanted)
		if err != nil {
			return 0, err
		}
		status = max(status, c.exitStatus(g.Name, state))
	}
	return status, err
}

// checkVerbFlags refuses a flag that belongs to another verb. Ignoring --safe or --node could stop a service.
func (c *call) checkVerbFlags(verb string) error {
	freezes, named := verb == "freeze" || verb == "thaw", c.cmd.Flags().Changed("node")
	problem := ""
	selectsNodes := c.all || named
	ambiguousNodes := c.all == (c.node != "") || (c.all && named)
	switch {
	case c.safe && verb != "drain":
		problem = "--safe is for drain: clinit drain --safe [NODE]"
	case c.back && verb != "undrain":
		problem = "--back is for undrain: clinit undrain --back [NODE]"
	case c.keepFrozen && !c.kill && verb != "end":
		problem = "--keep-frozen is for -k"
	case selectsNodes && !freezes:
		problem = "--all and --node are for freeze and thaw"
	case selectsNodes && (len(c.args) > 1 || ambiguousNodes):
		problem = verb + " takes either a group, --all or --node NODE"
	default:
		return nil
	}
	return cli.BadUsage(errors.New(problem))
}

var errNotDrained = errors.New("nothing was drained")

// drain moves all groups off a node. With --wait it waits until they have left.
func (c *call) drain(ctx context.Context, client *clinit.Client, node string) error {
	ctx, cancel := c.withTimeout(ctx)
	defer cancel()
	var err error
	switch {
	case c.safe:
		err = client.DrainSafely(ctx, node)
	case c.CanAsk() && !c.edit.Yes:
		if _, err = client.TryDrain(ctx, node); err != nil && strings.HasPrefix(err.Error(), "unknown request") {
			err = client.Drain(ctx, node) // the daemon is an older version
		}
	default:
		err = client.Drain(ctx, node)
	}
	if stranded, ok := errors.AsType[*clinit.StrandedError](err); ok {
		for _, why := range stranded.Reasons {
			client.Notice(why)
		}
		if c.safe {
			return errNotDrained
		}
		if err = c.Ask(ctx, "A group stops if no other node can run it. Drain "+cmp.Or(node, "this node")+" anyway?", errNotDrained); err == nil {
			client.Notice = nil // it would repeat the reasons
			err = client.Drain(ctx, node)
		}
	}
	if err != nil || c.safe || !c.waits {
		return err
	}
	return client.Drained(ctx, node)
}

// undrain lets a node take groups again.
func (c *call) undrain(ctx context.Context, client *clinit.Client, node string) error {
	if !c.back {
		return client.Undrain(ctx, node)
	}
	ctx, cancel := c.withTimeout(ctx)
	defer cancel()
	return client.UndrainBack(ctx, node)
}

// freezeAll freezes or thaws all groups, or those of a node. A thaw with --wait waits for the restarts that it causes.
func (c *call) freezeAll(ctx context.Context, verb string) (int, error) {
	ctx, cancel := c.withTimeout(ctx)
	defer cancel()
	client := c.client()
	change, done := client.FreezeAll, "frozen"
	if verb == "thaw" {
		change, done = client.ThawAll, "thawed"
	}
	groups, err := change(ctx, c.node)
	if err == nil {
		_, err = fmt.Fprintf(c.Out, "%s: %s\n",
			done, strings.Join(append(groups, "any local groups of "+cmp.Or(c.node, "all nodes")), ", "))
	}
	if err != nil || verb != "thaw" || !c.waits {
		return cli.StatusDone, err
	}
	return c.waitSettled(ctx, client, groups...)
}
