// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/plan"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

// statusOutOfSync is what plan exits with when there is something to do, as
// terraform plan -detailed-exitcode does.
const statusOutOfSync = 2

func newPlan(env *front.Env) *cobra.Command {
	var permissive, asJSON, noPeers bool
	cmd := &cobra.Command{
		Use:   "plan [CLUSTER]",
		Short: "Show what apply would change in the running cluster",
		Long: `plan compares the configuration file and the timeouts of the settings file with the
running cluster, and prints the steps that apply would take. It changes nothing and
does not need root.

A step marked live works while the cluster is online. A step marked offline does not:
the kernel refuses or ignores it while a heartbeat runs.

Exit status:
  0  nothing to do
  1  failure
  2  there is something to do`,
		Example: `  o2cb_ctl plan
  o2cb_ctl plan web --json | jq '.plan.steps[].label'
  o2cb_ctl apply           # next: do it`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			preview, err := Plan(cmd.Context(), env, "plan", cli.Optional(args), permissive)
			if err != nil {
				return err
			}
			if !noPeers && preview.Plan.Have != nil { // Have is nil if no cluster is registered
				report, err := env.Manager(permissive).Peers(cmd.Context(), child.PeerOptionsAt(env.Root))
				if err != nil {
					return err
				}
				preview.Peers = &report
			}
			err = cli.Show(env.Std.Out, asJSON, preview, printPreview)
			if err == nil && !preview.InSync {
				err = cli.ExitStatus(statusOutOfSync)
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&permissive, "permissive", false, "accept errors that the C tools and the kernel tolerate")
	cmd.Flags().BoolVar(&noPeers, "no-peers", false, "do not ask the other nodes for their configuration")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// Plan returns what would change in the running cluster, and prints the warnings about the files. Its errors
// name verb as the operation that failed.
func Plan(ctx context.Context, env *front.Env, verb, name string, permissive bool) (*libo2cb.Preview, error) {
	preview, err := env.Manager(permissive).Plan(ctx, name)
	if e, is := errors.AsType[*libo2cb.OperationError](err); is {
		err = &libo2cb.OperationError{Op: verb, Err: e.Err}
	}
	if err != nil {
		return nil, front.Explain(env.Std.Err, err, permissive)
	}
	front.PrintWarnings(env.Std.Err, preview.Findings)
	front.PrintWarnings(env.Std.Err, preview.SettingsFindings)
	return preview, nil
}

// printPreview prints the steps, each with its label, the nodes that differ, and
// what to type next.
func printPreview(w io.Writer, p *libo2cb.Preview) error {
	if p.InSync {
		cli.Printf(w, "Cluster %s is in sync: nothing to do\n", p.Cluster)
		return printDiffering(w, p.Peers)
	}
	cli.Printf(w, "Cluster %s, as node %s:\n", p.Cluster, p.LocalNode)
	if err := printSteps(w, p); err != nil {
		return err
	}
	switch {
	case p.Interrupted == nil:
		// No earlier operation was interrupted.
	case p.Interrupted.Unreadable != "":
		cli.PrintLine(w, p.Interrupted)
	default:
		cli.Printf(w, "%s: o2cb_ctl apply completes it, o2cb_ctl undo takes it back\n", p.Interrupted)
	}
	for _, region := range p.Broken {
		cli.Printf(w, "Region %s has no device, because its start was cut short: o2cb_ctl heartbeat stop %[1]s\n",
			region)
	}
	if err := printDiffering(w, p.Peers); err != nil {
		return err
	}
	if p.Plan.Empty() && len(p.Broken) > 0 {
		return nil
	}
	_, err := cli.PrintLine(w, nextCommand(p))
	return err
}

// printDiffering prints the nodes that run with another configuration than this one.
func printDiffering(w io.Writer, r *libo2cb.PeerReport) error {
	if r == nil {
		return nil
	}
	for _, peer := range r.Peers {
		if peer.State != libo2cb.PeerDiffers {
			continue
		}
		if _, err := cli.Printf(w, "Node %s %s\n", peer.Name, front.Comparison(peer)); err != nil {
			return err
		}
	}
	return nil
}

func printSteps(w io.Writer, p *libo2cb.Preview) error {
	table := cli.NewTabWriter(w)
	if !p.Loaded {
		fmt.Fprintln(table, "  live\tload the cluster stack")
	}
	for _, step := range p.Plan.Steps {
		fmt.Fprintf(table, "  %s\t%s\n", labelWord(step), step)
	}
	return table.Flush()
}

// labelWord returns "live" for a step that works now, and otherwise the condition that the step needs.
func labelWord(s plan.Step) string {
	switch {
	case s.Label == plan.Live:
		return "live"
	case s.Needs == plan.PeerDown:
		return "peer down"
	case s.Needs == plan.Unmount:
		return "unmount"
	}
	return "offline"
}

// nextCommand returns the advice on how to carry out the plan.
func nextCommand(p *libo2cb.Preview) string {
	offline := len(p.Plan.Offline())
	// Without a step that needs the whole cluster offline, the steps only wait for a peer to stop or for an
	// unmount.
	waiting := !slices.ContainsFunc(p.Plan.Offline(), func(s plan.Step) bool { return s.Needs == plan.ClusterOffline })
	restart := fmt.Sprintf("o2cb_ctl offline %s && o2cb_ctl online %[1]s", p.Cluster)
	if slices.ContainsFunc(p.Plan.Offline(), plan.Step.AllNodes) {
		restart = "on all nodes together, o2cb_ctl offline " + p.Cluster + " on each, then o2cb_ctl online on each"
	}
	switch {
	case offline == 0:
		return "To make these changes: o2cb_ctl apply"
	case waiting:
		return "Live changes only: o2cb_ctl apply --live. All changes, once the peer is down or the volumes are unmounted: o2cb_ctl apply"
	case offline == len(p.Plan.Steps):
		return "To make these changes: " + restart
	}
	return "Live changes only: o2cb_ctl apply --live. All changes: " + restart
}
