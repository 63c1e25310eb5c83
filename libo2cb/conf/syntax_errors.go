// SPDX-License-Identifier: Apache-2.0

package conf

import (
	"fmt"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// This file has the scanner's error paths. Each reports why the C parser would
// refuse a line, sets the kind that the line was probably meant to have, and
// skips to its end. In the switches, the most specific mistakes come first.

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
	// rest is the line after its first word, and after is rest without leading
	// blanks.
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
