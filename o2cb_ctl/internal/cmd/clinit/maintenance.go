// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// checkVerbFlags refuses a flag that belongs to another verb. Ignoring --safe or --node could stop a service.
func (c *call) checkVerbFlags(verb string) error {
	freezes, named := verb == "freeze" || verb == "thaw", c.cmd.Flags().Changed("node")
	wrong := ""
	switch {
	case c.safe && verb != "drain":
		wrong = "--safe is for drain: clinit drain --safe [NODE]"
	case c.back && verb != "undrain":
		wrong = "--back is for undrain: clinit undrain --back [NODE]"
	case c.keepFrozen && !c.kill && verb != "end":
		wrong = "--keep-frozen is for -k"
	case (c.all || named) && !freezes:
		wrong = "--all and --node are for freeze and thaw"
	case (c.all || named) && (len(c.args) > 1 || c.all == (c.node != "") || c.all && named):
		wrong = verb + " takes either a group, --all or --node NODE"
	default:
		return nil
	}
	return cli.BadUsage(errors.New(wrong))
}

var errNotDrained = errors.New("nothing was drained")

// drain has all groups leave a node, and with --wait waits until they have.
func (c *call) drain(ctx context.Context, client *clinit.Client, node string) error {
	ctx, cancel := c.limited(ctx)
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
	if stranded, is := errors.AsType[*clinit.StrandedError](err); is {
		for _, why := range stranded.Reasons {
			client.Notice(why)
		}
		if c.safe {
			return errNotDrained
		}
		if err = c.Ask(ctx, "A group without another node stops. Drain "+cmp.Or(node, "this node")+" anyway?", errNotDrained); err == nil {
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
	ctx, cancel := c.limited(ctx)
	defer cancel()
	return client.UndrainBack(ctx, node)
}

// freezeAll freezes or thaws all groups, or those of a node. A thaw with --wait waits for the restarts that it causes.
func (c *call) freezeAll(ctx context.Context, verb string) (int, error) {
	ctx, cancel := c.limited(ctx)
	defer cancel()
	client := c.client()
	change, done := client.FreezeAll, "frozen"
	if verb == "thaw" {
		change, done = client.ThawAll, "thawed"
	}
	groups, err := change(ctx, c.node)
	if err == nil {
		_, err = fmt.Fprintf(c.Out, "%s: %s\n", done, strings.Join(append(groups, "any local groups of "+cmp.Or(c.node, "all nodes")), ", "))
	}
	if err != nil || verb != "thaw" || !c.waits {
		return cli.StatusDone, err
	}
	return c.settled(ctx, client, groups...)
}
