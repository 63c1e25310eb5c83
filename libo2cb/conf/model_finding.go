// SPDX-License-Identifier: Apache-2.0

package conf

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/textfile"
)

func (r *clusterReader) notANumber(s *stanza, attribute, text string, err error) {
	v := cluster.Violation{
		Code: CodeNumberSyntax, Severity: cluster.SeverityError,
		Found:    fmt.Sprintf("%s %q, which is not a decimal number", attribute, textfile.Excerpt(text)),
		Expected: "decimal digits", Mend: "write the number in decimal digits",
	}
	if errors.Is(err, errOutOfRange) {
		v.Code = CodeNumberTooLarge
		v.Found = fmt.Sprintf("%s %q, which the C tools cannot hold", attribute, textfile.Excerpt(text))
		v.Expected, v.Mend = "a smaller number that is not negative", "correct the number"
	}
	r.add(r.valuePos(r.attribute(s, attribute)), v)
}

// missing reports a required attribute that a stanza lacks, at the stanza's head. Where it
// is there and misspelt, that is the one finding, and as bad.
func (m *modeller) missing(s *stanza, attribute string, permissible bool) {
	for _, i := range s.attributes {
		if name := m.word(i); name == attribute || textfile.Nearest(name, attributeNames(s.kind)) != attribute {
			continue
		}
		at := m.wordPos(i)
		for j := range m.findings {
			if f := &m.findings[j]; f.Line == at.Line && f.Column == at.Column && f.Code == CodeUnknownAttribute {
				f.Severity, f.Permissible = cluster.SeverityError, permissible
				return
			}
		}
	}
	m.add(m.wordPos(s.head), cluster.Violation{
		Code: CodeMissingAttribute, Severity: cluster.SeverityError, Permissible: permissible,
		Found:    fmt.Sprintf("a %s without %s", s.kind, attribute),
		Expected: "each of " + strings.Join(required(s.kind), ", "),
		Mend:     fmt.Sprintf("add %s = VALUE", attribute),
	})
}

// required returns the attributes that a stanza must have: all but heartbeat_mode. README.O2CB of ocfs2-tools.
func required(kind string) []string {
	return slices.DeleteFunc(attributeNames(kind), func(name string) bool { return name == cluster.AttributeHeartbeatMode })
}

func (m *modeller) add(at Pos, v cluster.Violation) {
	m.findings = append(m.findings, v.At(at.File, at.Line, at.Column))
}

func (m *modeller) wordPos(i int) Pos { return m.offsetPos(i, m.lines[i].wordStart) }

func (m *modeller) valuePos(i int) Pos { return m.offsetPos(i, m.lines[i].valueStart) }

// offsetPos returns the place of an offset on the first line of a logical line.
func (m *modeller) offsetPos(i, offset int) Pos {
	return Pos{File: m.name, Line: m.lines[i].number, Column: offset - m.lines[i].start + 1}
}
