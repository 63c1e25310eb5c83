// SPDX-License-Identifier: Apache-2.0

package verdict

import (
	"cmp"
	"slices"
	"strings"
	"unicode"

	"github.com/o2cb-go/o2cb/init/clnbd"
	"github.com/o2cb-go/o2cb/internal/shellword"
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
	for _, p := range slices.Concat(c.Problems, c.publicImages()) {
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

// publicImages returns the images of clnbd that other users can read. They do not change the verdict.
func (c Cluster) publicImages() (all []Problem) {
	for _, s := range cmp.Or(c.Clnbd, &clnbd.Report{}).Servers {
		if s.Public {
			all = append(all, ownProblem(disksCheck, doctor.Warning, "other users can read and lock the image "+s.Resource, "chmod 600 "+shellword.Quote(s.Resource)))
		}
	}
	return all
}
