// SPDX-License-Identifier: Apache-2.0

package clnbd

import (
	"errors"
	"slices"

	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/internal/trust"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// violations returns the places through which users other than root can change some paths, each once.
// It skips empty paths.
func violations(paths ...string) (all []*trust.Violation) {
	for _, path := range paths {
		var v *trust.Violation
		if path != "" && errors.As(trust.Check(path), &v) && !slices.ContainsFunc(all, func(old *trust.Violation) bool { return old.Place == v.Place }) {
			all = append(all, v)
		}
	}
	return all
}

// warnOfUntrusted checks the files of clnbd itself. Paths from a command line are the caller's choice.
func warnOfUntrusted(c Config) {
	chosen := func(path string) bool { return path != config.DefaultPath && path != DefaultDir }
	for _, v := range violations(slices.DeleteFunc([]string{c.File, c.Dir}, chosen)...) {
		c.Log.Warn(v)
	}
}

// trustFindings are warnings, because the init script does not start clnbd after an error.
func trustFindings(at conf.Pos, code cluster.Code, all []*trust.Violation) (found conf.Findings) {
	for _, v := range all {
		found = append(found, conf.Finding{Pos: at, Severity: cluster.SeverityWarning, Code: code,
			Found: v.Problem(), Expected: trust.Rule, Mend: v.Fix()})
	}
	return found
}
