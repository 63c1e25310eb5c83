// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// A checker is a part of the product that prints findings, with a case for each of its fixes.
type checker struct {
	name    string
	sources []string // patterns of the files that word its fixes, from the top of the repository

	read  func(text string) cluster.Findings
	texts []textCase

	command  string // prints the findings as JSON
	prepare  string // a script that runs before each of the machines
	machines []machineCase

	elsewhere map[string]string // by the beginning of a fix: the test that follows it
	untested  map[string]string // by the beginning of a fix: why no test can
}

// A textCase has a text with one mistake, a regular expression for the beginning of its fix, and then pairs of old
// and new text that follow the fix. The new text takes the words of the fix as $1 and $2. An empty old text
// appends a line.
type textCase []string

// A machineCase has two scripts, which run in the folder $ROOT. The second gets the words of the fix as $1 and $2.
type machineCase struct{ provoke, fix, follow string }

// TestFixes provokes each finding and does what its fix says. Then no finding may remain, and no other may appear.
// It fails if the source has a fix without a case.
func TestFixes(t *testing.T) {
	for _, c := range slices.Concat(configCheckers(), clinitCheckers(), clnbdCheckers()) {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			var followed cluster.Findings
			for _, text := range c.texts {
				followed = append(followed, c.followInText(t, text)...)
			}
			for _, m := range c.machines {
				followed = append(followed, c.followOnMachine(t, m)...)
			}
			c.checkComplete(t, followed)
		})
	}
}

// pickFix returns the first finding whose fix matches, and the indexes of the match.
func pickFix(findings cluster.Findings, fix *regexp.Regexp) (cluster.Findings, []int) {
	for i, f := range findings {
		if match := fix.FindStringSubmatchIndex(f.Mend); match != nil && match[0] == 0 {
			return findings[i : i+1], match
		}
	}
	return nil, nil
}

func (c checker) followInText(t *testing.T, steps textCase) cluster.Findings {
	text, fix := steps[0], regexp.MustCompile(steps[1])
	picked, match := pickFix(c.read(text), fix)
	if picked == nil {
		t.Errorf("%.300q has no fix %q: %v", text, fix, c.read(text))
		return nil
	}
	for pair := range slices.Chunk(steps[2:], 2) {
		old, new := pair[0], string(fix.ExpandString(nil, pair[1], picked[0].Mend, match))
		if old == "" {
			text = strings.TrimSuffix(text, "\n") + "\n" + new + "\n"
		} else if at := strings.LastIndex(text, old); at >= 0 {
			text = text[:at] + new + text[at+len(old):]
		}
	}
	if rest := c.read(text); len(rest) > 0 {
		t.Errorf("%v\nleads to %.400q\nand then to %v", picked[0], text, rest)
	}
	return picked
}

func (c checker) followOnMachine(t *testing.T, m machineCase) cluster.Findings {
	root := t.TempDir()
	if err := layMachine("bare", root); err != nil {
		t.Fatal(err)
	}
	below := shellBelow(t, root)
	run := func(script string) cluster.Findings {
		// Paths in fixes are those of the machine, so the root has to come back.
		output, ok := below("set -e; cd \"$ROOT\"; export OCF_ROOT=\"$ROOT/ocf\"\n{\n" + script + "\n} >&2\necho findings:; " + c.command + ` | sed "s|$ROOT|@ROOT|g"`)
		_, printed, _ := strings.Cut(strings.ReplaceAll(output, "@ROOT", root), "findings:\n")
		var report struct{ Findings, Host, Settings cluster.Findings }
		if err := json.Unmarshal([]byte(printed), &report); err != nil || !ok {
			t.Errorf("%s: %v: %s", script, err, output)
		}
		return slices.Concat(report.Findings, report.Host, report.Settings)
	}
	fix := regexp.MustCompile(m.fix)
	findings := run(c.prepare + "\n" + m.provoke)
	picked, _ := pickFix(findings, fix)
	if picked == nil {
		t.Errorf("%s: no fix %q in %v", m.provoke, fix, findings)
		return nil
	}
	words := "set --"
	for _, word := range fix.FindStringSubmatch(picked[0].Mend)[1:] {
		words += " '" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	if rest := run(words + "\n" + m.follow); len(rest) > 0 {
		t.Errorf("%v\nwas followed with %s\nand leads to %v", picked[0], m.follow, rest)
	}
	return picked
}
