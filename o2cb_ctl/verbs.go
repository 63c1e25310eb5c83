// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/failure"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cmd/announce"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cmd/cluster"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cmd/complete"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cmd/config"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cmd/console"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cmd/fence"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cmd/hanfs"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cmd/heartbeat"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cmd/inspect"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cmd/legacy"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cmd/libvirt"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cmd/lock"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cmd/service"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cmd/setup"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cmd/volumes"
)

// runVerbs is o2cb_ctl under its own name.
func runVerbs(ctx context.Context, args []string, std cli.Streams) int {
	if legacy.IsHistorical(args) {
		return legacy.RunClassic(ctx, args, std)
	}
	env := &front.Env{Std: std}
	root := newRoot(env)
	explainHelp(root)
	if len(args) > 0 && strings.HasPrefix(args[0], cobra.ShellCompRequestCmd) {
		complete.Plain(root)
	}
	args = lock.SeparateCommand(root, args)
	root.SetArgs(args)
	defer env.Close()
	if verb, err := root.ExecuteContextC(ctx); err != nil {
		return failure.Print(env, verb, args, env.SuggestInit(explainUnknown(root, args, err)))
	}
	env.LogChanges()
	return 0
}

// newRoot makes the tree of verbs.
func newRoot(env *front.Env) *cobra.Command {
	root := cli.NewRoot(env.Std, &cobra.Command{
		Use:   "o2cb_ctl",
		Short: "Bring an O2CB cluster online and run programs under its locks",
		Long: `o2cb_ctl sets up and runs an O2CB cluster, the cluster stack of the OCFS2 file
system, and runs programs under cluster-wide locks.

To set up a cluster with a shared volume, type on one of the new machines:

  o2cb_ctl init                ask for the nodes and the disk, then set up all
  o2cb_ctl status              show what runs

If you already have /etc/ocfs2/cluster.conf, on each node:

  o2cb_ctl check               find errors in the file
  o2cb_ctl online              load the modules, start the cluster
  mount -t ocfs2 /dev/… /mnt   starts the heartbeat of the volume, too

After a change of the file, on each node:

  o2cb_ctl plan                show what would change in the running cluster
  o2cb_ctl apply               change it; if a step fails, undo all of them

To stop the cluster:

  o2cb_ctl offline             lists the users, and refuses while there are any
  o2cb_ctl unload              unload the modules

The C program o2cb_ctl has the options -C, -D, -I and -H: see o2cb_ctl -h.

Related programs: clinit runs services on one node at a time, clnbd shares disks
over the network, and hanfs moves an NFS server between nodes.

Manual: man o2cb_ctl`,
	})
	flags := root.PersistentFlags()
	flags.StringVar(&env.Root, "root", "/", "`PATH` read and write all files below this directory")
	flags.StringVar(&env.Config, "config", libo2cb.DefaultConfig, "cluster configuration `file`")
	flags.StringVar(&env.LocalNode, "local-node", os.Getenv("O2CB_NODE"), "`NAME` the node that this host is, if its name is not the host name ($O2CB_NODE)")
	flags.BoolVar(&env.Verbose, "verbose", false, "log each step to standard error")
	addGroup(root, "Set up", setup.Verbs(env)...)
	addGroup(root, "Configuration", config.Verbs(env, service.StartBoot)...)
	addGroup(root, "Cluster", slices.Concat(cluster.Verbs(env), inspect.Verbs(env), console.Verbs(env))...)
	addGroup(root, "Boot", service.New(env))
	addGroup(root, "Heartbeat", append(heartbeat.Verbs(env), fence.Verbs(env)...)...)
	addGroup(root, "Locks", lock.Verbs(env)...)
	addGroup(root, "Services", append(hanfs.Verbs(), announce.New(), libvirt.New(env))...)
	root.AddCommand(complete.New(env), volumes.New(env), newVersion(env))
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error { return env.Limit(cmd) }
	root.PersistentPostRun = func(cmd *cobra.Command, _ []string) { cluster.PublishAfter(env, cmd) }
	complete.Add(root, env)
	cli.MarkUsage(root)
	return root
}
