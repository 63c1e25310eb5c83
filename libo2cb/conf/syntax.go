// SPDX-License-Identifier: Apache-2.0

package conf

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/textfile"
)

// lineKind says what a line of the file is.
type lineKind uint8

const (
	blankLines    lineKind = iota // one or more blank lines in a row
	commentLine                   // # at column 0, to the end of the line
	headLine                      // WORD: and nothing but spaces and tabs
	attributeLine                 // indented NAME = VALUE, with its continuations
	brokenLine                    // a syntax error whose intent is unclear
	tailLine                      // a NUL byte and all that follows
)

// line is a logical line, which may span several lines of the file. All offsets are into the file's
// text. The logical lines cover that text without gaps.
type line struct {
	kind   lineKind
	number int // of its first line in the file, from 1
	start  int
	end    int // after the newline, if it has one

	// The name of the stanza or the attribute.
	wordStart, wordEnd int

	// The raw value of an attribute, without leading blanks and the final newline.
	valueStart, valueEnd int

	// valueless marks an attribute line whose missing value was already reported as a syntax error.
	valueless bool
}

// cScanner splits a text into lines by the grammar of the C parser (jconfig.c of ocfs2-tools
// 1.8.7):
//
//	the byte at column 0 decides what a line is
//	[A-Za-z0-9_]  head: WORD ':' blanks newline
//	#             comment
//	newline       blank line, as is a line of nothing but blanks; ends the stanza
//	blank         attribute: NAME blanks '=' blanks VALUE newline
//	anything else error
//
// Blanks are spaces and tabs. A backslash before a newline continues a value. A NUL byte or the end
// of the text ends any line.
//
// If the C parser refuses a line whose intent is clear, the scanner reports it and parses it as
// intended. That avoids follow-up errors.
type cScanner struct {
	name     string // of the file
	text     string
	body     int // where the text ends for the C parser: its length, or the first NUL
	at       int
	number   int
	findings Findings
}

// usualLines limits the initial capacity for lines, because a file may consist of newlines only. It
// is enough for the largest cluster, at seven lines per node.
const usualLines = 2048

// scan cuts the text into lines.
func scan(name, text string) ([]line, Findings) {
	s := &cScanner{name: name, text: text, body: len(text), number: 1}
	if nul := strings.IndexByte(text, 0); nul >= 0 {
		s.body = nul
	}
	lines := make([]line, 0, min(strings.Count(text[:s.body], "\n")+1, usualLines))
	for s.at < s.body {
		l := s.next()
		if n := len(lines); n > 0 && l.kind == blankLines && lines[n-1].kind == blankLines {
			lines[n-1].end = l.end
			continue
		}
		lines = append(lines, l)
	}
	if s.body < len(text) {
		lines = append(lines, line{kind: tailLine, number: s.number, start: s.body, end: len(text)})
		s.reportNUL(lines)
	}
	return lines, s.findings
}

// next scans one line. The scanner must not be at the end of the text.
func (s *cScanner) next() line {
	l := line{number: s.number, start: s.at}
	switch c := s.text[s.at]; {
	case isWordByte(c):
		s.head(&l)
	case c == '#':
		l.kind = commentLine
		s.toNewline()
	case c == '\n':
		l.kind = blankLines
	case isBlank(c):
		s.indented(&l)
	default:
		s.badByte(&l)
	}
	s.newline()
	l.end = s.at
	return l
}

// head scans WORD ':' blanks.
func (s *cScanner) head(l *line) {
	s.word(l)
	colon := s.at
	if s.peek() == ':' {
		s.at++
		s.blanks()
		if s.atEnd() {
			l.kind = headLine
			return
		}
	}
	s.badHead(l, colon)
}

// indented scans an attribute, or a line of nothing but blanks.
func (s *cScanner) indented(l *line) {
	s.blanks()
	if s.atEnd() {
		l.kind = blankLines
		return
	}
	s.word(l)
	s.blanks()
	if l.wordEnd == l.wordStart || s.peek() != '=' {
		s.badAttribute(l)
		return
	}
	l.kind = attributeLine
	s.value(l)
}

