// SPDX-License-Identifier: Apache-2.0

package conf

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// plain converts the forms that people, editors and web pages produce into the plain form that the
// C tools read. It leaves anything ambiguous for the parser to report.
//
// A text that parses without findings is not converted, so it keeps the meaning that it has for the
// C tools.
//
// A form is one kind of deviation, such as a value in quotes. The constants
// below describe the forms of single lines.
type plain struct {
	name     string // of the file
	lines    []string
	comments map[int]string // the trailing comments that were cut off, by line index
	forms    textfile.Forms
}

// toPlain returns two plain versions of text, and a warning for each form that it converted. The
// version to read keeps the line numbers of text. In the version to save, trailing comments have
// their own lines.
func toPlain(name, text string) (read, save string, warnings Findings) {
	decoded, forms := textfile.UTF8(text)
	if hasMisplacedCR(decoded) {
		decoded, forms = textfile.Decode(text)
	}
	p := &plain{name: name, comments: map[int]string{}, forms: forms}
	p.lines = strings.Split(decoded, "\n")
	p.rewrite()
	if len(p.forms) == 0 {
		return text, text, nil
	}
	return strings.Join(p.lines, "\n"), p.save(), p.warnings()
}

// hasMisplacedCR reports whether text has a carriage return that the C tools refuse: on a header
// line or a blank line. They ignore one after a value.
func hasMisplacedCR(text string) bool {
	if textfile.ReturnsAlone(text) {
		return true
	}
	for line := range strings.Lines(text) {
		if strings.HasSuffix(strings.TrimSuffix(line, "\n"), "\r") && !strings.Contains(line, "=") && line[0] != '#' {
			return true
		}
	}
	return false
}

// Plain returns the file's text in the form that the C tools read, without the deviations that
// [CodeForm] reports. Comments are kept, on lines of their own.
func (f *File) Plain() []byte { return []byte(f.save) }

// PlainFile replaces the file at path with its Plain form, saving it as Edit does. It does not
// refuse a file with errors, because it adds none.
func PlainFile(ctx context.Context, path string) error {
	plain := func(f *File) error {
		f.parse(f.save)
		return nil
	}
	return change(ctx, path, plain, func(_, _ Findings) error { return nil })
}

