// SPDX-License-Identifier: Apache-2.0

// Package setup has the verbs init, node add and node remove. Package provision does their work.
package setup

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/o2cb-go/o2cb/internal/message/serviceverb"
	"github.com/o2cb-go/o2cb/internal/sys/lsm"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

// Verbs returns the verbs of this package and their hidden helpers.
func Verbs(env *front.Env) []*cobra.Command {
	node := newNode(env)
	verbs := []*cobra.Command{newInit(env), node, newConverge(env), newStep(env)}
	// These verbs change real machines, so they accept --root only for a dry run. node alone only prints its
	// help.
	for _, verb := range slices.Concat(verbs, node.Commands()) {
		verb.PreRunE = func(cmd *cobra.Command, _ []string) error {
			if dryRun, _ := cmd.Flags().GetBool("dry-run"); dryRun || cmd == node {
				return nil
			}
			return env.RefuseRoot()
		}
	}
	return append(verbs, newInstallWarnings(env), newAfterInstall(env), newAfterAppArmor(env), newBeforeRemoval(env))
}

// newInstallWarnings returns the hidden verb that the install scripts of the packages run. doctor prints the
// same warning, but also reads disks and asks other nodes.
func newInstallWarnings(env *front.Env) *cobra.Command {
	return &cobra.Command{
		Use:    "install-warnings",
		Short:  "Print what can crash this machine once it is a node (run by the packages)",
		Hidden: true,
		Args:   cobra.NoArgs,
		Run: func(cmd *cobra.Command, _ []string) {
			if denial := lsm.CheckAppArmor(cmd.Context(), env.Root); denial != nil {
				cli.Printf(env.Std.Err, "o2cb: warning: %s\no2cb: %s\n", denial.Problem(), denial.Fix())
			}
		},
	}
}

// newStep returns the hidden verb that init runs on each machine, once for each step.
func newStep(env *front.Env) *cobra.Command {
	return &cobra.Command{
		Use:    provision.StepVerb + " STEP",
		Short:  "Do one step of init on this machine (run by init)",
		Hidden: true,
		Args:   cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return machine.Serve(cmd.Context(), args[0], env.Std.In, env.Std.Out)
		},
	}
}

// options are the flags that all verbs of this package have.
type options struct {
	env  *front.Env
	care front.Caution
	ssh  string
	json bool
}

func (o *options) add(flags *pflag.FlagSet) {
	flags.StringVar(&o.ssh, "ssh", "ssh", "`command` that reaches the other nodes")
	o.care.Add(flags)
	flags.BoolVar(&o.json, "json", false, "print JSON")
}

// parsed returns the values of the flags.
func (o *options) parsed() provision.Options {
	return provision.Options{Std: o.env.Std, SSH: o.ssh, DryRun: o.care.DryRun, Yes: o.care.Yes, JSON: o.json}
}

func newInit(env *front.Env) *cobra.Command {
	o := &options{env: env}
	var wanted provision.InitOptions
	var fencing bool
	cmd := &cobra.Command{
		Use:   "init [CLUSTER NODE[=ADDRESS]…]",
		Short: "Make a cluster of several machines, with a shared volume",
		Long: `init needs machines with this package and ocfs2-tools, and a disk that all of them can
write to. It reaches them over ssh, and calls sudo where the login is not root's. It
looks at all of them first. If something is in the way, it says what to do about it and
changes nothing. Otherwise it shows the plan, and asks.

The disk is erased only after you have typed its name, or with --erase. A disk that
has a volume of this cluster already is used as it is. So the same command can be typed
again: it does what is still missing.

A new cluster gets storage fencing if the disk supports it on all nodes: see
o2cb_ctl fence --help. An existing cluster keeps its setting.

Watchdog fencing shortens a failover, but a node then resets itself if it loses its disks
and the network together, or is paused. At a terminal, init offers it to real machines
whose disk does not use the cluster's network. Otherwise only --watchdog-fencing changes it.

For a new cluster of two nodes, init at a terminal offers their gateway as the known
connection. The node that still reaches it then survives a network split.

A machine that joins gets kernel.panic, kernel.panic_on_oops and a larger
net.ipv4.tcp_wmem, unless you have set them.
The settings of all nodes move to /etc/sysconfig/o2cb.

Without NODE, init takes the cluster and its nodes from this machine's cluster.conf.
Without that file, it asks at a terminal.

NODE is the host name of a machine. With an ADDRESS the cluster uses that one; otherwise
it is the one by which the other nodes know the machine.

Exit status:
  0  the volume is mounted on all nodes
  1  something is in the way, or a step failed; the message says what to do`,
		Example: `  o2cb_ctl init web alpha beta --disk /dev/sdb1 --mount /srv/data
  o2cb_ctl init web alpha=192.0.2.1 beta=192.0.2.2 --disk /dev/sdb1 --dry-run
  o2cb_ctl init --disk /dev/sdc1 --mount /srv/more  # a second volume
  o2cb_ctl init web --local --disk /dev/sdb1        # one node, for a first try`,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, stop := cli.CatchSignals(cmd.Context())
			defer stop()
			if cmd.Flags().Changed("storage-fencing") {
				wanted.Fencing = &fencing
			}
			return provision.Init(ctx, o.parsed(), wanted, args)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&wanted.Disk, "disk", "", "the shared `disk` or partition, as all nodes call it")
	flags.StringVar(&wanted.Mount, "mount", "/srv/data", "the `folder` where to mount the volume")
	flags.StringVar(&wanted.Erase, "erase", "", "erase this `disk` without a question; the same as --disk")
	flags.IntVar(&wanted.Slots, "slots", 0,
		"how many nodes can mount the volume at the same time: a `number`; 8, fewer on a small disk")
	flags.BoolVar(&wanted.Local, "local", false, "make a cluster of this machine alone")
	flags.BoolVar(&fencing, "storage-fencing", false, "require storage fencing; --storage-fencing=false: leave it off")
	flags.StringVar(&wanted.Watchdog, "watchdog-fencing", "",
		"fail over quickly without a fence device: 5 to 30 `seconds`, true (5) or false")
	flags.Lookup("watchdog-fencing").NoOptDefVal = "true"
	o.add(flags)
	return cmd
}

