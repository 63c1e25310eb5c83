// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/internal/access"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// The commands of a table may contain passwords, and may print them. The log never quotes the table.
// If the table is private, neither the report nor ps shows its text, and the output of its checks and
// of its hook is discarded.

// private reports whether some users can read the daemon's report but not its table.
func (d *daemon) private() bool { return access.Private(d.Table, d.Dir) }

// logFindings logs the place and the code of each finding in a table.
func (d *daemon) logFindings(table *cltab.Table, findings conf.Findings) {
	for _, f := range slices.Concat(findings, CheckNames(table)) {
		d.Log.Warn(cltab.Brief(f))
	}
}

// withoutText returns the report for a private table: without the text of errors in it, and without
// the output of its checks.
func (r Report) withoutText() Report {
	r.Wrong = slices.Clone(r.Wrong)
	for i := range r.Wrong {
		f := &r.Wrong[i]
		f.Found, f.Expected, f.Mend = "an error", "a valid line", "clinit check"
	}
	r.Groups = slices.Clone(r.Groups)
	for i := range r.Groups {
		g := &r.Groups[i]
		g.Lines = slices.Clone(g.Lines)
		for l := range g.Lines {
			g.Lines[l].Output = ""
		}
	}
	return r
}
