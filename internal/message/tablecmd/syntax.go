// SPDX-License-Identifier: Apache-2.0

package tablecmd

import (
	"cmp"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/lazy"
)

// This file inspects the text of a command with regular expressions. It chooses the shell, and finds calls of pgrep
// and pkill. It does not parse the shell's language, so it recognizes only common forms.

const (
	sh   = "/bin/sh"
	bash = "/bin/bash"
)

var (
	// quoted matches an escaped character or a quoted string.
	quoted = lazy.Regexp(`\\.|'[^']*'|"(?:\\.|[^"\\])*"`)
	// bashSyntax matches what is an error in Debian's /bin/sh, outside quotes.
	bashSyntax = lazy.Regexp(strings.Join([]string{
		`[<>]\s*/dev/(?:tcp|udp)/`, // a network redirection
		`(?:^|[;&|({!]|\b(?:if|then|else|while|until|do)\s)\s*(?:\[\[\s|\(\([^()]*\)\)|source\s)`, // [[, (( )) or source, where a command begins
		`(?:\[|\btest)\s[^;&|]*\s==\s`, // == in a test
		`<<<|[<>]\(|\|&|>&\s*/`,        // a here-string, a process substitution, |& or >&FILE
		`\bset\s[^;&|]*pipefail`,
	}, "|"))

	processTool = lazy.Regexp(`\b(?:pgrep|pkill|ps)\s`)
	// fullSearch matches pgrep or pkill with -f. Group 1 is the program, and one of the other groups is its
	// pattern.
	fullSearch = lazy.Regexp(`\b(pgrep|pkill)\s+(?:-(?:[A-Z]{3,}|\d+|[ace])\s+)*(?:-[ace]*f[ace]*|--full)\s+(?:'([^']+)'|"([^"$]+)"|([\w/][\w./:=-]*))`)
)

// shell returns bash for a command that needs it. Users try their commands in bash, which is also the /bin/sh of
// some distributions.
func (c Command) shell() string {
	// Hide quoted text from the search, except for a path such as "/dev/tcp/host/port".
	code := quoted().ReplaceAllStringFunc(c.Text, func(text string) string {
		if strings.HasPrefix(text[1:], "/dev/") {
			return text[1:]
		}
		return "_"
	})
	// For dash, &> starts the command in the background and succeeds. A line that starts a daemon may rely on that.
	redirectsBoth := strings.Contains(code, "&>") && !c.Starts
	if redirectsBoth || bashSyntax().MatchString(code) {
		if _, err := os.Stat(bash); err == nil {
			return bash
		}
	}
	return sh
}

// CheckSyntax returns the shell's complaint about a command, without running it.
func (c Command) CheckSyntax() error {
	cmd := exec.Command(c.shell(), "-n")
	cmd.Stdin = strings.NewReader(c.Text)
	out, err := cmd.CombinedOutput()
	if err == nil {
		return nil
	}
	first, _, _ := strings.Cut(string(out), "\n")
	return errors.New(cmp.Or(first, err.Error()))
}

// ListsProcesses reports whether the command calls pgrep, pkill or ps. With Visible, it could then find its own
// shell.
func (c Command) ListsProcesses() bool { return processTool().MatchString(c.Text) }

// Finds reports whether the command has a pgrep -f or a pkill -f whose pattern matches the command line of a
// process. kills is true if that is a pkill. Finds recognises only their plain forms.
func (c Command) Finds(commandLine string) (finds, kills bool) {
	for _, match := range fullSearch().FindAllStringSubmatch(c.Text, -1) {
		if matches, _ := regexp.MatchString(cmp.Or(match[2:]...), commandLine); matches {
			finds, kills = true, kills || match[1] == "pkill"
		}
	}
	return finds, kills
}

var plainCommand = lazy.Regexp(`^(exec +)?[\w./+-]+( +[\w./,:@%+=-]+)*$`)

// IsPlain reports whether the command is one program with literal arguments. ps(1) shows those in any case, so hiding
// the command protects no password. env(1) does not count, because it turns its arguments into variables.
func (c Command) IsPlain() bool {
	isEnv := func(word string) bool { return filepath.Base(word) == "env" }
	words := strings.Fields(c.Text)
	return plainCommand().MatchString(c.Text) && !slices.ContainsFunc(words, isEnv) && words[0] != "export"
}
