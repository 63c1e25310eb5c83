// SPDX-License-Identifier: Apache-2.0

package textfile

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/o2cb-go/o2cb/internal/sys/shellword"
)

// This file converts what editors and word processors save into plain text. A
// form is one kind of deviation from plain text, such as UTF-16 or Windows line
// ends. The conversions report the forms that they remove, so that the caller
// can warn about them.

// byteOrderMark is U+FEFF, which some editors put before a text.
const byteOrderMark = '\ufeff'

// Decode converts a text as an editor saved it to plain form: UTF-8 without a byte order mark, with
// line feeds as line ends. It also returns the forms that it removed: UTF-16, a byte order mark, or
// carriage returns at line ends. Line numbers are preserved, and a plain text is returned
// unchanged. Bytes that are invalid in their encoding are kept, so that the parser can reject them.
// UTF-16 is only recognized by its byte order mark.
func Decode(saved string) (text string, forms Forms) {
	text, forms = UTF8(saved)
	return lineFeeds(text, &forms), forms
}

// UTF8 is like Decode, but leaves line ends unchanged, for parsers that accept any.
func UTF8(saved string) (text string, forms Forms) {
	text = DecodeWide(saved)
	switch {
	case strings.HasPrefix(saved, string(byteOrderMark)):
		forms.Note(1, 1, "a byte order mark")
	case text != saved:
		forms.Note(1, 1, "UTF-16 text")
		text = strings.TrimSuffix(text, "\ufffd") // half a character, such as the line feed that a Unix tool has added
	}
	return text, forms
}

// lineFeeds removes the carriage returns at the ends of lines. A text without any
// line feed may have lines that end with a carriage return alone.
func lineFeeds(text string, forms *Forms) string {
	if strings.IndexByte(text, '\r') < 0 {
		return text
	}
	if ReturnsAlone(text) {
		forms.Note(1, 1, "lines that end with a carriage return")
		return strings.ReplaceAll(text, "\r", "\n")
	}
	lines := strings.Split(text, "\n")
	first, ended := 0, 0
	for i, line := range lines {
		plain := strings.TrimRight(line, "\r")
		if len(plain) == len(line) {
			continue
		}
		ended++
		if ended == 1 {
			first = i + 1
		}
		lines[i] = plain
	}
	if ended == 0 {
		return text
	}
	forms.Note(first, 1, fmt.Sprintf("Windows line ends (carriage returns) on %d lines", ended))
	return strings.Join(lines, "\n")
}

// PlainBlanks replaces unusual space characters, such as the no-break space of word processors and
// web pages, with ordinary spaces, and removes zero-width characters. It keeps tabs and line
// breaks.
func PlainBlanks(text string) string {
	if ascii(text) {
		return text
	}
	var plain strings.Builder
	for i := 0; i < len(text); {
		r, size := utf8.DecodeRuneInString(text[i:])
		switch {
		case unicode.Is(unicode.Zs, r), r == utf8.RuneError && size == 1 && text[i] == 0xa0: // also in Latin-1
			plain.WriteByte(' ')
		case r == byteOrderMark, r == '\u200b', r == '\u2060': // no width: dropped
		default:
			plain.WriteString(text[i : i+size])
		}
		i += size
	}
	return plain.String()
}

// StraightQuotes replaces typographic quotes with straight ones.
func StraightQuotes(text string) string {
	if ascii(text) {
		return text
	}
	return strings.NewReplacer(
		"\u201c", `"`, "\u201d", `"`, "\u201e", `"`, "\u00ab", `"`, "\u00bb", `"`,
		"\u2018", "'", "\u2019", "'", "\u201a", "'",
	).Replace(text)
}

// ReturnsAlone reports whether the lines of a text end with only a carriage return, as on classic Mac OS.
func ReturnsAlone(text string) bool {
	return strings.IndexByte(text, '\n') < 0 && strings.IndexByte(strings.TrimRight(text, "\r"), '\r') >= 0
}

func ascii(text string) bool {
	for i := range len(text) {
		if text[i] >= utf8.RuneSelf {
			return false
		}
	}
	return true
}

// Form describes a deviation from plain text that people or editors produce, and where it first occurs.
type Form struct {
	Name         string // a description for messages, such as "UTF-16 text"
	Line, Column int    // the first occurrence, counted from 1
	More         int    // the number of further lines on which it occurs
	last         int    // the last of them
}

// String returns the name and the number of further lines.
func (f Form) String() string {
	switch f.More {
	case 0:
		return f.Name
	case 1:
		return f.Name + " (and on 1 more line)"
	}
	return fmt.Sprintf("%s (and on %d more lines)", f.Name, f.More)
}

// Forms are the forms of one text, each once, in the order in which they were found.
type Forms []Form

// Note records that a form occurs on a line.
func (fs *Forms) Note(line, column int, name string) {
	for i := range *fs {
		if f := &(*fs)[i]; f.Name == name {
			if line != f.last {
				f.More, f.last = f.More+1, line
			}
			return
		}
	}
	*fs = append(*fs, Form{Name: name, Line: line, Column: column, last: line})
}

// FixForms returns the command that converts a file to plain form. A name with a space and no slash
// means standard input, for which the command only prints a copy.
func FixForms(name string) string {
	isStdin := strings.Contains(name, " ") && !strings.Contains(name, "/")
	if name == "" || isStdin {
		return "o2cb_ctl fmt FILE prints the plain form"
	}
	return "o2cb_ctl fmt --fix " + shellword.Quote(name)
}

// Retyped replaces the line ends, spaces and quotes of word processors, web pages and classic Mac
// OS with plain ones, and adds what it replaced to forms. Use it only for a text that cannot be
// parsed as it is, because such a character may be intended inside a value.
func Retyped(text string, forms *Forms) string {
	for _, form := range []struct {
		name    string
		convert func(string) string
	}{
		{"lines that end with a carriage return", func(text string) string {
			if ReturnsAlone(text) {
				return strings.ReplaceAll(text, "\r", "\n")
			}
			return text
		}},
		{"a no-break space, or a similar character", PlainBlanks},
		{"the quotes of a word processor", StraightQuotes},
	} {
		was := text
		text = form.convert(was)
		if text != was {
			forms.Note(firstChange(was, text), 1, form.name)
		}
	}
	return text
}

// firstChange returns the first line in which two texts differ.
func firstChange(a, b string) int {
	i := 0
	for i < min(len(a), len(b)) && a[i] == b[i] {
		i++
	}
	return 1 + strings.Count(b[:i], "\n")
}
