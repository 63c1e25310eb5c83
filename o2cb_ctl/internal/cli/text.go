// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Printf is fmt.Fprintf for lines with text that is not ours: names of processes, mount
// points, devices, labels. Texts, errors and what has a String method are made visible,
// so that none of them can end the line or command the terminal.
func Printf(w io.Writer, format string, args ...any) (int, error) {
	return fmt.Fprintf(w, format, visibleAll(args)...)
}

// PrintLine is fmt.Fprintln, with texts as in Printf.
func PrintLine(w io.Writer, args ...any) (int, error) { return fmt.Fprintln(w, visibleAll(args)...) }

func visibleAll(args []any) []any {
	all := make([]any, len(args))
	for i, arg := range args {
		switch a := arg.(type) {
		case string:
			all[i] = Visible(a)
		case error:
			all[i] = Visible(a.Error())
		case fmt.Stringer:
			all[i] = Visible(a.String())
		default:
			all[i] = arg
		}
	}
	return all
}

// Visible writes what a terminal would act upon as Go does in a quoted string.
func Visible(text string) string {
	var b strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		if unicode.IsPrint(r) && (r != utf8.RuneError || size > 1) {
			b.WriteRune(r)
		} else {
			quoted := strconv.Quote(text[:size])
			b.WriteString(quoted[1 : len(quoted)-1])
		}
		text = text[size:]
	}
	return b.String()
}

// Plainly says in words for people what package context says to programmers.
func Plainly(message string) string {
	return strings.NewReplacer(context.DeadlineExceeded.Error(),
		"the time is up", context.Canceled.Error(), "interrupted").Replace(message)
}

// Plural returns a number with its noun: 1 node, 2 nodes.
func Plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// Dash returns a text, or - for an empty one.
func Dash(s string) string {
	return cmp.Or(s, "-")
}

// Size returns a number of bytes as disks are sold: 1.5 TB.
func Size(bytes uint64) string {
	units := []string{"B", "kB", "MB", "GB", "TB", "PB"}
	value, unit := float64(bytes), 0
	for value >= 999.5 && unit < len(units)-1 {
		value, unit = value/1000, unit+1
	}
	return fmt.Sprintf("%.3g %s", value, units[unit])
}

// Optional returns the one argument, or nothing.
func Optional(args []string) string {
	if len(args) == 0 {
		return ""
	}
	return args[0]
}

// PrintJSON prints a value as indented JSON, for programs and for people who read what programs read.
func PrintJSON(w io.Writer, value any) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	e.SetEscapeHTML(false)
	return e.Encode(value)
}

// Show prints a value as JSON, or for people.
func Show[T any](w io.Writer, asJSON bool, value T, people func(io.Writer, T) error) error {
	if asJSON {
		return PrintJSON(w, value)
	}
	return people(w, value)
}

// PrintDone prints what a verb did as JSON. When it failed its one document is the
// report of that, which has what was done in it.
func PrintDone(w io.Writer, done any, err error) error {
	if err != nil {
		return HalfDone{err, done}
	}
	return PrintJSON(w, done)
}

// HalfDone is a failure with what was changed before it and stands.
type HalfDone struct {
	error
	Done any
}

func (e HalfDone) Unwrap() error { return e.error }

// StandardInput is the name of a file that means standard input.
const StandardInput = "-"

// Load reads the file at path with load. From a pipe, and from standard input if path is
// [StandardInput], it reads at most most bytes and one more with parse.
func Load[File, Findings any](std Streams, path string, most int64,
	load func(path string) (File, Findings, error), parse func(name, text string) (File, Findings)) (file File, found Findings, err error) {
	in, name := std.In, "standard input"
	if path != StandardInput {
		if info, err := os.Stat(path); err != nil || info.Mode()&fs.ModeNamedPipe == 0 {
			return load(path)
		}
		pipe, err := os.Open(path)
		if err != nil {
			return file, found, err
		}
		defer pipe.Close()
		in, name = pipe, path
	}
	text, err := io.ReadAll(io.LimitReader(in, most+1))
	if err != nil {
		return file, found, fmt.Errorf("read %s: %w", name, err)
	}
	file, found = parse(name, string(text))
	return file, found, nil
}

// shown is how many findings are printed: a file with more has one cause, or is another file.
const shown = 50

// PrintFindings prints the first findings, a line each, and how many more there are.
func PrintFindings[F fmt.Stringer](w io.Writer, findings []F) error {
	for i, f := range findings {
		if i == shown {
			_, err := fmt.Fprintf(w, "… and %d more\n", len(findings)-shown)
			return err
		}
		if _, err := fmt.Fprintln(w, f); err != nil {
			return err
		}
	}
	return nil
}

// PrintChecked prints the findings of a text, and sums them up with what the text has: "2 groups".
func PrintChecked[F fmt.Stringer](w io.Writer, name string, findings []F, errors, warnings int, has ...string) error {
	if err := PrintFindings(w, findings); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "%s: %s (%s)\n", name, Verdict(errors, warnings), strings.Join(has, ", "))
	return err
}

// Verdict sums up how many findings a text has.
func Verdict(errors, warnings int) string {
	if errors+warnings == 0 {
		return "ok"
	}
	return Plural(errors, "error") + ", " + Plural(warnings, "warning")
}
