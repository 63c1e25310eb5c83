// SPDX-License-Identifier: Apache-2.0

package history

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"
)

// Finding is a known fault of the product. Its cases are patterns as for path.Match, of the form
// FAULT/DISK/RULE/SUBJECT.
type Finding struct {
	Name      string
	Text      string
	Always    []string // these violations must occur
	Sometimes []string // these depend on a race

	UserModeOnly bool `toml:"user_mode_only"` // the cure needs a feature that User Mode Linux lacks
}

// Known is the list of known failures.
type Known []Finding

// ReadKnown reads the list.
func ReadKnown(file string) (Known, error) {
	var list struct{ Finding Known }
	meta, err := toml.DecodeFile(file, &list)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	if extra := meta.Undecoded(); len(extra) > 0 {
		return nil, fmt.Errorf("%s: unknown key %s; a finding has name, text, always, sometimes and user_mode_only", file, extra[0])
	}
	for _, f := range list.Finding {
		for _, pattern := range slices.Concat(f.Always, f.Sometimes) {
			if _, err := path.Match(pattern, ""); err != nil || strings.Count(pattern, "/") != 3 {
				return nil, fmt.Errorf("%s: %s: %q is not FAULT/DISK/RULE/SUBJECT", file, f.Name, pattern)
			}
		}
	}
	return list.Finding, nil
}

// Verdict is a case, judged with the list.
type Verdict struct {
	*Case
	Violations []Violation
	Findings   []string    // the names of the findings that explain violations
	New        []Violation // not on the list
	Cured      []string    // patterns of the list that had to occur, and did not
}

// Judge checks a case and compares the result with the list.
func (known Known) Judge(c *Case) Verdict {
	v := Verdict{Case: c, Violations: Check(c)}
	name := c.Fault + "/" + c.Disk
	for _, violation := range v.Violations {
		i := slices.IndexFunc(known, func(f Finding) bool {
			return slices.ContainsFunc(slices.Concat(f.Always, f.Sometimes), func(pattern string) bool { return matches(pattern, name+"/"+violation.Key()) })
		})
		if i < 0 {
			v.New = append(v.New, violation)
		} else if !slices.Contains(v.Findings, known[i].Name) {
			v.Findings = append(v.Findings, known[i].Name)
		}
	}
	for _, f := range known {
		for _, pattern := range f.Always {
			occurred := slices.ContainsFunc(v.Violations, func(violation Violation) bool { return matches(pattern, name+"/"+violation.Key()) })
			if matches(path.Dir(path.Dir(pattern)), name) && !occurred {
				v.Cured = append(v.Cured, pattern)
			}
		}
	}
	return v
}

// Failures returns why the test fails for this case.
func (v Verdict) Failures() []string {
	var failures []string
	for _, violation := range v.New {
		failures = append(failures, fmt.Sprintf("%s/%s/%s", v.Fault, v.Disk, violation))
	}
	for _, pattern := range v.Cured {
		failures = append(failures, fmt.Sprintf("%s/%s passes a rule that the list expects to fail; remove %q from known.toml", v.Fault, v.Disk, pattern))
	}
	return failures
}

func matches(pattern, name string) bool {
	matched, _ := path.Match(pattern, name) // ReadKnown has checked the pattern
	return matched
}
