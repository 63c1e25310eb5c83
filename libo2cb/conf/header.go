// SPDX-License-Identifier: Apache-2.0

package conf

import (
	"fmt"
	"slices"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// This file recognises a stanza whose header is missing or misspelt. The usual fixes for its lines
// would remove them, or merge them with the stanza above. A node would then be lost.

// countRequired returns how many of a kind's required attributes the lines set, and how many they lack.
func (t *tree) countRequired(kind string, lines []int) (set, missing int) {
	names := required(kind)
	for _, name := range names {
		if slices.ContainsFunc(lines, func(i int) bool { return t.word(i) == name }) {
			set++
		}
	}
	return set, len(names) - set
}

// guessKind returns the kind of stanza of which the lines set most required attributes, or "".
func (t *tree) guessKind(lines []int) string {
	for _, kind := range slices.Backward(stanzaNames()) {
		if set, missing := t.countRequired(kind, lines); set > missing {
			return kind
		}
	}
	return ""
}

// conflicts reports whether the attribute on line i cannot follow the lines above in a stanza of
// that kind: it repeats one of them, or belongs to another kind.
func (t *tree) conflicts(kind string, above []int, i int) bool {
	name := t.word(i)
	has := func(kind string) bool { return slices.Contains(attributeNames(kind), name) }
	if !has(kind) {
		return slices.ContainsFunc(stanzaNames(), has)
	}
	recent := above[max(0, len(above)-shortStanza):] // keeps the time linear
	return slices.ContainsFunc(recent, func(j int) bool { return t.word(j) == name })
}

// attributesFrom returns the attribute lines from line i to the end of their stanza.
func (t *tree) attributesFrom(i int) (lines []int) {
	for ; i < len(t.lines) && t.lines[i].kind != blankLines && t.lines[i].kind != headLine; i++ {
		if t.lines[i].kind == attributeLine {
			lines = append(lines, i)
		}
	}
	return lines
}

// mergedStanza looks for a second complete stanza among the attributes of s. It returns the first
// line and the kind of that stanza, or -1.
func (t *tree) mergedStanza(s *stanza) (line int, kind string) {
	if len(s.attributes) <= len(attributeNames(s.kind)) {
		return -1, ""
	}
	for n, i := range s.attributes[:min(len(s.attributes), shortStanza)] {
		// Try to split before line i. The part above must be complete, line i
		// must not fit it, and the part below must be a complete stanza too.
		above, below := s.attributes[:n], s.attributes[n:]
		if _, missing := t.countRequired(s.kind, above); missing > 0 || !t.conflicts(s.kind, above, i) {
			continue
		}
		kind = t.guessKind(below)
		if _, missing := t.countRequired(kind, below); kind != "" && missing == 0 {
			return i, kind
		}
	}
	return -1, ""
}

func headerFix(kind string) string { return fmt.Sprintf("put the header %s: above it", kind) }

// postponedFix is the fix for a finding that may be only a consequence of the
// bad header on that line.
func postponedFix(line int) string {
	return fmt.Sprintf("first correct the header at line %d, then check again", line)
}

// reportMerged reports that a stanza of the given kind begins on line i of s. It is only a warning,
// because the C tools accept the file.
func (m *modeller) reportMerged(s *stanza, i int, kind string) {
	code := CodeUnknownAttribute
	if slices.Contains(attributeNames(s.kind), m.word(i)) {
		code = CodeRepeatedAttribute
	}
	m.badHeader = m.lines[i].number
	m.add(m.wordPos(i), cluster.Violation{
		Code: code, Severity: cluster.SeverityWarning,
		Found:    fmt.Sprintf("a %s without a header, which is read as a part of the %s above", kind, s.kind),
		Expected: "a stanza header first", Mend: headerFix(kind),
	})
}

// postponeFixes replaces the fixes of the findings that a bad header may have caused.
func (m *modeller) postponeFixes() {
	if m.badHeader == 0 {
		return
	}
	for i := range m.findings {
		switch f := &m.findings[i]; f.Code {
		case cluster.CodeNodeCount, cluster.CodeNoRegion, CodeUnknownCluster:
			f.Mend = postponedFix(m.badHeader)
		}
	}
}

// checkHeaders returns an *InvalidError if one of the stanzas contains a second one without a header.
// Formatting would erase the first of the two, and a removal would erase both.
func (f *File) checkHeaders(stanzas []*stanza) error {
	m := &modeller{tree: &f.tree, name: f.name}
	for _, s := range stanzas {
		if i, kind := m.mergedStanza(s); i >= 0 && isStanza(s.kind) {
			m.reportMerged(s, i, kind)
			m.findings[0].Severity = cluster.SeverityError
			return m.findings.Err()
		}
	}
	return nil
}
