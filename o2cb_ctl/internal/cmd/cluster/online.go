// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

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
			report, err := env.Manager(permissive).Online(ctx, cli.Optional(args))
			front.PrintWarnings(env.Std.Err, report.Findings)
			front.PrintWarnings(env.Std.Err, report.SettingsFindings)
			return reportReached(env, report, err, permissive, asJSON)
		},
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
	var by Force
	var care front.Caution
	cmd := &cobra.Command{
		Use:   "offline [CLUSTER]",
		Short: "Stop the cluster on this node",
		Long: `offline removes the cluster from the kernel. While the cluster is in use (a mounted
volume, an open lock domain, a running heartbeat region) offline refuses, lists the
users, and says how to end each. It leaves lock domains that no program has open.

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
				done, err := by.PreviewOffline(cmd.Context(), env, name)
				if err != nil {
					return err
				}
				if asJSON {
					return cli.PrintJSON(env.Std.Out, done)
				}
				return env.PrintDryRun(done.Text(), "No cluster is online: nothing to do")
			}
			err := by.agree(cmd.Context(), env, care, asJSON, func() (string, error) {
				done, err := by.PreviewOffline(cmd.Context(), env, name)
				return done.Text(), err
			})
			if err != nil {
				return err
			}
			done, err := by.Offline(cmd.Context(), env, name, asJSON)
			if asJSON && (err == nil || len(done.Evicted) > 0) {
				return cli.PrintDone(env.Std.Out, done, err)
			}
			if err != nil {
				return err
			}
			return printOffline(env.Std.Out, done.Report)
		},
	}
	by.add(cmd)
	care.Add(cmd.Flags())
	env.AddTimeout(cmd.Flags())
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}
