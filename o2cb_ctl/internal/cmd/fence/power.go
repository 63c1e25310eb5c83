// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/libo2cb/fencefile"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// runPower carries out the forms of the verb that are about a node. node is empty for --test alone.
func (c *command) runPower(ctx context.Context, node string) error {
	if os.Geteuid() != 0 {
		return fmt.Errorf("fence devices and disks need root: %w", os.ErrPermission)
	}
	tell := func(text string) { cli.Printf(c.Std.Out, "%s\n", text) }
	switch {
	case c.test:
		return c.testDevices(ctx, node)
	case c.on:
		changed, err := fence.PowerOn(ctx, node, tell)
		return c.say(err, changed, node+" is on", node+" is on already: nothing changed")
	case c.confirmOff:
		if err := c.ask(ctx, "If "+node+" is only paused or cut off, this can destroy the volumes. Have you seen that it is off?", "--confirm-off "+node); err != nil {
			return err
		}
		return fence.ConfirmOff(ctx, node, tell)
	}
	if err := c.ask(ctx, "Switch "+node+" off at once, without a shutdown?", node); err != nil {
		return err
	}
	if err := fence.PowerOff(ctx, node, tell); err != nil {
		return err
	}
	tell("To start it again: o2cb_ctl fence --on " + node)
	return nil
}

func (c *command) ask(ctx context.Context, question, arguments string) error {
	switch {
	case c.yes:
		return nil
	case !c.Std.CanAsk():
		return errors.New("there is no terminal to confirm this on, so nothing changed; to go ahead: o2cb_ctl fence --yes " + arguments)
	}
	return c.Std.Ask(ctx, question, errors.New("nothing changed"))
}

// testDevices tests the device of one node, or of each node that has a file.
func (c *command) testDevices(ctx context.Context, node string) error {
	nodes, without, err := fence.NodesWithDevice() // fails offline, where one node can still be tested
	folder, _ := fencefile.Read("/")
	for _, name := range folder.Misnamed(slices.Concat(nodes, without)) {
		cli.Printf(c.Std.Out, "%s is ignored, because no node has this name; if it describes a fence device, rename it to %s\n",
			path.Join(fencefile.Dir, name), strings.Join(without, " or "))
	}
	if node != "" {
		nodes, without = []string{node}, nil
	} else if err != nil {
		return err
	}
	if len(nodes) == 0 {
		return errors.New("no node has a fence device; see o2cb-fence(5)")
	}
	for _, node := range without {
		cli.Printf(c.Std.Out, "%s: no fence device, because %s does not exist\n", node, path.Join(fencefile.Dir, node))
	}
	var failed []string
	for _, node := range nodes {
		r, err := fence.Test(ctx, node)
		if err != nil && (len(nodes) == 1 || ctx.Err() != nil) {
			return err
		}
		if err != nil {
			failed = append(failed, node)
			cli.Printf(c.Std.Out, "%s: %s\n", node, err.Error())
			continue
		}
		state := map[bool]string{true: "on", false: "off"}[r.On]
		cli.Printf(c.Std.Out, "%s: %s reports that it is %s, after %.1f s\n", node, r.Agent, state, r.Took.Seconds())
	}
	if len(failed) > 0 {
		return errors.New("the test has failed for " + strings.Join(failed, ", "))
	}
	return nil
}

// printPower prints the part of the report that is about fence devices.
func printPower(out io.Writer, r fence.Report) error {
	for _, e := range r.Fenced {
		cli.Printf(out, "\n%s %s\n", e.Time.Local().Format(time.DateTime), e)
	}
	if len(r.Suspects) > 0 {
		cli.Printf(out, "\nSilent, and not switched off: %s\n", strings.Join(r.Suspects, ", "))
	}
	if len(r.Devices) == 0 {
		return nil
	}
	w := tabwriter.NewWriter(out, 0, 8, 2, ' ', 0)
	fmt.Fprintln(w, "\nNODE\tAGENT\tSTATE\tDRILL")
	for _, d := range r.Devices {
		cli.Printf(w, "%s\t%s\t%s\t%s\n", d.Node, cli.Dash(d.Agent), d.State, map[bool]string{true: "pending", false: "-"}[d.DrillPending])
	}
	if err := w.Flush(); err != nil {
		return err
	}
	for _, d := range r.Devices {
		if d.Problem != "" {
			cli.Printf(out, "%s: %s\n", d.Node, d.Problem)
		}
	}
	return nil
}

// describeAfter says what a value of O2CB_FENCE_AFTER means.
func describeAfter(setting string) string {
	if setting != "" && setting[0] >= '0' && setting[0] <= '9' {
		return setting + " s of silence"
	}
	return setting
}
