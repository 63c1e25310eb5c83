// SPDX-License-Identifier: Apache-2.0

package postmortem

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/postmortem/logline"
)

// TestCausesInRebootPage: the table of docs/reboot.md has a row for the summary of each cause, and quotes only words that why prints.
func TestCausesInRebootPage(t *testing.T) {
	const page = "../../../docs/reboot.md"
	table := matchesIn(t, page, `(?s)\n## 2\. Look up the cause\n.*?---\|\n(.*?)\n\n`)[0]
	var phrases []string
	for row := range strings.Lines(table) {
		firstCell, _, _ := strings.Cut(row, " | ")
		for _, m := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(firstCell, -1) {
			phrases = append(phrases, m[1])
		}
	}

	for _, cause := range allCauses(t) {
		v := Verdict{Cause: Cause(cause), facts: facts{boot: &boot{}, at: logline.NoTime, resetter: &resetters[0]}}
		v.describe()
		if !slices.ContainsFunc(phrases, func(phrase string) bool { return strings.Contains(v.Summary, phrase) }) {
			t.Errorf("docs/reboot.md has no row for the cause %s: %s", cause, v.Summary)
		}
	}

	var source strings.Builder
	for _, name := range []string{"describe.go", "external.go", "fence.go", "lostboot.go", "panic.go", "watchdog.go"} {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		source.Write(text)
	}
	for _, phrase := range phrases {
		if !strings.Contains(source.String(), phrase) {
			t.Errorf("docs/reboot.md quotes %q, which no summary has", phrase)
		}
	}
}
