// SPDX-License-Identifier: Apache-2.0

// Package heartbeat implements the verbs for shared disks: volume shows the OCFS2 volumes, and heartbeat
// starts, stops and shows their heartbeat regions.
//
// A region is the area of a volume to which each node writes to show that it is alive. It is named after the
// volume's UUID. With a local heartbeat, each volume has a region, which runs as long as it has users
// (references). With a global heartbeat, the configuration file lists the regions of the whole cluster.
package heartbeat

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

// Verbs returns the verbs about shared disks.
func Verbs(env *front.Env) []*cobra.Command {
	return []*cobra.Command{newHeartbeat(env), newVolume(env)}
}

func newHeartbeat(env *front.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "heartbeat",
		Short: "Start, stop and show the heartbeat",
		Long: `Every two seconds a node writes to its block of a heartbeat region, an area of a shared
volume, to show that it is alive. mount(8) starts the region of a volume, and umount(8)
stops it. Programs that take cluster locks need a region that does not end with a
mount. Start one here before you start them.

A region counts its users, and runs while it has any. mount.ocfs2 and the C program
ocfs2_hb_ctl use the same count.`,
		Args: cli.OneVerb,
		RunE: func(*cobra.Command, []string) error { return nil },
	}
	cmd.AddCommand(newHeartbeatStart(env), newHeartbeatStop(env), newHeartbeatStatus(env), newHeartbeatCheck(env))
	return cmd
}

func newHeartbeatStart(env *front.Env) *cobra.Command {
	var all, asJSON bool
	var care front.Caution
	cmd := &cobra.Command{
		Use:   "start DEVICE|UUID | --all",
		Short: "Start a volume's heartbeat, or add a user to it",
		Long: `start adds a user to the region of the volume, and starts the region if that is the
first user. The kernel then takes about ten seconds to see which other nodes are
alive. The volume must belong to the cluster that is online, and must be made for
local heartbeat.

With --all, in a cluster with a global heartbeat, it starts the missing regions of the
configuration file, and stops regions that are not in the file. If one fails, nothing
changes. It finds the disks by what is on them.

Exit status:
  0  the region runs, or all of them
  1  failure`,
		Example: `  o2cb_ctl volume                        # which device?
  o2cb_ctl heartbeat start /dev/sdb1
  o2cb_ctl heartbeat start --all         # global heartbeat
  o2cb_ctl heartbeat status              # who uses it?
  o2cb_ctl lock web deploy -- ./deploy.sh`,
		Args: oneOrAll(&all),
		RunE: func(cmd *cobra.Command, args []string) error {
			if care.DryRun {
				return previewHeartbeat(cmd.Context(), env, args, false, asJSON)
			}
			if all {
				return changeAll(cmd.Context(), env, env.Manager(false).StartRegions, asJSON)
			}
			return startHeartbeat(cmd.Context(), env, args[0])
		},
		PostRun: env.PublishAndStartFence,
	}
	cmd.Flags().BoolVar(&all, "all", false, "start all regions of the configuration file (global heartbeat)")
	env.AddTrust(cmd.Flags())
	care.AddDryRun(cmd.Flags())
	env.AddTimeout(cmd.Flags())
	cmd.Flags().BoolVar(&asJSON, "json", false, "with --all, print JSON")
	return cmd
}

// oneOrAll returns a check of the arguments: one operand, or none with --all.
func oneOrAll(all *bool) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if asJSON, err := cmd.Flags().GetBool("json"); err == nil && asJSON && !*all {
			return cli.BadUsage(errors.New("--json is for --all"))
		}
		if *all {
			return cobra.NoArgs(cmd, args)
		}
		return cobra.ExactArgs(1)(cmd, args)
	}
}

// changeAll starts or stops all regions, and prints what it did.
func changeAll(ctx context.Context, env *front.Env, change func(context.Context, string, []string) (libo2cb.RegionsReport, error), asJSON bool) error {
	ctx, stop := cli.CatchSignals(ctx)
	defer stop()
	report, err := change(ctx, "", nil)
	if err != nil {
		return err
	}
	if asJSON {
		return cli.PrintJSON(env.Std.Out, report)
	}
	w := env.Std.Out
	for _, r := range report.Running {
		if slices.Contains(report.Started, r.Name) {
			cli.Printf(w, "Heartbeat of %s on %s: started\n", r.Name, r.Device)
		}
	}
	for _, region := range report.Stopped {
		cli.Printf(w, "Heartbeat of %s: stopped\n", region)
	}
	if len(report.Started)+len(report.Stopped) == 0 {
		_, err = cli.Printf(w, "Heartbeat of cluster %s: nothing changed, %d regions run\n",
			report.Cluster, len(report.Running))
	}
	return err
}

