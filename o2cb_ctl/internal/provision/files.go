// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/build"
	"github.com/o2cb-go/o2cb/libo2cb/fencefile"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

// checkFiles finds what keeps the nodes from using the table and the fence files.
func (c *convergence) checkFiles(found *problems) {
	for _, n := range c.nodes {
		if text := n.files.PowerError; text != "" {
			found.add(n.name, text, "correct the fence device; see: man o2cb-fence")
		}
		for _, note := range n.files.Notes {
			switch {
			case !note.Blocks:
			case strings.HasPrefix(note.Program, c.r.mount+"/"), note.Guest && n.facts.Mount.Device == "": // SetTable checks these after the mount
			case c.DryRun: // the caller has not installed its programs
				c.leaveNotes(n, []machine.Note{note})
			default:
				found.add(n.name, note.What, note.Fix)
			}
		}
	}
}

// fileSteps returns the nodes that lack the fence files or the table, and describes that.
func (c *convergence) fileSteps() (power, table []*node, steps []Step) {
	for _, n := range c.nodes {
		if len(n.files.Power) > 0 {
			power = append(power, n)
		}
		if len(n.files.Table) > 0 || n.files.Stopped {
			table = append(table, n)
		}
	}
	if len(power) > 0 {
		p := c.files.Power
		p.After = c.fenceAfter(power[0])
		steps = append(steps, Step{namesOf(power), describePower(p)})
	}
	if len(table) > 0 {
		does := c.files.Clinit
		does.Running, does.Enabled = true, true
		steps = append(steps, Step{namesOf(table), describeClinit(does)})
	}
	return power, table, steps
}

func (c *convergence) fenceAfter(n *node) string {
	if n.facts.Fencing == nil {
		return c.files.Power.After
	}
	return cmp.Or(c.files.Power.After, n.facts.Fencing.FenceAfter)
}

// setFiles gives the nodes the fence files and then the table, whose groups need the volume and the fencing.
func (c *convergence) setFiles(ctx context.Context) error {
	power, table, steps := c.fileSteps()
	if len(power) > 0 && len(c.files.Power.Files) > 0 {
		c.remaining = append(c.remaining, Task{namesOf(power), fmt.Sprintf("Check that the agents in %s reach their devices:", fencefile.Dir), []string{"o2cb_ctl fence --test"}})
	}
	return c.change(ctx, steps, false, "", func() error {
		err := each(power, func(n *node) error {
			_, err := call(ctx, n, machine.StepSetPower, machine.Power{Files: c.files.Power.Files, After: c.fenceAfter(n), Restart: c.files.Power.Restart})
			return err
		})
		if err != nil {
			return err
		}
		err = each(table, func(n *node) (err error) {
			n.files.Notes, err = call(ctx, n, machine.StepSetTable, c.files.Clinit)
			return err
		})
		for _, n := range table {
			c.leaveNotes(n, n.files.Notes)
		}
		return err
	})
}

// differences returns how the files of the nodes change. config is the new cluster.conf. A change that several nodes
// share is shown for the first one.
func (c *convergence) differences(config string) []string {
	all, seen := []string{}, map[string]bool{}
	for _, n := range c.nodes {
		own := build.Config{Cluster: config}.Differences(build.Config{Cluster: n.facts.Cluster}, n.name)
		for _, d := range slices.Concat(own, n.files.Power, n.files.Table) {
			if key := strings.ReplaceAll(d.Diff, n.name+":", ""); !seen[key] {
				seen[key] = true
				all = append(all, d.Diff)
			}
		}
	}
	return all
}
