// SPDX-License-Identifier: Apache-2.0

// Package clnbd is the command clnbd: its options, and what it prints. What it does is
// package init/clnbd's.
package clnbd

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/init/clnbd"
	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/daemon"
)

// Program returns clnbd, to complete and describe it.
func Program() *cobra.Command { return newCall(cli.Streams{}).cmd }

// newCall returns a call of clnbd with its flags. Its help and its completion are made of
// the same forms.
func newCall(std cli.Streams) *call {
	c := &call{Streams: std}
	c.cmd = cli.NewProgram(std, &cobra.Command{
		Use:  Clnbd,
		Long: "clnbd uses disks of other machines over the network, and exports disks of this one.",
		Annotations: map[string]string{
			cli.Forms: `
clnbd status [ID...]              show the state of each disk and server
clnbd check [FILE]                find all errors in the configuration
clnbd attach [DISK...]            attach disks of the configuration; default: all
clnbd detach DISK...              detach disks that are not in use
clnbd start [client|server] [ID]  start disks and servers; default: all
clnbd stop [client|server] [ID]   stop them
clnbd key FILE                    make the key file for encrypted connections, for all machines
clnbd serve SERVER                run a server in the foreground, as a line of its group
clnbd -d                          run the supervisor, in the foreground`,
			cli.Statuses: `
0  done; with status: all disks and servers work
1  refused or failed
2  wrong command line
3  the supervisor does not run
4  a disk is not attached yet, or a server does not run, has disk errors or gives more access than its line`,
		},
		RunE: func(cmd *cobra.Command, args []string) error { return cli.Result(c.run(cmd.Context(), args)) },
	})
	f := c.cmd.Flags()
	f.BoolVar(&c.json, "json", false, "with status and check: print JSON")
	f.BoolVar(&c.force, "force", false, "with detach: detach a disk that is in use; its users get I/O errors")
	f.BoolVarP(&c.daemon, "daemon", "d", false, "run the supervisor")
	f.StringVarP(&c.config.File, "config", "c", "", "`FILE` the configuration; default: "+config.DefaultPath)
	f.StringVar(&c.config.Dir, "dir", "", "`DIR` the supervisor's files; default: /run/clnbd")
	return c
}

// Clnbd is the program's name.
const Clnbd = "clnbd"

// Exit statuses.
const (
	statusNoSupervisor = 3
	statusMissing      = 4  // a disk or a server does not work as its line says
	statusConfig       = 78 // of the supervisor: EX_CONFIG of sysexits.h, after which systemd does not start it again
)

// call is one call of clnbd.
type call struct {
	cli.Streams
	cmd    *cobra.Command
	config clnbd.Config
	json   bool
	force  bool
	daemon bool
}

// Run is the program clnbd. It returns the exit status.
func Run(ctx context.Context, args []string, std cli.Streams) int {
	c := newCall(std)
	return cli.Execute(ctx, c.cmd, args, c.fail)
}

// run starts the supervisor or carries out a verb.
func (c *call) run(ctx context.Context, operands []string) (int, error) {
	switch {
	case c.daemon && len(operands) > 0:
		return 0, cli.BadUsage(errors.New("-d takes no arguments"))
	case c.daemon:
		return c.serve()
	case len(operands) == 0:
		return 0, cli.BadUsage(errors.New("no command given"))
	}
	return c.do(ctx, operands[0], operands[1:])
}

// do carries out a verb.
func (c *call) do(ctx context.Context, verb string, operands []string) (int, error) {
	if c.force && verb != "detach" {
		return 0, cli.BadUsage(errors.New("--force is for detach"))
	}
	switch verb {
	case "attach":
		return c.each(ctx, true, clnbd.Disks, operands)
	case "detach":
		if len(operands) == 0 {
			return 0, cli.BadUsage(errors.New("detach which disk? clnbd stop client detaches all"))
		}
		return c.each(ctx, false, clnbd.Disks, operands)
	case "start", "stop":
		kind := clnbd.Kind("")
		if len(operands) > 0 && (operands[0] == string(clnbd.Disks) || operands[0] == string(clnbd.Servers)) {
			kind, operands = clnbd.Kind(operands[0]), operands[1:]
		}
		return c.each(ctx, verb == "start", kind, operands)
	case "status":
		return c.status(ctx, operands)
	case "check":
		return c.check(operands)
	case "key":
		return c.key(operands)
	case "serve":
		return c.serveOne(ctx, operands)
	}
	return 0, cli.UnknownVerb(c.cmd, append([]string{verb}, operands...))
}

// each starts or stops lines of the configuration, without an ID all of the kind.
func (c *call) each(ctx context.Context, start bool, kind clnbd.Kind, ids []string) (int, error) {
	if slices.Contains(ids, "") { // the supervisor would take it for all
		return 0, cli.BadUsage(errors.New("an empty name"))
	}
	if len(ids) == 0 {
		ids = []string{""}
	}
	client := clnbd.Client{Config: c.config}
	status := cli.StatusDone
	for _, id := range ids {
		var r clnbd.Report
		var err error
		if start {
			r, err = client.Start(ctx, kind, id)
		} else {
			r, err = client.Stop(ctx, kind, id, c.force)
		}
		if err != nil {
			return 0, err
		}
		if start && !c.begun(r, kind, id) {
			status = statusMissing
		}
	}
	return status, nil
}

// begun reports whether all lines that were started are in use, and prints why one is not.
func (c *call) begun(r clnbd.Report, kind clnbd.Kind, id string) bool {
	var wrong []string
	for _, d := range r.Disks {
		switch {
		case kind == clnbd.Servers || id != "" && d.ID != id:
		case d.State != clnbd.Attached:
			wrong = append(wrong, fmt.Sprintf("%s is not attached yet: %s", d.ID, d.Why), "retrying; to see the state: clnbd status")
		case d.Outdated != "":
			wrong = append(wrong, d.ID+": "+d.Outdated)
		}
	}
	for _, s := range r.Servers {
		for _, text := range []string{s.Exposed, s.Outdated} {
			if kind != clnbd.Disks && (id == "" || s.ID == id) && text != "" {
				wrong = append(wrong, s.ID+": "+text)
			}
		}
	}
	for _, line := range wrong {
		fmt.Fprintln(c.Err, "clnbd:", line)
	}
	return len(wrong) == 0
}

// fail prints an error and returns its exit status.
func (c *call) fail(err error) int {
	if wrong, is := errors.AsType[*clnbd.ConfigError](err); is {
		for _, f := range wrong.Findings {
			fmt.Fprintln(c.Err, f)
		}
		return cli.StatusRefused
	}
	if errors.Is(err, clnbd.ErrNoSupervisor) {
		return cli.Fail(c.cmd, daemon.NotRunning(errors.New("the supervisor does not run"), Clnbd, cli.PathOptions(c.cmd.Flags())), statusNoSupervisor)
	}
	return cli.Fail(c.cmd, err, cli.StatusRefused)
}

// startLog sets the log of a process that runs for long. The journal may wait for one of its disks.
func (c *call) startLog() (flush func()) {
	queue := daemon.Later()
	c.config.Log = daemon.NewLog(Clnbd, c.Err, queue.Add)
	return queue.Flush
}
