// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"context"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/lazy"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// spacedLine matches an assignment, including two forms that a shell rejects: with spaces around
// the =, and with a colon in its place.
var spacedLine = lazy.Regexp(`^([ \t]*(?:export[ \t]+)?)([A-Z0-9_]+)[ \t]*[=:][ \t]*(.*)$`)

// toPlain rewrites unambiguous mistakes of form so that a shell can read the text, and returns a
// warning for each form. It preserves line numbers. It does not correct names, because
// o2cb_enabled=true is a valid assignment to another variable.
func toPlain(name, text string) (string, Findings) {
	decoded, forms := textfile.Decode(text)
	lines := strings.Split(decoded, "\n")
	for i, line := range lines {
		normalized := textfile.PlainBlanks(line)
		parts := spacedLine().FindStringSubmatch(normalized)
		if parts == nil || !slices.Contains(variables(), parts[2]) {
			continue // a comment, or another program's variable
		}
		if normalized != line {
			forms.Note(i+1, 1, "a no-break space, or a similar character")
			lines[i] = normalized
		}
		if straight := textfile.StraightQuotes(normalized); straight != normalized {
			forms.Note(i+1, 1, "the quotes of a word processor")
			normalized, lines[i] = straight, straight
			parts = spacedLine().FindStringSubmatch(normalized)
		}
		if !assignLine().MatchString(normalized) {
			forms.Note(i+1, 1, "an assignment with a colon, or with spaces around the =")
			lines[i] = parts[1] + parts[2] + "=" + parts[3]
		}
	}
	var warnings Findings
	for _, f := range forms {
		warnings = append(warnings, warning(CodeForm, f.String()+", understood here",
			"the plain form: the shell of the C init script does not read this one", textfile.FixForms(name)).At(name,
			f.Line, f.Column))
	}
	return strings.Join(lines, "\n"), warnings
}

// Plain converts the text of a settings file to the form that a shell reads (see [CodeForm]). A
// text that is already in that form is returned unchanged.
func Plain(text []byte) []byte {
	if _, findings := Parse("", text); !slices.ContainsFunc(findings, func(f cluster.Finding) bool { return f.Code == CodeForm }) {
		return text
	}
	plain, _ := toPlain("", string(text))
	return []byte(plain)
}

// PlainFile replaces the settings file at path with its Plain form, writing it as Edit does. It
// fails if the file does not exist.
func PlainFile(ctx context.Context, path string) error {
	if _, err := read(path); err != nil {
		return &Error{Op: "read", Path: path, Err: err}
	}
	_, err := textfile.Edit(ctx, path, MaxSize, func(was textfile.Snapshot) (string, error) {
		return string(Plain([]byte(was.Text))), nil
	})
	return err
}
