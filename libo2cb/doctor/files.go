// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/o2cb-go/o2cb/internal/sys/rootpath"
	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// configuration checks that cluster.conf is valid, and that this machine is one
// of its nodes. If so, it sets e.preview and e.wanted for the later checks.
func (e *examination) configuration(ctx context.Context) []Result {
	const check = "configuration"
	path := rootpath.Confine(e.root, cmp.Or(e.System.Config, e.path(libo2cb.DefaultConfig)))
	_, findings, err := conf.Load(path)
	if err != nil {
		return []Result{{
			Check:   check,
			State:   Error,
			Code:    "configuration-unreadable",
			Subject: path,
			Found:   err.Error(),
		}}
	}
	var results []Result
	for _, f := range findings {
		results = append(results, findingResult(check, f))
	}
	preview, err := e.manager.Plan(ctx, "")
	if wrong, is := errors.AsType[*cluster.InvalidError](err); is {
		e.settingsErrors = wrong.Findings
		return results // the next check reports them
	}
	// The errors of cluster.conf are already among the results.
	if _, is := errors.AsType[*conf.InvalidError](err); is {
		return results
	}
	if err != nil {
		return append(results, Result{
			Check:   check,
			State:   Error,
			Code:    "configuration-unusable",
			Subject: path,
			Found:   cause(err),
		})
	}
	e.preview, e.wanted = preview, preview.Plan.Want
	return append(results, passed(check, fmt.Sprintf("cluster %s has %d nodes, and this machine is %s",
		preview.Cluster, len(e.wanted.Nodes), preview.LocalNode)))
}

// cause returns the message of an error without the name of the operation, which the user did not request.
func cause(err error) string {
	if inner := errors.Unwrap(err); inner != nil {
		return inner.Error()
	}
	return err.Error()
}

// findingResult converts a finding in a file to a result.
func findingResult(check string, f cluster.Finding) Result {
	state := Error
	if f.Severity == cluster.SeverityWarning {
		state = Warning
	}
	return Result{
		Check:   check,
		State:   state,
		Code:    string(f.Code),
		Subject: f.File,
		Found:   fmt.Sprintf("%s:%d: %s", f.File, f.Line, f.Found),
		Fix:     f.Mend,
	}
}

// settings checks that the settings file is valid, and that it starts the cluster at boot.
func (e *examination) settings(context.Context) []Result {
	const check = "settings"
	var clusters []string
	if e.wanted != nil {
		clusters = []string{e.wanted.Name}
	}
	findings, err := settings.Inspect(e.root, clusters)
	if err != nil {
		return []Result{{
			Check: check,
			State: Error,
			Code:  "settings-unreadable",
			Found: err.Error(),
		}}
	}
	why, disabled, err := settings.Disabled(e.root)
	if err != nil {
		return []Result{{
			Check: check,
			State: Error,
			Code:  "settings-unreadable",
			Found: err.Error(),
		}}
	}
	var results []Result
	for _, f := range findings {
		if f.Code == settings.CodeUnknownCluster && e.wanted == nil {
			continue // without a configuration, every cluster name is unknown
		}
		// Inspect returns only warnings. A finding that has kept the
		// configuration from being used is an error.
		isSameFinding := func(r cluster.Finding) bool { return r.Code == f.Code && r.Line == f.Line }
		if slices.ContainsFunc(e.settingsErrors, isSameFinding) {
			f.Severity = cluster.SeverityError
		}
		results = append(results, findingResult(check, f))
	}
	if disabled && why.Code == settings.CodeDisabled {
		if e.status.Unconfigured {
			why.Mend = startCluster(e.status)
		} else if e.wanted != nil && !e.isBootCluster(e.wanted.Name) {
			// The file that Debian installs names the cluster ocfs2, which "service enable" would fail to start.
			why.Mend = "o2cb_ctl configure --enabled --cluster " + shellword.Quote(e.wanted.Name)
		}
		results = append(results, Result{
			Check:   check,
			State:   Warning,
			Code:    string(why.Code),
			Subject: why.File,
			Found:   "the cluster does not start at boot: " + why.Found,
			Fix:     why.Mend,
		})
	}
	return orOK(results, check, "the cluster starts at boot")
}

// isBootCluster reports whether the settings name a cluster as the one to start.
func (e *examination) isBootCluster(name string) bool {
	s, _, _, err := settings.LoadMachine(e.root)
	return err == nil && s.BootCluster == name
}

// permissions checks whether other users can change the programs and configuration files that root uses.
func (e *examination) permissions(ctx context.Context) (results []Result) {
	for _, v := range libo2cb.Untrusted(ctx, e.System) {
		results = append(results, Result{
			Check:   "permissions",
			State:   Warning,
			Code:    string(v.Code),
			Subject: v.File,
			Found:   v.Found,
			Fix:     v.Mend,
		})
	}
	return append(results, e.openDLMFS()...)
}