// refuseNodeVerb refuses a word after "node" that is not one of its verbs, and suggests the right command if
// it can.
func refuseNodeVerb(cmd *cobra.Command, args []string) error {
	if len(args) == 0 || args[0] == "help" {
		return nil
	}
	command := serviceverb.ForNode(args[0], cli.Optional(args[1:]))
	if slices.Contains([]string{"list", "ls", "status", "show"}, args[0]) {
		command = "o2cb_ctl status"
	}
	if command == "" {
		return cli.OneVerb(cmd, args)
	}
	return cli.Instead(fmt.Errorf("node does not know %q", args[0]), "type: "+command)
}

func newNode(env *front.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "node",
		Short: "Add a machine to the running cluster, or remove one",
		Args:  refuseNodeVerb,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	add := &options{env: env}
	adding := &cobra.Command{
		Use:   "add NODE[=ADDRESS]",
		Short: "Add a machine to the running cluster, and mount its volumes there",
		Long: `add is typed on a machine that is in the cluster. It looks at the new one and at all
others, as init does. Then it gives all of them the new configuration, and starts the
cluster on the new machine. The cluster is online all the time.

The new machine gets this machine's lines of /etc/fstab for the shared volumes, with
their options and bind mounts, and mounts them. It also gets the fence files and
/etc/cltab, and runs clinit if the others do. At the end the command lists what is still
to do.

Exit status:
  0  the machine is in the cluster
  1  something is in the way, or a step failed; the message says what to do`,
		Example: `  o2cb_ctl node add gamma`,
		Args:    cobra.ExactArgs(1),
		RunE:    add.onMember(provision.AddNode),
	}
	add.add(adding.Flags())
	remove := &options{env: env}
	removing := &cobra.Command{
		Use:   "remove NODE",
		Short: "Take a machine out of the running cluster",
		Long: `remove is typed on another machine of the cluster. It moves the groups of clinit away
from the machine, unmounts its volumes and stops the cluster there. Then it removes the
machine from the configuration of the others. If the machine is off, remove waits until
the cluster has declared it dead. Such a machine must not boot with the shared disk
again until you have removed its configuration. remove prints the commands for that.

Exit status:
  0  the machine is no longer in the cluster
  1  refused, or a step failed; the message says what to do`,
		Example: `  o2cb_ctl node remove gamma`,
		Args:    cobra.ExactArgs(1),
		RunE:    remove.onMember(provision.RemoveNode),
	}
	remove.add(removing.Flags())
	cmd.AddCommand(adding, removing)
	return cmd
}

// onMember returns the RunE of a verb that is typed on a machine of the cluster.
func (o *options) onMember(do func(context.Context, provision.Options, *libo2cb.Manager, string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		ctx, stop := cli.CatchSignals(cmd.Context())
		defer stop()
		return do(ctx, o.parsed(), o.env.Manager(false), args[0])
	}
}

func newConverge(env *front.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "converge",
		Short: "Do the work of init and node add without ssh, for Ansible and similar tools",
		Long: `converge makes the cluster that a JSON document on standard input describes. A tool runs
it on all nodes at the same time, in rounds. In each round it passes every node what all
nodes printed in the round before. The work is over when a node prints an outcome.

converge formats only an empty disk, and never removes a node.

Exit status:
  0  the round is over; problems and failed steps are in the outcome
  1  the input is wrong, or the round has failed`,
		Example: `  o2cb_ctl converge <input.json >round.json`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return provision.Converge(cmd.Context(), env.Std)
		},
	}
}