// value scans '=' blanks VALUE.
func (s *cScanner) value(l *line) {
	s.at++
	s.blanks()
	l.valueStart = s.at
	for !s.atEnd() {
		if s.text[s.at] == '\\' && s.at+1 < s.body && s.text[s.at+1] == '\n' {
			s.number++
			s.at++
		}
		s.at++
	}
	l.valueEnd = s.at
}

func (s *cScanner) word(l *line) {
	l.wordStart = s.at
	for s.at < s.body && isWordByte(s.text[s.at]) {
		s.at++
	}
	l.wordEnd = s.at
}

func (s *cScanner) blanks() {
	for s.at < s.body && isBlank(s.text[s.at]) {
		s.at++
	}
}

// peek returns the next byte, or a newline at the end of the text.
func (s *cScanner) peek() byte {
	if s.at == s.body {
		return '\n'
	}
	return s.text[s.at]
}

func (s *cScanner) atEnd() bool { return s.peek() == '\n' }

func (s *cScanner) toNewline() {
	for !s.atEnd() {
		s.at++
	}
}

// newline skips the newline after a line, if there is one.
func (s *cScanner) newline() {
	if s.at < s.body {
		s.at++
		s.number++
	}
}

func isWordByte(c byte) bool {
	lower := c >= 'a' && c <= 'z'
	upper := c >= 'A' && c <= 'Z'
	letter := lower || upper
	digit := c >= '0' && c <= '9'
	return letter || digit || c == '_'
}

func isBlank(c byte) bool { return c == ' ' || c == '\t' }

// fixCR is the fix for a carriage return. A file that has one usually has one on every line.
const fixCR = `convert the file to Unix line ends, for example with sed -i 's/\r$//'`

// badHead reports a line that starts with a word but is not a header. colon is the offset at which
// the colon was expected. It recovers from an unindented attribute, and from text after a header.
func (s *cScanner) badHead(l *line, colon int) {
	word := s.text[l.wordStart:l.wordEnd]
	s.at = colon
	rest, _, _ := strings.Cut(s.text[colon:s.body], "\n")
	after := strings.TrimLeft(rest, " \t")
	switch {
	case strings.HasPrefix(after, "="):
		s.report(l, l.start, CodeSyntaxAttribute, "an attribute that is not indented",
			"a tab or spaces before "+textfile.Excerpt(word), "indent the line")
		s.at = colon + len(rest) - len(after)
		l.kind = attributeLine
		s.value(l)
		return
	case strings.Trim(rest, ": \t\r") == "" && strings.HasSuffix(rest, "\r"):
		s.report(l, colon+len(rest)-1, CodeSyntaxCR, "a carriage return after a stanza header", "the end of the line",
			fixCR)
	case strings.HasPrefix(rest, ":"):
		extra := colon + 1 + len(rest[1:]) - len(strings.TrimLeft(rest[1:], " \t"))
		s.report(l, extra, CodeSyntaxHead,
			fmt.Sprintf("%q after a stanza header", textfile.Excerpt(s.text[extra:colon+len(rest)])),
			"nothing after "+textfile.Excerpt(word)+":",
			"put it on a line of its own, a comment with # in the first column")
	case strings.HasPrefix(after, ":"):
		s.report(l, colon, CodeSyntaxHead, "a space before the colon", textfile.Excerpt(word)+":", "remove the space")
	default:
		s.report(l, colon, CodeSyntaxHead, fmt.Sprintf("%q", textfile.Excerpt(s.text[l.start:colon+len(rest)])),
			"a stanza header, such as node:, or an indented attribute",
			"write "+textfile.Excerpt(word)+":, or indent the line")
		l.kind = brokenLine
		if isStanza(word) {
			l.kind = headLine
		}
		s.toNewline()
		return
	}
	l.kind = headLine
	s.toNewline()
}