func startHeartbeat(ctx context.Context, env *front.Env, operand string) error {
	named, err := libo2cb.ParseTarget(operand)
	if err != nil {
		return err
	}
	target := named.String()
	ctx, stop := cli.CatchSignals(ctx)
	defer stop()
	bar := front.NewProgress(env.Std.Err, "starting heartbeat on "+target)
	result, err := env.Manager(false).StartHeartbeat(ctx, target, bar.Show)
	bar.Clear()
	if err != nil {
		return err
	}
	what := "added a user"
	if result.Started {
		what = "started"
	}
	on := "/dev/" + result.Device
	if result.Device == "" {
		on = target
	}
	_, err = cli.Printf(env.Std.Out, "Heartbeat of %s on %s: %s\n", result.Volume.UUID, on, what)
	return err
}

func newHeartbeatStop(env *front.Env) *cobra.Command {
	var all, asJSON bool
	var care front.Caution
	cmd := &cobra.Command{
		Use:   "stop DEVICE|UUID | --all",
		Short: "Remove a user of a volume's heartbeat; the last one stops it",
		Long: `stop removes one user, and stops the region when it has no user left. It refuses, and
names the users, while the volume is mounted, or while a program has a lock domain open
and another node needs the region: without a common heartbeat that node would take over
the locks. It first leaves lock domains that no program has open.

With --all it stops all regions of a global heartbeat, unless a volume is mounted or a
lock domain open.

Exit status:
  0  a user was removed, or all regions stopped
  1  refused or failed`,
		Example: `  o2cb_ctl heartbeat stop /dev/sdb1
  o2cb_ctl heartbeat stop 77D95EF51C0149D2823674FCC162CF8B
  o2cb_ctl heartbeat stop --all          # global heartbeat
  o2cb_ctl offline                       # when no region runs any more`,
		Args: oneOrAll(&all),
		RunE: func(cmd *cobra.Command, args []string) error {
			if care.DryRun {
				return previewHeartbeat(cmd.Context(), env, args, true, asJSON)
			}
			if all {
				return changeAll(cmd.Context(), env, env.Manager(false).StopRegions, asJSON)
			}
			return stopHeartbeat(cmd.Context(), env, args[0])
		},
		PostRun: env.PublishAndStartFence,
	}
	cmd.Flags().BoolVar(&all, "all", false, "stop all regions that run (global heartbeat)")
	care.AddDryRun(cmd.Flags())
	env.AddTimeout(cmd.Flags())
	cmd.Flags().BoolVar(&asJSON, "json", false, "with --all, print JSON")
	return cmd
}

// stopTarget turns the operand of stop into the argument of StopHeartbeat. It does not resolve a device to
// its volume's UUID, because the device may no longer hold a volume.
func stopTarget(ctx context.Context, env *front.Env, operand string) (string, error) {
	target, err := libo2cb.ParseTarget(operand)
	if err != nil {
		return "", err
	}
	return child.Responding(ctx, target.Below(env.Root))
}

func stopHeartbeat(ctx context.Context, env *front.Env, target string) error {
	region, err := stopTarget(ctx, env, target)
	if err != nil {
		return fmt.Errorf("stop heartbeat: %w", err)
	}
	region, stopped, err := env.Manager(false).StopHeartbeat(ctx, region)
	if err != nil {
		return err
	}
	what := "other users remain"
	if stopped {
		what = "stopped"
	}
	_, err = cli.Printf(env.Std.Out, "Heartbeat of %s: %s\n", region, what)
	return err
}

func newHeartbeatCheck(env *front.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "check DEVICE",
		Short: "Check that a volume can be mounted here safely",
		Long: `check makes the checks of start, and writes nothing. Does the disk belong to something
else now? Does another machine use this node's number there? Do nodes use it that the
cluster does not have? Each mount makes these checks. fsck.ocfs2 and tunefs.ocfs2 do
not, so run check before them.

If no cluster is online, check only makes sure that there is a volume, and says so.

Exit status:
  0  the volume can be mounted
  1  do not mount it, or it is not there: the reason is printed`,
		Example: `  o2cb_ctl heartbeat check /dev/sdb1 && tunefs.ocfs2 -N 8 /dev/sdb1`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			device := libo2cb.DeviceTarget(args[0]).Below(env.Root).Device
			volumes, problems, err := child.Survey(cmd.Context(), "/", []string{device})
			if err = errors.Join(append(problems, err)...); err != nil {
				return err
			}
			if len(volumes) > 0 && volumes[0].Stack != stack.Label { // it needs no heartbeat of this cluster
				return child.CheckStack(env.Root, volumes[0])
			}
			err = child.CheckHeartbeat(cmd.Context(), env.Root, device)
			if errors.Is(err, heartbeat.ErrNoCluster) || errors.Is(err, libo2cb.ErrNoCluster) {
				fmt.Fprintf(env.Std.Err, "o2cb_ctl: %s is not checked: no cluster is online on this node\n",
					cli.Visible(args[0]))
				return nil
			}
			return err
		},
	}
}

