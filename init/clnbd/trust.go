// SPDX-License-Identifier: Apache-2.0

package clnbd

import (
	"os"
	"slices"

	"github.com/o2cb-go/o2cb/init/clnbd/config"
	"github.com/o2cb-go/o2cb/internal/trust"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// violations applies the rule of trust if clnbd runs as root.
func violations(paths ...string) []*trust.Violation {
	if os.Geteuid() != 0 {
		return nil
	}
	return trust.Violations("/", paths...)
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
