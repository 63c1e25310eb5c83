// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// Programs returns the programs of this package, to complete and describe them.
func Programs() []*cobra.Command {
	return []*cobra.Command{newCall(cli.Streams{}).cmd, newStat(cli.Streams{}).cmd}
}

// newCall returns a call of clinit with its flags. Its help and its completion are made of
// the same forms.
func newCall(std cli.Streams) *call {
	c := &call{Streams: std}
	c.cmd = cli.NewProgram(std, &cobra.Command{
		Use: Clinit,
		Long: `clinit starts, stops and watches groups of services: on this machine, or on one node of the cluster at a time.
This makes nginx survive its node:

  clinit add site --unit nginx --address 192.0.2.80 --check http://192.0.2.80/`,
		Annotations: map[string]string{
			cli.Forms: strings.Join([]string{
				"clinit add NAME           run a service on one node of the cluster at a time",
				"clinit remove GROUP       stop a group, and delete it from all tables",
				"clinit GROUP LEVEL        bring a group to a level",
				"clinit LEVEL              the same for the group named like this host",
				"clinit                    read the table again and apply its changes",
				"clinit check [FILE]       find all errors in the table",
				"clinit move GROUP [NODE]  move a cluster group to another node",
				"clinit freeze GROUP       neither start, stop nor move it until thaw; or --all",
				"clinit thaw GROUP         undo freeze; also with --all",
				"clinit drain [NODE]       move all cluster groups off a node; see --safe",
				"clinit undrain [NODE]     undo drain; see --back",
				"clinit clear GROUP        forget that a group has failed here, or could not stop",
				"clinit restart GROUP      stop a group and start it again; also: GROUP restart",
				"clinit status [GROUP]     show all groups, or one; also: GROUP status",
				"clinit -d                 run the daemon, in the foreground",
				"clinit -k                 stop all groups, then the daemon",
			}, "\n"),
			cli.Statuses: `
0  done
1  refused or failed
2  wrong command line
3  the daemon does not run
4  with --wait, --safe, --back or add: a group has failed or could not stop
5  with --wait: the time is up`,
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			c.args, c.waits = args, cmd.Flags().Changed("wait")
			return cli.Result(c.run(cmd.Context(), cmd.ArgsLenAtDash() != 0))
		},
	})
	f := c.cmd.Flags()
	f.BoolVarP(&c.daemon, "daemon", "d", false, "run the daemon")
	f.BoolVarP(&c.kill, "kill", "k", false, "stop all groups, then the daemon")
	f.BoolVarP(&c.verbose, "verbose", "v", false, "print the state of all groups; alone, do nothing else")
	f.DurationVar(&c.wait, "wait", 0, "`TIME` return when the group has settled (with move: on another node), the node is empty (with drain), the daemon has ended (with -k), or after this time")
	f.Lookup("wait").NoOptDefVal = "0s"
	f.BoolVar(&c.json, "json", false, "with check, add and remove: print JSON")
	f.StringVarP(&c.config.Table, "cltab", "c", "", "`FILE` the table; default: "+cltab.DefaultPath)
	f.StringVarP(&c.config.Socket, "socket", "s", "", "`PATH` the daemon's socket, unless the table names one")
	f.StringVar(&c.config.Dir, "dir", "", "`DIR` the daemon's files; default: /run/clinit")
	f.BoolVar(&c.safe, "safe", false, "drain: refuse if a group has no other node, and wait until all groups run elsewhere")
	f.BoolVar(&c.back, "back", false, "undrain: move back the groups that the drain has moved, and wait for them")
	f.BoolVar(&c.all, "all", false, "freeze, thaw: all groups of all nodes")
	f.StringVar(&c.node, "node", "", "`NODE` freeze, thaw: all groups of this node")
	f.BoolVar(&c.keepFrozen, "keep-frozen", false, "with -k: leave frozen groups running")
	c.edit.add(f)
	return c
}

// newStat returns a call of clstat with its flags.
func newStat(std cli.Streams) *stat {
	s := &stat{Streams: std}
	s.cmd = cli.NewProgram(std, &cobra.Command{
		Use:  Clstat,
		Long: "clstat shows how the groups of clinit are. It answers at once, whatever hangs.",
		Annotations: map[string]string{
			cli.Forms: `
clstat [GROUP...]  show all groups, or some`,
			cli.Statuses: `
0  healthy
1  degraded
2  a group is down
3  the daemon does not run
4  wrong command line`,
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			s.groups = args
			return cli.Result(s.run(cmd.Context()), nil)
		},
	})
	f := s.cmd.Flags()
	f.BoolVar(&s.why, "why", false, "explain the state of each group, line by line")
	f.BoolVar(&s.json, "json", false, "print JSON")
	f.BoolVar(&s.watching, "watch", false, "print again whenever something has changed")
	f.StringVar(&s.config.Dir, "dir", "", "`DIR` the daemon's files; default: /run/clinit")
	return s
}
