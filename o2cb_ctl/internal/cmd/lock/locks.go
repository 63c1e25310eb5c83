// SPDX-License-Identifier: Apache-2.0

package lock

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/lockfault"
)

// locksOptions are the flags of the verb locks.
type locksOptions struct{ json, watch, all, passOn bool }

// Report is the output of the verb locks. Its JSON form is stable: fields are added, not renamed.
type Report struct {
	libo2cb.LockReport
	// Problems are the requests that are stuck in the kernel, and the leases that should have passed on. Only root sees them.
	Problems []lockfault.Fault `json:"problems,omitempty"`
}

func newLocks(env *front.Env) *cobra.Command {
	var o locksOptions
	cmd := &cobra.Command{
		Use:   "locks [DOMAIN]",
		Short: "Show who holds and who waits for cluster-wide locks on this node",
		Long: `locks shows the lock domains that this node has joined, or only DOMAIN: their locks,
the level at which each is held, and the processes of this node that hold it or wait
for it. It changes nothing, takes no lock, and waits at most two seconds for the
cluster. Without root it shows only your own processes.

A lock without a holder here may be held on another node, or cached by this one. A
process that takes a lock again and again keeps it for some milliseconds after its release,
and gives it to any other process that wants it. It is shown as cached then. A
process that waits in the kernel waits for another node, and no signal reaches it. Only
for programs that use libo2dlm, such as lock, locks knows which lock they wait for.

If a free lock is not granted, type locks on each node. It shows who is first in
the queue, which processes are stopped, and which nodes do not answer. It also
names requests that are stuck in the kernel, backups that read locks as files, and
leases that should have passed on. On a very busy node that search can add five
seconds.

With --pass-on it frees these leases of DOMAIN instead. A killed leader can leave such a
lease, and so can a backup that reads /dlm. The service o2cb-fence frees them by
itself while it runs.

With --watch it prints again whenever something has changed, until an interrupt; with
--json, one document after the other.

Exit status:
  0  shown
  1  failure, or this node is not in DOMAIN`,
		Example: `  o2cb_ctl locks
  o2cb_ctl locks --watch billing
  o2cb_ctl locks --json | jq '.domains[].resources[] | {name, waiters}'`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if o.passOn && (len(args) == 0 || o != locksOptions{passOn: true}) {
				return cli.BadUsage(errors.New("--pass-on needs a domain and no other option; type: o2cb_ctl locks --pass-on DOMAIN"))
			}
			if o.passOn {
				return passOn(cmd.Context(), env.Std.Out, cmp.Or(env.Options(false).Root, "/"), args[0])
			}
			return env.Std.PrintOrWatch(cmd.Context(), o.watch, o.json, func(w io.Writer) error {
				report, err := locks(cmd.Context(), env, o, cli.Optional(args))
				if err != nil {
					return err
				}
				return cli.Show(w, o.json, report, printLocks)
			})
		},
	}
	flags := cmd.Flags()
	flags.BoolVarP(&o.all, "all", "a", false, "show gates and the domain that o2cb_ctl uses itself, too")
	flags.BoolVar(&o.json, "json", false, "print JSON")
	flags.BoolVar(&o.passOn, "pass-on", false, "free the leases that leaders left on this node when they exited")
	flags.BoolVar(&o.watch, "watch", false, "print again whenever something has changed")
	return cmd
}

// locks returns the report for one domain, or for all if domain is empty. The search for faults runs at the
// same time.
func locks(ctx context.Context, env *front.Env, o locksOptions, domain string) (Report, error) {
	faults, system := make(chan []lockfault.Fault, 1), env.Options(false)
	go func() { faults <- findFaults(ctx, system, domain) }()
	report, err := env.Manager(false).LocksIn(ctx, domain)
	problems := <-faults
	if errors.Is(err, libo2cb.ErrDomainsChange) && len(problems) > 0 { // a stuck removal hides its domain
		report.Domains, err = []libo2cb.LockDomain{}, nil
	}
	if err == nil && !o.all {
		report = report.Plain()
	}
	return Report{report, problems}, err
}

// statusTimeout is below the two seconds that locks promises.
const statusTimeout = 1500 * time.Millisecond

// findFaults returns the faults of one domain, or of all when domain is empty.
func findFaults(ctx context.Context, system libo2cb.Options, domain string) []lockfault.Fault {
	system.SkipLocks = true
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // a status that has timed out would go on reading mount tables
	status, err := patience.AbandonAfter(ctx, statusTimeout, os.ErrDeadlineExceeded, func() (libo2cb.Status, error) {
		return libo2cb.New(system).Status(ctx)
	})
	if err != nil {
		return nil // configfs blocks while a heartbeat starts, and the table is still useful
	}
	return lockfault.FindIn(ctx, system, status, domain)
}

// printLocks prints a row for each lock.
func printLocks(out io.Writer, report Report) error {
	w := cli.NewTabWriter(out)
	if len(report.Domains) > 0 {
		fmt.Fprintln(w, "DOMAIN\tRESOURCE\tLEVEL\tHOLDERS\tWAITERS")
	}
	for _, d := range report.Domains {
		if len(d.Resources) == 0 {
			cli.Printf(w, "%s\t-\t-\t-\t-\n", d.Name)
		}
		for _, l := range d.Resources {
			cli.Printf(w, "%s\t%s\t%s\t%s\t%s\n", d.Name, l.Name, cli.Dash(string(l.Level)),
				cli.Dash(usage.List(l.Holders)), cli.Dash(usage.List(l.Waiters)))
		}
	}
	if len(report.Domains) == 0 && !report.DomainsChange {
		fmt.Fprintln(w, "no lock domain is joined")
	}
	if report.DomainsChange {
		fmt.Fprintln(w, "a process is joining or leaving a domain or removing a lock: only locks that are open are shown")
	}
	if len(report.Waiters) > 0 {
		cli.Printf(w, "waiting for an unidentified lock: %s\n", usage.List(report.Waiters))
	}
	printCauses(w, report)
	if os.Geteuid() != 0 {
		fmt.Fprintln(w, "only your own processes are shown; run as root to see all")
	}
	return w.Flush()
}

// printCauses says what can keep a lock from being granted, and what to type.
func printCauses(w io.Writer, report Report) {
	printed := map[int]bool{} // the PIDs that have been printed
	stopped := func(pid int, cause, resume string) {
		if cause != "" && !printed[pid] {
			printed[pid] = true
			cli.Printf(w, "process %d is stopped by a %s, and keeps its locks and its place in a queue; to resume it, type: %s\n",
				pid, cause, resume)
		}
	}
	waiters := slices.Clone(report.Waiters)
	for _, d := range report.Domains {
		for _, l := range d.Resources {
			waiters = append(waiters, l.Waiters...)
			for _, p := range l.Holders {
				stopped(p.PID, p.Stopped, p.Resume)
			}
		}
	}
	for _, p := range waiters {
		stopped(p.PID, p.Stopped, p.Resume)
	}
	for _, node := range report.SilentNodes {
		cli.Printf(w, "node %s does not answer, so even free locks can stall until it does or is declared dead; check that node and its network\n", node)
	}
	for _, p := range report.Problems {
		cli.Printf(w, "%s\n  fix: %s\n", p.Found, p.Fix)
	}
	if len(report.SilentNodes)+len(report.Problems) == 0 && report.WaitsForNode() {
		fmt.Fprintln(w, "another node holds a lock or is ahead in its queue; type on the other nodes: o2cb_ctl locks")
	}
}
