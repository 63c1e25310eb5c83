// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

// This file prints the problems, the plan and the result of an operation. There are three kinds of output: text,
// JSON, and none. Under Converge, nothing is printed here, and session.outcome collects the results.

// Report is what init, node add and node remove print with --json.
type Report struct {
	Cluster   string    `json:"cluster"`
	Problems  []Problem `json:"problems"`  // what is in the way; if there is any, nothing was changed
	Steps     []Step    `json:"steps"`     // what was missing
	Done      bool      `json:"done"`      // the steps were taken
	Remaining []Task    `json:"remaining"` // what an administrator still has to do
}

// Task is work that the command leaves to the administrator.
type Task struct {
	Nodes    []string `json:"nodes"` // where it has to be done
	What     string   `json:"what"`
	Commands []string `json:"commands"` // to type there
}

// leave adds a task for the administrator to the report. commands are what to type on n.
func (s *session) leave(n *node, what string, commands ...string) {
	s.remaining = append(s.remaining, Task{[]string{n.name}, what, append([]string{}, commands...)})
}

// change shows the steps, asks for confirmation, calls do to take them, and prints the report. A dry run stops after
// the steps are shown. erases is true if the steps erase a disk. done is the last line of the output, or "" to print
// s.result.
func (s *session) change(ctx context.Context, steps []Step, erases bool, done string, do func() error) error {
	report := Report{Cluster: s.r.cluster, Problems: []Problem{}, Steps: steps}
	s.show(steps)
	if s.outcome != nil {
		s.outcome.Steps = append(s.outcome.Steps, steps...)
	}
	if s.DryRun {
		return s.report(report, cli.DryRunDone)
	}
	if len(steps) > 0 {
		if err := s.agree(ctx, erases); err != nil {
			return err
		}
	}
	if err := do(); err != nil {
		return withRetryAdvice(err)
	}
	report.Done = true
	return s.report(report, done)
}

// refuse prints the problems, and returns an error that ends the operation. It returns err unchanged if that is set,
// or if there are no problems.
func (s *session) refuse(found Problems, err error) error {
	if err != nil || len(found) == 0 {
		return err
	}
	if s.outcome != nil {
		s.outcome.Problems = found
		return errProblems
	}
	if s.JSON {
		if err := cli.PrintJSON(s.Std.Out, Report{
			Cluster:   s.r.cluster,
			Problems:  found,
			Steps:     []Step{},
			Remaining: []Task{},
		}); err != nil {
			return err
		}
		return cli.ExitStatus(1)
	}
	fmt.Fprintf(s.Std.Err, "Nothing was changed: %s in the way.\n",
		cli.Plural(len(found), "problem")+map[bool]string{true: " is", false: " are"}[len(found) == 1])
	for _, p := range found {
		cli.Printf(s.Std.Err, "  %s: %s\n      %s\n", strings.Join(p.Nodes, ", "), p.Found, p.Fix)
	}
	return cli.ExitStatus(1)
}

// ErrHasAdvice is matched by an error of a step that says itself how to go on.
var ErrHasAdvice = errors.New("the error has its own advice")

// withRetryAdvice adds to the error of a step that the same command completes the work.
func withRetryAdvice(err error) error {
	if errors.Is(err, ErrHasAdvice) {
		return err
	}
	return fmt.Errorf("%w; to complete the work, correct this and type the same command again", err)
}

// show prints the plan.
func (s *session) show(steps []Step) {
	if len(steps) > 0 {
		s.say("Plan:\n")
	}
	for _, step := range steps {
		lines := strings.Split(step.Does, "\n")
		s.say("  %s: %s\n", strings.Join(step.Nodes, ", "), lines[0])
		for _, line := range lines[1:] {
			s.say("      %s\n", line)
		}
	}
}

// say prints text for the user. It prints nothing if the output is JSON.
func (s *session) say(format string, args ...any) {
	if !s.JSON {
		cli.Printf(s.Std.Out, format, args...)
	}
}

// report prints the end: a document, or a line and the remaining tasks.
func (s *session) report(r Report, line string) error {
	if s.outcome != nil {
		return nil
	}
	r.Remaining = append([]Task{}, s.remaining...)
	if s.JSON {
		return cli.PrintJSON(s.Std.Out, r)
	}
	_, err := cli.PrintLine(s.Std.Out, cmp.Or(line, s.result))
	if len(r.Remaining) > 0 {
		s.say("Still to do:\n")
	}
	for _, task := range r.Remaining {
		s.say("  %s: %s\n", strings.Join(task.Nodes, ", "), task.What)
		for _, command := range task.Commands {
			s.say("      %s\n", command)
		}
	}
	return err
}

// warnOfKernels prints each fault of the nodes' kernels that harms programs on a volume. Such a fault stops no command.
func (s *session) warnOfKernels(nodes ...*node) {
	var faults []machine.Note
	affected := map[machine.Note][]string{}
	for _, n := range nodes {
		for _, fault := range n.facts.Faults {
			if affected[fault] == nil {
				faults = append(faults, fault)
			}
			affected[fault] = append(affected[fault], n.name)
		}
	}
	for _, fault := range faults {
		s.say("Warning: the kernel of %s has a fault: %s.\n  %s\n", strings.Join(affected[fault], ", "), fault.Found, fault.Fix)
	}
}

// printNodes prints what the nodes have reported.
func printNodes(out io.Writer, nodes []*node) error {
	w := tabwriter.NewWriter(out, 0, 8, 2, ' ', 0)
	fmt.Fprintln(w, "NODE\tADDRESS\tKERNEL\tDISK\tON THE DISK")
	for _, n := range nodes {
		address := "?"
		if n.address.IsValid() {
			address = n.address.String()
		}
		cli.Printf(w, "%s\t%s\t%s\t%s\t%s\n", n.name, address, n.facts.Kernel, cli.Size(n.facts.Disk.Size), content(n))
	}
	return w.Flush()
}
