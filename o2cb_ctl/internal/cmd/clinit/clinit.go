// SPDX-License-Identifier: Apache-2.0

// Package clinit implements the commands clinit and clstat: their flags and their output. The logic is in package
// init/clinit.
//
// clinit is a service manager for a cluster. These words have a special meaning:
//   - The table is /etc/cltab. Each of its lines has a command or a unit, and belongs to a group.
//   - A group is started, stopped and moved as a whole. A cluster group runs on one node at a time, its owner.
//   - A level is a named state of a group, such as run or stop. Each line lists the levels at which it runs.
//   - A group has settled when its change to a level is complete or has failed.
//   - A frozen group is not started, stopped or moved until it is thawed.
//   - A drained node gives up its cluster groups, and takes no others.
//   - The report is the state of all groups, which the daemon keeps in a file.
//
// Cluster::Init is the older program whose command line "clinit [GROUP] LEVEL" is still accepted.
//
// A method that returns (int, error) returns an exit status. With an error, call.fail chooses the status
// instead.
package clinit

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-systemd/v22/journal"
	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/daemon"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/clinitadd"
)

// Names of the programs.
const (
	Clinit = "clinit"
	Clstat = "clstat"
)

// Exit statuses of clinit.
const (
	statusNoDaemon = 3
	statusFailed   = 4  // with --wait: the group is FAILED or STUCK; with -d: a group could not be stopped
	statusTimeout  = 5  // with --wait: the timeout has expired
	statusTable    = 78 // with -d: EX_CONFIG of sysexits.h, after which systemd does not restart the daemon
)

// call is one invocation of clinit.
type call struct {
	cli.Streams
	cmd     *cobra.Command
	config  clinit.Config
	args    []string // the operands
	daemon  bool     // -d
	kill    bool     // -k
	verbose bool
	json    bool
	waits   bool          // --wait was given
	timeout time.Duration // of --wait; 0 means none
	edit    editFlags
	groups  groupIndex // set by groupCommand

	// The flags of the same names.
	safe, back, all, keepFrozen bool
	node                        string

	notifyMu sync.Mutex // serializes notify
}

// Run is the program clinit. It returns the exit status.
func Run(ctx context.Context, args []string, std cli.Streams) int {
	c := newCall(std)
	return cli.Execute(ctx, c.cmd, cloneArguments(args), c.fail)
}

// run dispatches on the operands. mayBeVerb is false if they follow "--". The order of the cases matters: any
// operands that no earlier case claims name a group or a level.
func (c *call) run(ctx context.Context, mayBeVerb bool) (int, error) {
	if len(c.args) > 1 {
		hideArguments()
	}
	verb := ""
	if mayBeVerb && len(c.args) > 0 {
		verb = c.args[0]
	}
	if err := c.checkVerbFlags(verb); err != nil {
		return 0, err
	}
	edits, err := c.isEdit(verb)
	switch {
	case err != nil:
		return 0, err
	case edits:
		return cli.StatusDone, c.editTable(ctx, verb)
	case c.daemon || c.kill:
		if len(c.args) > 0 || c.daemon && c.kill {
			return 0, cli.BadUsage(errors.New("-d and -k take no arguments, and cannot be combined"))
		}
		if c.daemon {
			return c.serve()
		}
		return c.shutdown(ctx)
	case verb == "check":
		return c.check(ctx, c.args[1:])
	case slices.Contains(c.args, ""):
		return 0, cli.BadUsage(errors.New("an empty name"))
	case clusterVerbs[verb] != (clusterVerb{}):
		return c.cluster(ctx, verb)
	case verb == "end" && len(c.args) == 1:
		return c.end()
	case verb == wordHelp && len(c.args) == 1:
		return cli.StatusDone, c.cmd.Help()
	case verb == wordVersion && len(c.args) == 1:
		_, err := fmt.Fprintf(c.Out, "%s version %s\n", Clinit, c.cmd.Version)
		return cli.StatusDone, err
	case verb == wordStatus && len(c.args) == 1:
		return c.status(ctx), nil
	}
	return c.groupCommand(ctx, verb)
}

// printFindings prints the errors of a table. If the output goes to a log, it does not quote the table, whose
// commands may contain passwords.
func (c *call) printFindings(findings conf.Findings, logged bool) {
	for _, f := range findings {
		if logged {
			fmt.Fprintln(c.Err, cltab.Brief(f))
		} else {
			fmt.Fprintln(c.Err, f)
		}
	}
}

