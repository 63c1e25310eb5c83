// SPDX-License-Identifier: Apache-2.0

// Package cluster has the verbs that bring a cluster up, change it and take it down: load, online, plan,
// apply, undo, offline and unload. It also has the flag --force, which stops the users of the cluster.
//
// The stack is the kernel modules and their file systems, configfs and dlmfs. A plan, or preview, lists the
// steps that make the running cluster match the configuration file. A step is live if it works while the
// cluster is online. Package libo2cb does the work; this package asks for confirmation and prints the
// results.
package cluster

import (
	"cmp"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

// Verbs returns the verbs that bring a cluster up, change it and take it down.
func Verbs(env *front.Env) []*cobra.Command {
	return []*cobra.Command{newLoad(env), newUnload(env), newOnline(env),
		newOffline(env), newPlan(env), newApply(env), newUndo(env)}
}

func newOnline(env *front.Env) *cobra.Command {
	var permissive, asJSON bool
	var care front.Caution
	cmd := &cobra.Command{
		Use:   "online [CLUSTER]",
		Short: "Start the cluster of the file on this node",
		Long: `online loads the cluster stack and starts the cluster of the configuration file. You
can leave out CLUSTER if the file has only one. If the file has errors, online does
nothing. If a step fails, it undoes the steps before it; the modules stay loaded until
you type o2cb_ctl unload.

If the cluster is already online, online changes only what differs from the file.

With --permissive online accepts errors that the C tools and the kernel tolerate, such
as a wrong node_count. It is meant for an upgrade: fix the file soon.

Exit status:
  0  the kernel has the cluster of the file
  1  nothing was changed`,
		Example: `  o2cb_ctl check
  o2cb_ctl online
  o2cb_ctl online web --local-node alpha
  mount -t ocfs2 /dev/sdb1 /srv     # next: a volume`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if care.DryRun {
				preview, err := Plan(cmd.Context(), env, "online", cli.Optional(args), permissive)
				if err != nil {
					return err
				}
				return PrintPreviewed(cmd.Context(), env, preview, asJSON)
			}
			ctx, stop := cli.CatchSignals(cmd.Context())
			defer stop()
			env.StartsOrStops = true
			report, err := env.Manager(permissive).Online(ctx, cli.Optional(args))
			front.PrintWarnings(env.Std.Err, report.Findings)
			front.PrintWarnings(env.Std.Err, report.SettingsFindings)
			return printResult(env, report, err, permissive, asJSON)
		},
		PostRun: env.PublishAndStartFence,
	}
	cmd.Flags().BoolVar(&permissive, "permissive", false, "accept errors that the C tools and the kernel tolerate")
	env.AddTrust(cmd.Flags())
	care.AddDryRun(cmd.Flags())
	env.AddTimeout(cmd.Flags())
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func newOffline(env *front.Env) *cobra.Command {
	var asJSON bool
	var force Force
	var care front.Caution
	cmd := &cobra.Command{
		Use:   "offline [CLUSTER]",
		Short: "Stop the cluster on this node",
		Long: `offline removes the cluster from the kernel. While the cluster is in use (a mounted
volume, an open lock domain, a running local heartbeat) offline refuses, lists the
users, and says how to end each. It stops a global heartbeat, and leaves lock domains
that no program has open.

With --force it stops these users. It prints each step before it takes it:

  ask        touch the lock files that programs have open, and wait for half of
             the grace period; programs can watch these files with inotify(7)
  terminate  send SIGTERM to the other users, and wait for the grace period
  kill       send SIGKILL to the processes that remain, and wait 5 s

Then it unmounts the volumes and stops the remaining heartbeats. It refuses at once if
that cannot succeed. Reasons are a loop device, a swap file, an NFS export or another
mount on a volume, a process that waits in the kernel for a lock, and the shell that
runs this command. On a terminal it shows the steps first and asks. Ctrl-C stops it
between two steps.

Exit status:
  0  offline, or nothing was online
  1  refused or failed`,
		Example: `  o2cb_ctl status --details              # who uses it?
  umount -a -t ocfs2
  o2cb_ctl offline
  o2cb_ctl offline --force --dry-run     # which processes would it stop?
  o2cb_ctl offline --force --grace 30s`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			name := cli.Optional(args)
			if care.DryRun {
				done, err := force.PreviewOffline(cmd.Context(), env, name)
				if err != nil {
					return err
				}
				if asJSON {
					return cli.PrintJSON(env.Std.Out, done)
				}
				return env.PrintDryRun(done.Text(), "No cluster is online: nothing to do")
			}
			err := force.confirmEviction(cmd.Context(), env, care, asJSON, func() (string, error) {
				done, err := force.PreviewOffline(cmd.Context(), env, name)
				return done.Text(), err
			})
			if err != nil {
				return err
			}
			env.StartsOrStops = true
			done, err := force.Offline(cmd.Context(), env, name, asJSON)
			if asJSON && (err == nil || len(done.Evicted) > 0) {
				return cli.PrintDone(env.Std.Out, done, err)
			}
			if err != nil {
				return err
			}
			return printOffline(env.Std.Out, done.Report)
		},
	}
	force.add(cmd)
	care.Add(cmd.Flags())
	env.AddTimeout(cmd.Flags())
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func newLoad(env *front.Env) *cobra.Command {
	var asJSON bool
	var care front.Caution
	cmd := &cobra.Command{
		Use:   "load",
		Short: "Load the kernel modules, mount configfs and dlmfs",
		Long: `load loads the modules of the o2cb stack with modprobe(8), selects the stack, and
mounts configfs, dlmfs and, if the kernel has it, debugfs. unload undoes exactly what
load changed. online does the work of load too.

Exit status:
  0  loaded
  1  failure`,
		Example: `  o2cb_ctl load
  o2cb_ctl online          # next: the cluster`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			do := env.Manager(false).Load
			if care.DryRun {
				do = env.DryRun(false).Load
			}
			actions, err := do(cmd.Context())
			if asJSON {
				return cli.PrintDone(env.Std.Out, actions, err)
			}
			err = PrintOutcome(env.Std.Out, actions, err, "already loaded: nothing to do")
			if err == nil && care.DryRun {
				_, err = fmt.Fprintln(env.Std.Out, cli.DryRunDone)
			}
			return err
		},
		PostRun: env.Republish,
	}
	care.AddDryRun(cmd.Flags())
	env.AddTimeout(cmd.Flags())
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func newUnload(env *front.Env) *cobra.Command {
	var asJSON bool
	var force Force
	var care front.Caution
	cmd := &cobra.Command{
		Use:   "unload",
		Short: "Undo load: unmount dlmfs and configfs, remove the modules",
		Long: `unload undoes what load did and nothing else. If another program loaded the stack,
unload leaves configfs mounted, as the init script of ocfs2-tools does.

While a cluster is online, a lock domain joined, a volume mounted or a module in use,
unload refuses, names the users, and changes nothing. With --force it first does what
offline --force does.

Any user can have a working directory in dlmfs. unload unmounts it anyway, then fails
and names the process that keeps the module in use.

Exit status:
  0  unloaded, or nothing was loaded
  1  refused or failed`,
		Example: `  umount -a -t ocfs2
  o2cb_ctl offline
  o2cb_ctl unload`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			const nothing = "not loaded: nothing to do"
			if care.DryRun {
				unloaded, err := force.PreviewUnload(cmd.Context(), env)
				if asJSON {
					return cli.PrintDone(env.Std.Out, unloaded, err)
				}
				if err != nil {
					return err
				}
				return env.PrintDryRun(unloaded.Text(), nothing)
			}
			err := force.confirmEviction(cmd.Context(), env, care, asJSON, func() (string, error) {
				unloaded, err := force.PreviewUnload(cmd.Context(), env)
				return unloaded.Text(), err
			})
			if err != nil {
				return err
			}
			unloaded, err := force.unload(cmd.Context(), env, asJSON)
			if asJSON {
				return cli.PrintDone(env.Std.Out, unloaded, err)
			}
			return PrintOutcome(env.Std.Out, unloaded.Actions, err, nothing)
		},
	}
	force.add(cmd)
	care.Add(cmd.Flags())
	env.AddTimeout(cmd.Flags())
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// PrintOutcome prints the actions that changed something, even after the failure err. If there was neither a
// change nor a failure, it prints the message in nothing.
func PrintOutcome(w io.Writer, actions []stack.Action, err error, nothing string) error {
	changed, printErr := printChanges(w, actions)
	if err == nil && !changed {
		_, printErr = cli.PrintLine(w, nothing)
	}
	return cmp.Or(err, printErr) // the failure of the operation matters more than a failure to print
}

// printChanges prints a line for each action that changed something, and reports whether there was one.
func printChanges(w io.Writer, actions []stack.Action) (changed bool, err error) {
	for _, a := range actions {
		if a.Already {
			continue
		}
		changed = true
		if _, err := cli.PrintLine(w, a); err != nil {
			return true, err
		}
	}
	return changed, nil
}
