// SPDX-License-Identifier: Apache-2.0

package config

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/rogpeppe/go-internal/diff"
	"github.com/spf13/cobra"

	"github.com/o2cb-go/o2cb/internal/message/pacemaker"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/kernelfault"
	"github.com/o2cb-go/o2cb/libo2cb/operation"
	file "github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

func newCheck(env *front.Env) *cobra.Command {
	var asJSON, strict bool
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
  1  errors, warnings with --strict, or the file cannot be read`,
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
			err = cli.Show(env.Std.Out, asJSON, report, func(w io.Writer, r CheckReport) error {
				return printFindings(w, env.FileName(args), f, r)
			})
			isOwnConfig := len(args) == 0 && env.Config == libo2cb.DefaultConfig && env.Root == "/"
			warnings := report.Warnings + len(report.KernelFaults) + len(report.Host) + len(report.Settings)
			if isOwnConfig && os.Geteuid() == 0 {
				warnings += warnOfDisks(cmd.Context(), env.Std.Err, f)
			}
			failed := report.Errors > 0 || strict && warnings > 0
			if err == nil && failed {
				return cli.ExitStatus(1)
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	cmd.Flags().BoolVar(&strict, "strict", false, "fail on warnings too")
	return cmd
}

// codeNoCluster reports a file without a cluster.
const codeNoCluster cluster.Code = "no-cluster"

// noCluster returns the findings for a file without a cluster. A configuration of Pacemaker gets one error
// that says so. Any other file keeps its findings, or gets a warning if it has none.
func noCluster(name string, f *conf.File, findings conf.Findings) conf.Findings {
	v := cluster.Violation{
		Code: codeNoCluster, Severity: cluster.SeverityWarning,
		Found: "no cluster", Expected: "a cluster stanza", Mend: "o2cb add-cluster NAME, or write the stanza",
	}
	text, _ := textfile.Decode(string(f.Bytes()))
	if kind := pacemaker.Recognise(text); kind != "" {
		v.Severity = cluster.SeverityError
		v.Found = kind
		v.Mend = pacemaker.Advice
	} else if len(findings) > 0 {
		return findings
	}
	return conf.Findings{v.At(name, 1, 1)}
}

// warnOfDisks prints a warning for each cluster for which this machine cannot find the volumes of all
// heartbeat regions. It returns the number of warnings.
func warnOfDisks(ctx context.Context, w io.Writer, f *conf.File) (warnings int) {
	for _, c := range f.Clusters() {
		if _, err := operation.FindVolumes(ctx, "/", cluster.RegionNames(c.Regions)); err != nil {
			fmt.Fprintf(w, "o2cb_ctl: warning: the heartbeat of cluster %s cannot start here: %s\n",
				c.Name, cli.Visible(err.Error()))
			warnings++
		}
	}
	return warnings
}

// CheckReport is what check --json prints.
type CheckReport struct {
	Errors   int           `json:"errors"`
	Warnings int           `json:"warnings"`
	Findings conf.Findings `json:"findings"`
	Clusters []string      `json:"clusters"`
	// KernelFaults are the faults of the running kernel that can hang or fence a cluster of the file.
	KernelFaults []kernelfault.Fault `json:"kernel_faults"`
	// Host are warnings about what keeps this machine out of the cluster.
	Host cluster.Findings `json:"host,omitempty"`
	// Settings are warnings about this machine's settings file.
	Settings file.Findings `json:"settings,omitempty"`
}

// kernelFaults returns the known faults of the running kernel that affect the clusters of a file.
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

// printFindings prints a line for each finding, and then a summary.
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
	if err := cli.PrintChecked(w, name, r.Findings, r.Errors, r.Warnings,
		cli.Plural(len(f.Clusters()), "cluster"), cli.Plural(nodes, "node")); err != nil {
		return err
	}
	if err := printMachine(w, "this machine", r.Host); err != nil {
		return err
	}
	return printMachine(w, "the settings of this machine", r.Settings)
}

// printMachine prints warnings about this machine and their number, or nothing if there are none.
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

// The codes of problems that keep this machine out of a cluster although the file is valid.
const (
	codeNoLocalNode  cluster.Code = "no-local-node" // no node is this machine, or several are
	codeLocalAddress cluster.Code = "local-address" // the node of this machine has another machine's address
)

// hostFindings returns the problems that would make online or the service fail on this machine although the
// configuration is valid: no node is this machine, or a line of /etc/ocfs2/heartbeats names no volume. All
// are warnings, because the same file can be right on another machine.
func hostFindings(env *front.Env, f *conf.File) (cluster.Findings, error) {
	name := env.Path(env.Config)
	findings := cluster.Findings{}
	if v, wrong := localNode(env, f); wrong {
		findings = append(findings, v.At(name, 1, 1))
	}
	_, lines, err := libo2cb.ReadBootHeartbeats(env.HeartbeatsFile())
	for _, f := range lines {
		f.Severity = cluster.SeverityWarning
		findings = append(findings, f)
	}
	return findings, err
}

// localNode checks that online could tell which node this machine is. If not, wrong is true and v says why.
func localNode(env *front.Env, f *conf.File) (v cluster.Violation, wrong bool) {
	err := libo2cb.CheckHost(env.Options(true), f)
	v = cluster.Violation{
		Code:     codeNoLocalNode,
		Severity: cluster.SeverityWarning,
		Mend:     "rename a node, or type: o2cb_ctl configure --no-start --node NAME",
	}
	if e, is := errors.AsType[*cluster.LocalNodeError](err); is {
		v.Found = fmt.Sprintf("%v, %q", e.Err, e.Hostname)
		v.Expected = "one node with that name; the nodes are " + strings.Join(e.Nodes, ", ")
		// A cluster without nodes, or a name that occurs twice, is a problem of the file and not of this machine.
		twice := errors.Is(err, cluster.ErrTwoLocalNodes) && len(slices.Compact(e.Nodes)) == 1
		return v, len(e.Nodes) > 0 && !twice
	}
	if e, is := errors.AsType[*libo2cb.UnknownNodeError](err); is {
		v.Found = fmt.Sprintf("cluster %s has no node %q, which the settings or options name as this machine",
			e.Cluster, e.Name)
		v.Expected = "one of " + strings.Join(e.Known, ", ")
		return v, true
	}
	if e, is := errors.AsType[*libo2cb.LocalAddressError](err); is && env.Root == "/" { // only without --root are the addresses those of the checked machine
		v.Code = codeLocalAddress
		v.Found = fmt.Sprintf("node %s is this machine, but %s is not one of its addresses",
			e.Node.Name, e.Node.Address)
		v.Expected = "one of " + strings.Join(e.Addresses(), ", ")
		v.Mend = "correct ip_address"
		return v, true
	}
	return v, false
}

// errNotFixed ends a fmt --fix that the user has not confirmed.
var errNotFixed = errors.New("nothing was changed; use --yes to write it without a prompt")

// fixableFile is a file that fmt --fix can convert to its plain form: the same content without what the C tools
// cannot read, such as Windows line ends or UTF-16.
type fixableFile struct {
	name string
	// parse returns the plain form of the text, and its findings.
	parse func(name string, text []byte) (plain []byte, findings []conf.Finding)
	// write replaces the named file with its plain form.
	write func(context.Context, string) error
}

// fixForms writes the plain form of the files that the arguments name, after showing
// what changes.
func fixForms(ctx context.Context, env *front.Env, args []string, yes bool) error {
	files, err := fixableFiles(env, args)
	if err != nil {
		return err
	}
	for _, f := range files {
		if err := fixForm(ctx, env, f, yes); err != nil {
			return err
		}
	}
	return nil
}

// fixableFiles returns the file that args names. Without an argument it returns cluster.conf and, if it
// exists, the settings file.
func fixableFiles(env *front.Env, args []string) ([]fixableFile, error) {
	name := env.FileName(args)
	if name == cli.StandardInput {
		return nil, errors.New("fmt --fix cannot write to standard input: name a file")
	}
	set, err := file.Path(env.Root)
	if err != nil {
		return nil, err
	}
	settings := fixableFile{set, parseSettings, file.PlainFile}
	if len(args) > 0 && (name == set || filepath.Base(args[0]) == "o2cb") {
		settings.name = name
		return []fixableFile{settings}, nil
	}
	files := []fixableFile{{name, parseConfiguration, conf.PlainFile}}
	if _, err := os.Stat(set); len(args) == 0 && err == nil {
		files = append(files, settings)
	}
	return files, nil
}

func parseConfiguration(name string, text []byte) ([]byte, []conf.Finding) {
	f, findings := conf.Parse(name, text)
	return f.Plain(), findings
}

func parseSettings(name string, text []byte) ([]byte, []conf.Finding) {
	_, findings := file.Parse(name, text)
	return file.Plain(text), findings
}

// fixForm shows how the plain form of a file differs, asks unless yes is set, and writes it.
func fixForm(ctx context.Context, env *front.Env, f fixableFile, yes bool) error {
	_, text, err := env.Text(ctx, f.name)
	if err != nil {
		return fmt.Errorf("cannot fix the file's format: %w", err)
	}
	if nul := textfile.MissingBOM(f.name, string(text)); nul != nil {
		return nul
	}
	plain, findings := f.parse(f.name, text)
	if bytes.Equal(text, plain) {
		_, err := fmt.Fprintf(env.Std.Out, "%s: nothing to fix\n", f.name)
		return err
	}
	for _, each := range findings {
		if each.Code == conf.CodeForm { // the settings have the same code
			fmt.Fprintf(env.Std.Out, "%s: %s\n", each.Pos, each.Found)
		}
	}
	decoded, _ := textfile.Decode(string(text)) // a diff cannot show differences in the encoding
	if _, err := env.Std.Out.Write(diff.Diff(f.name, []byte(decoded), f.name+" (fixed)", plain)); err != nil {
		return err
	}
	if !yes {
		if !env.Std.CanAsk() {
			return errNotFixed
		}
		if err := env.Std.Ask(ctx, "Write it?", errNotFixed); err != nil {
			return err
		}
	}
	if err := f.write(ctx, f.name); err != nil {
		return err
	}
	_, err = fmt.Fprintf(env.Std.Out, "%s: written\n", f.name)
	return err
}
