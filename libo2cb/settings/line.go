// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"gopkg.in/ini.v1"

	"github.com/o2cb-go/o2cb/internal/sys/lazy"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/tree"
)

// assignment is one line NAME=VALUE.
type assignment struct {
	name, value  string
	line, column int    // of the value
	raw          string // the value with its quotes; if refused, everything after the =
	refused      bool   // only a shell understands the value
}

// reader collects the assignments and findings of a text.
type reader struct {
	file        string
	findings    Findings
	assignments []assignment // in the order of the text
	refused     []assignment // assignments that need a shell, and so set nothing
}

// Parse parses the text of a settings file. It never fails: the findings report the problems, and
// the settings hold everything that could be parsed. The name is only used as the file name in the
// findings.
func Parse(name string, text []byte) (*Settings, Findings) {
	r := &reader{file: name}
	if len(text) > MaxSize {
		r.add(1, 1, tree.Fault(CodeFileTooLarge, fmt.Sprintf("a file of more than %d bytes", MaxSize),
			"a settings file", "check that this is the right file"))
		return &Settings{}, r.findings
	}
	s := r.read(string(text))
	if textfile.MissingBOM(name, string(text)) != nil {
		return s, r.findings // a rewrite of its line ends would damage it
	}
	// The text may be in a form that an editor has produced, such as with
	// Windows line ends. If so, read its plain form instead, with a warning for
	// each form.
	if len(r.findings) > 0 || textfile.PlainBlanks(string(text)) != string(text) {
		if plain, forms := toPlain(name, string(text)); len(forms) > 0 {
			r = &reader{file: name, findings: forms}
			s = r.read(plain)
		}
	}
	r.findings.Sort()
	return s, r.findings
}

// read returns the settings of a text.
func (r *reader) read(text string) *Settings {
	r.lines(text)
	s := &Settings{}
	r.interpret(s)
	if s.FenceAfter == "" && r.garbledFenceAfter(text) {
		s.FenceAfter = DryRun
		for i := range r.findings {
			if f := &r.findings[i]; f.Code == CodeUnknownVariable && f.Meant == FenceAfter {
				f.Found += "; " + FenceAfter + " therefore is " + DryRun
				f.Missing = FenceAfter
			}
		}
	}
	return s
}

// lines reads all lines.
func (r *reader) lines(text string) {
	nul := textfile.FindNUL(r.file, text)
	if nul != nil {
		r.findings = append(r.findings, tree.NULFinding(CodeNUL, nul))
	}
	number := 0
	for line := range strings.SplitSeq(text, "\n") {
		number++
		if nul == nil || !strings.Contains(line, "\x00") {
			r.line(number, line)
		}
	}
}

// A line is blank, a comment or an assignment, which may be exported.
var (
	blankLine  = lazy.Regexp(`^[ \t]*(#.*)?$`)
	assignLine = lazy.Regexp(`^[ \t]*(?:export[ \t]+)?([A-Za-z_][A-Za-z0-9_]*)=(.*)$`)

	// plainValue matches one word without shell expansions or escapes, and an optional comment.
	plainValue = lazy.Regexp("^(" + `[^ \t"'$\\;&|<>()~` + "`" + `]*` + "|" +
		`"[^"$\\` + "`" + `]*"` + "|" + `'[^']*'` + `)(?:[ \t]+#.*|[ \t]*)$`)

	singleQuoted = lazy.Regexp(`'[^']*'`)
	expansion    = lazy.Regexp(`\$[^ \t"';&|<>]*`)
	substitution = lazy.Regexp("\\$\\([^\"']*|`[^`]*`?")
)

