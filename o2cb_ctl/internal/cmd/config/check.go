// SPDX-License-Identifier: Apache-2.0

package config

import (
	"context"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/internal/pacemaker"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/kernelfault"
	file "github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/textfile"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

func newCheck(env *front.Env) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "check [FILE]",
		Short: "Find all errors in a cluster.conf",
		Long: `check prints every error in a cluster configuration: line, column, what was found,
what is expected and how to fix it. FILE is a file, a pipe, or - for standard input.

Without FILE it also checks this machine. Is it a node of the cluster? Does its
kernel have faults that would hang the cluster? Can the service read
/etc/ocfs2/heartbeats? Without --config too, it checks the settings file and, as
root, the disks of the heartbeat regions. These problems are warnings.

An error marked "permissible" breaks a rule that neither the C tools nor the kernel
enforce: online --permissive accepts it.

Exit status:
  0  no errors; there may be warnings
  1  errors, or the file cannot be read`,
		Example: `  o2cb_ctl check                  # then: o2cb_ctl online
  o2cb_ctl check --json new.conf
  ssh beta cat /etc/ocfs2/cluster.conf | o2cb_ctl check -`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			f, findings, err := env.Read(cmd.Context(), args)
			if err != nil {
				return err
			}
			if len(f.Clusters()) == 0 {
				findings = noCluster(env.FileName(args), f, findings)
			}
			report := newCheckReport(f, findings)
			if len(args) == 0 { // the file is this machine's own
				if report.KernelFaults, err = kernelFaults(env, f); err != nil {
					return err
				}
			}
			if len(args) == 0 && env.Config == libo2cb.DefaultConfig {
				if report.Settings, err = file.Inspect(env.Root, report.Clusters); err != nil {
					return err
				}
			}
			if len(args) == 0 && len(f.Clusters()) > 0 {
				if report.Host, err = hostFindings(env, f); err != nil {
					return err
				}
			}
			err = cli.Show(env.Std.Out, asJSON, report, func(w io.Writer, r CheckReport) error { return printFindings(w, env.FileName(args), f, r) })
			if len(args) == 0 && env.Config == libo2cb.DefaultConfig && env.Root == "/" && os.Geteuid() == 0 {
				warnOfDisks(cmd.Context(), env.Std.Err, f)
			}
			if err == nil && len(findings.Errors()) > 0 {
				return cli.ExitStatus(1)
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// codeNoCluster reports a file without a cluster.
const codeNoCluster cluster.Code = "no-cluster"

// noCluster returns the findings for a file without a cluster.
func noCluster(name string, f *conf.File, findings conf.Findings) conf.Findings {
	v := cluster.Violation{
		Code: codeNoCluster, Severity: cluster.SeverityWarning,
		Found: "no cluster", Expected: "a cluster stanza", Mend: "o2cb add-cluster NAME, or write the stanza",
	}
	text, _ := textfile.Decode(string(f.Bytes()))
	if kind := pacemaker.Recognise(text); kind != "" {
		v.Severity, v.Found, v.Mend = cluster.SeverityError, kind, pacemaker.Advice
	} else if len(findings) > 0 {
		return findings
	}
	return conf.Findings{v.At(name, 1, 1)}
}

// warnOfDisks prints a warning for each cluster whose heartbeat regions are not all on a
// disk that is theirs. It says nothing about the file, and changes no exit status.
func warnOfDisks(ctx context.Context, w io.Writer, f *conf.File) {
	for _, c := range f.Clusters() {
		if _, err := child.FindVolumes(ctx, "/", cluster.RegionNames(c.Regions)); err != nil {
			fmt.Fprintf(w, "o2cb_ctl: warning: the heartbeat of cluster %s cannot start here: %s\n", c.Name, cli.Visible(err.Error()))
		}
	}
}

// CheckReport is what check --json prints.
type CheckReport struct {
	Errors   int           `json:"errors"`
	Warnings int           `json:"warnings"`
	Findings conf.Findings `json:"findings"`
	Clusters []string      `json:"clusters"`
	// KernelFaults are those of the running kernel that can hang or fence a cluster of the file.
	KernelFaults []kernelfault.Fault `json:"kernel_faults"`
	// Host are warnings about what keeps this machine out of the cluster.
	Host cluster.Findings `json:"host,omitempty"`
	// Settings are warnings about this machine's settings file.
	Settings file.Findings `json:"settings,omitempty"`
}

// kernelFaults returns what the running kernel would do to the clusters of a file.
func kernelFaults(env *front.Env, f *conf.File) ([]kernelfault.Fault, error) {
	var concerns []kernelfault.Concern
	for _, c := range f.Clusters() {
		concerns = append(concerns, kernelfault.Numbered(c)...)
	}
	return kernelfault.Concerning(env.Root, concerns...)
}

func newCheckReport(f *conf.File, findings conf.Findings) CheckReport {
	r := CheckReport{
		Errors:   len(findings.Errors()),
		Warnings: len(findings.Warnings()),
		Findings: append(conf.Findings{}, findings...),
		Clusters: []string{},

		KernelFaults: []kernelfault.Fault{},
	}
	for _, c := range f.Clusters() {
		r.Clusters = append(r.Clusters, c.Name)
	}
	return r
}

// printFindings prints one line a finding, then a line that sums them up.
func printFindings(w io.Writer, name string, f *conf.File, r CheckReport) error {
	for _, fault := range r.KernelFaults {
		if _, err := fmt.Fprintf(w, "%s: warning: %s\n", name, fault); err != nil {
			return err
		}
	}
	nodes := 0
	for _, c := range f.Clusters() {
		nodes += len(c.Nodes)
	}
	if err := cli.PrintChecked(w, name, r.Findings, r.Errors, r.Warnings, cli.Plural(len(f.Clusters()), "cluster"), cli.Plural(nodes, "node")); err != nil {
		return err
	}
	if err := printMachine(w, "this machine", r.Host); err != nil {
		return err
	}
	return printMachine(w, "the settings of this machine", r.Settings)
}

// printMachine prints what is wrong on this machine, and sums it up.
func printMachine(w io.Writer, what string, findings cluster.Findings) error {
	if err := cli.PrintFindings(w, findings); err != nil {
		return err
	}
	if len(findings) == 0 {
		return nil
	}
	_, err := fmt.Fprintf(w, "%s: %s\n", what, cli.Plural(len(findings), "warning"))
	return err
}
