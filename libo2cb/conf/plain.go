// SPDX-License-Identifier: Apache-2.0

package conf

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/textfile"
)

// plain makes of a text that people, editors and web pages wrote in their own form
// the text that the C tools read to the meaning it surely has. What is uncertain
// stays as it is, for the parser to report.
//
// Only a text in which the strict reading finds something gets here: what the C
// tools read without a finding means what it means to them.
type plain struct {
	name     string // of the file
	lines    []string
	comments map[int]string // by line: what stood behind a value or a head
	forms    textfile.Forms
}

// toPlain returns the plain text, line for line the one that was given, so that
// places stay; the text to save in its stead, in which comments have lines of their
// own; and a warning for each form. Without any form it returns no findings.
func toPlain(name, text string) (read, save string, warnings Findings) {
	decoded, forms := textfile.UTF8(text)
	if refusedReturns(decoded) {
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

// refusedReturns reports whether a carriage return stands where the C tools refuse it:
// on the line of a head or on a blank one. Behind a value they drop it.
func refusedReturns(text string) bool {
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

// rewrite goes through the lines. Of one that continues on the next, or that the C tools
// read up to a NUL, the name alone is made plain; what continues another is left alone.
func (p *plain) rewrite() {
	kind, continued := "", false
	for i, line := range p.lines {
		continues := strings.HasSuffix(line, `\`) && !strings.HasPrefix(line, "#")
		switch {
		case continued:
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

// save returns the text in which comments stand above what they were behind.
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
			Found: f.String() + ", understood here", Expected: "the plain form: the C tools on other nodes do not read this one",
			Mend: textfile.FixForms(p.name),
		}
		warnings = append(warnings, v.At(p.name, f.Line, f.Column))
	}
	return warnings
}

// move changes the columns of findings in the plain text to those of the text that an
// editor shows: where what stands there stands in that line, else inside the line.
func (fs Findings) move(plain, text string) {
	from, to := strings.Split(plain, "\n"), strings.Split(text, "\n")
	for i, finding := range fs {
		if finding.Line > len(from) || finding.Line > len(to) {
			continue // of the file, not of a line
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

// The forms of lines, in words.
const (
	formBlanks  = "a no-break space, or a similar character"
	formComment = "an indented comment"
	formHead    = "a stanza header that is not written as node:"
	formName    = "an attribute that is not written as an indented name = VALUE"
	formBehind  = "a comment after a value or a head"
	formQuotes  = "a value in quotes"
	formNetwork = "an address with the length of its network"
	formPort    = "an address with its port"
	formRegion  = "a region in small letters or with hyphens"
)

// head makes a line the plain head of a stanza if it surely is one. It returns the
// kind of the stanza, and "" for a line that is no head.
func (p *plain) head(i int) string {
	code, comment := cutComment(p.lines[i])
	text := strings.Trim(textfile.PlainBlanks(code), " \t")
	word, behind, colon := strings.Cut(text, ":")
	word = strings.TrimRight(word, " \t")
	kind := strings.ToLower(word)
	inFirstColumn := word != "" && strings.HasPrefix(code, word)
	switch {
	case behind != "", !inFirstColumn && !isStanza(kind), !colon && (!inFirstColumn || !isStanza(kind)):
		return ""
	case !isStanza(kind):
		return word // one that nothing reads
	}
	if comment != "" {
		p.forms.Note(i+1, len(code)+1, formBehind)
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

// attribute makes a line plain that is no head: one of a stanza of that kind, a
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
	code, comment := cutComment(line)
	blanks := textfile.PlainBlanks(code)
	sign := strings.IndexAny(blanks, "=:")
	if sign < 0 {
		return
	}
	left := strings.TrimLeft(blanks[:sign], " \t")
	indent := blanks[:sign-len(left)]
	written := strings.TrimRight(left, " \t")
	name := plainName(written)
	if !slices.Contains(attributeNames(kind), name) {
		return
	}
	right := blanks[sign+1:]
	value := strings.Trim(right, " \t")
	gap := right[:len(right)-len(strings.TrimLeft(right, " \t"))]
	plainValue := p.value(i, name, value)

	column := len(indent) + 1
	if blanks != code {
		p.forms.Note(i+1, column, formBlanks)
	}
	if indent == "" || name != written || blanks[sign] != '=' {
		p.forms.Note(i+1, column, formName)
	}
	if comment != "" {
		p.forms.Note(i+1, len(code)+1, formBehind)
	}
	indent = cmp.Or(indent, "\t")
	if now := indent + name + left[len(written):] + "=" + gap + plainValue; comment != "" || plainValue != value ||
		now != strings.TrimRight(code, " \t") {
		p.put(i, now, comment)
	}
}

// respell gives an indented attribute its own spelling and leaves the rest of its line.
func (p *plain) respell(i int, kind string) {
	left, right, found := strings.Cut(p.lines[i], "=")
	written := strings.Trim(left, " \t")
	name := plainName(written)
	if !found || written == name || !isBlank(left[0]) || !slices.Contains(attributeNames(kind), name) {
		return
	}
	indent, behind, _ := strings.Cut(left, written)
	p.forms.Note(i+1, len(indent)+1, formName)
	p.put(i, indent+name+behind+"="+right, "")
}

// plainName returns how the C tools spell the name of an attribute.
func plainName(written string) string {
	return strings.NewReplacer(" ", "_", "-", "_").Replace(strings.ToLower(written))
}

// value returns the plain value of an attribute.
func (p *plain) value(i int, name, value string) string {
	column := max(1, strings.Index(p.lines[i], value)+1) // with blanks of another kind it stands in another form there
	quoted := textfile.StraightQuotes(value)
	if n := len(quoted); n >= 2 && (quoted[0] == '"' || quoted[0] == '\'') && quoted[n-1] == quoted[0] &&
		!strings.ContainsAny(quoted[1:n-1], `"'`) {
		p.forms.Note(i+1, column, formQuotes)
		value = strings.Trim(quoted[1:n-1], " \t")
	}
	switch name {
	case cluster.AttributeAddress:
		if network, err := netip.ParsePrefix(value); err == nil {
			p.forms.Note(i+1, column, formNetwork)
			return network.Addr().String()
		}
		if at, err := netip.ParseAddrPort(value); err == nil && p.port(i) == value[strings.LastIndexByte(value, ':')+1:] {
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

// port returns the port that the stanza round a line says, or "".
func (p *plain) port(i int) string {
	const reach = 12 // lines: a node has five attributes
	first, last := i, i
	for ; first > max(0, i-reach) && p.inStanza(first-1); first-- {
	}
	for ; last < min(len(p.lines), i+reach)-1 && p.inStanza(last+1); last++ {
	}
	for _, line := range p.lines[first : last+1] {
		code, _ := cutComment(line)
		if sign := strings.IndexAny(code, "=:"); sign >= 0 && strings.TrimSpace(code[:sign]) == cluster.AttributePort {
			return strings.TrimSpace(code[sign+1:])
		}
	}
	return ""
}

// inStanza reports whether a line can stand inside a stanza: it is neither blank nor a head.
func (p *plain) inStanza(i int) bool {
	text := strings.TrimSpace(p.lines[i])
	return text != "" && !strings.HasSuffix(text, ":")
}

// put replaces a line. A comment that stood on it will have a line of its own.
func (p *plain) put(i int, line, comment string) {
	p.lines[i] = line
	if comment != "" {
		p.comments[i] = comment
	}
}

// cutComment cuts a line before a comment that stands behind something: a # with
// a blank before it. A value that starts with a # is none.
func cutComment(line string) (code, comment string) {
	for at := 1; at < len(line); at++ {
		if line[at] != '#' || !isBlank(line[at-1]) && line[at-1] != 0xa0 { // the last byte of a no-break space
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
