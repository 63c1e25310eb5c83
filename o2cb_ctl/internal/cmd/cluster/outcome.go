// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"fmt"
	"io"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

// printResult prints the result of online or apply. After a failure it returns err with an explanation.
func printResult(env *front.Env, report libo2cb.Report, err error, permissive, asJSON bool) error {
	if err != nil {
		printLoaded(env.Std.Err, report.Stack)
		return front.Explain(env.Std.Err, err, permissive)
	}
	if asJSON {
		return cli.PrintJSON(env.Std.Out, report)
	}
	unchanged, changed := outcome(report)
	return printReport(env.Std.Out, report, unchanged, changed)
}

// outcome returns the last line of a report in two versions: for a cluster that needed no change, and for one
// that was changed.
func outcome(r libo2cb.Report) (unchanged, changed string) {
	name := "Cluster " + r.Cluster
	if !r.Online {
		const idle = "; no heartbeat region runs yet"
		return name + " is registered already: nothing changed" + idle, name + " is registered" + idle
	}
	return name + " is online already: nothing changed", name + " is online"
}

// printLoaded prints the modules and mounts that a failed online leaves behind.
func printLoaded(w io.Writer, actions []stack.Action) {
	if changed, _ := printChanges(w, actions); changed {
		fmt.Fprintln(w, "o2cb_ctl: the modules stay loaded; to unload them: o2cb_ctl unload")
	}
}

// printOffline prints what offline did.
func printOffline(w io.Writer, r libo2cb.Report) error {
	return printReport(w, r, "No cluster is online: nothing changed", "Cluster "+r.Cluster+" is offline")
}

// printReport prints a line for each change, and then the message changed. If there was no change, it prints
// the message unchanged.
func printReport(w io.Writer, r libo2cb.Report, unchanged, changed string) error {
	if r.Recovered != nil {
		cli.Printf(w, "%s\n", r.Recovered)
	}
	if !r.Changed() {
		_, err := cli.PrintLine(w, unchanged)
		return err
	}
	printTaken(w, r)
	_, err := cli.PrintLine(w, changed)
	return err
}

// reportLines returns the lines of printTaken.
func reportLines(r libo2cb.Report) string {
	var b strings.Builder
	printTaken(&b, r)
	return b.String()
}

// printTaken prints a line for each step that was taken.
func printTaken(w io.Writer, r libo2cb.Report) {
	_, _ = printChanges(w, r.Stack)
	for _, domain := range r.Left {
		cli.Printf(w, "leave lock domain %s\n", domain)
	}
	for _, node := range r.Completed {
		cli.Printf(w, "complete the registration of node %s\n", node)
	}
	for _, step := range r.Steps {
		cli.PrintLine(w, step)
	}
}
