// SPDX-License-Identifier: Apache-2.0

// Package o2hbmonitor implements the program o2hbmonitor, which warns in the system log of late heartbeats.
// It replaces the C program of that name in ocfs2-tools. Package libo2cb/beat watches the heartbeats; this
// package has the options, and starts the process in the background. A semaphore makes sure that only one
// monitor is active.
package o2hbmonitor

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/lsm"
	"github.com/o2cb-go/o2cb/internal/sys/reexec"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/getopt"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/daemon"
)

// Name is the name of this program among processes, for killall(1).
const Name = "o2hbmonitor"

// Usage is the usage of the C program o2hbmonitor, and --wait.
const Usage = `usage: o2hbmonitor [-w percent] -[ivV]
	 -w, Warn threshold percent (default 50%)
	 -i, Interactive
	 -v, Verbose
	 -V, Version
	 --wait, Wait while another one runs
`

// waitOption makes the monitor wait until no other monitor runs.
const waitOption = "wait"

// defaultPercent is the default of -w.
const defaultPercent = 50

// Call is one call of o2hbmonitor.
type Call struct {
	percent     int  // warn when a heartbeat is this late, in percent of the dead time
	interactive bool // stay in the foreground
	verbose     bool // print a line for each region at each check
	wait        bool // wait for the end of another monitor
	daemon      bool // this is the process in the background
	help        bool
	version     bool
	bad         string // the value of -w if it is not valid
}

// Parse reads the options as the C program does. It refuses operands, which the C program
// ignores: "o2hbmonitor status" must not start a monitor.
func Parse(args []string) (Call, error) {
	m := Call{percent: defaultPercent}
	options, operands, err := getopt.Parse(args, "w:ihvV", map[string]bool{
		daemonOption: false,
		waitOption:   false,
		"help":       false,
		"version":    false,
	})
	for _, o := range options {
		switch o.Name {
		case "w":
			m.percent, m.bad = parsePercent(o.Value)
		case "i":
			m.interactive = true
		case "v":
			m.verbose = true
		case "h", "help":
			m.help = true
		case "V", "version":
			m.version = true
		case waitOption:
			m.wait = true
		case daemonOption:
			m.daemon = true
		}
	}
	onlyPrints := m.help || m.version
	if err == nil && len(operands) > 0 && !onlyPrints {
		err = fmt.Errorf("unexpected argument %q", operands[0])
	}
	return m, err
}

// parsePercent parses the value of -w. For an invalid value it returns the default, as the C program does,
// and the text as bad.
func parsePercent(text string) (percent int, bad string) {
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > 99 {
		return defaultPercent, text
	}
	return n, ""
}

// Run is the program under the name o2hbmonitor, which warns in the system
// log of heartbeats that are late.
func Run(ctx context.Context, args []string, std cli.Streams) int {
	debug.SetGCPercent(25) // by default, even a small process keeps 4 MiB of garbage
	m, err := Parse(args)
	switch {
	case err != nil:
		return cli.Refuse(std.Err, Name, fmt.Sprintf("%v; see %s -h", err, Name), 1)
	case m.help:
		fmt.Fprint(std.Out, Usage)
		return 0
	case m.version:
		fmt.Fprintf(std.Out, "%s %s\n", Name, cli.Version())
		return 0
	case m.bad != "":
		fmt.Fprintf(std.Err, "%s: -w %s is not a percentage from 1 to 99; using %d\n", Name, m.bad, defaultPercent)
	}
	if m.interactive || m.daemon {
		err = m.run(ctx, std)
	} else {
		err = m.daemonize(std)
	}
	switch {
	case err != nil && m.daemon:
		return 1 // the parent process prints the error
	case errors.Is(err, heartbeat.ErrMonitorRuns):
		// The C program's words.
		fmt.Fprintf(std.Err, "Another instance of %s is already running. Aborting.\n", Name)
		return 1
	case err != nil:
		return cli.Refuse(std.Err, Name, err.Error(), 1)
	}
	return 0
}

