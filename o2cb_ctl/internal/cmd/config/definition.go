// SPDX-License-Identifier: Apache-2.0

package config

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/rogpeppe/go-internal/diff"
	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/internal/message/pacemaker"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/definition"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/failure"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

func newExport(env *front.Env) *cobra.Command {
	var permissive, running, asJSON bool
	format := string(definition.TOML)
	cmd := &cobra.Command{
		Use:   "export [CLUSTER]",
		Short: "Print a whole cluster definition as TOML or JSON",
		Long: `export prints the clusters of the configuration file, or one of them: nodes, heartbeat
mode, regions, and the timeouts of the settings file. With --running it prints what
the kernel has. import reads this output. export changes nothing and does not need
root.

Exit status:
  0  printed
  1  the file has errors or no such cluster; with --running: it is not online`,
		Example: `  o2cb_ctl export > web.toml
  o2cb_ctl export --format json | jq -r '.clusters[].nodes[].address'
  o2cb_ctl export --running | ssh beta o2cb_ctl import -`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			if asJSON {
				format = string(definition.JSON)
			}
			source := env.Manager(permissive).Export
			if running {
				source = env.Manager(permissive).ExportRunning
			}
			d, err := source(cli.Optional(args))
			if err != nil {
				return front.Explain(env.Std.Err, err, permissive)
			}
			text, err := d.Write(definition.Format(format))
			if err != nil {
				return fmt.Errorf("export: %w", err)
			}
			_, err = env.Std.Out.Write(text)
			return err
		},
	}
	cmd.Flags().StringVar(&format, "format", format, "`FORMAT` toml or json")
	cmd.Flags().BoolVar(&asJSON, "json", false, "the same as --format json")
	cmd.Flags().BoolVar(&running, "running", false, "print what the kernel has, not what the files say")
	cmd.Flags().BoolVar(&permissive, "permissive", false, "accept errors that the C tools and the kernel tolerate")
	cmd.MarkFlagsMutuallyExclusive("json", "format")
	return cmd
}

func newImport(env *front.Env) *cobra.Command {
	var permissive, asJSON bool
	var options libo2cb.ImportOptions
	cmd := &cobra.Command{
		Use:   "import FILE",
		Short: "Write a cluster definition into the configuration file",
		Long: `import reads a cluster definition that export has printed, and writes its clusters to
the configuration file. FILE is a file, or - for standard input. Other clusters,
comments and layout stay. A cluster that the file already has is changed only with
--replace. The running cluster does not change: see plan and apply.

Timeouts belong in the settings file. If that has other values, import prints the
lines to write there, and changes nothing.

Exit status:
  0  imported, or nothing to do
  1  refused or failed: the file did not change`,
		Example: `  o2cb_ctl import --dry-run web.toml
  ssh alpha o2cb_ctl export | o2cb_ctl import -
  o2cb_ctl plan            # next: what does it change in the kernel?`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			d, err := readDefinition(cmd.Context(), env, args[0], permissive)
			if err != nil {
				return err
			}
			done, err := env.Manager(permissive).Import(cmd.Context(), d, options)
			if err != nil {
				return front.Explain(env.Std.Err, err, permissive)
			}
			if asJSON {
				return cli.PrintJSON(env.Std.Out, newImportReport(done, options.DryRun))
			}
			return printImport(env.Std.Out, done, options.DryRun)
		},
		PostRun: env.PublishAndStartFence,
	}
	cmd.Flags().BoolVar(&options.Replace, "replace", false, "also change clusters that the file already has")
	cmd.Flags().BoolVar(&options.DryRun, "dry-run", false, "print what would change in the file, and change nothing")
	cmd.Flags().BoolVar(&permissive, "permissive", false, "accept errors that the C tools and the kernel tolerate")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// readDefinition reads a definition and refuses one that breaks rules.
func readDefinition(ctx context.Context, env *front.Env, arg string, permissive bool) (*definition.Definition, error) {
	shown, text, err := env.Text(ctx, env.FileName([]string{arg}))
	if err != nil {
		return nil, fmt.Errorf("read cluster definition: %w", err)
	}
	plain, _ := textfile.Decode(string(text))
	if err := pacemaker.Refuse(plain); err != nil {
		return nil, failure.BadDefinition(fmt.Errorf("%s: %w", shown, err))
	}
	d, findings := definition.Read(shown, text)
	refused := findings.Err
	if permissive {
		refused = findings.ErrPermissive
	}
	front.PrintWarnings(env.Std.Err, findings)
	var invalid *cluster.InvalidError
	if err := refused(); errors.As(err, &invalid) {
		return nil, failure.BadDefinition(cli.Reworded(fmt.Sprintf("the definition has %s, and nothing was imported",
			cli.Plural(len(invalid.Findings), "error")), err))
	}
	return d, nil
}

// ImportReport is what import --json prints.
type ImportReport struct {
	Config   string   `json:"config"`
	Changed  bool     `json:"changed"` // with --dry-run: whether it would be
	DryRun   bool     `json:"dry_run"`
	Clusters []string `json:"clusters"` // that were added or changed
	Diff     string   `json:"diff"`     // of the file, unified
}

func newImportReport(i libo2cb.Import, dryRun bool) ImportReport {
	return ImportReport{
		Config:   i.Config,
		Changed:  i.Changed(),
		DryRun:   dryRun,
		Clusters: append([]string{}, i.Clusters...),
		Diff:     string(importDiff(i)),
	}
}

func importDiff(i libo2cb.Import) []byte {
	return diff.Diff(i.Config, i.Before, i.Config+" (imported)", i.After)
}

func printImport(w io.Writer, i libo2cb.Import, dryRun bool) error {
	var err error
	switch {
	case !i.Changed():
		_, err = fmt.Fprintf(w, "%s is already up to date\n", i.Config)
	case dryRun:
		_, err = w.Write(importDiff(i))
	default:
		for _, name := range i.Clusters {
			fmt.Fprintf(w, "imported cluster %s\n", name)
		}
		_, err = fmt.Fprintln(w, "o2cb_ctl plan shows what that changes in the kernel")
	}
	return err
}
