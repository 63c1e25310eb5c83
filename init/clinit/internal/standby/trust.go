// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"errors"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/internal/ocf"
	"github.com/o2cb-go/o2cb/internal/lazy"
	"github.com/o2cb-go/o2cb/internal/trust"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// Untrusted warns of the files of a table that root runs, obeys or creates, and that other users can change. It skips
// the groups that the node must not run.
func Untrusted(node string, table *cltab.Table) (findings conf.Findings) {
	type use struct {
		path string
		line int
	}
	seen := make(map[use]bool) // several lines can come from one in the file
	check := func(pos conf.Pos, kind, path string) {
		v, is := errors.AsType[*trust.Violation](trust.Check(path))
		if !is || seen[use{path, pos.Line}] || kind == output && isUsualLog(v) {
			return
		}
		seen[use{path, pos.Line}] = true
		fix := v.Fix()
		if kind == program && v.Owner != 0 {
			fix += "; if the program needs no root, begin the command with: runuser -u USER --"
		}
		findings = append(findings, cluster.Violation{Severity: cluster.SeverityWarning, Code: trust.Code,
			Found: "an unsafe " + kind + ": " + v.Problem(), Expected: trust.Rule, Mend: fix}.At(pos.File, pos.Line, pos.Column))
	}
	for _, l := range table.Lines {
		switch {
		case l.Mode == cltab.Off || l.Unit() != "" || !table.Policy(l.Group).Allows(node):
		case l.Agent() != "":
			check(l.Pos, "agent", ocf.Path(l.Agent()))
		case l.GuestAction() != "":
			check(l.Pos, "definition of a guest", l.Guest.File)
		case l.Own() == nil:
			for _, path := range programs(l.Command) {
				check(l.Pos, program, path)
			}
		}
	}
	for _, path := range programs(table.Hook) {
		check(table.Setting("hook"), program, path)
	}
	for name, path := range map[string]string{"log": table.Log, "clstat": table.Clstat, "socket": table.Socket} {
		if path != "" {
			check(table.Setting(name), output, path)
		}
	}
	cluster.Findings(findings).Sort()
	return findings
}

const (
	program = "program"
	output  = "place for a file"
)

// isUsualLog reports whether a violation is how distributions keep logs: a file that belongs to the logger, and on
// Ubuntu a /var/log that its group can write. Root does not obey what is in such a file.
func isUsualLog(v *trust.Violation) bool {
	return v.Mode.IsRegular() && trust.Check(filepath.Dir(v.Place)) == nil || v.Place == "/var/log" && v.Owner == 0 && v.Mode&0o002 == 0
}

var (
	// quoted also finds comments and redirections. Quoted text may be run by another user, as after su -c, and may be a password.
	quoted = lazy.Regexp(`\\.|'[^']*'|"(?:\\.|[^"\\])*"|\x60[^\x60]*\x60|[<>]&|\s#.*`)
	// wrapper runs the rest of its command as the same user.
	wrapper     = lazy.Regexp(`^(?:[-!{].*|\d+[smh]?|if|then|elif|else|while|until|do|exec|env|nice|ionice|nohup|setsid|timeout)$`)
	interpreter = lazy.Regexp(`^(?:\.|source|(?:ba|da|k|z)?sh|python[\d.]*|perl|ruby|php[\d.]*|node)$`)
	plainPath   = lazy.Regexp(`^['"]/[^'"$\x60\\]*['"]$`)
)

// programs returns the paths of the programs with which the simple commands of a shell line begin, and of the scripts
// that follow an interpreter. It leaves out what only the shell can know, such as the values of variables.
func programs(line string) (paths []string) {
	// A control character keeps a quoted path in one piece, and no command has one.
	hide, show := strings.NewReplacer(" ", "\x00"), strings.NewReplacer("\x00", " ")
	line = quoted().ReplaceAllStringFunc(line, func(text string) string {
		if plainPath().MatchString(text) && !strings.ContainsAny(text, ";&|()") {
			return hide.Replace(text[1 : len(text)-1])
		}
		if strings.ContainsAny(text[:1], " \t") {
			return "" // a comment
		}
		return "$"
	})
	for command := range strings.FieldsFuncSeq(line, func(r rune) bool { return strings.ContainsRune(";&|(", r) }) {
		words := strings.Fields(command)
		for len(words) > 0 {
			at := slices.IndexFunc(words, func(word string) bool {
				return !wrapper().MatchString(filepath.Base(word)) && !strings.Contains(word, "=")
			})
			if at < 0 || strings.ContainsAny(words[at], "$*?<>") {
				break
			}
			word := show.Replace(strings.TrimRight(words[at], ")"))
			if filepath.IsAbs(word) {
				paths = append(paths, word)
			} else if path, err := exec.LookPath(word); err == nil && filepath.IsAbs(path) {
				paths = append(paths, path)
			}
			if words = words[at+1:]; !interpreter().MatchString(filepath.Base(word)) || slices.Contains(words, "-c") {
				break
			}
		}
	}
	return paths
}
