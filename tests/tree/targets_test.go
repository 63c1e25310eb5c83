// SPDX-License-Identifier: Apache-2.0

package tree

import (
	"go/build/constraint"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/suite/find"
	"github.com/o2cb-go/o2cb/tests/harness/suite/parts"
)

// These tests check that every test runs in CI or in a part of make soak.

// recipes returns the commands of the Makefile's targets.
func recipes(t *testing.T) []string {
	t.Helper()
	text := textOf(t, "Makefile")
	if m := regexp.MustCompile(`(?m)^LONG = (.*)$`).FindStringSubmatch(text); m != nil {
		text = strings.ReplaceAll(text, "$(LONG)", m[1])
	}
	lines := strings.Split(strings.ReplaceAll(text, "\\\n", " "), "\n")
	return slices.DeleteFunc(lines, func(line string) bool { return !strings.HasPrefix(line, "\t") })
}

// TestNoTestNeedsTag: CI compiles and starts every test. A long one then skips itself with rig.Soak.
func TestNoTestNeedsTag(t *testing.T) {
	setInCI := func(tag string) bool { return slices.Contains([]string{"linux", "unix", "amd64"}, tag) }
	for _, file := range goFiles(t) {
		text := textOf(t, file)
		line := regexp.MustCompile(`(?m)^//go:build .*`).FindString(text)
		if line == "" || !strings.Contains(text, "\nfunc Test") {
			continue
		}
		if tags, err := constraint.Parse(line); err != nil || !tags.Eval(setInCI) {
			t.Errorf("%s: no target runs tests with %s; use rig.Soak instead", file, line)
		}
	}
}

// TestParts: each test that does more in make soak is in a part, and each word of a part selects something.
func TestParts(t *testing.T) {
	table, err := parts.Read(filepath.Join(home(t), "tests/parts.toml"))
	if err != nil {
		t.Fatal(err)
	}
	goFiles(t) // go test repeats this test only if a folder that it has read changes
	packages, err := find.Packages(filepath.Join(home(t), "tests"))
	if err != nil {
		t.Fatal(err)
	}
	all, err := find.LabTests(packages)
	if err != nil {
		t.Fatal(err)
	}
	var covered []find.Test
	for _, part := range table {
		tests := table.Select(part, all)
		covered = append(covered, tests...)
		if (len(tests) == 0) == (len(part.Make) == 0) {
			t.Errorf("the part %s needs either tests or make targets", part.Name)
		}
		for _, pattern := range part.Tests {
			if len(table.Select(parts.Part{Tests: []string{pattern}}, all)) == 0 {
				t.Errorf("the part %s: no test matches %s", part.Name, pattern)
			}
		}
		for _, name := range part.Packages {
			if !slices.ContainsFunc(tests, func(test find.Test) bool { return test.Package == name }) {
				t.Errorf("the part %s gets no test from the package %s", part.Name, name)
			}
		}
		for _, target := range part.Make {
			if !strings.Contains(textOf(t, "Makefile"), "\n"+target+":") {
				t.Errorf("the part %s: the Makefile has no target %s", part.Name, target)
			}
		}
	}
	for _, test := range all {
		if test.Soaks && !slices.Contains(covered, test) {
			t.Errorf("no part runs all of %s; add it or its package to tests/parts.toml", test)
		}
	}
}

// TestCasesRunInCI: the cases that tests/cases.txt promises exist, and do not leave themselves to make soak.
func TestCasesRunInCI(t *testing.T) {
	source := make(map[string]string) // by package
	for _, file := range goFiles(t) {
		folder := path.Dir(file)
		if dir, found := strings.CutPrefix(folder, "tests/"); found {
			source[find.ShortName(dir)] += textOf(t, file)
		} else if folder == "o2cb_ctl" {
			source[folder] += textOf(t, file)
		}
	}
	for _, name := range promisedCases(t) {
		pkg, test, _ := strings.Cut(name, ".")
		_, body, exists := strings.Cut(source[pkg], "\nfunc "+test+"(")
		body, _, _ = strings.Cut(body, "\nfunc ")
		if !exists || strings.Contains(body, "\n\trig.Soak(") {
			t.Errorf("tests/cases.txt names %s, which does not run in CI", name)
		}
	}
}

// promisedCases returns the tests in tests/cases.txt. It reports each subject that has none.
func promisedCases(t *testing.T) []string {
	t.Helper()
	var names []string
	pending := "" // a subject that still needs its first test
	finishSubject := func() {
		if pending != "" {
			t.Errorf("tests/cases.txt: %q has no test; name one in an indented line below it", pending)
		}
	}
	for line := range strings.Lines(textOf(t, "tests/cases.txt")) {
		text, _, _ := strings.Cut(line, "#")
		text = strings.TrimSpace(text)
		switch {
		case text == "":
		case line[0] == '\t' || line[0] == ' ':
			names = append(names, text)
			pending = ""
		default:
			finishSubject()
			pending = text
		}
	}
	finishSubject()
	if len(names) < 50 {
		t.Errorf("tests/cases.txt has only %d tests", len(names))
	}
	return names
}

