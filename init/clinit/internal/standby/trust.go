// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/internal/ocf"
	"github.com/o2cb-go/o2cb/init/hanfs"
	"github.com/o2cb-go/o2cb/internal/sys/trust"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// Untrusted warns of the files of a table that root runs, obeys or creates, and that other users can change. It skips
// the groups that the node must not run.
func Untrusted(node string, table *cltab.Table) (findings conf.Findings) {
	type use struct {
		place string
		line  int
	}
	seen := make(map[use]bool) // one line of the file can generate several lines, which get one warning
	report := func(pos conf.Pos, kind string, v *trust.Violation) {
		if v == nil || seen[use{v.Place, pos.Line}] {
			return
		}
		seen[use{v.Place, pos.Line}] = true
		fix := v.Fix()
		if kind == kindProgram && v.Owner != 0 {
			fix = "if the program needs no root, write runuser -u USER -- before it; otherwise " + fix
		}
		findings = append(findings, cluster.Violation{
			Severity: cluster.SeverityWarning,
			Code:     trust.Code,
			Found:    "an unsafe " + kind + ": " + v.Problem(),
			Expected: trust.Rule,
			Mend:     fix,
		}.At(pos.File, pos.Line, pos.Column))
	}
	check := func(pos conf.Pos, kind, path string) { report(pos, kind, violation(kind, path)) }
	for _, l := range table.Lines {
		switch {
		case l.Mode == cltab.Off || l.Unit() != "" || !table.Policy(l.Group).Allows(node):
			// The line does not run here, or systemd runs it.
		case l.Agent() != "":
			check(l.Pos, "agent", ocf.Path(l.Agent()))
			check(l.Pos, "agent", filepath.Join(ocf.Root(), "lib/heartbeat/ocf-shellfuncs"))
		case l.GuestAction() != "":
			check(l.Pos, "definition of a guest", l.Guest.File)
		case l.Own() == nil:
			// The line is a shell command.
			for _, path := range trust.Files(l.Command) {
				check(l.Pos, kindProgram, path)
			}
			for _, v := range packageViolations(l) {
				report(l.Pos, "file of an NFS package", v)
			}
		}
	}
	for _, path := range trust.Files(table.Hook) {
		check(table.Setting("hook"), kindProgram, path)
	}
	for name, path := range map[string]string{"log": table.Log, "clstat": table.Clstat, "socket": table.Socket} {
		if path != "" {
			check(table.Setting(name), kindOutput, path)
		}
	}
	findings.Sort()
	return findings
}

// The kinds of file that get special treatment. The texts appear in the warnings.
const (
	kindProgram = "program"
	kindOutput  = "place for a file"
)

// packageViolations returns the violations of the NFS package that a line starts.
func packageViolations(l cltab.Line) (all []*trust.Violation) {
	match := startsPackage().FindStringSubmatch(l.Command)
	if match == nil || os.Geteuid() != 0 {
		return nil
	}
	if p, err := hanfs.New(match[1], io.Discard, func(string) {}); err == nil {
		for _, err := range p.Untrusted() {
			v, _ := errors.AsType[*trust.Violation](err)
			all = append(all, v)
		}
	}
	return all
}

// violation returns how other users can change a file, or nil if they cannot. A file of kindOutput, such as a log, may
// belong to another user, because root does not execute it. But its directory must be safe, because root recreates the
// file, and creates others beside it.
func violation(kind, path string) *trust.Violation {
	v, _ := errors.AsType[*trust.Violation](trust.Check(path))
	if kind != kindOutput || v != nil && !v.Mode.IsRegular() {
		return v
	}
	v, _ = errors.AsType[*trust.Violation](trust.Check(filepath.Dir(path)))
	if v != nil {
		v.Path = path
	}
	return v
}
