// SPDX-License-Identifier: Apache-2.0

// Package failure reports the error of a verb, which is a subcommand of o2cb_ctl. It prints one line for people,
// and with --json a document for programs. Each error of the libraries has a machine code, which never changes. The
// table of codes is in code.go, and docs/schema/errors.md is generated from it.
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

// invalidDefinition wraps the error of a cluster definition that cannot be imported.
type invalidDefinition struct{ error }

func (e invalidDefinition) Unwrap() error { return e.error }

// BadDefinition gives an error the code E_INVALID_DEFINITION.
func BadDefinition(err error) error { return invalidDefinition{err} }

// invalidAnswers wraps the error of an answer file that cannot be used.
type invalidAnswers struct{ error }

func (e invalidAnswers) Unwrap() error { return e.error }

// BadAnswers gives an error the code E_INVALID_ANSWERS.
func BadAnswers(err error) error { return invalidAnswers{err} }

// Report is the document that a verb with --json prints after a failure.
type Report struct {
	Error Detail `json:"error"`
	// Done describes what the verb has changed before it failed, in the format of its output after a success.
	Done any `json:"done,omitempty"`
}

// Detail is what is known of the failure.
type Detail struct {
	Code    string `json:"code"`
	Message string `json:"message"` // the message that is also printed to standard error
	Op      string `json:"op,omitempty"`
	Path    string `json:"path,omitempty"`
	Value   string `json:"value,omitempty"` // what was written
	Errno   string `json:"errno,omitempty"` // its name, such as EBUSY
	// Findings lists the errors in a configuration or a settings file.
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

// Print prints the error of a verb, and returns the exit status. It writes one line to standard error. If the verb
// was asked for JSON, it also writes a [Report] to standard output, so that a program always gets a document and
// need not read standard error.
func Print(env *front.Env, verb *cobra.Command, args []string, err error) int {
	if silent, is := errors.AsType[cli.SilentError](err); is {
		return silent.Status
	}
	// The status is 1, unless the verb has its own for usage errors, or the error carries one.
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

// wantsJSON reports whether a verb was asked for JSON. It also searches args, because the parser may have failed
// before it reached the flag.
func wantsJSON(verb *cobra.Command, args []string) bool {
	flag := verb.Flags().Lookup("json")
	if flag == nil {
		return false
	}
	isUnparsed := !flag.Changed && slices.Contains(args, "--json")
	return flag.Value.String() == "true" || isUnparsed
}