// lock makes this process the only monitor.
func (m Call) lock(ctx context.Context) (unlock func() error, err error) {
	if m.wait {
		return heartbeat.AwaitMonitor(ctx)
	}
	return heartbeat.LockMonitor()
}

// run watches the heartbeats until ctx ends, and then removes the semaphore.
func (m Call) run(ctx context.Context, std cli.Streams) error {
	reexec.SetName(Name)
	unlock, err := m.lock(ctx)
	err = lsm.Explain(err)
	if m.daemon {
		reportStart(err)
	}
	if err != nil {
		if ctx.Err() != nil {
			return nil // it was told to end while it waited
		}
		return err
	}
	options := beat.MonitorOptions{
		Percent: m.percent,
		Look:    libo2cb.Watched,
		Log:     daemon.SystemLog(Name, m.console(std)),
	}
	if m.verbose {
		options.Verbose = std.Out
	}
	options.Log.Info("Starting")
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		beat.NewMonitor(options).Run(ctx)
	}()
	<-ctx.Done()
	// A system log that is stuck must not hold up the end.
	select {
	case <-ended:
	case <-time.After(time.Second):
	}
	return unlock()
}

// console returns where to print a copy of the messages for the system log.
func (m Call) console(std cli.Streams) io.Writer {
	if m.interactive {
		return std.Err
	}
	return io.Discard
}

// daemonOption marks the process that daemonize has started. Its standard input is the writing end of a pipe,
// on which it reports to its parent whether it could start.
const daemonOption = "daemon"

// What the process in the background reports. Anything else is an error.
const (
	reportReady = "ready"
	reportTaken = "taken" // another monitor runs
)

// daemonize starts this program again in the background: in its own session, with / as its working directory
// and, unless it is verbose, without the terminal. It returns when that process has reported its start or an
// error.
func (m Call) daemonize(std cli.Streams) error {
	reports, input, err := os.Pipe()
	if err != nil {
		return err
	}
	defer reports.Close()
	cmd := reexec.Command(Name, "-w", strconv.Itoa(m.percent), "--"+daemonOption)
	cmd.Dir = "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Stdin = input
	if m.verbose {
		cmd.Args = append(cmd.Args, "-v")
		cmd.Stdout, cmd.Stderr = std.Out, std.Err
	}
	if m.wait {
		cmd.Args = append(cmd.Args, "--"+waitOption)
	}
	err = cmd.Start()
	input.Close()
	if err != nil {
		return fmt.Errorf("cannot start in the background: %w", err)
	}
	report, err := bufio.NewReader(reports).ReadString('\n')
	switch report = strings.TrimSuffix(report, "\n"); {
	case err != nil:
		_ = cmd.Wait() // ProcessState has the same information
		return fmt.Errorf("the process in the background ended at once: %s", cmd.ProcessState)
	case report == reportReady:
		return cmd.Process.Release()
	case report == reportTaken:
		return heartbeat.ErrMonitorRuns
	}
	return errors.New(report)
}

// servicePercent is the warning threshold of a monitor that the service o2cb starts. A third of the dead time
// leaves the log enough time to reach the disk. The systemd unit has the same value.
const servicePercent = 33

// Start starts o2hbmonitor in the background. The error is [heartbeat.ErrMonitorRuns] when one runs.
func Start(std cli.Streams) error {
	return Call{percent: servicePercent}.daemonize(std)
}

// reportStart tells the parent process the result of the start. It then closes the pipe, by replacing
// standard input with /dev/null.
func reportStart(err error) {
	report := reportReady
	switch {
	case errors.Is(err, heartbeat.ErrMonitorRuns):
		report = reportTaken
	case err != nil:
		report = err.Error()
	}
	// The process that waited may be gone.
	_, _ = os.Stdin.WriteString(report + "\n")
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return
	}
	defer null.Close()
	_ = unix.Dup3(int(null.Fd()), 0, 0)
}
