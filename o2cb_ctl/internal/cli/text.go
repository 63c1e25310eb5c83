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

// Printf is fmt.Fprintf for lines with untrusted text, such as names of processes, mount points, devices and
// labels. It passes strings, errors and values with a String method through [Visible], so that none of them can end
// the line or control the terminal.
func Printf(w io.Writer, format string, args ...any) (int, error) {
	return fmt.Fprintf(w, format, visibleAll(args)...)
}

// PrintLine is fmt.Fprintln, and escapes its arguments like Printf.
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

// Visible escapes unprintable characters and invalid UTF-8, as in a quoted string of Go.
func Visible(text string) string {
	var b strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		// A RuneError of one byte stands for invalid UTF-8.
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

// Plainly replaces the messages of package context, such as "context canceled", with words for users.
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

// Size formats a number of bytes in decimal units with three digits, such as 1.5 TB.
func Size(bytes uint64) string {
	units := []string{"B", "kB", "MB", "GB", "TB", "PB"}
	value, unit := float64(bytes), 0
	// From 999.5 on, three digits would round to 1000.
	for value >= 999.5 && unit < len(units)-1 {
		value, unit = value/1000, unit+1
	}
	return fmt.Sprintf("%.3g %s", value, units[unit])
}

// Optional returns the first argument, or "" if there is none.
func Optional(args []string) string {
	if len(args) == 0 {
		return ""
	}
	return args[0]
}

// PrintJSON prints a value as indented JSON.
func PrintJSON(w io.Writer, value any) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	e.SetEscapeHTML(false)
	return e.Encode(value)
}

// Show prints a value as JSON, or else with printText.
func Show[T any](w io.Writer, asJSON bool, value T, printText func(io.Writer, T) error) error {
	if asJSON {
		return PrintJSON(w, value)
	}
	return printText(w, value)
}

// PrintDone prints as JSON what a verb has done. If the verb has failed with err, it prints nothing and returns a
// [HalfDone]. The report of that error includes done, so the output is still one document.
func PrintDone(w io.Writer, done any, err error) error {
	if err != nil {
		return HalfDone{err, done}
	}
	return PrintJSON(w, done)
}

// HalfDone is the error of a verb that has failed after some changes. Done describes the changes that remain.
type HalfDone struct {
	error
	Done any
}

func (e HalfDone) Unwrap() error { return e.error }

// StandardInput is the name of a file that means standard input.
const StandardInput = "-"

// Load reads and parses a file. It passes an ordinary file to load. It reads a named pipe itself, and standard
// input if path is [StandardInput], and passes the text to parse. It then reads at most maxSize+1 bytes, so that
// parse can tell that the text is too long.
func Load[File, Findings any](std Streams, path string, maxSize int64,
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
	text, err := io.ReadAll(io.LimitReader(in, maxSize+1))
	if err != nil {
		return file, found, fmt.Errorf("read %s: %w", name, err)
	}
	file, found = parse(name, string(text))
	return file, found, nil
}

// shown is the maximum number of findings that are printed. More than that usually have a single cause, or mean
// that the file is the wrong one.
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

// PrintChecked prints the findings of a file, and then a summary. contents describes the file in that summary, such
// as "2 groups".
func PrintChecked[F fmt.Stringer](w io.Writer, name string, findings []F, errors, warnings int, contents ...string) error {
	if err := PrintFindings(w, findings); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "%s: %s (%s)\n", name, Verdict(errors, warnings), strings.Join(contents, ", "))
	return err
}

// Verdict returns "ok", or the numbers of errors and warnings.
func Verdict(errors, warnings int) string {
	if errors+warnings == 0 {
		return "ok"
	}
	return Plural(errors, "error") + ", " + Plural(warnings, "warning")
}
