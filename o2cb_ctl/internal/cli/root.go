// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"
	"runtime/debug"
	"strings"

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
	cmd.Version, cmd.SilenceErrors, cmd.SilenceUsage = Version(), true, true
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
	MarkUsage(cmd)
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
		if wrong.advice == "" {
			message += "; " + seeHelp(cmd.Name())
		}
	}
	return Refuse(cmd.ErrOrStderr(), cmd.Name(), message, status)
}

// version is stamped by the linker, for packages and make build.
var version string

// Version returns the version that the command prints. What go install built has
// no stamp, but the module's version.
func Version() string {
	if version != "" {
		return version
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "dev"
	}
	return moduleVersion(info.Main.Version)
}

// moduleVersion writes a module's version as the stamp does, without the v.
func moduleVersion(version string) string {
	if number, ok := strings.CutPrefix(version, "v"); ok {
		return number
	}
	return "dev" // a test, or a build without version control
}