func newHeartbeatStatus(env *front.Env) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the running regions and how many users each has",
		Long: `status shows the running regions, their devices, and how many users each has. Only
root sees the number of users.

Exit status:
  0  shown
  1  failure`,
		Example: `  o2cb_ctl heartbeat status
  o2cb_ctl heartbeat status --json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return printHeartbeats(env, asJSON)
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func printHeartbeats(env *front.Env, asJSON bool) error {
	regions, err := env.Manager(false).Heartbeats()
	// Only root can read the number of users. The table is still useful without it.
	hidden := !asJSON && errors.Is(err, unix.EACCES) && len(regions) > 0
	if err != nil && !hidden {
		return err
	}
	if asJSON {
		return cli.PrintJSON(env.Std.Out, regions)
	}
	if len(regions) == 0 {
		_, err = fmt.Fprintln(env.Std.Out, "no region runs")
		return err
	}
	w := cli.NewTabWriter(env.Std.Out)
	fmt.Fprintln(w, "REGION\tDEVICE\tUSERS")
	for _, r := range regions {
		users := strconv.Itoa(r.References)
		if hidden {
			users = "?"
		}
		cli.Printf(w, "%s\t%s\t%s\n", r.Region, cli.Dash(r.Device), users)
	}
	if hidden {
		fmt.Fprintln(env.Std.Err, "o2cb_ctl: only root sees the number of users: run the command as root")
	}
	return w.Flush()
}

// previewHeartbeat prints what heartbeat start or stop would do with its operand or,
// without one, with all regions.
func previewHeartbeat(ctx context.Context, env *front.Env, args []string, stop, asJSON bool) error {
	would := env.DryRun(false)
	if len(args) == 0 {
		report, err := would.Regions(ctx, stop)
		switch {
		case err != nil:
			return err
		case asJSON:
			return cli.PrintJSON(env.Std.Out, report)
		}
		var steps strings.Builder
		for _, region := range report.Stopped {
			cli.Printf(&steps, "stop heartbeat region %s\n", region)
		}
		for _, region := range report.Started {
			cli.Printf(&steps, "start heartbeat region %s\n", region)
		}
		return env.PrintDryRun(steps.String(), fmt.Sprintf("%d regions run: nothing to do", len(report.Running)))
	}
	preview := would.StartHeartbeat
	regionStep, userStep := "start heartbeat region %s\n", "add a user to heartbeat region %s\n"
	var target string
	var err error
	if stop {
		preview = would.StopHeartbeat
		regionStep, userStep = "stop heartbeat region %s\n", "remove a user from heartbeat region %s\n"
		target, err = stopTarget(ctx, env, args[0])
	} else {
		var named libo2cb.Target
		named, err = libo2cb.ParseTarget(args[0])
		target = named.String()
	}
	if err != nil {
		return err
	}
	region, err := preview(ctx, target)
	if err != nil {
		return err
	}
	// The first user starts a region, and the last one stops it.
	changesRegion := region.References == 0 || (stop && region.References == 1)
	step := userStep
	if changesRegion {
		step = regionStep
	}
	return env.PrintDryRun(fmt.Sprintf(step, region.Region), "")
}

// warnOfSlots warns of each volume that has fewer slots than its cluster has nodes, so that not all nodes can
// mount it at the same time.
func warnOfSlots(w io.Writer, volumes []*volume.Volume, clusters []*cluster.Cluster) {
	for _, v := range volumes {
		if v.Stack != stack.Label || v.HeartbeatDevice {
			continue
		}
		for _, c := range clusters {
			belongs := v.ClusterName == c.Name || v.ClusterName == "" && len(clusters) == 1
			if nodes := len(c.Nodes); belongs && nodes > v.MaxSlots {
				cli.Printf(w, "o2cb_ctl: warning: %s has slots for only %d of the %d nodes of cluster %s; tunefs.ocfs2 -N %d %s adds more\n",
					v.Device, v.MaxSlots, nodes, c.Name, nodes, v.Device)
			}
		}
	}
}