// rewrite converts all lines except continuation lines. If a line is continued or contains a NUL
// byte, only its attribute name is converted.
func (p *plain) rewrite() {
	// kind is that of the current stanza. continued means that the line above
	// ends in a backslash.
	kind, continued := "", false
	for i, line := range p.lines {
		continues := strings.HasSuffix(line, `\`) && !strings.HasPrefix(line, "#")
		switch {
		case continued: // a part of the value above
		case continues, strings.IndexByte(line, 0) >= 0:
			p.respell(i, kind)
		default:
			if head := p.head(i); head != "" {
				kind = head
			} else {
				p.attribute(i, kind)
			}
		}
		continued = continues
	}
}

// save returns the text with each trailing comment moved above its line.
func (p *plain) save() string {
	lines := slices.Clone(p.lines)
	for i, comment := range p.comments {
		lines[i] = comment + "\n" + lines[i]
	}
	return strings.Join(lines, "\n")
}

func (p *plain) warnings() Findings {
	var warnings Findings
	for _, f := range p.forms {
		v := cluster.Violation{
			Severity: cluster.SeverityWarning, Code: CodeForm,
			Found:    f.String() + ", understood here",
			Expected: "the plain form: the C tools on other nodes do not read this one",
			Mend:     textfile.FixForms(p.name),
		}
		warnings = append(warnings, v.At(p.name, f.Line, f.Column))
	}
	return warnings
}

// mapColumns maps the columns of findings from the plain text to the text that an editor shows. If
// the reported words are not found there, it only keeps the column within the line.
func (fs Findings) mapColumns(plain, text string) {
	from, to := strings.Split(plain, "\n"), strings.Split(text, "\n")
	for i, finding := range fs {
		if finding.Line > len(from) || finding.Line > len(to) {
			continue // the finding is about the whole file
		}
		before, after := from[finding.Line-1], to[finding.Line-1]
		if before == after {
			continue
		}
		column := min(finding.Column, len(after)+1)
		if word := strings.TrimSpace(before[min(finding.Column-1, len(before)):]); word != "" {
			if at := strings.LastIndex(after, word); at >= 0 {
				column = at + 1
			}
		}
		fs[i].Column, fs[i].Pos.Column = column, column
	}
}

// Descriptions of the forms, for warnings.
const (
	formBlanks          = "a no-break space, or a similar character"
	formComment         = "an indented comment"
	formHead            = "a stanza header that is not written as node:"
	formName            = "an attribute that is not written as an indented name = VALUE"
	formTrailingComment = "a comment after a value or a stanza header"
	formQuotes          = "a value in quotes"
	formNetwork         = "an address with a prefix length"
	formPort            = "an address with its port"
	formRegion          = "a region in lower case or with hyphens"
)

// head converts line i if it is clearly a stanza header, and returns the kind of the stanza. It
// returns "" for other lines.
func (p *plain) head(i int) string {
	code, comment := cutComment(p.lines[i])
	text := strings.Trim(textfile.PlainBlanks(code), " \t")
	word, rest, colon := strings.Cut(text, ":")
	word = strings.TrimRight(word, " \t")
	kind := strings.ToLower(word)
	inFirstColumn := word != "" && strings.HasPrefix(code, word)
	// A known kind may be indented or lack its colon, but not both.
	isHeader := inFirstColumn && colon
	if isStanza(kind) {
		isHeader = inFirstColumn || colon
	}
	switch {
	case rest != "", !isHeader:
		return ""
	case !isStanza(kind):
		return word // an unknown stanza
	}
	if comment != "" {
		p.forms.Note(i+1, len(code)+1, formTrailingComment)
	}
	if strings.TrimRight(code, " \t") != kind+":" {
		form := formHead
		if code[:len(kind)] == kind && text == kind+":" {
			form = formBlanks
		}
		p.forms.Note(i+1, 1, form)
	} else if comment == "" {
		return kind
	}
	p.put(i, kind+":", comment)
	return kind
}

// attribute converts a line that is not a header: an attribute in a stanza of the given kind, a
// comment or a blank line.
func (p *plain) attribute(i int, kind string) {
	line := p.lines[i]
	text := strings.TrimLeft(textfile.PlainBlanks(line), " \t")
	switch {
	case text == "":
		if strings.Trim(line, " \t") != "" {
			p.forms.Note(i+1, 1, formBlanks)
			p.put(i, "", "")
		}
		return
	case text[0] == '#':
		if line[0] != '#' {
			p.forms.Note(i+1, 1, formComment)
			p.put(i, line[strings.IndexByte(line, '#'):], "")
		}
		return
	}
	// Split the line into its parts, from left to right: indent, the name as
	// written, the sign (= or :), gap, value and comment. Leave the line alone
	// unless it sets a known attribute.
	code, comment := cutComment(line)
	normalized := textfile.PlainBlanks(code)
	sign := strings.IndexAny(normalized, "=:")
	if sign < 0 {
		return
	}
	left := strings.TrimLeft(normalized[:sign], " \t")
	indent := normalized[:sign-len(left)]
	written := strings.TrimRight(left, " \t")
	name := plainName(written)
	if !slices.Contains(attributeNames(kind), name) {
		return
	}
	right := normalized[sign+1:]
	value := strings.Trim(right, " \t")
	gap := right[:len(right)-len(strings.TrimLeft(right, " \t"))]
	plainValue := p.value(i, name, value)

	// Note each deviation, and then put the line together in plain form.
	column := len(indent) + 1
	if normalized != code {
		p.forms.Note(i+1, column, formBlanks)
	}
	if indent == "" || name != written || normalized[sign] != '=' {
		p.forms.Note(i+1, column, formName)
	}
	if comment != "" {
		p.forms.Note(i+1, len(code)+1, formTrailingComment)
	}
	indent = cmp.Or(indent, "\t")
	converted := indent + name + left[len(written):] + "=" + gap + plainValue
	if comment != "" || plainValue != value || converted != strings.TrimRight(code, " \t") {
		p.put(i, converted, comment)
	}
}

// respell corrects the name of an indented attribute, and leaves the rest of the line unchanged.
func (p *plain) respell(i int, kind string) {
	left, right, found := strings.Cut(p.lines[i], "=")
	written := strings.Trim(left, " \t")
	name := plainName(written)
	misspelt := written != name && slices.Contains(attributeNames(kind), name)
	if !found || !misspelt || !isBlank(left[0]) {
		return
	}
	indent, gap, _ := strings.Cut(left, written)
	p.forms.Note(i+1, len(indent)+1, formName)
	p.put(i, indent+name+gap+"="+right, "")
}

// plainName returns how the C tools spell the name of an attribute.
func plainName(written string) string {
	return strings.NewReplacer(" ", "_", "-", "_").Replace(strings.ToLower(written))
}

// cutQuotes returns the text inside a pair of quotes, if that text has no further quotes.
func cutQuotes(text string) (inner string, quoted bool) {
	n := len(text)
	if n < 2 || text[0] != text[n-1] {
		return "", false
	}
	inner = text[1 : n-1]
	isQuote := text[0] == '"' || text[0] == '\''
	return inner, isQuote && !strings.ContainsAny(inner, `"'`)
}

// value returns the plain value of an attribute.
func (p *plain) value(i int, name, value string) string {
	column := max(1, strings.Index(p.lines[i], value)+1) // Index fails if blanks in the value were converted
	if inner, quoted := cutQuotes(textfile.StraightQuotes(value)); quoted {
		p.forms.Note(i+1, column, formQuotes)
		value = strings.Trim(inner, " \t")
	}
	switch name {
	case cluster.AttributeAddress:
		if network, err := netip.ParsePrefix(value); err == nil {
			p.forms.Note(i+1, column, formNetwork)
			return network.Addr().String()
		}
		at, err := netip.ParseAddrPort(value)
		if err == nil && p.port(i) == value[strings.LastIndexByte(value, ':')+1:] {
			p.forms.Note(i+1, column, formPort)
			return at.Addr().String()
		}
	case cluster.AttributeRegion:
		region := strings.ToUpper(strings.ReplaceAll(value, "-", ""))
		if region != value && len(cluster.CheckRegionName(region)) == 0 {
			p.forms.Note(i+1, column, formRegion)
			return region
		}
	}
	return value
}

// port returns the ip_port of the stanza that contains line i, or "".
func (p *plain) port(i int) string {
	const reach = 12 // lines: a node has five attributes
	first, last := i, i
	for first > max(0, i-reach) && p.inStanza(first-1) {
		first--
	}
	for last < min(len(p.lines), i+reach)-1 && p.inStanza(last+1) {
		last++
	}
	for _, line := range p.lines[first : last+1] {
		code, _ := cutComment(line)
		if sign := strings.IndexAny(code, "=:"); sign >= 0 && strings.TrimSpace(code[:sign]) == cluster.AttributePort {
			return strings.TrimSpace(code[sign+1:])
		}
	}
	return ""
}

// inStanza reports whether line i is neither blank nor a header.
func (p *plain) inStanza(i int) bool {
	text := strings.TrimSpace(p.lines[i])
	return text != "" && !strings.HasSuffix(text, ":")
}

// put replaces line i, and keeps its trailing comment for save.
func (p *plain) put(i int, line, comment string) {
	p.lines[i] = line
	if comment != "" {
		p.comments[i] = comment
	}
}

// cutComment splits a line before a trailing comment, which starts with a # after a blank. A # at
// the start of a value does not begin a comment.
func cutComment(line string) (code, comment string) {
	for at := 1; at < len(line); at++ {
		afterBlank := isBlank(line[at-1]) || line[at-1] == 0xa0 // the last byte of a no-break space
		if line[at] != '#' || !afterBlank {
			continue
		}
		before := strings.Trim(textfile.PlainBlanks(line[:at]), " \t")
		if before == "" || strings.HasSuffix(before, "=") {
			break
		}
		return line[:at], line[at:]
	}
	return line, ""
}
