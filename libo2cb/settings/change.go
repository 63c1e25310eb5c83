// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/lazy"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// Change sets one variable.
type Change struct {
	Variable string // one of the constants of this package
	Value    string // empty means the default of the init script or the kernel
}

// ChangeError reports an invalid Change.
type ChangeError struct {
	Variable, Value string
	Found           string // what is wrong with it
	Expected        string
	Mend            string
}

// Error returns one line that includes the allowed values.
func (e *ChangeError) Error() string {
	return fmt.Sprintf("set %s: %s; expected %s; fix: %s", textfile.Excerpt(e.Variable), e.Found, e.Expected, e.Mend)
}

// Check returns a *ChangeError if the variable is unknown, or if the value is invalid or out of
// range. Only Edit checks that the keepalive delay is below the idle timeout, because that depends
// on both variables.
func (c Change) Check() error {
	refused := &ChangeError{Variable: c.Variable, Value: c.Value}
	if !slices.Contains(variables(), c.Variable) {
		refused.Found = "no such variable"
		refused.Expected = "one of " + strings.Join(variables(), ", ")
		refused.Mend = "correct the name"
		return refused
	}
	word, err := quote(c.Value, "")
	if err != nil {
		refused.Found = fmt.Sprintf("%q: %v", textfile.Excerpt(c.Value), err)
		refused.Expected = "a plain value"
		refused.Mend = "correct the value"
		return refused
	}
	// Check the value by parsing a file with only this assignment.
	_, findings := Parse(c.Variable, []byte(c.Variable+"="+word))
	for _, f := range findings {
		if refusesChange(f) {
			refused.Found = f.Found
			refused.Expected = f.Expected
			refused.Mend = f.Mend
			return refused
		}
	}
	return nil
}

// refusesChange reports whether a finding makes a new value invalid.
func refusesChange(f Finding) bool {
	switch f.Code {
	case CodeBoolean, CodeKnownConnection, CodeFencingValue, CodeRecipient:
		return true // only a warning in an existing file, but the value would not have its intended effect
	case cluster.CodeKeepaliveIdle:
		return false // it depends on a second variable
	}
	return f.Severity == cluster.SeverityError
}

// apply returns the changed text and the variable's previous value.
func (c Change) apply(text string) (after, was string, err error) {
	r := &reader{}
	r.lines(text)
	lines := strings.Split(text, "\n")
	a, set := r.lastAssignment(c.Variable)
	alreadySet := set && !a.refused && a.value == c.Value
	alreadyDefault := !set && c.Value == ""
	switch {
	case alreadySet, alreadyDefault:
		return text, a.value, nil
	case set && a.raw == "" && a.refused:
		return text, "", nil // several words cannot be replaced safely, so Edit reports the line's error
	}
	word, err := quote(c.Value, a.raw)
	if err != nil {
		return "", "", err
	}
	if set {
		// Replace only the value, and keep the rest of its line.
		line, start := &lines[a.line-1], a.column-1
		*line = (*line)[:start] + word + (*line)[start+len(a.raw):]
		return strings.Join(lines, "\n"), a.value, nil
	}
	at := r.insertionIndex(c.Variable, lines)
	if at == len(lines) {
		lines = append(lines, "") // add the missing final newline
	}
	lines = slices.Insert(lines, at, c.Variable+"="+word)
	return strings.Join(lines, "\n"), "", nil
}

// expandedWord matches one word that may contain shell expansions, and an optional comment.
// A change replaces such a word as a whole.
var expandedWord = lazy.Regexp("^(" + `(?:[^ \t"'$\\;&|<>()` + "`]|" + expansionPattern +
	")+" + "|" + `"(?:[^"$\\` + "`]|" + expansionPattern + `)*"` + `)(?:[ \t]+#.*|[ \t]*)$`)

// expansionPattern matches a command substitution or a variable expansion.
const expansionPattern = `\$\([^()"'\\` + "`" + `]*\)|` + "`[^`\"'\\\\]*`" + `|\$[A-Za-z0-9_]+|\$\{[^{}"'\\` + "`" + `]*\}`

// lastAssignment returns the effective assignment of a variable. If the reader has refused it,
// raw is empty unless the value is a single word.
func (r *reader) lastAssignment(variable string) (last assignment, set bool) {
	for _, a := range append(slices.Clone(r.assignments), r.refused...) {
		if a.name == variable && a.line > last.line {
			last, set = a, true
		}
	}
	if last.refused {
		word := expandedWord().FindStringSubmatch(last.raw)
		last.raw = ""
		if word != nil {
			last.raw = word[1]
		}
	}
	return last, set
}

// insertionIndex returns where to insert the line of a missing variable. The first choice is after its
// commented example, then after the nearest variable that precedes it in the template, then at the end.
func (r *reader) insertionIndex(variable string, lines []string) int {
	example := regexp.MustCompile(`^[ \t]*#[# \t]*(?:export[ \t]+)?` + variable + `=`)
	for i, line := range slices.Backward(lines) {
		if example.MatchString(line) {
			return i + 1
		}
	}
	all := variables()
	for _, before := range slices.Backward(all[:slices.Index(all, variable)]) {
		if a, set := r.lastAssignment(before); set {
			// Line numbers count from 1, so this is the index after that line.
			return a.line
		}
	}
	if last := len(lines) - 1; lines[last] == "" {
		return last
	}
	return len(lines)
}

// quote returns a value as one shell word. It keeps the quoting style of oldWord if it can.
// Otherwise it tries no quotes, single quotes and double quotes, in that order.
func quote(value, oldWord string) (string, error) {
	if strings.ContainsFunc(value, func(r rune) bool { return r < ' ' || r == 0x7f }) {
		return "", errUnwritable
	}
	styles := []string{"", "'", `"`}
	if oldWord != "" && strings.Contains(`'"`, oldWord[:1]) {
		styles = slices.Insert(styles, 0, oldWord[:1])
	}
	for _, quote := range styles {
		if quote == "" && !bareWord().MatchString(value) {
			continue
		}
		// Use a style only if this package reads the word back as the same
		// value.
		word := quote + value + quote
		if parts := plainValue().FindStringSubmatch(word); parts == nil || parts[1] != word {
			continue
		}
		if read, err := unquote(word); err == nil && read == value {
			return word, nil
		}
	}
	return "", errUnwritable
}

// bareWord matches a word that needs no quotes in any shell.
var bareWord = lazy.Regexp(`^[A-Za-z0-9_@%+=:,./-]*$`)
