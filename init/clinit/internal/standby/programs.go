// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"context"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/address"
	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// Programs warns of the programs that the lines need and this machine lacks. It skips the groups that the node must not run.
func Programs(ctx context.Context, node string, table *cltab.Table) (findings conf.Findings) {
	has := make(map[string]bool)
	for _, l := range table.Lines {
		program, fix := neededProgram(l)
		if program == "" || l.Mode == cltab.Off || !table.Policy(l.Group).Allows(node) {
			continue
		}
		if _, cached := has[program]; !cached {
			has[program] = installed(ctx, program)
		}
		if !has[program] && !mayBeMountedLater(table, l.Group, program) {
			findings = append(findings, missing(l, program, fix))
		}
	}
	return findings
}

// neededProgram returns the program that a line runs, or "", and what to do if it is missing.
func neededProgram(l cltab.Line) (program, fix string) {
	if prefix, _ := l.Address(); prefix != "" {
		return "ip", "install iproute2, or iproute on an rpm system, for the address of group " + l.Group
	}
	return l.Program(), "install what the line " + l.Group + ":" + l.Tag + " needs"
}

// installed reports whether the shell finds a program, or has a command of that name. It also returns true if the end
// of ctx has interrupted the shell. The answer is then unknown, and must not cause a warning that the program is missing.
func installed(ctx context.Context, program string) bool {
	if _, err := exec.LookPath(program); err == nil || filepath.IsAbs(program) {
		return err == nil
	}
	// The PATH of a login may be shorter than the daemon's.
	const find = `PATH=$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/sbin; command -v "$0"`
	return exec.CommandContext(ctx, "/bin/sh", "-c", find, program).Run() == nil || ctx.Err() != nil
}

// Relevant returns the findings that matter on a node. A line is unused there if it is off, or if the node must not run
// its group. Relevant removes these findings, and reuses the slice:
//
//   - Something is missing (CodeMissing), but the line is unused, or the file may appear when the group mounts its
//     file systems.
//   - A systemd unit cannot run (CodeUnit), but the line is unused.
func Relevant(node string, table *cltab.Table, findings conf.Findings) conf.Findings {
	return slices.DeleteFunc(findings, func(f conf.Finding) bool {
		return slices.ContainsFunc(table.Lines, func(l cltab.Line) bool {
			switch unused := l.Mode == cltab.Off || !table.Policy(l.Group).Allows(node); {
			case l.Pos.Line != f.Line:
				return false // the finding is about another line
			case f.Code == cltab.CodeMissing:
				return unused || mayBeMountedLater(table, l.Group, f.Missing)
			default:
				return unused && f.Code == cltab.CodeUnit
			}
		})
	})
}

// mayBeMountedLater reports whether a file may be on a file system that the group mounts.
func mayBeMountedLater(table *cltab.Table, group, path string) bool {
	system := func(dir string) bool { return strings.HasPrefix(path, dir) }
	systemDirs := []string{"/usr/bin/", "/usr/sbin/", "/usr/lib/", "/bin/", "/sbin/"}
	return filepath.IsAbs(path) && !slices.ContainsFunc(systemDirs, system) && mountsFileSystem(table, group, false)
}

// mountsFileSystem reports whether a group mounts a file system, or follows a group that does. A standby lacks those files.
//
// With beforeTests, only the mounts count that precede the group's tests. These are the group's own mount lines with the
// level "test", and all mount lines of the groups that it follows.
func mountsFileSystem(table *cltab.Table, group string, beforeTests bool) bool {
	// Collect the group and all groups on which it depends, directly or not, by the settings "with" and "after".
	groups := []string{group}
	for i := 0; i < len(groups); i++ {
		for _, next := range append([]string{table.Policy(groups[i]).With}, table.After(groups[i])...) {
			if next != "" && !slices.Contains(groups, next) {
				groups = append(groups, next)
			}
		}
	}
	return slices.ContainsFunc(table.Lines, func(l cltab.Line) bool {
		if beforeTests && l.Group == group && !l.Levels.Has("test") {
			return false
		}
		return slices.Contains(groups, l.Group) && isMountLine(l)
	})
}

// isMountLine reports whether a line mounts a file system with an agent, a unit or a command.
func isMountLine(l cltab.Line) bool {
	if strings.HasSuffix(l.Agent(), ":Filesystem") || strings.HasSuffix(l.Unit(), ".mount") {
		return true
	}
	isMount := func(word string) bool { return filepath.Base(word) == "mount" }
	return slices.ContainsFunc(strings.Fields(l.Command), isMount)
}

// interfaces warns of the addresses whose interface this machine lacks.
func interfaces(table *cltab.Table) (findings conf.Findings) {
	for _, l := range table.Lines {
		if _, link := l.Address(); link != "" {
			if _, err := net.InterfaceByName(link); err != nil {
				findings = append(findings, missing(l, "the interface "+link,
					"give the interface this name, or correct the address of group "+l.Group))
			}
		}
	}
	return findings
}

// Networks warns of the addresses for which this machine cannot find the interface or the prefix length.
func Networks(node string, table *cltab.Table) (findings conf.Findings) {
	for _, l := range table.Lines {
		prefix, name := l.Address()
		incomplete := name == "" || !strings.Contains(prefix, "/")
		if prefix != "" && table.Policy(l.Group).Allows(node) && incomplete {
			if _, link, _ := address.Locate(prefix + "@" + name); link == nil {
				findings = append(findings, missing(l, "an interface in the network of "+prefix,
					"connect this machine to that network, or write the address of group "+l.Group+" as ADDRESS/LENGTH@INTERFACE"))
			}
		}
	}
	return findings
}

// missing returns the warning that this machine lacks what a line needs.
func missing(l cltab.Line, what, fix string) conf.Finding {
	return cluster.Violation{
		Severity: cluster.SeverityWarning,
		Code:     cltab.CodeMissing,
		Missing:  what,
		Found:    what + " is missing",
		Expected: "it on each node that may run the group",
		Mend:     fix,
	}.At(l.Pos.File, l.Pos.Line, l.Pos.Column)
}
