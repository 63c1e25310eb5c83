// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// ask brings a group to a level, or has the daemon read its table again.
func (c *call) ask(ctx context.Context) (int, error) {
	client := c.client()
	group, level, err := c.target()
	if err != nil {
		return 0, err
	}
	if len(c.args) == 0 && c.verbose {
		return cli.StatusDone, c.print(ctx, client)
	}
	if status, done, err := c.word(ctx, group, level); done {
		return status, err
	}
	ctx, cancel := c.limited(ctx)
	defer cancel()
	var state clinit.State
	var wrong error // mistakes in the table: what was asked is done all the same
	if level == "" {
		err = client.Reread(ctx)
	} else {
		err = client.Tell(ctx, group, level)
	}
	if errors.As(err, new(*clinit.TableError)) {
		wrong, err = err, nil
	}
	if err == nil && level != "" && c.waits {
		state, err = client.Wait(ctx, group, level)
		if errors.Is(err, context.DeadlineExceeded) {
			err = c.late(group, err)
		}
	}
	if err != nil {
		return 0, err
	}
	if c.verbose {
		if err := c.print(ctx, client); err != nil {
			return 0, err
		}
	}
	if wrong != nil {
		return 0, wrong
	}
	return c.verdict(group, state), nil
}

// verdict returns the exit status for a state that a group has settled in, and says what is wrong.
func (c *call) verdict(group string, state clinit.State) int {
	if state == clinit.Failed || state == clinit.Stuck {
		fmt.Fprintf(c.Err, "clinit: group %s is %s; clstat --why %s says why\n", group, state, group)
		return statusFailed
	}
	return cli.StatusDone
}

// late adds to the error of a wait what the group was still doing.
func (c *call) late(group string, err error) error {
	report, _ := clinit.ReadReport(c.config) // without it the error is the same
	for _, g := range report.Groups {
		if why := g.Why(); g.Name == group && len(why) > 0 {
			return fmt.Errorf("%w: group %s is %s: %s", err, group, g.State, strings.Join(why, "; "))
		}
	}
	return err
}

// target returns the group and the level of the operands, if any.
func (c *call) target() (group, level string, err error) {
	switch len(c.args) {
	case 0:
		return "", "", nil
	case 1:
		group, err = os.Hostname()
		return group, c.args[0], err
	}
	if c.args[0] == ":::ALL:::" && c.args[1] == ":::REREAD:::" {
		return "", "", nil // so programs for Cluster::Init say it
	}
	return c.args[0], c.args[1], nil
}

// limited is ctx with the limit of --wait.
func (c *call) limited(ctx context.Context) (context.Context, context.CancelFunc) {
	if c.wait <= 0 {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, c.wait)
}

// print prints name, level and state of all groups.
func (c *call) print(ctx context.Context, client *clinit.Client) error {
	r, err := client.Report(ctx)
	for _, g := range r.Groups {
		fmt.Fprintln(c.Out, g.Name, cli.Dash(g.Level), g.State)
	}
	return err
}

// shutdown stops all groups and the daemon.
func (c *call) shutdown(ctx context.Context) (int, error) {
	if len(clinit.Kept(c.config)) > 0 { // this process stops them
		defer c.service()()
	}
	client := c.client()
	ctx, cancel := c.limited(ctx)
	defer cancel()
	shutdown := client.Shutdown
	if c.keepFrozen {
		shutdown = client.ShutdownExceptFrozen
	}
	if err := shutdown(ctx); err != nil || !c.waits {
		return cli.StatusDone, err
	}
	return cli.StatusDone, client.Stopped(ctx)
}
