// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coreos/go-systemd/v22/journal"
	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/daemon"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision"
)

// Names of the programs.
const (
	Clinit = "clinit"
	Clstat = "clstat"
)

// Exit statuses of clinit.
const (
	statusNoDaemon = 3
	statusFailed   = 4  // of --wait: the group is FAILED or STUCK; of the daemon: a group has not ended
	statusLate     = 5  // of --wait: the time is over
	statusTable    = 78 // of the daemon: EX_CONFIG of sysexits.h, after which systemd does not start it again
)

// call is one call of clinit.
type call struct {
	cli.Streams
	cmd     *cobra.Command
	config  clinit.Config
	args    []string
	daemon  bool
	kill    bool
	verbose bool
	json    bool
	waits   bool
	wait    time.Duration // 0: without a limit
	edit    editFlags

	safe, back, all, keepFrozen bool
	node                        string
}

// Run is the program clinit. It returns the exit status.
func Run(ctx context.Context, args []string, std cli.Streams) int {
	c := newCall(std)
	return cli.Execute(ctx, c.cmd, args, c.fail)
}

// run does what the operands say. worded is that the first one can be a verb.
func (c *call) run(ctx context.Context, worded bool) (int, error) {
	verb := ""
	if worded && len(c.args) > 0 {
		verb = c.args[0]
	}
	if err := c.checkVerbFlags(verb); err != nil {
		return 0, err
	}
	edits, err := c.edits(verb)
	switch {
	case err != nil:
		return 0, err
	case edits:
		return cli.StatusDone, c.editTable(ctx, verb)
	case c.daemon || c.kill:
		if len(c.args) > 0 || c.daemon && c.kill {
			return 0, cli.BadUsage(errors.New("-d and -k take no arguments, and not each other"))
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
	case (verb == wordStatus || verb == wordRestart) && len(c.args) == 2 && len(c.lines(verb)) == 0:
		c.args = []string{c.args[1], verb}
	case len(c.args) > 2:
		return 0, cli.BadUsage(errors.New("more than a group and a level"))
	}
	return c.ask(ctx)
}

// printFindings prints the errors of a table. If the output goes to a log it does not quote the table.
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
	if wrong, is := errors.AsType[*clinit.TableError](err); is {
		inJournal, _ := journal.StderrIsJournalStream() // as in systemctl reload; after an error it is not
		c.printFindings(wrong.Findings, inJournal)
		return cli.StatusRefused
	}
	switch {
	case errors.Is(err, clinit.ErrNoDaemon):
		return cli.Fail(c.cmd, daemon.NotRunning(err, Clinit, cli.PathOptions(c.cmd.Flags())), statusNoDaemon)
	case errors.Is(err, clinit.ErrStuck), errors.Is(err, clinit.ErrNotMoved), errors.Is(err, provision.ErrGroupFailed):
		return cli.Fail(c.cmd, err, statusFailed)
	case errors.Is(err, context.DeadlineExceeded):
		return cli.Fail(c.cmd, err, statusLate)
	}
	return cli.Fail(c.cmd, err, cli.StatusRefused)
}