// badAttribute reports an indented line that is not an attribute. s.at is the offset of the error.
func (s *cScanner) badAttribute(l *line) {
	l.kind = brokenLine
	word := s.text[l.wordStart:l.wordEnd]
	rest, _, _ := strings.Cut(s.text[s.at:s.body], "\n")
	switch {
	case strings.Trim(rest, "\r") == "" && word == "":
		s.report(l, s.at, CodeSyntaxCR, "a carriage return on an empty line", "the end of the line",
			fixCR)
	case strings.HasPrefix(rest, "#"):
		s.report(l, s.at, CodeSyntaxAttribute, "an indented comment",
			"an attribute: NAME = VALUE", "move the # to the first column")
	case strings.TrimRight(rest, " \t\r") == ":" && isStanza(word):
		s.report(l, l.start, CodeSyntaxHead, "an indented stanza header",
			word+": in the first column", "remove the spaces before it")
		l.kind = headLine
	case word == "":
		s.report(l, s.at, CodeSyntaxAttribute, fmt.Sprintf("%q", textfile.Excerpt(rest)),
			"a name of letters, digits and '_'", "write NAME = VALUE, or make it a comment with # in the first column")
	case strings.Trim(rest, "\r") == "":
		s.report(l, s.at, CodeSyntaxAttribute, fmt.Sprintf("the name %q without a value", textfile.Excerpt(word)),
			"an =", "write "+textfile.Excerpt(word)+" = VALUE")
		l.kind, l.valueless = attributeLine, true
	default:
		s.report(l, s.at, CodeSyntaxAttribute,
			fmt.Sprintf("%q after the name %q", textfile.Excerpt(rest), textfile.Excerpt(word)),
			"an =", "write "+textfile.Excerpt(word)+" = VALUE; a name has only letters, digits and '_'")
		l.kind, l.valueless = attributeLine, true
	}
	s.toNewline()
	l.valueStart, l.valueEnd = s.at, s.at
}

// byteOrderMark is what some editors put before a text in UTF-8.
const byteOrderMark = "\ufeff"

// badByte reports a line that starts with an invalid byte. It recovers from a byte order mark
// before a header.
func (s *cScanner) badByte(l *line) {
	l.kind = brokenLine
	rest, _, _ := strings.Cut(s.text[l.start:s.body], "\n")
	switch {
	case strings.Trim(rest, "\r") == "":
		s.report(l, l.start, CodeSyntaxCR, "a carriage return on an empty line", "the end of the line",
			fixCR)
	case strings.HasPrefix(rest, byteOrderMark):
		s.report(l, l.start, CodeSyntaxByte, "a byte order mark", "plain text", "save the file without one")
		s.at += len(byteOrderMark)
		if isWordByte(s.peek()) {
			s.head(l)
		}
	default:
		s.report(l, l.start, CodeSyntaxByte, fmt.Sprintf("%q", textfile.Excerpt(rest)),
			"a stanza header, an indented attribute, a comment or an empty line",
			"put # in the first column to make it a comment")
	}
	s.toNewline()
}

// reportNUL reports the NUL byte that starts the last of lines. Padding, which a crash can leave,
// is harmless. The C tools ignore text after the NUL. If it is inside a comment or a name, their
// result depends on the surrounding bytes.
func (s *cScanner) reportNUL(lines []line) {
	tail := lines[len(lines)-1]
	v := cluster.Violation{
		Severity: cluster.SeverityWarning, Code: CodeNUL,
		Found: "a NUL byte, at which the C tools stop reading", Expected: "the end of the file",
		Mend: "remove it",
	}
	if strings.Trim(s.text[tail.start:], "\x00 \t\r\n") != "" {
		v.Severity, v.Permissible = cluster.SeverityError, true
		v.Found = "a NUL byte with text after it, which the C tools do not read"
		v.Mend = "remove it, and check whether the text after it is needed"
	}
	if len(lines) > 1 && !stopsAtNUL(s.text[:s.body], lines[len(lines)-2]) {
		v.Severity, v.Permissible = cluster.SeverityError, false
	}
	s.findings = append(s.findings, s.finding(tail.number, tail.start, v))
}

