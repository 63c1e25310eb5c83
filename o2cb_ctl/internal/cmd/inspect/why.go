// SPDX-License-Identifier: Apache-2.0

package inspect

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem/gather"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem/inquiry"
)

func newWhy(env *front.Env) *cobra.Command {
	var logs []string
	var asJSON bool
	var peers peerFlags
	cmd := &cobra.Command{
		Use:   "why [NODE]",
		Short: "Find out why a node rebooted",
		Long: `why says what ended a node: its own kernel because of the shared disk or the network,
a pause, fencing, clinit, a kernel panic, a command, or a power cut. It prints the
evidence, and what to check. It looks for the last end. It passes over a clean shutdown
if something else ended the node in the day before.

It reads what this node, or NODE, has kept: the kernel's last messages (pstore, kdump),
the reasons of clinit and o2cb-fence, and the journal of the last six boots. Then it asks
the other nodes over ssh what they saw. If NODE does not answer, only the others say something.

With --log it reads a saved log instead: the output of journalctl or dmesg, a file of
syslog, a record of pstore, or what a serial console has printed, in UTF-8 or in UTF-16 with
a byte order mark, also compressed by gzip, bzip2, xz or zstd. It can have any size. If a
limit makes why leave out older messages, it says so.

If nothing has the reason, why does not guess one. It changes nothing. Run it as root.

Exit status:
  0  explained
  1  failure`,
		Example: `  o2cb_ctl why
  o2cb_ctl why beta
  o2cb_ctl why --log console.txt`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(logs) > 0 {
				if len(args) > 0 {
					return cli.BadUsage(errors.New("--log and NODE cannot be combined: name either a log file or a node"))
				}
				log := logs[len(logs)-1]
				if len(logs) > 1 {
					cli.Printf(env.Std.Err, "warning: only %s is read; type one command for each log\n", log)
				}
				text, gaps, err := readLog(env, log)
				if err != nil {
					return err
				}
				return explainLog(env.Std.Out, log, text, gaps, asJSON)
			}
			ctx, stop := cli.CatchSignals(cmd.Context())
			defer stop()
			report, err := peers.inquiry(env).Why(ctx, cli.Optional(args))
			if err != nil {
				return err
			}
			return cli.Show(env.Std.Out, asJSON, report, printWhy)
		},
	}
	flags := cmd.Flags()
	flags.StringArrayVar(&logs, "log", nil, "read this `file`, or standard input if it is -")
	peers.register(flags)
	flags.BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// readLog reads the file of why --log. gaps describes the parts that were left out.
func readLog(env *front.Env, name string) (text string, gaps []string, err error) {
	in := env.Std.In
	if name != cli.StandardInput {
		file, err := os.Open(env.Path(name))
		if err != nil {
			return "", nil, err
		}
		defer file.Close()
		in = file
	}
	text, gaps, err = postmortem.ReadLog(in)
	if err != nil {
		return "", nil, fmt.Errorf("read log %s: %w", name, err)
	}
	return text, gaps, nil
}

// explainLog prints why a node rebooted, according to the text of a saved log.
func explainLog(out io.Writer, name, text string, gaps []string, asJSON bool) error {
	all := postmortem.Explain(text)
	main, found := postmortem.MainVerdict(all)
	if !found {
		return cli.Instead(errors.New(name+" has no kernel messages in a known format"),
			"save the output of journalctl, dmesg or a serial console")
	}
	report := inquiry.NewWhyReport(all, main)
	report.Incomplete = gaps
	return cli.Show(out, asJSON, report, printWhy)
}

