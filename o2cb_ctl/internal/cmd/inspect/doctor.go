// SPDX-License-Identifier: Apache-2.0

package inspect

import (
	"context"
	"io"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2cb/doctor"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/guesthook"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/verdict"
)

func newDoctor(env *front.Env) *cobra.Command {
	var asJSON, noPeers bool
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Find common problems of this node, with their fixes",
		Long: `doctor checks the files, the name and address of this node, its kernel, the running
cluster, the heartbeat and its disks, fencing, the network to the other nodes, and
whether they run the same configuration. It also finds libvirt guests that can be started
on two hosts. It prints a fix with each problem, and changes nothing. It takes some
seconds. As root it sees more.

It also lists all problems that status finds, such as a group that is down or has
no standby, and repeats the verdict of status.

For a volume of fstab that is not mounted, it makes the checks of a mount, and quotes
the kernel.

While no heartbeat runs here, doctor connects to the port of each other node. A
node that is online notes that in its kernel log.

Exit status:
  0  nothing found, or only warnings
  1  errors, or failure`,
		Example: `  o2cb_ctl doctor
  o2cb_ctl doctor --json | jq '.results[] | {state, found}'`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			shared, done := verdict.Options{System: env.Options(false), Peers: !noPeers}.Shared()
			defer done()
			o := doctor.Options{System: shared.System, CheckGuests: guesthook.New(env.Root).Examine}
			o.CheckWitness = func() (problem, fix string) { return checkWitness(env.Root) }
			if !noPeers {
				o.Peers = shared.Disks.PeerOptions()
			}
			if env.Root == "/" { // the disks are this machine's
				o.ReadBeating = shared.Disks.ReadBeating
				o.CheckVolume = child.CheckVolume
				o.MeasureVolumes = shared.Disks.ReadSizes
				if os.Geteuid() == 0 {
					o.TestFenceDevice = fence.Test
				}
			}
			report, err := doctor.Examine(cmd.Context(), o)
			if err != nil {
				return err
			}
			c := settledVerdict(cmd.Context(), shared)
			all := DoctorReport{c.Verdict, c.AddTo(report)}
			err = cli.Show(env.Std.Out, asJSON, all, printExamination)
			if err == nil && all.Errors > 0 {
				return cli.ExitStatus(1)
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	cmd.Flags().BoolVar(&noPeers, "no-peers", false, "do not ask the other nodes for their configuration")
	return cmd
}

// DoctorReport is what doctor --json prints.
type DoctorReport struct {
	Verdict verdict.Word `json:"verdict"` // the first line of status; the deeper checks of doctor do not change it
	doctor.Report
}

// settleTime is how long doctor waits for a group that runs on no node to start. Scripts run doctor right
// after a start.
const settleTime = 10 * time.Second

// settledVerdict returns the verdict on the cluster. If that is an error while a group is about to start, it
// tries again for up to settleTime.
func settledVerdict(ctx context.Context, o verdict.Options) verdict.Cluster {
	for began := time.Now(); ; {
		c, err := verdict.Take(ctx, o)
		if err != nil { // doctor.Examine reports the same error
			return verdict.Cluster{Verdict: verdict.NotKnown}
		}
		isStarting := c.Verdict == verdict.Down && c.Clinit != nil && slices.ContainsFunc(c.Clinit.Groups, aboutToStart)
		isSettled := !isStarting || !slices.ContainsFunc(c.Problems, isError)
		if isSettled || time.Since(began) > settleTime || patience.Sleep(ctx, time.Second) != nil {
			return c
		}
	}
}

func isError(p verdict.Problem) bool { return p.State == doctor.Error }

// aboutToStart reports whether a group runs on no node, although some node may be able to take it.
func aboutToStart(g clinit.GroupReport) bool {
	mayHaveCandidate := g.Cluster != nil && (len(g.Cluster.Standby) > 0 || len(g.Cluster.Obstacles) == 0)
	return g.Nowhere && mayHaveCandidate
}

// printExamination prints a row for each result, its fix below it, and sums them up.
func printExamination(out io.Writer, report DoctorReport) error {
	w := cli.NewTabWriter(out)
	for _, r := range report.Results {
		cli.Printf(w, "%s\t%s\t%s\n", string(r.State), r.Check, r.Found)
		if r.Fix != "" {
			cli.Printf(w, "\t\tfix: %s\n", r.Fix)
		}
	}
	if err := w.Flush(); err != nil {
		return err
	}
	cli.Printf(out, "status: %s\n", string(report.Verdict))
	_, err := cli.PrintLine(out, cli.Verdict(report.Errors, report.Warnings))
	return err
}
