// SPDX-License-Identifier: Apache-2.0

package tree

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const (
	problemList      = "internal/message/problemcode/codes.txt"
	problemPage      = "docs/schema/problems.md"
	renewProblemPage = "UPDATE_SCHEMA=1 go -C tests test ./tree -run TestProblemPage"
)

// listedProblems returns the meaning of each code in problemList.
func listedProblems(t *testing.T) map[string]string {
	t.Helper()
	meanings := map[string]string{}
	for line := range strings.Lines(textOf(t, problemList)) {
		code, meaning, _ := strings.Cut(strings.TrimSpace(line), ": ")
		if meaning == "" || meanings[code] != "" {
			t.Errorf("%s has %q; want CODE: MEANING, and each code once", problemList, line)
		}
		meanings[code] = meaning
	}
	return meanings
}

// TestProblemCodes compares the list with the source. TestReleasedProblems in o2cb_ctl compares it with the last release.
func TestProblemCodes(t *testing.T) {
	listed, used := listedProblems(t), problemCodesInSource(t)
	for _, code := range slices.Sorted(maps.Keys(used)) {
		if listed[code] == "" {
			t.Errorf("%s: unlisted problem code; add the line %q to %s, and type: %s", used[code], code+": MEANING", problemList, renewProblemPage)
		}
	}
	for _, code := range slices.Sorted(maps.Keys(listed)) {
		if used[code] == "" {
			t.Errorf("%s has %s, but no problem has that code; restore it if it was released, or else remove the line", problemList, code)
		}
	}
}

func TestProblemPage(t *testing.T) {
	want := "<!-- Generated from " + problemList + ". Do not edit. -->\n\n# Problem codes\n\n" +
		"Each problem in the JSON of `status`, `doctor` and `clstat` has a `code`. So has each finding in a configuration file.\n" +
		"The words of a message can change, but its code does not. A later release can add codes.\n" +
		"A command that fails has an [error code](errors.md) instead.\n\n" +
		"| code | meaning |\n|---|---|\n"
	listed := listedProblems(t)
	for _, code := range slices.Sorted(maps.Keys(listed)) {
		want += fmt.Sprintf("| `%s` | %s |\n", code, listed[code])
	}
	if os.Getenv("UPDATE_SCHEMA") != "" {
		if err := os.WriteFile(filepath.Join(home(t), problemPage), []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if textOf(t, problemPage) != want {
		t.Errorf("%s differs from %s; type: %s", problemPage, problemList, renewProblemPage)
	}
}