// fail prints an error and returns its exit status.
func (c *call) fail(err error) int {
	if tableErr, ok := errors.AsType[*clinit.TableError](err); ok {
		inJournal, _ := journal.StderrIsJournalStream() // true in systemctl reload; false after an error
		c.printFindings(tableErr.Findings, inJournal)
		return cli.StatusRefused
	}
	switch {
	case errors.Is(err, clinit.ErrNoDaemon):
		return cli.Fail(c.cmd, daemon.NotRunning(err, Clinit, cli.PathOptions(c.cmd.Flags())), statusNoDaemon)
	case errors.Is(err, clinit.ErrStuck), errors.Is(err, clinit.ErrNotMoved), errors.Is(err, clinitadd.ErrGroupFailed):
		return cli.Fail(c.cmd, err, statusFailed)
	case errors.Is(err, context.DeadlineExceeded):
		return cli.Fail(c.cmd, err, statusTimeout)
	}
	return cli.Fail(c.cmd, err, cli.StatusRefused)
}

// Programs returns the commands of this package, for shell completion and documentation.
func Programs() []*cobra.Command {
	return []*cobra.Command{newCall(cli.Streams{}).cmd, newStatCall(cli.Streams{}).cmd}
}

// newCall returns an invocation of clinit with its flags. The help and the completion both come from cli.Forms.
func newCall(std cli.Streams) *call {
	c := &call{Streams: std}
	c.cmd = cli.NewProgram(std, &cobra.Command{
		Use: Clinit,
		Long: `clinit starts, stops and watches groups of services: on this machine, or on one node of the cluster at a time.
This makes nginx survive its node:

  clinit add site --unit nginx --address 192.0.2.80 --check http://192.0.2.80/`,
		Annotations: map[string]string{
			cli.Forms: strings.Join([]string{
				"clinit add NAME             run a service on one node of the cluster at a time",
				"clinit remove GROUP         stop a group, and delete it from all tables",
				"clinit start GROUP [LEVEL]  start a group",
				"clinit stop GROUP           stop a group",
				"clinit restart GROUP        stop a group and start it again",
				"clinit status [GROUP]       show the health of all groups, or of one",
				"clinit logs GROUP           print the end of its log on this node",
				"clinit list                 list the groups",
				"clinit move GROUP [NODE]    move a cluster group to another node",
				"clinit freeze GROUP         do not start, stop or move it; also with --all",
				"clinit thaw GROUP           undo freeze; also with --all",
				"clinit drain [NODE]         move all cluster groups off a node; see --safe",
				"clinit undrain [NODE]       undo drain; see --back",
				"clinit clear GROUP          forget that it has failed here, or could not stop",
				"clinit check [FILE]         find all errors in the table",
				"clinit                      read the table again and apply its changes",
				"clinit -d                   run the daemon, in the foreground",
				"clinit -k                   stop all groups, then the daemon",
				"clinit [GROUP] LEVEL        for scripts of Cluster::Init; see the manual",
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
	f.DurationVar(&c.timeout, "wait", 0,
		"`TIME` return when the group has settled (with move: on another node), the node is empty (with drain), the daemon has ended (with -k), or after this time")
	f.Lookup("wait").NoOptDefVal = "0s"
	f.BoolVar(&c.json, "json", false, "with status, list, check, add and remove: print JSON")
	f.StringVarP(&c.config.Table, "cltab", "c", "", "`FILE` the table; default: "+cltab.DefaultPath)
	f.StringVarP(&c.config.Socket, "socket", "s", "", "`PATH` the daemon's socket, unless the table names one")
	f.StringVar(&c.config.Dir, "dir", "", "`DIR` the daemon's files; default: /run/clinit")
	f.BoolVar(&c.safe, "safe", false,
		"drain: refuse if a group has no other node, and wait until all groups run elsewhere")
	f.BoolVar(&c.back, "back", false, "undrain: move back the groups that the drain has moved, and wait for them")
	f.BoolVar(&c.all, "all", false, "freeze, thaw: all groups of all nodes")
	f.StringVar(&c.node, "node", "", "`NODE` freeze, thaw: all groups of this node")
	f.BoolVar(&c.keepFrozen, "keep-frozen", false, "with -k: leave frozen groups running")
	c.edit.add(f)
	return c
}
