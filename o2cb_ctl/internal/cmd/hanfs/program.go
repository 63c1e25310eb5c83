// SPDX-License-Identifier: Apache-2.0

// Package hanfs has the command line of hanfs(8), and the verb hanfs of o2cb_ctl, which generates its
// settings. Package init/hanfs does the work.
//
// hanfs is an NFS server that moves between the nodes of a cluster. A package is one such server, with its
// addresses and exports. It is described in two files: its settings are in /etc/hanfs/PACKAGE.conf, and its
// lines in the table /etc/cltab make the service manager clinit run it.
package hanfs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/init/hanfs"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2cb/stall"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// Verbs returns the verb hanfs of o2cb_ctl.
func Verbs() []*cobra.Command { return []*cobra.Command{newHanfs()} }

// Name is the name of the program.
const Name = "hanfs"

// call is one run of the program.
type call struct {
	cli.Streams
	cmd   *cobra.Command
	force bool
	root  bool // this process runs as root
}

func newCall(std cli.Streams) *call {
	c := &call{Streams: std, root: os.Geteuid() == 0}
	c.cmd = cli.NewProgram(std, &cobra.Command{
		Use: Name,
		Long: "hanfs is an NFS server that moves between the nodes of a cluster with its clients' locks. " +
			"Its settings are in /etc/hanfs/PACKAGE.conf. o2cb_ctl hanfs sample makes them.",
		Annotations: map[string]string{
			cli.Forms: `
hanfs check PACKAGE    check whether the package could run on this node
hanfs start PACKAGE    serve it, or apply changed EXPORT lines
hanfs stop PACKAGE     stop serving it
hanfs status PACKAGE   print whether it is served here, its exports and its risks
hanfs monitor PACKAGE  watch it, and exit with 1 when it fails
hanfs notify PACKAGE   announce its address to the network and NFSv3 clients again
hanfs clients PACKAGE  list its clients and their locks`,
			cli.Statuses: `
0  done
1  refused or failed; status: not served here, or not working
2  wrong command line`,
		},
		RunE: func(_ *cobra.Command, args []string) error { return cli.Result(c.do(args)) },
	})
	c.cmd.Flags().BoolVar(&c.force, "force", false, "with start: continue although the check finds problems")
	return c
}

// Program returns the command hanfs, for shell completion and documentation.
func Program() *cobra.Command { return newCall(cli.Streams{}).cmd }

// Run runs hanfs and returns its exit status. It catches no signal: a package can be stopped or started
// again from every state, and a call that waits for the volume could not be cancelled.
func Run(args []string, std cli.Streams) int {
	c := newCall(std)
	if slices.Equal(args, []string{"help"}) {
		args = []string{"--help"}
	}
	return cli.Execute(context.Background(), c.cmd, args, func(err error) int {
		if cli.IsUsage(err) {
			return cli.Fail(c.cmd, err, cli.StatusUsage)
		}
		c.log(err.Error())
		return cli.StatusRefused
	})
}

func (c *call) log(message string) {
	for line := range strings.SplitSeq(message, "\n") {
		fmt.Fprintf(c.Err, "%s: %s\n", Name, cli.Visible(line))
	}
}

// do carries out "hanfs VERB PACKAGE", and returns the exit status.
func (c *call) do(words []string) (int, error) {
	switch {
	case len(words) == 0:
		return 0, cli.BadUsage(errors.New("a command is missing"))
	case !slices.Contains(cli.FormVerbs(c.cmd), words[0]):
		return 0, cli.UnknownVerb(c.cmd, words)
	case len(words) != 2:
		return 0, cli.BadUsage(fmt.Errorf("%s takes the name of one package", words[0]))
	case c.force && words[0] != "start":
		return 0, cli.BadUsage(errors.New("only start takes --force"))
	}
	p, err := hanfs.New(words[1], c.Out, c.log)
	if err != nil {
		return 0, cli.BadUsage(err)
	}
	// Another user cannot see the server's clients or the files of its daemons, and would get wrong results.
	if !c.root && words[0] != "check" {
		return 0, fmt.Errorf("%s needs root; type: sudo hanfs %[1]s %s", words[0], words[1])
	}
	switch words[0] {
	case "check":
		err = p.Check()
	case "start":
		err = p.Start(c.force)
	case "stop":
		err = p.Stop()
	case "monitor":
		if group := os.Getenv("CLINIT_GROUP"); group != "" {
			p.ObeyFreeze(func() (bool, error) { return isFrozen(clinit.Config{}, group) })
		}
		err = p.Monitor(context.Background())
	case "notify":
		err = p.Notify()
	case "clients":
		err = p.Clients()
	case "status":
		if !p.Status() {
			return cli.StatusRefused, nil
		}
	}
	return cli.StatusDone, err
}

// isFrozen reports whether clinit has frozen a group. It reads files, so a daemon that hangs cannot block the monitor.
func isFrozen(c clinit.Config, group string) (bool, error) {
	if slices.Contains(clinit.Kept(c), group) {
		return true, nil
	}
	report, err := clinit.ReadReport(c)
	if err != nil {
		return false, fmt.Errorf("cannot tell whether the group %s is frozen: %w", group, err)
	}
	return slices.ContainsFunc(report.Groups, func(g clinit.GroupReport) bool { return g.Name == group && g.Frozen }), nil
}

func newStalls() *cobra.Command {
	return &cobra.Command{
		Use:   "stalls",
		Short: "Report when volumes block because of another node or a disk",
		Long: `stalls prints a line with the reason when OCFS2 volumes may block on this node, and
whenever that reason changes. It prints an empty line 15 s after the stall is over.
For the same reasons hanfs monitor waits for a server that does not answer.

It needs root. It runs until it is interrupted, or until its parent process ends.

Exit status:
  0  ended
  1  the output cannot be written`,
		Example: `  o2cb_ctl hanfs stalls`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			ctx, cancel := context.WithCancel(cmd.Context())
			defer cancel()
			go func() {
				// hanfs monitor runs this command, and cannot end it if it is killed. So exit when the parent changes.
				for parent := os.Getppid(); os.Getppid() == parent && patience.Sleep(ctx, time.Second) == nil; {
				}
				cancel()
			}()
			logf := func(format string, args ...any) { fmt.Fprintf(cmd.ErrOrStderr(), format+"\n", args...) }
			stall.Watch(ctx, logf, func(reason string) {
				if _, err = fmt.Fprintln(cmd.OutOrStdout(), reason); err != nil {
					cancel()
				}
			})
			return err
		},
	}
}
