// SPDX-License-Identifier: Apache-2.0

// Package tree parses TOML or JSON. Each value records its position, so that a problem with it can
// be reported as a finding at that position.
//
// A finding is an error or a warning with a position and a suggested fix. The parser is lenient about "forms": ways
// of writing that people and editors use but programs do not, such as a number in quotes. It accepts them, and
// [Reader.ReportForms] warns of them.
package tree

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// Codes of the faults that any such text can have.
const (
	CodeFileTooLarge cluster.Code = "file-too-large" // nothing was read
	CodeSyntax       cluster.Code = "syntax"         // neither TOML nor JSON
	CodeUnknownKey   cluster.Code = "unknown-key"    // a key that has no meaning
	CodeMissingKey   cluster.Code = "missing-key"    // a required key is missing
	CodeRepeatedKey  cluster.Code = "repeated-key"   // a key twice in a table
	CodeType         cluster.Code = "type"           // a value of the wrong type
	CodeForm         cluster.Code = "form"           // a form that people and editors write, and programs do not
)

// Node is one value of a text.
type Node struct {
	Value any              // string, int64 or another scalar; nil for a table or a list
	Table map[string]*Node // not nil for a table (a JSON object), even an empty one
	List  []*Node          // not nil for a list, even an empty one; all three fields are nil for JSON's null

	offset int      // the position in the text, in bytes: that of its key, or its own if it is in a list
	keys   []string // of the table, in a fixed order
}

// kind describes the type of a node for a message.
func (n *Node) kind() string {
	switch n.Value.(type) {
	case string:
		return "a text"
	case int64:
		return "a whole number"
	case nil:
		switch {
		case n.Table != nil:
			return "a table"
		case n.List != nil:
			return "a list"
		}
		return "null"
	}
	return fmt.Sprint(n.Value)
}

// syntaxError is the first error in a JSON or TOML text.
type syntaxError struct {
	offset int
	code   cluster.Code
	found  string
}

func (e *syntaxError) Error() string { return e.found }

// parse parses a text as JSON if it begins with a brace, which TOML never does. Otherwise it parses it as TOML.
func parse(text string) (*Node, error) {
	start := strings.TrimLeft(text, " \t\r\n")
	if strings.HasPrefix(start, "{") {
		return parseJSON(text)
	}
	for _, prefix := range []string{"//", "/*", "```"} { // a comment or a Markdown fence that was copied with the text
		if strings.HasPrefix(start, prefix) {
			return nil, &syntaxError{len(text) - len(start), CodeSyntax, fmt.Sprintf("neither TOML nor JSON: it begins with %q", prefix)}
		}
	}
	return parseTOML(text)
}

// Reader reads the values of one text and collects findings about them.
type Reader struct {
	Findings cluster.Findings
	Bad      map[*Node]bool // nodes that have a finding already, so that the caller's checks can skip them

	file  string
	lines []int // the offset of each line
	forms textfile.Forms
}

// Read parses a text of at most limit bytes, in any encoding that editors use. root is nil if it is neither TOML nor
// JSON. For the findings, name is the file's name, and what describes the expected content.
func Read(name, text string, limit int, what string) (r *Reader, root *Node) {
	r = &Reader{file: name, lines: []int{0}, Bad: map[*Node]bool{}}
	if len(text) > limit {
		r.Add(&Node{}, Fault(CodeFileTooLarge, fmt.Sprintf("more than %d bytes", limit), what, "check that this is the right file"))
		return r, nil
	}
	plain, forms := textfile.UTF8(text)
	r.forms, r.lines = forms, lineStarts(plain)
	root, err := parse(plain)
	if err == nil {
		return r, root
	}
	if nul := textfile.FindNUL(name, plain); nul != nil {
		r.Findings = append(r.Findings, NULFinding(CodeSyntax, nul))
		return r, nil
	}
	// The only fault may be unusual spaces, quotes or line ends. Try again with plain ones.
	if retyped := textfile.Retyped(plain, &forms); retyped != plain {
		if root, err := parse(retyped); err == nil {
			r.forms, r.lines = forms, lineStarts(retyped)
			return r, root
		}
	}
	var at *syntaxError
	errors.As(err, &at)
	r.Add(&Node{offset: at.offset}, Fault(at.code, at.found, what, "correct the text here or shortly before"))
	return r, nil
}

// Fault returns a violation with the severity error.
func Fault(code cluster.Code, found, expected, fix string) cluster.Violation {
	return cluster.Violation{Code: code, Severity: cluster.SeverityError, Found: found, Expected: expected, Mend: fix}
}

// NULFinding returns the one finding for the NUL bytes of a file.
func NULFinding(code cluster.Code, nul *textfile.NULError) cluster.Finding {
	return Fault(code, nul.Found, "text", nul.Fix).At(nul.File, nul.Line, nul.Column)
}

// Add adds a finding at a node, and marks the node as Bad.
func (r *Reader) Add(n *Node, v cluster.Violation) {
	line, column := r.place(n)
	r.Findings = append(r.Findings, v.At(r.file, line, column))
	r.Bad[n] = true
}

