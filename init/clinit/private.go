// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"net/url"
	"os"
	"path/filepath"
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/internal/smallfile"
	"github.com/o2cb-go/o2cb/internal/trust"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// The commands of a table may contain passwords, and may print them. The log never quotes the table.
// If the table is private, neither the report nor ps shows its text, and the output of its lines and
// of its hook goes to files that only root can read.

// private reports whether some users can read the daemon's report but not its table.
func (d *daemon) private() bool { return d.files.Load().private }

// saveOutput saves the output of a group's failed "check", "line" or "hook", and returns the file's path. It logs the
// path when it creates the file. Any goroutine may call it.
func saveOutput(c Config, group, kind, text string) string {
	path := filepath.Join(c.Dir, "private", url.PathEscape(group)+"."+kind)
	_, missing := os.Stat(path)
	err := os.MkdirAll(filepath.Dir(path), 0o700)
	if err == nil {
		err = smallfile.Write(path, []byte(text), 0o600)
	}
	if err != nil {
		c.Log.Warnf("save the output of the %s of group %s: %v", kind, group, err)
	} else if missing != nil {
		c.Log.Infof("the table is private, so the output of a failed %s of group %s is in %s", kind, group, path)
	}
	return path
}

// logFindings logs the place and the code of each finding in a table.
func (d *daemon) logFindings(findings ...conf.Findings) {
	for _, f := range slices.Concat(findings...) {
		d.Log.Warn(cltab.Brief(f))
	}
}

// withoutText returns the report for a private table: without the text of errors in it, and without
// the output of its checks.
func (r Report) withoutText() Report {
	r.Wrong, r.Warnings = slices.Clone(r.Wrong), slices.Clone(r.Warnings)
	for what, findings := range map[string]conf.Findings{"an error": r.Wrong, "a probable error": r.Warnings} {
		for i := range findings {
			f := &findings[i]
			if f.Found, f.Expected, f.Mend = what, "a valid line", "clinit check"; f.Code == trust.Code {
				f.Found = "a file that other users can change"
			}
		}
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