// wordsOf splits a command of the Makefile.
func wordsOf(command string) []string {
	return strings.Fields(strings.NewReplacer("'", "", "$$", "$").Replace(command))
}

// flagValue returns the word after a flag, or "".
func flagValue(words []string, flag string) string {
	if i := slices.Index(words, flag); i >= 0 && i+1 < len(words) {
		return words[i+1]
	}
	return ""
}

// TestPatternsMatch: go test succeeds if its -run matches nothing. So each package of a recipe with
// -run has a test that matches, and each name in the pattern is that of a test.
func TestPatternsMatch(t *testing.T) {
	tests := make(map[string][]string) // by folder
	function := regexp.MustCompile(`(?m)^func (Test\w+)\(`)
	for _, file := range goFiles(t) {
		if strings.HasSuffix(file, "_test.go") {
			for _, m := range function.FindAllStringSubmatch(textOf(t, file), -1) {
				tests[path.Dir(file)] = append(tests[path.Dir(file)], m[1])
			}
		}
	}
	for _, command := range recipes(t) {
		words := wordsOf(command)
		pattern := flagValue(words, "-run")
		if !strings.Contains(pattern, "Test") {
			continue
		}
		dir := flagValue(words, "-C")
		if slices.Contains(words, "$(SUITE)") {
			dir = "tests"
		}
		var candidates []string
		for _, word := range words {
			// go test itself fails for a package that does not exist.
			if names, found := tests[path.Join(dir, word)]; found && strings.HasPrefix(word, "./") {
				candidates = append(candidates, names...)
				if !slices.ContainsFunc(names, regexp.MustCompile(pattern).MatchString) {
					t.Errorf("Makefile: -run %s matches no test in %s", pattern, word)
				}
			}
		}
		for _, name := range regexp.MustCompile(`\w+`).FindAllString(pattern, -1) {
			if len(candidates) > 0 && !slices.ContainsFunc(candidates, regexp.MustCompile(`^(Test)?`+name).MatchString) {
				t.Errorf("Makefile: %s in -run %s is not the name of a test", name, pattern)
			}
		}
	}
}

// notOptIn are variables that tests read, but that do not switch a test or a case on. Neither do
// those that start with UPDATE_, which rewrite the expected results.
var notOptIn = []string{
	"PATH", "HOME", "TERM", "TMPDIR", "GORACE", "GODEBUG", "NOTIFY_SOCKET", "WATCHDOG_USEC", // of the system and of Go
	"O2CB_LAB_PACKAGES", // the suite sets it for a part with a release
	"MODPROBE_OPTIONS",  // the code under test sets it
	"O2CB_SOAK_SEED",    // repeats a run that failed
}

// TestEveryVariableIsSet: each environment variable that a test reads is set by a make target, or by
// the test's own package for a process that it starts.
func TestEveryVariableIsSet(t *testing.T) {
	commands := strings.Join(recipes(t), "\n")
	packages := make(map[string]string) // the source of the tests in each folder
	for _, file := range goFiles(t) {
		if strings.HasSuffix(file, "_test.go") || within(file, "tests") {
			packages[path.Dir(file)] += textOf(t, file)
		}
	}
	read := regexp.MustCompile(`\b(?:os|syscall)\.(?:Getenv|LookupEnv)\(("\w+"|\w+)\)`)
	for dir, source := range packages {
		for _, m := range read.FindAllStringSubmatch(source, -1) {
			argument, name := m[1], strings.Trim(m[1], `"`)
			if constant := regexp.MustCompile(`\b` + argument + ` += "(\w+)"`).FindStringSubmatch(source); constant != nil {
				name = constant[1]
			} else if name == argument {
				continue // a parameter or a variable
			}
			byMake := regexp.MustCompile(`\b` + name + `=`)
			byTest := regexp.MustCompile(`"` + name + `=|[Ss]etenv\(` + argument + `,|\b` + argument + ` ?\+ ?"=|%s=.*", ` + argument + `\b`)
			if !byMake.MatchString(commands) && !byTest.MatchString(source) && !slices.Contains(notOptIn, name) && !strings.HasPrefix(name, "UPDATE_") {
				t.Errorf("%s reads %s, and no make target sets it; set it in the Makefile, use rig.Soak, or add it to notOptIn", dir, name)
			}
		}
	}
}

// TestReleaseNeedsAllParts: the workflow takes the parts from their list, and a release waits for it.
func TestReleaseNeedsAllParts(t *testing.T) {
	for file, lines := range map[string][]string{
		"soak.yml":    {"make parts", "fromJSON(needs.list.outputs.parts)", `make soak PART="$PART"`},
		"release.yml": {"uses: ./.github/workflows/soak.yml", "needs: [test, soak]"},
	} {
		for _, line := range lines {
			if !strings.Contains(textOf(t, ".github/workflows/"+file), line) {
				t.Errorf("%s lacks %q", file, line)
			}
		}
	}
}
