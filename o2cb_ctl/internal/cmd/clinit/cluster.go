// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"context"
	"fmt"
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// clusterVerb is a first word that is about groups of the cluster.
type clusterVerb struct {
	least, most int // operands
	takes       string
}

var clusterVerbs = map[string]clusterVerb{
	"move":    {1, 2, "a group, and the node that is to have it"},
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
	if len(args) < v.least || len(args) > v.most {
		return 0, cli.BadUsage(fmt.Errorf("%s takes %s; for a group or level of that name type clinit -- %s", verb, v.takes, verb))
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

// move has a group leave its node, and with --wait waits until it has settled on another one.
func (c *call) move(ctx context.Context, client *clinit.Client, group, to string) (int, error) {
	if !c.waits {
		return cli.StatusDone, client.MoveTo(ctx, group, to)
	}
	ctx, cancel := c.limited(ctx)
	defer cancel()
	return cli.StatusDone, client.MoveAndWait(ctx, group, to)
}

// clear forgets the failure of a group, and with --wait waits until it has settled at its level.
func (c *call) clear(ctx context.Context, client *clinit.Client, group string) (int, error) {
	ctx, cancel := c.limited(ctx)
	defer cancel()
	if err := client.Clear(ctx, group); err != nil || !c.waits {
		return cli.StatusDone, err
	}
	return c.settled(ctx, client, group)
}

// settled waits until groups of the cluster have settled at their levels.
func (c *call) settled(ctx context.Context, client *clinit.Client, groups ...string) (status int, _ error) {
	report, err := client.Report(ctx)
	for _, g := range report.Groups {
		if !slices.Contains(groups, g.Name) || g.Cluster == nil || g.Cluster.Wanted == "" {
			continue
		}
		state, err := client.Wait(ctx, g.Name, g.Cluster.Wanted)
		if err != nil {
			return 0, err
		}
		status = max(status, c.verdict(g.Name, state))
	}
	return status, err
}
