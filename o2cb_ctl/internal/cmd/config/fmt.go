// SPDX-License-Identifier: Apache-2.0

package config

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/rogpeppe/go-internal/diff"
	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

func newFmt(env *front.Env) *cobra.Command {
	var showDiff, write, fix, yes bool
	cmd := &cobra.Command{
		Use:   "fmt [FILE]",
		Short: "Print a cluster.conf in its canonical form",
		Long: `fmt prints a cluster configuration in the form that the C tools write: clusters, then
heartbeat regions, then nodes. FILE is a file, or - for standard input. Comments,
unknown stanzas and unknown attributes stay. fmt does not touch a file with syntax
errors; check lists them.

With --fix it only rewrites what the C tools cannot read: Windows line ends, a byte
order mark, UTF-16, no-break spaces, comments after values, Node: for node: and the
like. It shows the changes and asks first; without a terminal it needs --yes. FILE can
also be the settings file. Without FILE, --fix checks both.

Exit status:
  0  done, or with -d: nothing would change
  1  failure, or with -d: something would change`,
		Example: `  o2cb_ctl fmt -d          # what would change
  o2cb_ctl fmt -w          # change it
  o2cb_ctl fmt --fix       # only what the C tools on other nodes cannot read
  o2cb_ctl fmt new.conf    # print the result`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if fix {
				return fixForms(cmd.Context(), env, args, yes)
			}
			name := env.FileName(args)
			if write {
				if name == cli.StandardInput {
					return errors.New("fmt -w cannot write to standard input: leave out -w or name a file")
				}
				return rewrite(cmd.Context(), name, args)
			}
			return format(cmd.Context(), env, name, args, showDiff)
		},
	}
	cmd.Flags().BoolVarP(&showDiff, "diff", "d", false, "print what would change; exit status 1 if anything would")
	cmd.Flags().BoolVarP(&write, "write", "w", false, "write the result back to the file")
	cmd.Flags().BoolVar(&fix, "fix", false, "rewrite only what the C tools cannot read")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "with --fix: do not ask")
	cmd.MarkFlagsMutuallyExclusive("diff", "write", "fix")
	return cmd
}

// rewrite replaces a file with its canonical form. It first checks that the file exists, because the library
// would lock a missing file and treat it as empty.
func rewrite(ctx context.Context, name string, args []string) error {
	if _, err := os.Stat(name); err != nil {
		return front.Unread(name, args, err)
	}
	return conf.FormatFile(ctx, name)
}

// format prints the canonical form of a file or, with showDiff, how the file differs from it.
func format(ctx context.Context, env *front.Env, name string, args []string, showDiff bool) error {
	f, _, err := env.Read(ctx, args)
	if err != nil {
		return err
	}
	formatted, err := conf.Format(f)
	if err != nil {
		return fmt.Errorf("format: %w", err)
	}
	if !showDiff {
		_, err = env.Std.Out.Write(formatted)
		return err
	}
	if bytes.Equal(f.Bytes(), formatted) {
		return nil
	}
	if _, err = env.Std.Out.Write(diff.Diff(name, f.Bytes(), name+" (formatted)", formatted)); err != nil {
		return err
	}
	return cli.ExitStatus(1)
}
