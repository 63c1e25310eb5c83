// SPDX-License-Identifier: Apache-2.0

package lock

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/failure"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/supervise"
)

// This file runs a command under a lock. wait.go takes the lock.

// run takes the lock, and runs the command under it.
func (o lockOptions) run(verb *cobra.Command, env *front.Env, domain, resource string, argv []string) error {
	std := env.Std
	ProtectOutput(env, verb)
	hideJob := o.wanted.showJob("")
	// These signals end the wait of flock(1) too. Go would discard them.
	ctx, stop := signal.NotifyContext(verb.Context(), unix.SIGUSR1, unix.SIGUSR2, unix.SIGALRM)
	defer stop()
	signals := supervise.Catch(unix.SIGINT, unix.SIGTERM, unix.SIGUSR1, unix.SIGUSR2, unix.SIGALRM)
	defer signal.Stop(signals)
	if err := o.wanted.resolve(env); err != nil {
		return err
	}
	if o.wanted.mustNotWait() && o.wanted.SingleNode == "" && dlmfs.IsStarting(env.Root) {
		// The join would wait for up to the dead time.
		return cli.WithStatus(statusUnavailable,
			fmt.Errorf("lock %q of domain %q: the heartbeat of this node is still starting, or is stopping; try again, or wait with --timeout 2m",
				resource, domain))
	}
	held, err := o.wanted.take(ctx, domain, resource)
	// errDone is a success without a command: --once has found that the job has run, or --reset-once is finished.
	if errors.Is(err, errDone) {
		if n, ok := errors.AsType[notice](err); ok {
			fmt.Fprintf(env.Std.Err, "o2cb_ctl: %s\n", n)
		}
		return nil
	}
	if err != nil {
		return o.explain(o.wanted.reword(ctx, env, err, domain, resource), signals)
	}
	defer held.release()
	// Without this, a command with ">>FILE" would overwrite what the previous holder has appended.
	supervise.RefreshAppends()
	if !o.wanted.Shared {
		env.Std.Err = std.Err // no other node appends until the release
	}
	if o.noFork {
		err = o.replace(ctx, held, argv, signals)
	} else {
		job := supervise.Job{Argv: argv, Std: std, Start: held.period.use, Waiting: o.reportRest(env.Std.Err, argv[0], hideJob)}
		err = o.runJob(ctx, held, job, domain, resource)
	}
	if err != nil {
		return cli.ExitStatus(failure.Print(env, verb, nil, err)) // the caller would print it after the release
	}
	return nil
}

// replace replaces this process with the command. It returns only after a failure.
func (o lockOptions) replace(ctx context.Context, held *heldLock, argv []string, signals chan os.Signal) error {
	if err := ctx.Err(); err != nil { // a signal has arrived since the grant, and exec would discard it
		return o.explain(fmt.Errorf("run %q: %w", argv[0], err), signals)
	}
	return held.exec(argv)
}

// reportRest returns the function that names the processes which a stopped command has left. It prints them once. The
// verb locks shows them too, because after a hangup the message reaches no terminal.
func (o lockOptions) reportRest(out io.Writer, command string, hideJob func()) func(processes string) {
	printed := false
	return func(processes string) {
		hideJob()
		hideJob = o.wanted.showJob(" (stopped; waits for " + shorten(processes) + ")")
		if !printed {
			printed = true
			fmt.Fprintf(out, "o2cb_ctl: %s was stopped, and has left processes that still run: %s; the lock is held until they have ended\n",
				command, processes)
		}
	}
}

// runJob runs the command as a child process, and returns the error that gives o2cb_ctl its exit status.
func (o lockOptions) runJob(ctx context.Context, held *heldLock, job supervise.Job, domain, resource string) error {
	// The command inherits a reference to the lock, so the lock stays held if this process is killed.
	revoke, err := supervise.ShareLock(held.descriptors)
	if err != nil {
		return cli.WithStatus(statusSystem, fmt.Errorf("lock %q of domain %q: %w", resource, domain, err))
	}
	defer revoke()
	status, err := supervise.Run(ctx, job)
	looksUnstarted := status == supervise.StatusNotFound || status == supervise.StatusNotRunnable
	if err == nil && held.period != nil && looksUnstarted {
		// A shell exits like this if a program is missing, but it may have done part of the job.
		err = fmt.Errorf("lock %q of domain %q: %s started and exited with %d, so the period is used and no other node runs the job; "+
			"to allow another run, %s", resource, domain, job.Argv[0], status, o.wanted.resetAdvice(domain, resource))
	}
	return exitWith(status, err)
}

// exitWith returns the error that makes o2cb_ctl exit with status. It is nil after a success.
func exitWith(status int, err error) error {
	if err != nil {
		return cli.WithStatus(status, err)
	}
	if status != 0 {
		return cli.ExitStatus(status)
	}
	return nil
}

// longestJob is how many bytes of a command line, or of a list of processes, are shown.
const longestJob = 60

func shorten(text string) string {
	if len(text) > longestJob {
		return strings.ToValidUTF8(text[:longestJob], "") + "…"
	}
	return text
}

// showJob lets the verb locks show which command this process holds or awaits the lock for. It creates a file
// in memory whose name is the command line, followed by the note. The file stays open until hide is called, or this
// process exits or is replaced by the command. Without it, only the name of the process is shown.
func (r *lockRequest) showJob(note string) (hide func()) {
	fd, err := unix.MemfdCreate(dlmfs.Job+shorten(r.Job)+note, unix.MFD_CLOEXEC)
	if err != nil {
		return func() {}
	}
	return func() { unix.Close(fd) }
}
