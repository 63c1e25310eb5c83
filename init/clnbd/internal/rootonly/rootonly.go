// SPDX-License-Identifier: Apache-2.0

// Package rootonly checks that only root can change the files that clnbd uses. Package trust defines the rule.
package rootonly

import (
	"os"

	"github.com/o2cb-go/o2cb/internal/sys/trust"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// Violations returns the paths that users other than root can change. It returns none unless clnbd runs as root.
func Violations(paths ...string) []*trust.Violation {
	if os.Geteuid() != 0 {
		return nil
	}
	return trust.Violations("/", paths...)
}

// Findings returns the Violations of some paths as findings. They are warnings, because the init
// script does not start clnbd after an error.
func Findings(at conf.Pos, code cluster.Code, paths ...string) (found conf.Findings) {
	for _, v := range Violations(paths...) {
		found = append(found, conf.Finding{Pos: at, Severity: cluster.SeverityWarning, Code: code,
			Found: v.Problem(), Expected: trust.Rule, Mend: v.Fix()})
	}
	return found
}
