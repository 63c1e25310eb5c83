// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/daemon"
)

// statCall is one invocation of clstat.
type statCall struct {
	cli.Streams
	cmd    *cobra.Command
	config clinit.Config
	groups []string // the operands; empty selects all groups
	json   bool
	why    bool

	watching bool // --watch
}

// statReport is what clstat --json prints.
type statReport struct {
	Health  string   `json:"health"`
	Reasons []string `json:"reasons"`
	clinit.Report
}

// Stat is the program clstat. It only reads files, so it answers at once even if the daemon hangs. It returns the
// exit status.
func Stat(ctx context.Context, args []string, std cli.Streams) int {
	s := newStatCall(std)
	return cli.Execute(ctx, s.cmd, args, func(err error) int {
		cli.Fail(s.cmd, err, statusStatUsage)
		return statusStatUsage
	})
}

// run prints the groups and returns the exit status.
func (s *statCall) run(ctx context.Context) int {
	if s.watching {
		return s.watch(ctx)
	}
	status, err := s.print(s.Out)
	if err != nil {
		cli.Fail(s.cmd, err, status)
	}
	return status
}

// watch prints the status until ctx ends. It keeps running without a daemon, which may start later.
func (s *statCall) watch(ctx context.Context) int {
	status, lastError := 0, ""
	err := s.Watch(ctx, s.json, func() (string, error) {
		var text strings.Builder
		var err error
		status, err = s.print(&text)
		if err == nil {
			lastError = ""
			return text.String(), nil
		}
		// A terminal is redrawn, so the error replaces the table. Any other output gets each error only once.
		if cli.MovesCursor(s.Out) {
			return Clstat + ": " + err.Error() + "\n", nil
		}
		if err.Error() != lastError {
			cli.Fail(s.cmd, err, status)
		}
		lastError = err.Error()
		return "", nil
	})
	if err != nil {
		return cli.Fail(s.cmd, err, cli.StatusRefused)
	}
	return status
}

// statusStatUsage is the exit status of clstat for a wrong command line. 0 to 2 are the values of clinit.Health.
const statusStatUsage = 4

// print prints the state of the groups, and returns the exit status of clstat.
func (s *statCall) print(w io.Writer) (status int, err error) {
	r, err := clinit.ReadReport(s.config)
	if errors.Is(err, clinit.ErrNoDaemon) {
		err = daemon.NotRunning(err, Clinit, cli.PathOptions(s.cmd.Flags()))
	}
	if err != nil {
		return statusNoDaemon, err
	}
	if r.Groups, err = s.selectGroups(r.Groups); err != nil {
		return statusStatUsage, err
	}
	health, reasons := r.Health()
	err = cli.Show(w, s.json, statReport{health.String(), append([]string{}, reasons...), r}, s.printTable)
	return int(health), err
}

// selectGroups returns the groups that the operands name, or all.
func (s *statCall) selectGroups(groups []clinit.GroupReport) ([]clinit.GroupReport, error) {
	if len(s.groups) == 0 {
		return groups, nil
	}
	kept := []clinit.GroupReport{}
	for _, name := range s.groups {
		at := slices.IndexFunc(groups, func(g clinit.GroupReport) bool { return g.Name == name })
		if at < 0 {
			return nil, &clinit.UnknownGroupError{Group: name}
		}
		kept = append(kept, groups[at])
	}
	return kept, nil
}

// printTable prints the health and its reasons, and then a line for each group.
func (s *statCall) printTable(out io.Writer, r statReport) error {
	fmt.Fprintln(out, r.Health)
	for _, reason := range r.Reasons {
		fmt.Fprintln(out, " ", reason)
	}
	w := cli.NewTabWriter(out)
	fmt.Fprintln(w, "GROUP\tLEVEL\tHERE\tSTATE")
	for _, g := range r.Groups {
		level := cli.Dash(g.Level)
		if g.Wanted != g.Level {
			level += " → " + g.Wanted
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", g.Name, level, g.State, g.Where()+otherLevel(g)+pendingStop(g))
		if s.why {
			explain(w, g)
		}
	}
	if s.why && len(s.groups) == 0 && len(r.Nodes) > 0 {
		fmt.Fprintln(w, "\nNODE\tCONNECTIONS\tHEARD")
		for _, n := range r.Nodes {
			fmt.Fprintf(w, "%s\t%s\t%s\n", n.Name, n.Connections, n.Heard.Format(time.DateTime))
		}
	}
	return w.Flush()
}

// otherLevel returns a remark that names the level of a group on another node. It is empty for the usual
// levels.
func otherLevel(g clinit.GroupReport) string {
	if g.Cluster != nil {
		if level, _, _ := strings.Cut(g.Cluster.There, " "); !slices.Contains([]string{"", "run", "stop", "test"}, level) {
			return " at level " + level
		}
	}
	return ""
}

// pendingStop returns a remark if the owner of a cluster group has not begun a requested stop yet, and
// otherwise "".
func pendingStop(g clinit.GroupReport) string {
	if g.Cluster != nil && g.Cluster.Wanted == wordStop && g.Summary() == "running" {
		return ", stop requested"
	}
	return ""
}

// explain prints the lines of a group, and the reasons for its placement.
func explain(w io.Writer, g clinit.GroupReport) {
	for _, l := range g.Lines {
		fmt.Fprintf(w, "  %s\t%s\t%s since %s%s\n", l.Tag, l.Mode, l.Phase, l.Since.Format(time.DateTime), detail(l))
	}
	if g.Cluster == nil {
		return
	}
	switch c := g.Cluster; {
	case c.NotHere != "":
		fmt.Fprintf(w, "  not here: %s\n", c.NotHere)
	case c.Why != "":
		fmt.Fprintf(w, "  %s: %s\n", c.State, c.Why)
	}
	for _, e := range g.Cluster.Story {
		fmt.Fprintf(w, "  %s %s\n", e.Time.Format(time.DateTime), e.What)
	}
	if f := g.Cluster.Failover; f != nil {
		fmt.Fprintf(w, "  failover from %s at %s: %s\n", f.From, f.Time.Format(time.DateTime), f.Why)
	}
}

// detail returns the process ID or the exit status of a line, if it is known.
func detail(l clinit.LineReport) string {
	switch {
	case l.Pid > 0:
		return fmt.Sprintf(", process %d", l.Pid)
	case l.Phase == "finished" && l.Status >= 0:
		return fmt.Sprintf(", status %d", l.Status)
	}
	return ""
}

// newStatCall returns a call of clstat with its flags.
func newStatCall(std cli.Streams) *statCall {
	s := &statCall{Streams: std}
	s.cmd = cli.NewProgram(std, &cobra.Command{
		Use:  Clstat,
		Long: "clstat shows the state of clinit's groups. It answers at once, even if the cluster hangs.",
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