// Report adds a finding at a node, unless the node is already marked as Bad. Only an error that is not Permissible
// marks the node, so that a lesser finding does not hide a later error.
func (r *Reader) Report(n *Node, v cluster.Violation) {
	if !r.Bad[n] {
		r.Add(n, v)
		r.Bad[n] = v.Severity == cluster.SeverityError && !v.Permissible
	}
}

// ReportAt is like Report, for the value of a key, or for its table if the key is missing.
func (r *Reader) ReportAt(table *Node, key string, v cluster.Violation) {
	if value := table.Table[key]; value != nil {
		table = value
	}
	r.Report(table, v)
}

// place returns the line and the column of a node, from 1.
func (r *Reader) place(n *Node) (line, column int) {
	line, found := slices.BinarySearch(r.lines, n.offset)
	if !found {
		line-- // the offset is inside the previous line
	}
	return line + 1, n.offset - r.lines[line] + 1
}

// lineStarts returns where the lines of a text start.
func lineStarts(text string) []int {
	starts := []int{0}
	for i := range len(text) {
		if text[i] == '\n' {
			starts = append(starts, i+1)
		}
	}
	return starts
}

// Note records that a node is written in a form that programs do not write.
func (r *Reader) Note(n *Node, form string) {
	line, column := r.place(n)
	r.forms.Note(line, column, form)
}

// ReportForms adds one warning for each unusual form that Read or Note has recorded.
func (r *Reader) ReportForms(expected, fix string) {
	for _, f := range r.forms {
		v := cluster.Violation{
			Code:     CodeForm,
			Severity: cluster.SeverityWarning,
			Found:    f.String() + ", understood here",
			Expected: expected,
			Mend:     fix,
		}
		r.Findings = append(r.Findings, v.At(r.file, f.Line, f.Column))
	}
}

// Table checks that a node is a table of known keys. It returns the node, or an empty table if the
// node has another type.
func (r *Reader) Table(what string, n *Node, known, required []string) *Node {
	if n.Table == nil {
		r.WrongType(n, what, "a table")
		empty := &Node{offset: n.offset}
		r.Bad[empty] = true
		return empty
	}
	for _, key := range n.keys {
		if !slices.Contains(known, key) && !r.respelled(n, key, known) {
			r.Add(n.Table[key], Fault(CodeUnknownKey,
				fmt.Sprintf("%s has the unknown key %q", what, textfile.Excerpt(key)),
				"one of "+strings.Join(known, ", "), "correct or remove it"))
		}
	}
	for _, key := range required {
		if n.Table[key] == nil {
			r.Add(n, Fault(CodeMissingKey, fmt.Sprintf("%s without %s", what, key), strings.Join(required, ", "), "add it"))
		}
	}
	return n
}

// respelled accepts a key that differs from a known one only in case, spaces or hyphens, unless the table has both.
// It reports whether it has added the value under the known key.
func (r *Reader) respelled(n *Node, key string, known []string) bool {
	plain := strings.ToLower(strings.NewReplacer("-", "_", " ", "_").Replace(strings.TrimSpace(key)))
	if !slices.Contains(known, plain) || n.Table[plain] != nil {
		return false
	}
	n.Table[plain] = n.Table[key]
	r.Note(n.Table[key], "a key in another spelling")
	return true
}

// List returns the elements of the list under a key of the table n. It returns nil if the key is missing. If the
// value has another type, it also adds a finding.
func (r *Reader) List(n *Node, key string) []*Node {
	l := n.Table[key]
	if l == nil {
		return nil
	}
	if l.List == nil {
		r.WrongType(l, key, "a list")
	}
	return l.List
}

// Text returns the string value of a key, or nil if it is missing or has another type.
func (r *Reader) Text(n *Node, key string) *string {
	return scalar(r, n, key, "a text", func(text string) (string, error) { return text, nil })
}

// Number is like Text, for an integer.
func (r *Reader) Number(n *Node, key string) *int64 {
	return scalar(r, n, key, "a whole number", func(text string) (int64, error) {
		return strconv.ParseInt(text, 10, 64)
	})
}

// Switch is like Text, for a boolean.
func (r *Reader) Switch(n *Node, key string) *bool {
	return scalar(r, n, key, "true or false", func(text string) (bool, error) {
		return strconv.ParseBool(strings.ToLower(text))
	})
}

// scalar returns the value of a key as a T. If the value is a string instead, unquote converts it.
func scalar[T any](r *Reader, n *Node, key, want string, unquote func(string) (T, error)) *T {
	v := n.Table[key]
	if v == nil {
		return nil
	}
	if value, ok := v.Value.(T); ok {
		return &value
	}
	if text, quoted := v.Value.(string); quoted {
		if value, err := unquote(strings.TrimSpace(text)); err == nil {
			r.Note(v, "a value in quotes")
			return &value
		}
	}
	r.WrongType(v, key, want)
	return nil
}

// WrongType reports a value of the wrong type.
func (r *Reader) WrongType(n *Node, what, want string) {
	r.Add(n, Fault(CodeType, fmt.Sprintf("%s is %s", what, textfile.Excerpt(n.kind())), want, "correct the value"))
}
