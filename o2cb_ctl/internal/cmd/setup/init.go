// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision"
)

func newInit(env *front.Env) *cobra.Command {
	o := &options{env: env}
	var wanted provision.InitOptions
	var fencing bool
	cmd := &cobra.Command{
		Use:   "init [CLUSTER NODE[=ADDRESS]…]",
		Short: "Make a cluster of several machines and mount a shared disk on all of them",
		Long: `init needs machines with this package and ocfs2-tools, and a disk that all of them can
write to. It reaches them over ssh, and calls sudo where the login is not root's. It
looks at all of them first. If something is in the way, it says what to do about it and
changes nothing. Otherwise it shows the plan, and asks.

The disk is erased only after you have typed its name, or with --erase. A disk that
has a volume of this cluster already is used as it is. So the same command can be typed
again: it does what is still missing.

A new cluster gets storage fencing if the disk supports it on all nodes: see
o2cb_ctl fence --help. An existing cluster keeps its setting.

A machine that joins gets kernel.panic and kernel.panic_on_oops, unless you have set
them. The settings of all nodes move to /etc/sysconfig/o2cb.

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
	flags.IntVar(&wanted.Slots, "slots", 0, "how many nodes can mount the volume at the same time: a `number`; 8, fewer on a small disk")
	flags.BoolVar(&wanted.Local, "local", false, "make a cluster of this machine alone")
	flags.BoolVar(&fencing, "storage-fencing", false, "require storage fencing; --storage-fencing=false: leave it off")
	o.add(flags)
	return cmd
}
