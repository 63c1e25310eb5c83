// SPDX-License-Identifier: Apache-2.0

// Package cli has what the command lines of all programs in this binary share: the standard streams, questions at a
// terminal, text that is safe to print, JSON, errors with an exit status, and the messages for a wrong command
// line. It knows nothing of clusters.
//
// A verb is a subcommand, such as status. A finding is an error or a warning about a file.
package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
)

// Exit statuses that the programs other than o2cb_ctl have in common.
const (
	StatusDone    = 0
	StatusRefused = 1
	StatusUsage   = 2
)

// NewRoot gives cmd the streams, the version and the help of a program, and returns it.
// The caller prints its errors.
func NewRoot(std Streams, cmd *cobra.Command) *cobra.Command {
	// Set none of cobra's templates: they link text/template, which adds 2.5 MB to the program.
	cmd.Version = Version()
	cmd.SilenceErrors = true
	cmd.SilenceUsage = true
	cmd.SetIn(std.In)
	cmd.SetOut(std.Out)
	cmd.SetErr(std.Err)
	cmd.Flags().BoolP("version", "V", false, "print the version")
	setHelp(cmd)
	return cmd
}

// NewProgram is [NewRoot] for a program without subcommands, which lists its [Forms] instead.
// Its verbs are operands, because a group of clinit may have the name of a verb.
func NewProgram(std Streams, cmd *cobra.Command) *cobra.Command {
	cmd.CompletionOptions.DisableDefaultCmd = true
	cmd.Flags().BoolP("help", "h", false, "print this help")
	WrapUsageErrors(cmd)
	return NewRoot(std, cmd)
}

// Execute runs a program and returns its exit status. fail prints an error and chooses the status for it.
func Execute(ctx context.Context, cmd *cobra.Command, args []string, fail func(error) int) int {
	cmd.SetArgs(append([]string{}, args...)) // cobra reads os.Args if they are nil
	switch err := cmd.ExecuteContext(ctx).(type) {
	case nil:
		return StatusDone
	case SilentError:
		return err.Status
	default:
		return fail(err)
	}
}

// Result turns an exit status and an error into the result of a command's RunE. The error takes precedence.
func Result(status int, err error) error {
	if err != nil || status == StatusDone {
		return err
	}
	return ExitStatus(status)
}

// Fail prints an error in one line and returns status, or [StatusUsage] for a wrong command line.
func Fail(cmd *cobra.Command, err error, status int) int {
	message := err.Error()
	if wrong, is := errors.AsType[UsageError](err); is {
		status = StatusUsage
		if wrong.fix == "" {
			message += "; " + seeHelp(cmd.Name())
		}
	}
	return Refuse(cmd.ErrOrStderr(), cmd.Name(), message, status)
}

// explained replaces the message of an error. errors.Is and errors.As still find the original.
type explained struct {
	message string
	err     error
}

func (e explained) Error() string { return e.message }
func (e explained) Unwrap() error { return e.err }

// Reworded returns an error that wraps err, but has another message.
func Reworded(message string, err error) error { return explained{message, err} }

// UsageError reports a wrong command line.
type UsageError struct {
	err error
	fix string // what to type instead; "" when the message has it, or nothing is known
}

func (e UsageError) Error() string {
	if e.fix == "" {
		return e.err.Error()
	}
	return e.err.Error() + "; " + e.fix
}

func (e UsageError) Unwrap() error { return e.err }

// BadUsage wraps an error in a [UsageError].
func BadUsage(err error) error { return UsageError{err: err} }

// Instead is like BadUsage, and adds advice on what to type instead.
func Instead(err error, fix string) error { return UsageError{err, fix} }

// IsUsage reports whether an error is or wraps a [UsageError].
func IsUsage(err error) bool {
	_, is := errors.AsType[UsageError](err)
	return is
}

// SilentError ends a command with an exit status and no message. The command has already printed what is wrong.
type SilentError struct{ Status int }

func (e SilentError) Error() string { return fmt.Sprintf("exit status %d", e.Status) }

// ExitStatus returns the error that ends a command with a status and prints nothing.
func ExitStatus(status int) error { return SilentError{status} }

// StatusError carries an exit status of its own beside the message.
type StatusError struct {
	Status int
	err    error
}

func (e StatusError) Error() string { return e.err.Error() }
func (e StatusError) Unwrap() error { return e.err }

// WithStatus gives an error an exit status.
func WithStatus(status int, err error) error { return StatusError{status, err} }

// Refuse prints the one line of an error and returns the exit status.
func Refuse(w io.Writer, program, message string, status int) int {
	message = strings.ReplaceAll(message, "\n", "; ") // errors.Join gives each error a line
	fmt.Fprintf(w, "%s: %s\n", program, Visible(Plainly(message)))
	return status
}

// CatchSignals protects this process from signals while the kernel starts a heartbeat region. The signals that
// would end the process cancel the returned context instead, and Ctrl-Z is ignored.
//
// A process that stops or dies during that start leaves a region without its thread, which only a reboot removes
// safely (seen on Linux 6.1).
func CatchSignals(ctx context.Context) (context.Context, context.CancelFunc) {
	signal.Ignore(syscall.SIGTSTP)
	return signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT)
}