// line reads one line.
func (r *reader) line(number int, line string) {
	if i := strings.IndexByte(line, '\r'); i >= 0 {
		r.add(number, i+1, tree.Fault(CodeCR, "a carriage return, which the shell reads as a part of the value",
			"a plain value", "remove it"))
		return
	}
	if i := strings.IndexByte(line, 0); i >= 0 {
		r.add(number, i+1, tree.Fault(CodeNUL, "a NUL byte", "text", "remove it"))
		return
	}
	if blankLine().MatchString(line) {
		return
	}
	parts := assignLine().FindStringSubmatchIndex(line)
	if parts == nil {
		r.noAssignment(number, line)
		return
	}
	// parts has the start and end offsets of the whole match, the name and the
	// value.
	name, raw := line[parts[2]:parts[3]], line[parts[4]:parts[5]]
	column := parts[4] + 1
	word := plainValue().FindStringSubmatch(raw)
	if word == nil && name == Notify {
		// The value may be a secret URL. An invalid placeholder causes only a warning, which does not show the value.
		r.assignments = append(r.assignments, assignment{
			name:   name,
			value:  "not a plain value",
			line:   number,
			column: column,
			raw:    raw,
		})
		return
	} else if word == nil {
		r.add(number, column, refuse(name, raw))
		r.refused = append(r.refused, assignment{name: name, line: number, column: column, raw: raw, refused: true})
		return
	}
	value, err := unquote(word[1])
	if err != nil {
		r.add(number, column, shellSyntax(name, raw))
		return
	}
	r.assignments = append(r.assignments, assignment{
		name:   name,
		value:  value,
		line:   number,
		column: column,
		raw:    word[1],
	})
}

// unquote returns the value of a plain word.
func unquote(word string) (string, error) {
	// The library gets only one word. It reports no positions, and in a whole file it would
	// join lines and interpret sections.
	file, err := ini.LoadSources(ini.LoadOptions{
		KeyValueDelimiters: "=", IgnoreInlineComment: true, IgnoreContinuation: true,
	}, []byte("word="+word))
	if err != nil {
		return "", err
	}
	// Value and not String, which would expand %(NAME)s.
	return file.Section("").Key("word").Value(), nil
}

func (r *reader) noAssignment(number int, line string) {
	text := strings.TrimLeft(line, " \t")
	fix := "write NAME=VALUE, or make the line a comment: the file is read, and never run"
	if words := strings.Fields(text); len(words) == 2 && slices.Contains(variables(), words[0]) && isPlain(words[1]) {
		fix = "write " + words[0] + "=" + textfile.Excerpt(words[1])
	}
	if name, _, found := strings.Cut(text, "="); found && isName(strings.TrimRight(name, " \t")) {
		fix = fmt.Sprintf("write %s=VALUE, without spaces around the =", strings.TrimRight(name, " \t"))
	}
	r.add(number, len(line)-len(text)+1,
		tree.Fault(CodeNoAssignment, fmt.Sprintf("%q", textfile.Excerpt(text)), "NAME=VALUE", fix))
}

// isPlain reports whether a word can follow the = without quotes.
func isPlain(word string) bool {
	return !strings.ContainsFunc(word, func(r rune) bool {
		return !unicode.IsPrint(r) || strings.ContainsRune("$`\"'\\;&|<>()#", r)
	})
}

func isName(s string) bool {
	parts := assignLine().FindStringSubmatch(s + "=")
	return parts != nil && parts[1] == s
}

// refuse describes the part of a value that needs a shell.
func refuse(name, raw string) cluster.Violation {
	name = textfile.Excerpt(name)
	expandable := singleQuoted().ReplaceAllString(raw, "")
	if command := substitution().FindString(expandable); command != "" {
		return tree.Fault(CodeCommandSubstitution,
			fmt.Sprintf("%s has %q, which the shell would run", name, textfile.Excerpt(command)),
			"a value: the file is read, and never run", "write what the command prints")
	}
	if variable := expansion().FindString(expandable); variable != "" {
		return tree.Fault(CodeExpansion, fmt.Sprintf("%s has %q, which the shell would expand", name, textfile.Excerpt(variable)),
			"a value: the file is read, and never run",
			"write what it stands for, or put the value in single quotes if the $ is meant")
	}
	return shellSyntax(name, raw)
}

func shellSyntax(name, raw string) cluster.Violation {
	return tree.Fault(CodeShellSyntax,
		fmt.Sprintf("%s has %q, which is not a plain value", textfile.Excerpt(name), textfile.Excerpt(raw)),
		"one assignment on a line, its value a word or a text in one pair of quotes",
		"write one word, or a text in one pair of quotes")
}

func (r *reader) add(line, column int, v cluster.Violation) {
	r.findings = append(r.findings, v.At(r.file, line, column))
}