// stopsAtNUL reports whether the C parser is certain to stop at a NUL that follows the line.
func stopsAtNUL(body string, last line) bool {
	switch last.kind {
	case commentLine, brokenLine:
		return strings.HasSuffix(body, "\n")
	}
	return true
}

// report adds a syntax error at an offset on the first line of l.
func (s *cScanner) report(l *line, offset int, code cluster.Code, found, expected, fix string) {
	s.findings = append(s.findings, s.finding(l.number, offset, cluster.Violation{
		Severity: cluster.SeverityError, Code: code, Found: found, Expected: expected, Mend: fix,
	}))
}

// finding returns v as a finding at the given line number and offset.
func (s *cScanner) finding(number, offset int, v cluster.Violation) Finding {
	return v.At(s.name, number, offset-strings.LastIndexByte(s.text[:offset], '\n'))
}

// isStanza reports whether word is a known kind of stanza.
func isStanza(word string) bool {
	return slices.Contains(stanzaNames(), word)
}

// trailing is the white space that the C tools trim from the end of a value. They use GLib's
// g_ascii_isspace, which excludes the vertical tab.
const trailing = " \t\r\n\f"

// decode converts the raw bytes of a value. If atEOF is set, the value ends with the file, and a
// final backslash is dropped.
func decode(raw string, atEOF bool) string {
	if n := len(raw); n > 0 && isWordByte(raw[n-1]) && strings.IndexByte(raw, '\\') < 0 {
		return raw // nearly every value
	}
	if atEOF {
		raw = strings.TrimSuffix(raw, `\`)
	}
	return strings.TrimRight(strings.ReplaceAll(raw, "\\\n", "\n"), trailing)
}

// encode is the inverse of decode, for a value that is followed by a newline. It adds a blank after
// a final backslash, which would otherwise continue the line. The C tools omit that blank, and so
// change the file's meaning.
func encode(value string) string {
	raw := strings.ReplaceAll(value, "\n", "\\\n")
	if strings.HasSuffix(raw, `\`) {
		return raw + " "
	}
	return raw
}

// checkValue refuses a value that the file format cannot represent.
func checkValue(value string) error {
	switch {
	case strings.Contains(value, "\x00"):
		return fmt.Errorf("value %q: a NUL byte ends the file for the C tools", value)
	case strings.TrimLeft(value, " \t") != value || strings.TrimRight(value, trailing) != value:
		return fmt.Errorf("value %q: readers drop spaces at its ends", value)
	}
	return nil
}

// Errors returned by parseNumber.
var (
	errNotDecimal = errors.New("not a decimal number")
	errOutOfRange = errors.New("out of range")
)

// parseNumber parses a number as the C tools do, with a 64-bit strtoul(3) in base 10. White space
// and one sign may precede the digits, and nothing may follow them. A minus sign negates modulo
// 2^64.
func parseNumber(text string, most uint64) (uint64, error) {
	if n, err := strconv.ParseUint(text, 10, 64); err == nil && n <= most {
		return n, nil // nearly every number
	}
	digits := strings.TrimLeft(text, " \t\n\v\f\r")
	negative := strings.HasPrefix(digits, "-")
	if negative || strings.HasPrefix(digits, "+") {
		digits = digits[1:]
	}
	if digits == "" || strings.Trim(digits, "0123456789") != "" {
		return 0, errNotDecimal
	}
	n, err := strconv.ParseUint(digits, 10, 64)
	if err != nil {
		return 0, errOutOfRange
	}
	if negative {
		n = -n
	}
	if n > most {
		return 0, errOutOfRange
	}
	return n, nil
}
