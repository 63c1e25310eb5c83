// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

// errNeedsConfirmation ends an apply that needs confirmation, but cannot ask for it.
var errNeedsConfirmation = errors.New("nothing was changed: without a terminal apply needs --yes")

func newApply(env *front.Env) *cobra.Command {
	var permissive, live, asJSON bool
	var care front.Caution
	cmd := &cobra.Command{
		Use:   "apply [CLUSTER]",
		Short: "Change the running cluster to match the file",
		Long: `apply shows what plan shows, asks, and takes the steps. If one fails, it undoes the
others. If the file or the kernel has changed since the question, it does nothing.
Nodes, and the regions of a global heartbeat, can be added and removed while volumes
are mounted and locks are held.

If a step needs the cluster offline, apply does nothing; with --live it takes the
other steps. If apply is killed, plan shows how far it came; the next apply completes
it, and undo takes it back.

Exit status:
  0  done, or there was nothing to do
  1  nothing was changed`,
		Example: `  o2cb_ctl plan                     # what would it do?
  o2cb_ctl apply
  o2cb_ctl apply web --yes --live
  o2cb_ctl undo                     # and back`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			preview, err := Plan(cmd.Context(), env, "apply", cli.Optional(args), permissive)
			if err != nil {
				return err
			}
			if live {
				printLeftOut(env.Std.Err, preview)
				preview = preview.Live()
			}
			if care.DryRun {
				return PrintPreviewed(cmd.Context(), env, preview, asJSON)
			}
			if err := confirm(cmd.Context(), env, preview, care.Yes, asJSON); err != nil {
				return err
			}
			ctx, stop := cli.CatchSignals(cmd.Context())
			defer stop()
			report, err := env.Manager(permissive).Apply(ctx, preview)
			if _, offline := errors.AsType[*libo2cb.NeedsOfflineError](err); offline && !preview.Plan.Live().Empty() {
				err = fmt.Errorf("%w; live changes only: o2cb_ctl apply --live", err)
			}
			return printResult(env, report, err, permissive, asJSON)
		},
		PostRun: env.PublishAndStartFence,
	}
	cmd.Flags().BoolVar(&permissive, "permissive", false, "accept errors that the C tools and the kernel tolerate")
	env.AddTrust(cmd.Flags())
	cmd.Flags().BoolVar(&live, "live", false, "take only the steps that work while the cluster is online")
	care.Add(cmd.Flags())
	env.AddTimeout(cmd.Flags())
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// confirm shows a preview and asks whether to continue. Without a terminal, --yes is required. If the
// preview cannot be applied, confirm only shows it, and the library then reports the reason.
func confirm(ctx context.Context, env *front.Env, p *libo2cb.Preview, yes, asJSON bool) error {
	offline := len(p.Plan.Offline()) > 0
	confirmed := yes && !offline
	onlyBroken := len(p.Broken) > 0 && p.Plan.Empty()
	if p.InSync || confirmed || onlyBroken {
		return nil
	}
	if !asJSON {
		if err := printSteps(env.Std.Err, p); err != nil {
			return err
		}
	}
	switch {
	case offline:
		return nil
	case asJSON || !env.Std.CanAsk():
		return errNeedsConfirmation
	}
	return env.Std.Ask(ctx, "Apply it?", cli.ErrRefused)
}

// PrintPreviewed prints the dry run of online or apply, or returns the error with which they would refuse.
func PrintPreviewed(ctx context.Context, env *front.Env, p *libo2cb.Preview, asJSON bool) error {
	if steps := p.Plan.Offline(); len(steps) > 0 {
		return &libo2cb.NeedsOfflineError{Cluster: p.Cluster, Steps: steps}
	}
	would := libo2cb.Report{
		Cluster:          p.Cluster,
		LocalNode:        p.LocalNode,
		Online:           p.EndsOnline(),
		Steps:            p.Plan.Steps,
		Findings:         p.Findings,
		SettingsFindings: p.SettingsFindings,
	}
	actions, err := env.DryRun(false).Load(ctx)
	if err != nil && !p.Loaded {
		return err
	}
	would.Stack = actions
	if p.Loaded { // it can still lack the kernel's parameters
		would.Stack = slices.DeleteFunc(actions, func(a stack.Action) bool { return a.Already })
	}
	if asJSON {
		return cli.PrintJSON(env.Std.Out, would)
	}
	return env.PrintDryRun(reportLines(would), "Cluster "+p.Cluster+" is in sync: nothing to do")
}

// printLeftOut says which steps --live leaves out.
func printLeftOut(w io.Writer, p *libo2cb.Preview) {
	for _, step := range p.Plan.Offline() {
		cli.Printf(w, "o2cb_ctl: skipped, because it needs the cluster offline: %s\n", step)
	}
}

func newUndo(env *front.Env) *cobra.Command {
	var asJSON bool
	var care front.Caution
	var o libo2cb.UndoOptions
	cmd := &cobra.Command{
		Use:   "undo",
		Short: "Undo the last apply, online or offline",
		Long: `undo restores the running cluster to its state before the last apply, online or
offline since boot. It shows the steps, and asks on a terminal. If that operation was
interrupted, undo takes back what it had done. If it failed, it changed nothing, and
undo takes back an older one only with --previous.

undo refuses if another program has changed the cluster since. It does not change the
configuration file or the kernel modules. A second undo is a redo.

Exit status:
  0  done
  1  nothing was changed`,
		Example: `  o2cb_ctl undo --dry-run
  o2cb_ctl undo
  o2cb_ctl status`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			// With o.Seen, the undo fails if it would revert another operation than the one that was shown.
			asks := !care.Yes && !asJSON && env.Std.CanAsk()
			if care.DryRun || asks {
				var err error
				if o.Seen, err = env.DryRun(false).Undo(o); err != nil {
					return err
				}
			}
			switch {
			case care.DryRun && asJSON:
				return cli.PrintJSON(env.Std.Out, libo2cb.Report{Steps: o.Seen.Steps})
			case care.DryRun:
				printUndoing(env.Std.Out, o.Seen)
				_, err := cli.PrintLine(env.Std.Out, cli.DryRunDone)
				return err
			case asks:
				printUndoing(env.Std.Err, o.Seen)
				if err := env.Std.Ask(cmd.Context(), "Undo it?", cli.ErrRefused); err != nil {
					return err
				}
			}
			ctx, stop := cli.CatchSignals(cmd.Context())
			defer stop()
			options := env.Options(false)
			options.Undo = o
			report, err := libo2cb.New(options).Undo(ctx)
			if err != nil {
				return err
			}
			if asJSON {
				return cli.PrintJSON(env.Std.Out, report)
			}
			if report.LocalNode == "" { // the undo has taken the cluster offline
				return printOffline(env.Std.Out, report)
			}
			unchanged, changed := outcome(report)
			return printReport(env.Std.Out, report, unchanged, changed)
		},
		PostRun: env.PublishAndStartFence,
	}
	cmd.Flags().BoolVar(&o.Previous, "previous", false,
		"undo the last operation that succeeded, even if a later one failed")
	care.Add(cmd.Flags())
	env.AddTimeout(cmd.Flags())
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// printUndoing prints the operation that undo would take back, and the steps for that.
func printUndoing(w io.Writer, u *libo2cb.Undoing) {
	cli.Printf(w, "Undo of %s by process %d, %s:\n", u.Operation, u.PID, u.Begun.Local().Format(time.DateTime))
	for _, step := range u.Steps {
		cli.Printf(w, "  %s\n", step)
	}
}