// printWhy prints the summary, the evidence and the fix.
func printWhy(out io.Writer, r inquiry.WhyReport) error {
	cli.Printf(out, "%s\n", r.Summary)
	w := cli.NewTabWriter(out)
	for _, e := range r.Evidence {
		from := ""
		if e.From != "" {
			from = " (" + e.From + ")"
		}
		cli.Printf(w, "  %s\t%s%s\n", e.Time, e.Text, from)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	if r.Fix != "" {
		cli.Printf(out, "fix: %s\n", r.Fix)
	}
	title := "\nOther shutdowns and resets:\n" // printed only before the first entry
	for _, v := range r.Others {
		if !v.IsRunning() {
			fmt.Fprintf(out, "%s  %s\n", title, cli.Visible(v.Summary))
			title = ""
		}
	}
	return errors.Join(printList(out, "Incomplete", r.Incomplete), printUnasked(out, r.Unasked))
}

func newHistory(env *front.Env) *cobra.Command {
	var asJSON bool
	var since string
	var peers peerFlags
	cmd := &cobra.Command{
		Use:   "history",
		Short: "Show what happened to the cluster, on all nodes",
		Long: `history puts the logs of all nodes into one timeline: who changed the cluster and how,
which nodes came and went, and what happened to disks, to the network, and to the groups
of clinit. It leaves out everything else, also the text of /etc/cltab and the output of
its commands, which may contain passwords. --verbose and --json add the routine steps
of joins, recoveries and groups.

It ends with a list of what is missing. It asks the other nodes over ssh, and changes
nothing. It needs root or sudo on each node, and asks for a password only at a terminal.

Exit status:
  0  printed
  1  failure, or no log could be read`,
		Example: `  o2cb_ctl history
  o2cb_ctl history --since 2h
  o2cb_ctl history --since '2026-12-24 04:00'`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			from, err := parseSince(since, time.Now())
			if err != nil {
				return cli.BadUsage(err)
			}
			ctx, stop := cli.CatchSignals(cmd.Context())
			defer stop()
			report, err := peers.inquiry(env).History(ctx, from)
			if err != nil {
				return err
			}
			if !asJSON && !env.Verbose {
				report.Events = postmortem.Condense(report.Events)
			}
			return cli.Show(env.Std.Out, asJSON, report, printHistory)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&since, "since", "1d", "begin this `time` ago (30m, 2h, 3d), or at a date and time")
	peers.register(flags)
	flags.BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// parseSince parses the value of --since: a duration before now, such as 2h or 3d, or a date with or without
// a time.
func parseSince(text string, now time.Time) (time.Time, error) {
	if days, is := strings.CutSuffix(text, "d"); is {
		if n, err := strconv.Atoi(days); err == nil && n > 0 && n < 100_000 {
			return now.AddDate(0, 0, -n), nil
		}
	}
	if ago, err := time.ParseDuration(text); err == nil && ago > 0 {
		return now.Add(-ago), nil
	}
	for _, layout := range []string{time.DateOnly, "2006-01-02 15:04", time.DateTime, time.RFC3339} {
		if at, err := time.ParseInLocation(layout, text, now.Location()); err == nil {
			return at, nil
		}
	}
	return time.Time{}, fmt.Errorf("--since %q is not a time; write 30m, 2h, 3d or '2026-12-24 04:00'", text)
}

func printHistory(out io.Writer, r inquiry.HistoryReport) error {
	if len(r.Events) == 0 {
		fmt.Fprintf(out, "nothing since %s\n", r.Since.Format(time.DateTime))
	}
	w := cli.NewTabWriter(out)
	for _, e := range r.Events {
		times := ""
		if e.Times > 1 {
			times = fmt.Sprintf(" (%d times)", e.Times)
		}
		cli.Printf(w, "%s\t%s\t%s%s\n", e.Time.Local().Format(time.DateTime), cmp.Or(e.Node, "-"), e.Text, times)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	if err := printList(out, "Incomplete", r.Incomplete); err != nil {
		return err
	}
	return printUnasked(out, r.Unasked)
}

// printUnasked lists the nodes whose logs are missing from a report.
func printUnasked(out io.Writer, nodes []string) error { return printList(out, "Not asked", nodes) }

// printList prints items below a title, and nothing if there are none.
func printList(out io.Writer, title string, items []string) error {
	title = "\n" + title + ":\n"
	for _, item := range items {
		if _, err := fmt.Fprintf(out, "%s  %s\n", title, cli.Visible(item)); err != nil {
			return err
		}
		title = ""
	}
	return nil
}

func newSupportReport(env *front.Env) *cobra.Command {
	var care front.Caution
	var peers peerFlags
	cmd := &cobra.Command{
		Use:   "report [FILE]",
		Short: "Collect what a support case needs, from all nodes, in one archive",
		Long: `report lists what it collects, and asks. Then it writes a compressed tar archive, with a
folder for each node. FILE must not exist. By default its name has the date.

The archive has names and addresses of the nodes, and the kernel's logs with its command
line. It has no passwords from /etc/cltab and /etc/clnbd.conf: report does not read them,
and it omits messages that quote the table or the output of its commands. Of the files in
/etc/ocfs2/fence it has only the values that are known not to be secret. Only its owner
can read the archive.

It ends with a list of what is missing. It asks the other nodes over ssh, and changes
nothing. It needs root or sudo on each node, and asks for a password only at a terminal.

Exit status:
  0  written, also if a node did not answer
  1  failure, no node answered, or you did not agree`,
		Example: `  o2cb_ctl report
  o2cb_ctl report --yes /tmp/case-17.tar.gz`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, stop := cli.CatchSignals(cmd.Context())
			defer stop()
			q := peers.inquiry(env)
			name := cmp.Or(cli.Optional(args), "o2cb-report-"+time.Now().Format("20060102-150405")+".tar.gz")
			if err := inquiry.ListFiles(env.Std.Out, q.Nodes()); err != nil || care.DryRun {
				return err
			}
			if env.Std.CanAsk() && !care.Yes {
				if err := env.Std.Ask(ctx, "Write this to "+cli.Visible(name)+"?", cli.ErrRefused); err != nil {
					return err
				}
			}
			return writeReport(ctx, env.Std.Out, q, name)
		},
	}
	flags := cmd.Flags()
	care.Add(flags)
	peers.register(flags)
	return cmd
}

// writeReport asks all nodes and writes the archive to a new file.
func writeReport(ctx context.Context, out io.Writer, q *inquiry.Inquiry, name string) error {
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	found, err := q.Collect(ctx)
	var missing bytes.Buffer
	if err == nil {
		err = errors.Join(printList(&missing, "Incomplete", found.Incomplete), printUnasked(&missing, found.Unasked))
	}
	if err == nil {
		err = found.WriteArchive(file, missing.Bytes())
	}
	if err = errors.Join(err, file.Close()); err != nil {
		return errors.Join(err, os.Remove(name))
	}
	cli.Printf(out, "written: %s\n", name)
	_, err = missing.WriteTo(out)
	return err
}

// newLogsVerb returns the hidden verb that why and history run on the other nodes. It prints JSON.
func newLogsVerb(env *front.Env) *cobra.Command {
	var at, from int64
	cmd := &cobra.Command{
		Use:    inquiry.LogsVerb,
		Short:  "Print what this machine has kept of its last runs, or has logged about other nodes (run by why and history)",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var found any
			var err error
			switch flags := cmd.Flags(); {
			case flags.Changed("seen-at"):
				found, err = gather.Around(cmd.Context(), env.Root, time.Unix(at, 0))
			case flags.Changed("since"):
				found, err = gather.Since(cmd.Context(), env.Root, time.Unix(from, 0))
			default:
				found, err = gather.Machine(cmd.Context(), env.Root)
			}
			if err != nil {
				return err
			}
			return json.NewEncoder(env.Std.Out).Encode(found)
		},
	}
	cmd.Flags().Int64Var(&at, "seen-at", 0, "what was seen at this `second` since 1970; 0 is the last time")
	cmd.Flags().Int64Var(&from, "since", 0, "everything from this `second` since 1970 on")
	return cmd
}

// peerFlags holds the flags that say how why, history and report reach the other nodes.
type peerFlags struct {
	ssh     string
	noPeers bool
}

func (r *peerFlags) register(flags *pflag.FlagSet) {
	flags.StringVar(&r.ssh, "ssh", "ssh", "`command` that reaches the other nodes")
	flags.BoolVar(&r.noPeers, "no-peers", false, "do not ask the other nodes")
}

// inquiry returns an inquiry with these flags.
func (r *peerFlags) inquiry(env *front.Env) *inquiry.Inquiry {
	return inquiry.New(inquiry.Options{
		Std:       env.Std,
		Root:      env.Root,
		Config:    env.Path(env.Config),
		LocalNode: env.LocalNode,
		SSH:       r.ssh,
		NoPeers:   r.noPeers,
	})
}
