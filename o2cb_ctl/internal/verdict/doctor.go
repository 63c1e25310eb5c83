// SPDX-License-Identifier: Apache-2.0

package verdict

import (
	"slices"
	"strings"
	"unicode"

	"github.com/o2cb-go/o2cb/libo2cb/doctor"
)

// Matches reports whether a result of [doctor.Examine] is the same problem. Either text can have more
// details at its end. Numbers do not count, because an age grows between two looks.
func (p Problem) Matches(r doctor.Result) bool {
	words := func(text string) string { return strings.Join(strings.FieldsFunc(text, unicode.IsDigit), "") }
	a, b := words(p.Found), words(r.Found)
	return p.Check == r.Check && r.State != doctor.OK && (strings.HasPrefix(a, b) || strings.HasPrefix(b, a))
}

// AddTo returns an examination with the problems that it lacks.
func (c Cluster) AddTo(report doctor.Report) doctor.Report {
	examined := report.Results
	report.Results = slices.Clone(examined)
	for _, p := range c.Problems {
		if i := slices.IndexFunc(examined, func(r doctor.Result) bool { return p.Matches(r) && strings.HasPrefix(r.Found, p.Node) }); i >= 0 {
			if len(p.Groups) > 0 {
				report.Results[i].Found = p.Found
			}
			continue
		}
		report.Results = append(report.Results, p.Result)
		switch p.State {
		case doctor.Error:
			report.Errors++
		case doctor.Warning:
			report.Warnings++
		}
	}
	return report
}
