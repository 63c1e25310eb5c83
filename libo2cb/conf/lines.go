// SPDX-License-Identifier: Apache-2.0

package conf

import (
	"fmt"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// Lines reads a text line by line and collects findings. It is a basis for parsers of files other
// than cluster.conf.
type Lines struct {
	Name     string // the file name for the findings
	Number   int    // the number of the current line, from 1
	Findings Findings
}

// Each calls read for each line, without its line end. The text may be in any form that editors
// save. A text of more than most bytes yields a finding, and is not read. The lines that have NUL
// bytes before any # yield one finding in all, and are not read either.
func (l *Lines) Each(text string, most int, read func(line string)) {
	if len(text) > most {
		l.Number = 1
		l.Note(1, cluster.SeverityError, CodeFileTooLarge, fmt.Sprintf("a file of more than %d bytes", most),
			"a smaller one", "check that this is the right file")
		return
	}
	text, _ = textfile.Decode(text)
	nul := textfile.FindNUL(l.Name, text)
	if nul != nil {
		l.Findings = append(l.Findings, nulFinding(nul))
	}
	for line := range strings.SplitSeq(text, "\n") {
		l.Number++
		if nul == nil || !strings.Contains(line, "\x00") {
			read(line)
		}
	}
}

// nulFinding returns the one finding for the NUL bytes of a file.
func nulFinding(nul *textfile.NULError) cluster.Finding {
	v := cluster.Violation{Severity: cluster.SeverityError, Code: CodeNUL, Found: nul.Found, Expected: "text", Mend: nul.Fix}
	return v.At(nul.File, nul.Line, nul.Column)
}

// Pos returns the position of a column in the current line. Columns are counted in bytes from 1.
func (l *Lines) Pos(column int) Pos { return Pos{File: l.Name, Line: l.Number, Column: column} }

// Note adds a finding at a column of the current line.
func (l *Lines) Note(column int, severity cluster.Severity, code cluster.Code, found, expected, fix string) {
	v := cluster.Violation{Severity: severity, Code: code, Found: found, Expected: expected, Mend: fix}
	l.Findings = append(l.Findings, v.At(l.Name, l.Number, column))
}

// Sorted returns the findings sorted by position.
func (l *Lines) Sorted() Findings {
	l.Findings.Sort()
	return l.Findings
}
