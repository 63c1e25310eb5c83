// SPDX-License-Identifier: Apache-2.0

package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli/front"
)

// releasedFolder has what scripts use of the last release; CONTRIBUTING.md, "What was
// released", says what to do when a change breaks it. With RENEW_BASELINE set the
// tests add to it what is new.
const releasedFolder = "testdata/released"

// holdReleased checks each line of a file in the folder.
func holdReleased(t *testing.T, name string, now []string, advice string, holds func(line string) bool) {
	t.Helper()
	path := filepath.Join(releasedFolder, name)
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	for _, line := range now {
		if !holds(line) {
			t.Errorf("the next release would promise this, and it does not hold: %s", line)
		}
	}
	for _, line := range lines {
		if !holds(line) {
			t.Errorf("released scripts use, and this tree lacks: %s\n\t%s (CONTRIBUTING.md, What was released)", line, advice)
		}
	}
	if os.Getenv("RENEW_BASELINE") == "" || t.Failed() {
		return
	}
	lines = append(lines, now...)
	slices.Sort(lines)
	text = []byte(strings.Join(slices.Compact(lines), "\n") + "\n")
	if err := os.WriteFile(path, text, 0o644); err != nil {
		t.Fatal(err)
	}
}

// TestReleasedVerbs looks for the verbs and flags of the last release.
func TestReleasedVerbs(t *testing.T) {
	root := newRoot(&front.Env{})
	advice := "keep the verb or flag, unless users gain from the change and the changelog has the upgrade step"
	holdReleased(t, "verbs.txt", verbLines(root), advice, func(line string) bool {
		path, flag, _ := strings.Cut(line, " -")
		verb, rest, err := root.Find(strings.Fields(path)[1:])
		if err != nil || len(rest) > 0 {
			return false
		}
		return flag == "" || slices.Contains(flagLines(verb.Flags()), "-"+flag) ||
			slices.Contains(flagLines(verb.PersistentFlags()), "-"+flag)
	})
}

// verbLines returns a line for each verb that people see, and for each of its flags.
func verbLines(verb *cobra.Command) []string {
	lines := []string{verb.CommandPath()}
	for _, flag := range flagLines(verb.NonInheritedFlags()) {
		lines = append(lines, verb.CommandPath()+" "+flag)
	}
	for _, below := range verb.Commands() {
		if !below.Hidden {
			lines = append(lines, verbLines(below)...)
		}
	}
	return lines
}

// flagLines returns the names of flags: "--node=" and "-n=" take a value, "--json" does not.
func flagLines(flags *pflag.FlagSet) []string {
	var lines []string
	flags.VisitAll(func(flag *pflag.Flag) {
		value := "="
		if flag.NoOptDefVal != "" {
			value = ""
		}
		lines = append(lines, "--"+flag.Name+value)
		if flag.Shorthand != "" {
			lines = append(lines, "-"+flag.Shorthand+value)
		}
	})
	return lines
}

// TestReleasedProblems looks for the problem codes of the last release. tests/tree compares the list with the source.
func TestReleasedProblems(t *testing.T) {
	list, err := os.ReadFile("../internal/message/problemcode/codes.txt")
	if err != nil {
		t.Fatal(err)
	}
	var codes []string
	for line := range strings.Lines(string(list)) {
		code, _, _ := strings.Cut(line, ":")
		codes = append(codes, code)
	}
	holdReleased(t, "problems.txt", codes, "keep the problem code: alerts and other nodes compare it",
		func(code string) bool { return slices.Contains(codes, code) })
}
