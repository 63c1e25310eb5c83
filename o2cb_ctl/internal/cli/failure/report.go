// SPDX-License-Identifier: Apache-2.0

// Package failure prints how a verb of o2cb_ctl failed: a line for people, a document for
// programs. Each error of the libraries has a machine code, which never changes; the table
// stands in code.go, and docs/schema/errors.md is made from it.
package failure

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/configfs"
	file "github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
	"github.com/o2cb-go/o2cb/libo2dlm"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

// invalidDefinition is a definition that is not imported.
type invalidDefinition struct{ error }

func (e invalidDefinition) Unwrap() error { return e.error }

// BadDefinition makes an error one of a definition.
func BadDefinition(err error) error { return invalidDefinition{err} }

// invalidAnswers is an answer file that is not followed.
type invalidAnswers struct{ error }

func (e invalidAnswers) Unwrap() error { return e.error }

// BadAnswers makes an error one of an answer file.
func BadAnswers(err error) error { return invalidAnswers{err} }

// Report is what a verb with --json prints of a failure.
type Report struct {
	Error Detail `json:"error"`
	// Done is what the verb prints when it succeeds, of what it did before it failed.
	Done any `json:"done,omitempty"`
}

// Detail is what is known of the failure.
type Detail struct {
	Code    string `json:"code"`
	Message string `json:"message"` // what stands on standard error
	Op      string `json:"op,omitempty"`
	Path    string `json:"path,omitempty"`
	Value   string `json:"value,omitempty"` // what was written
	Errno   string `json:"errno,omitempty"` // its name, such as EBUSY
	// Findings are the rules that a text breaks.
	Findings []cluster.Finding `json:"findings,omitempty"`
}

// NewReport describes a failure.
func NewReport(err error) Report {
	d := Detail{Code: Code(err), Message: cli.Plainly(err.Error()), Findings: findingsOf(err)}
	d.Op, d.Path, d.Value = placeOf(err)
	if errno, is := errors.AsType[unix.Errno](err); is {
		d.Errno = unix.ErrnoName(errno)
	}
	r := Report{Error: d}
	if half, ok := errors.AsType[cli.HalfDone](err); ok {
		r.Done = half.Done
	}
	return r
}

// placeOf returns the operation that failed, on which path, and what it wrote.
func placeOf(err error) (op, path, value string) {
	if e, ok := errors.AsType[*configfs.Error](err); ok {
		return e.Op, e.Path, e.Value
	}
	if e, ok := errors.AsType[*conf.Error](err); ok {
		return e.Op, e.Path, ""
	}
	if e, ok := errors.AsType[*file.Error](err); ok {
		return e.Op, e.Path, ""
	}
	if e, ok := errors.AsType[*file.ChangeError](err); ok {
		return "set", e.Variable, e.Value
	}
	if e, ok := errors.AsType[*volume.Error](err); ok {
		return e.Op, e.Path, ""
	}
	if e, ok := errors.AsType[*libo2dlm.Error](err); ok {
		return e.Op, e.Path, ""
	}
	if e, ok := errors.AsType[*libo2cb.UnknownClusterError](err); ok {
		return "", e.Config, e.Name
	}
	if e, ok := errors.AsType[*libo2cb.ClusterDiffersError](err); ok {
		return "", e.Config, e.Cluster
	}
	if e, ok := errors.AsType[*libo2cb.TimingElsewhereError](err); ok {
		return "", e.Path, ""
	}
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e.Op, e.Path, ""
	}
	return "", "", ""
}

// findingsOf returns the findings that a failure is about.
func findingsOf(err error) []cluster.Finding {
	if e, ok := errors.AsType[*cluster.InvalidError](err); ok {
		return e.Findings
	}
	if e, ok := errors.AsType[*conf.InvalidError](err); ok {
		return e.Findings
	}
	return nil
}

// UsageStatus is the annotation of a verb whose usage errors have an exit status of
// their own.
const UsageStatus = "usage-status"

// UsageFlag is the annotation that limits UsageStatus to command lines with this flag.
const UsageFlag = "usage-flag"

// Print prints a failure of a verb and returns the exit status: one line for
// people on standard error and, when the verb was to print JSON, the same for
// programs on standard output. There, because who parses the output of a verb
// gets a document whatever happens, and needs no second channel to learn why.
func Print(env *front.Env, verb *cobra.Command, args []string, err error) int {
	if silent, is := errors.AsType[cli.SilentError](err); is {
		return silent.Status
	}
	code := 1
	flag := verb.Annotations[UsageFlag]
	hasFlag := flag == "" || slices.Contains(args, flag) || slices.Contains(args, flag+"=true")
	if cli.IsUsage(err) && verb.Annotations[UsageStatus] != "" && hasFlag {
		code, _ = strconv.Atoi(verb.Annotations[UsageStatus])
	}
	if status, is := errors.AsType[cli.StatusError](err); is {
		code = status.Status
	}
	if env.TimeIsUp() {
		err = fmt.Errorf("%w; --timeout %s has expired", err, &env.Timeout)
	}
	message := err.Error()
	if env.Verbose {
		message = fmt.Sprintf("%s [%s]", message, Code(err))
	}
	if wantsJSON(verb, args) {
		if failed := cli.PrintJSON(env.Std.Out, NewReport(err)); failed != nil {
			message = fmt.Sprintf("%s; printing the error also failed: %v", message, failed)
		}
	}
	return cli.Refuse(env.Std.Err, "o2cb_ctl", message, code)
}

// wantsJSON reports whether a verb was to print JSON. A command line that could not
// be parsed may not have come as far as the flag.
func wantsJSON(verb *cobra.Command, args []string) bool {
	flag := verb.Flags().Lookup("json")
	if flag == nil {
		return false
	}
	isUnparsed := !flag.Changed && slices.Contains(args, "--json")
	return flag.Value.String() == "true" || isUnparsed
}
